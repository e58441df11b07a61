apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kedge.metadata" (list . "") | nindent 2 }}
# These are not in the pod template, so that scaling restarts no member.
data:
  ETCD_INITIAL_CLUSTER: {{ include "kedge.members" . | quote }}
  ETCD_INITIAL_CLUSTER_STATE: existing
  ETCD_INITIAL_CLUSTER_TOKEN: {{ include "kedge.job" . | quote }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "kedge.metadata" (list . "-check") | nindent 2 }}
  annotations:
    {{- /* checks.yaml covers an upgrade that stops the cluster or restores it. A rollback renders nothing again, so it needs the Job. */}}
    {{- $checked := or .Values.stopped (and (include "kedge.restoring" .) (include "kedge.installed" . | fromJson)) }}
    helm.sh/hook: {{ if not $checked }}pre-upgrade,{{ end }}pre-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  {{- include "kedge.membersJob" (list . "check") | nindent 2 }}
{{- if not .Values.stopped }}
{{- $grow := include "kedge.membersJob" (list . "grow") }}
---
# This is not a hook: `helm --wait` runs hooks after all pods are ready, and a new pod needs this Job to become ready.
# A Job runs once, so each revision gets a new name. So does each restore, because the revision is always 1 in Argo CD.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "kedge.metadata" (list . (printf "-grow-%s" (list $grow .Release.Revision .Values.restore.id | toJson | sha256sum | trunc 8))) | nindent 2 }}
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
