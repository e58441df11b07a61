{{- /*
Members start with --initial-cluster-state=existing, so empty volumes never become a second cluster. Two hooks make one exception:

  NAME-bootstrap  is created before an install or a restore, and permits it.
  NAME-finished   is created once every member has joined, and revokes that permission.

Argo CD renders every sync as an install, and runs both hooks each time. NAME-finished outlives a sync, so the permission stays revoked.
It also outlives `helm uninstall`. A later install therefore records in FINISHED_BEFORE which value it has found there.
Neither hook runs in a rollback, which must not repeat a restore.

A third hook, NAME-restores, records each restore.id that was used. The StatefulSet has the same record, but a rollback resets it.
This hook also keeps the cluster's defaults for when only the volumes are left.
*/ -}}
{{- $restoring := include "kedge.restoring" . }}
{{- $isInstall := include "kedge.isInstall" . }}
{{- $id := include "kedge.text" .Values.restore.id }}
{{- $finished := include "kedge.finished" . }}
{{- /* The restore that an earlier revision started and did not finish, if there is one. */}}
{{- $pending := include "kedge.record" (list . "-bootstrap") | fromJson }}
{{- if or $isInstall (not $pending.RESTORE_TOKEN) (eq (get $pending "ATTEMPT") $finished) }}{{ $pending = dict }}{{ end }}
{{- $attempt := "" }}
{{- $token := "" }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "kedge.name" .) }}
{{- /* Whether an install that timed out has formed its cluster. As a dependency, it may only have waited for the application. */}}
{{- $isFormed := false }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kedge.metadata" (list . "-bootstrap") | nindent 2 }}
{{- if or $restoring (and $isInstall .Values.bootstrap) }}
  {{- $attempt = include "kedge.attempt" . }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
data:
  {{- if $restoring }}
  {{- $token = printf "%s-%d" $id .Release.Revision }}
  {{- if and $set (not .Values.bootstrap) }}
  {{- /* The volumes are from an earlier release, which may have had this ID and revision. */}}
  {{- $token = print $token (regexReplaceAll "[^0-9]" (toString $set.metadata.creationTimestamp) "") }}
  {{- end }}
  RESTORE_TOKEN: {{ quote $token }}
  ATTEMPT: {{ quote $attempt }}
  {{- else }}
  ETCD_INITIAL_CLUSTER_STATE: new
  FINISHED_BEFORE: {{ quote $finished }}
  {{- end }}
{{- else }}
  # This revision starts nothing. Its hook deletes the permission, which an attempt that timed out has left in force.
  annotations:
    helm.sh/hook: pre-install,{{ if not .Values.stopped }}post-upgrade,post-rollback,{{ end }}post-delete
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
  {{- if and $pending (eq (regexReplaceAll "-[0-9]+$" (get $pending "RESTORE_TOKEN") "") $id) }}
  {{- $attempt = $pending.ATTEMPT }}
  {{- $token = $pending.RESTORE_TOKEN }}
  {{- end }}
  {{- $permission := include "kedge.record" (list . "-bootstrap") | fromJson }}
  {{- if and $set $permission.ETCD_INITIAL_CLUSTER_STATE (hasKey $permission "FINISHED_BEFORE") (eq (get $permission "FINISHED_BEFORE") $finished) }}
  {{- $attempt = include "kedge.attempt" . }}
  {{- $isFormed = and (gt (int $set.spec.replicas) 0) (ge (dig "status" "readyReplicas" 0 $set | int) (int $set.spec.replicas)) }}
  {{- end }}
{{- end }}
{{- if or $isFormed (and $attempt (not .Values.stopped)) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kedge.metadata" (list . "-finished") | nindent 2 }}
  annotations:
    {{- if $isFormed }}
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "-2"
    {{- else }}
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-weight: "1"
    {{- end }}
    helm.sh/hook-delete-policy: before-hook-creation
data:
  FINISHED: {{ quote $attempt }}
  {{- with $token }}
  FINISHED_TOKEN: {{ quote . }}
  {{- end }}
{{- end }}
{{- if or $restoring $isInstall }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kedge.metadata" (list . "-restores") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
data:
  RESTORES: {{ include "kedge.restores" . | quote }}
  DEFAULTS: {{ include "kedge.defaults" . | quote }}
{{- end }}
