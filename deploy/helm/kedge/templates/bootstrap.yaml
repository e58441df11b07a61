{{- /*
Members start with --initial-cluster-state=existing, so empty volumes never become a second cluster. Two hooks make one exception:

  NAME-bootstrap  is created before an install or a restore, and permits it.
  NAME-finished   is created once every member has joined, and revokes that permission.

Argo CD renders every sync as an install, and runs both hooks each time. NAME-finished outlives a sync, so the permission stays revoked.
It also outlives `helm uninstall`. A later install therefore records in FINISHED_BEFORE which value it has found there.
Neither hook runs in a rollback, which must not repeat a restore.
*/ -}}
{{- $restoring := include "kedge.restoring" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kedge.metadata" (list . "-bootstrap") | nindent 2 }}
{{- if or $restoring (and .Release.IsInstall .Values.bootstrap) }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
data:
  {{- if $restoring }}
  RESTORE_TOKEN: "{{ include "kedge.text" .Values.restore.id }}-{{ .Release.Revision }}"
  ATTEMPT: {{ include "kedge.attempt" . | quote }}
  {{- else }}
  ETCD_INITIAL_CLUSTER_STATE: new
  FINISHED_BEFORE: {{ include "kedge.finished" . | quote }}
  {{- end }}
{{- if not .Values.stopped }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kedge.metadata" (list . "-finished") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation
data:
  FINISHED: {{ include "kedge.attempt" . | quote }}
{{- end }}
{{- else }}
  # This revision starts nothing. Its hook deletes the permission, which an attempt that timed out has left in force.
  annotations:
    helm.sh/hook: pre-install,{{ if not .Values.stopped }}post-upgrade,post-rollback,{{ end }}post-delete
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
