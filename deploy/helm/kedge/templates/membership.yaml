{{- /*
Members start with --initial-cluster-state=existing, so empty volumes never become a second cluster. The ConfigMap NAME-bootstrap
overrides that. One hook creates it before an install or a restore, and another deletes it once every member has joined.
*/ -}}
{{- $restoring := include "kedge.restoring" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kedge.metadata" (list . "") | nindent 2 }}
# These are not in the pod template, so that scaling restarts no member.
data:
  ETCD_INITIAL_CLUSTER: {{ include "kedge.members" . | quote }}
  ETCD_INITIAL_CLUSTER_STATE: existing
  ETCD_INITIAL_CLUSTER_TOKEN: {{ include "kedge.job" . | quote }}
{{- if or $restoring (and .Release.IsInstall .Values.bootstrap) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kedge.metadata" (list . "-bootstrap") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
data:
  {{- if $restoring }}
  RESTORE_TOKEN: "{{ include "kedge.text" .Values.restore.id }}-{{ .Release.Revision }}"
  {{- else }}
  ETCD_INITIAL_CLUSTER_STATE: new
  {{- end }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kedge.metadata" (list . "-bootstrap") | nindent 2 }}
  annotations:
    helm.sh/hook: {{ if not .Values.stopped }}post-install,post-upgrade,post-rollback,{{ end }}post-delete
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- if not .Values.stopped }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "kedge.metadata" (list . "-check") | nindent 2 }}
  annotations:
    {{- /* A restore replaces the membership, and a new tls.source has not created its Secrets yet. */}}
    {{- $sameTLS := eq (include "kedge.installed" . | fromJson | dig "tls" "") .Values.tls.source }}
    helm.sh/hook: {{ if and $sameTLS (not $restoring) }}pre-upgrade,{{ end }}pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  {{- include "kedge.membersJob" (list . "check") | nindent 2 }}
{{- $grow := include "kedge.membersJob" (list . "grow") }}
---
# This is not a hook: `helm --wait` runs hooks after all pods are ready, and a new pod needs this Job to become ready.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "kedge.metadata" (list . (printf "-grow-%s" (print $grow .Release.Revision | sha256sum | trunc 8))) | nindent 2 }}
spec:
  {{- $grow | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "kedge.metadata" (list . "-wait") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  {{- include "kedge.membersJob" (list . "wait") | nindent 2 }}
{{- end }}
