{{/*
A parent chart may call kedge.name, the name of the client Service, and kedge.endpoint, its URL. Their argument is .Subcharts.kedge, or
.Subcharts.ALIAS. Names and selectors ignore the alias, because those of an existing release cannot change.
*/}}
{{- define "kedge.name" -}}
{{- .Values.fullnameOverride | default (ternary .Release.Name (printf "%s-kedge" .Release.Name) (contains "kedge" .Release.Name)) -}}
{{- end -}}

{{- define "kedge.releaseLabels" -}}
app.kubernetes.io/name: kedge
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "kedge.memberLabels" -}}
{{ include "kedge.releaseLabels" . }}
app.kubernetes.io/component: member
{{- end -}}

{{- define "kedge.labels" -}}
{{ include "kedge.releaseLabels" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
app.kubernetes.io/version: {{ .Chart.AppVersion | replace "+" "_" | quote }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* An object's name, namespace and labels. The argument is (list ROOT NAME_SUFFIX), or (list ROOT NAME_SUFFIX MORE_LABELS). */}}
{{- define "kedge.metadata" -}}
{{- $ := first . -}}
name: {{ include "kedge.name" $ }}{{ index . 1 }}
namespace: {{ $.Release.Namespace | quote }}
labels:
  {{- merge (include "kedge.labels" $ | fromYaml) (slice . 2 | first | default dict) ($.Values.commonLabels | default dict) | toYaml | nindent 2 }}
{{- end -}}

{{/* A value as text. Helm reads numbers as floats, and would print large ones with an exponent. */}}
{{- define "kedge.text" -}}
{{- if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end -}}
{{- end -}}

{{- define "kedge.scheme" -}}
{{- ternary "http" "https" (eq .Values.tls.source "none") -}}
{{- end -}}

{{- define "kedge.peerDomain" -}}
{{ include "kedge.name" . }}-peers.{{ .Release.Namespace }}.svc
{{- end -}}

{{/* A member's URL. The argument is (list ROOT POD_NAME PORT). */}}
{{- define "kedge.url" -}}
{{ include "kedge.scheme" (first .) }}://{{ index . 1 }}.{{ include "kedge.peerDomain" (first .) }}:{{ last . }}
{{- end -}}

{{- define "kedge.endpoint" -}}
{{ include "kedge.scheme" . }}://{{ include "kedge.name" . }}.{{ .Release.Namespace }}.svc:2379
{{- end -}}

{{- define "kedge.members" -}}
{{- range $i := until (int .Values.replicas) -}}
{{- $pod := printf "%s-%d" (include "kedge.name" $) $i -}}
{{ if $i }},{{ end }}{{ $pod }}={{ include "kedge.url" (list $ $pod 2380) }}
{{- end -}}
{{- end -}}

{{- define "kedge.backupDir" -}}
{{- get (dict "volume" "/backup" "bucket" .Values.backup.bucket.url) .Values.backup.destination -}}
{{- end -}}

{{/* Not empty if the chart renders the backup CronJob. */}}
{{- define "kedge.hasCronJob" -}}
{{- if (.Values.backup.cronJob).enabled }}true{{ end -}}
{{- end -}}

{{/* Not empty if the members or the CronJob write to the backup volume. */}}
{{- define "kedge.hasBackupVolume" -}}
{{- if or (eq .Values.backup.destination "volume") (include "kedge.hasCronJob" .) }}true{{ end -}}
{{- end -}}

{{- define "kedge.backupVolume" -}}
- name: backup
  persistentVolumeClaim: {claimName: {{ .Values.backup.volume.existingClaim | default (printf "%s-backup" (include "kedge.name" .)) | quote }}}
{{- end -}}

{{/* The Prometheus job, which identifies the cluster in the alerts and the dashboard. */}}
{{- define "kedge.job" -}}
{{ .Release.Namespace }}/{{ include "kedge.name" . }}
{{- end -}}

{{/* What the release's StatefulSet recorded at the last install or upgrade, as JSON. It is empty if there is none. */}}
{{- define "kedge.installed" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "kedge.name" .) -}}
{{- dig "metadata" "annotations" "kedge/installed" "{}" $set -}}
{{- end -}}

{{/* Not empty if lookup works. In `helm template` it returns nothing, not even an empty list. */}}
{{- define "kedge.seesCluster" -}}
{{- if lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}true{{ end -}}
{{- end -}}

{{/* Not empty if a member's volume exists. Volumes outlive `helm uninstall`, and the upgrade that disables a dependency. */}}
{{- define "kedge.hasVolumes" -}}
{{- range $i := until 7 -}}
{{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" (include "kedge.name" $) $i) }}true{{ end -}}
{{- end -}}
{{- end -}}

{{/* Not empty in an install, and in the upgrade that adds this chart to a parent. Any trace of an earlier cluster rules out the latter. */}}
{{- define "kedge.isInstall" -}}
{{- if .Release.IsInstall -}}
true
{{- else if and (not (include "kedge.installed" . | fromJson)) (include "kedge.seesCluster" .) -}}
{{- if not (or (include "kedge.finished" .) (include "kedge.hasVolumes" .)) }}true{{ end -}}
{{- end -}}
{{- end -}}

{{/* The defaults that the cluster was created with, as JSON. If only its volumes are left, the ConfigMap NAME-restores has them. */}}
{{- define "kedge.recordedDefaults" -}}
{{- if include "kedge.installed" . | fromJson -}}
{{- include "kedge.installed" . -}}
{{- else if include "kedge.hasVolumes" . -}}
{{- include "kedge.record" (list . "-restores") | fromJson | dig "DEFAULTS" "{}" -}}
{{- else -}}
{}
{{- end -}}
{{- end -}}

{{/* The defaults for this revision to record, as JSON. */}}
{{- define "kedge.defaults" -}}
{{- $defaults := dict "storage" (include "kedge.storage" . | fromJson) -}}
{{- range list "limitsWAL" "newBackupDefaults" -}}
{{- $_ := set $defaults . (eq (include (printf "kedge.%s" .) $) "true") -}}
{{- end -}}
{{- toJson $defaults -}}
{{- end -}}

{{/* "true" if this release is certainly new, so that it can take new defaults. `helm template` cannot tell. */}}
{{- define "kedge.isNew" -}}
{{- if and (include "kedge.isInstall" .) .Values.bootstrap (include "kedge.seesCluster" .) }}true{{ end -}}
{{- end -}}

{{/* The value `storage` with a size, as JSON. Kubernetes cannot change the size of an existing release, whose default was 8Gi. */}}
{{- define "kedge.storage" -}}
{{- $default := ternary "12Gi" "8Gi" (not (empty (include "kedge.isNew" .))) -}}
{{- $size := .Values.storage.size | default (include "kedge.recordedDefaults" . | fromJson | dig "storage" "size" $default) -}}
{{- dict "size" $size "className" .Values.storage.className | toJson -}}
{{- end -}}

{{/* "true" if the release was created with the backup defaults of `kedgeutl init`. An older release keeps its behavior. */}}
{{- define "kedge.newBackupDefaults" -}}
{{- with include "kedge.recordedDefaults" . | fromJson -}}
{{- if .newBackupDefaults }}true{{ end -}}
{{- else -}}
{{- include "kedge.isNew" . -}}
{{- end -}}
{{- end -}}

{{/* "true" if the release limits its WAL archive. That default is older than the others, so it has a record of its own. */}}
{{- define "kedge.limitsWAL" -}}
{{- if or (include "kedge.recordedDefaults" . | fromJson).limitsWAL (include "kedge.newBackupDefaults" .) }}true{{ end -}}
{{- end -}}

{{/* The value of --backup-keep. Releases up to 0.3 refuse the term wal=. */}}
{{- define "kedge.backupKeep" -}}
{{- $keep := include "kedge.text" .Values.backup.keep -}}
{{- $isOld := regexMatch "^v?0\\.[0-3]\\." (include "kedge.text" .Values.image.tag) -}}
{{- $keep -}}
{{- if and (eq $keep "last=7,hourly=24,daily=7,weekly=4") (include "kedge.limitsWAL" .) (not $isOld) }},wal=7d{{ end -}}
{{- end -}}

{{/* The value of --backup-log, if any. */}}
{{- define "kedge.walInterval" -}}
{{- if .Values.backup.walInterval -}}
{{- .Values.backup.walInterval -}}
{{- else if and (include "kedge.backupDir" .) (include "kedge.newBackupDefaults" .) -}}
30s
{{- end -}}
{{- end -}}

{{/* The Secret with the root password, if any. `helm upgrade --reuse-values` of an older release lacks `auth`. */}}
{{- define "kedge.passwordSecret" -}}
{{- (.Values.auth).rootPasswordSecret | default "" -}}
{{- end -}}

{{/* Not empty if the client port requires a certificate. */}}
{{- define "kedge.requiresClientCertificates" -}}
{{- if and (ne .Values.tls.source "none") (dig "requireClientCertificates" true .Values.tls) }}true{{ end -}}
{{- end -}}

{{/* A script, after the functions that it needs for the password. The argument is (list ROOT FILE). */}}
{{- define "kedge.script" -}}
{{- $ := first . -}}
{{- if include "kedge.passwordSecret" $ }}{{ $.Files.Get "scripts/auth.sh" }}{{ end -}}
{{- $.Files.Get (printf "scripts/%s" (last .)) | trim -}}
{{- end -}}

{{/* The data of one of the ConfigMaps in templates/bootstrap.yaml, as JSON. The argument is (list ROOT NAME_SUFFIX). */}}
{{- define "kedge.record" -}}
{{- $ := first . -}}
{{- lookup "v1" "ConfigMap" $.Release.Namespace (print (include "kedge.name" $) (last .)) | dig "data" dict | toJson -}}
{{- end -}}

{{/* The source of each restore.id that the data on the volumes has been through, as JSON. */}}
{{- define "kedge.earlierRestores" -}}
{{- $installed := include "kedge.installed" . | fromJson -}}
{{- if or $installed (include "kedge.hasVolumes" .) -}}
{{- merge (dig "restores" dict $installed) (include "kedge.record" (list . "-restores") | fromJson | dig "RESTORES" "{}" | fromJson) | toJson -}}
{{- else -}}
{}
{{- end -}}
{{- end -}}

{{/* The same, with the restore that this revision starts. */}}
{{- define "kedge.restores" -}}
{{- $restores := include "kedge.earlierRestores" . | fromJson -}}
{{- if include "kedge.restoring" . }}{{ $_ := set $restores (include "kedge.text" .Values.restore.id) (include "kedge.restoreSource" .) }}{{ end -}}
{{- toJson $restores -}}
{{- end -}}

{{/* Not empty if this install or upgrade starts a restore. */}}
{{- define "kedge.restoring" -}}
{{- $id := include "kedge.text" .Values.restore.id -}}
{{- $earlier := include "kedge.earlierRestores" . | fromJson -}}
{{- if and $id (not .Values.stopped) (not (hasKey $earlier $id)) }}true{{ end -}}
{{- end -}}

{{/* The last bootstrap or restore that finished. It is empty without access to the cluster. */}}
{{- define "kedge.finished" -}}
{{- include "kedge.record" (list . "-finished") | fromJson | dig "FINISHED" "" -}}
{{- end -}}

{{/* Identifies the bootstrap or restore that this revision starts. Without access to the cluster, only restore.id changes it. */}}
{{- define "kedge.attempt" -}}
{{- list (include "kedge.finished" .) (include "kedge.text" .Values.restore.id) .Release.Revision | toJson | sha256sum | trunc 16 -}}
{{- end -}}

{{/* The CA of tls.source=helm, as JSON. A new one is stored in the values, so that all templates get the same. */}}
{{- define "kedge.ca" -}}
{{- if not .Values.generatedCA -}}
{{- $name := printf "%s-ca" (include "kedge.name" .) -}}
{{- with (lookup "v1" "Secret" .Release.Namespace $name).data -}}
{{- $_ := set $.Values "generatedCA" (dict "crt" (get . "tls.crt") "key" (get . "tls.key")) -}}
{{- else -}}
{{- $ca := genCA $name 7300 -}}
{{- $_ := set .Values "generatedCA" (dict "crt" (b64enc $ca.Cert) "key" (b64enc $ca.Key) "new" true) -}}
{{- end -}}
{{- end -}}
{{- toJson .Values.generatedCA -}}
{{- end -}}

{{/* Not empty if restore.from is a path in the backup volume, and not in a bucket or on the first member's own volume. */}}
{{- define "kedge.restoresFromBackupVolume" -}}
{{- $from := .Values.restore.from -}}
{{- if and $from (not (hasPrefix "s3://" $from)) (not (hasPrefix "/var/lib/kedge/" $from)) }}true{{ end -}}
{{- end -}}

{{/* A hash of the values that choose the backup to restore. */}}
{{- define "kedge.restoreSource" -}}
{{- omit .Values.restore "id" "identitySecret" "sameAs" | toJson | sha256sum | trunc 8 -}}
{{- end -}}

{{- define "kedge.podSettings" -}}
# The variables that Kubernetes injects for a Service named kedge (KEDGE_PORT) would look like kedge's flags.
enableServiceLinks: false
automountServiceAccountToken: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $key, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "kedge.containerSettings" -}}
{{- $image := printf "%s:%s" .Values.image.repository (include "kedge.text" .Values.image.tag | default .Chart.AppVersion) -}}
image: {{ list $image .Values.image.digest | compact | join "@" | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end -}}

{{/* A probe. The argument is (list ROOT NAME PATH DEFAULTS). */}}
{{- define "kedge.probe" -}}
httpGet: {path: {{ index . 2 }}, port: metrics}
{{ merge (dict) (get ((first .).Values.probes | default dict) (index . 1) | default dict) (last .) | toYaml }}
{{- end -}}

{{/* The variables with which kedgectl reaches the cluster. The argument is (list ROOT ENDPOINT). */}}
{{- define "kedge.clientEnv" -}}
- {name: ETCDCTL_ENDPOINTS, value: {{ last . | quote }}}
{{- if ne (first .).Values.tls.source "none" }}
- {name: ETCDCTL_CACERT, value: /etc/kedge/admin/ca.crt}
- {name: ETCDCTL_CERT, value: /etc/kedge/admin/tls.crt}
- {name: ETCDCTL_KEY, value: /etc/kedge/admin/tls.key}
{{- end }}
{{- with include "kedge.passwordSecret" (first .) }}
{{- $key := (first $).Values.auth.rootPasswordKey | default "password" }}
- {name: ROOT_PASSWORD_SOURCE, value: {{ printf "The key %s of the Secret %s" $key . | quote }}}
- {name: ETCDCTL_USER, value: root}
# It is optional so that the members can restart without the Secret.
- name: ETCDCTL_PASSWORD
  valueFrom: {secretKeyRef: {name: {{ quote . }}, key: {{ quote $key }}, optional: true}}
{{- end }}
{{- end -}}

{{/* The volume with a certificate. The argument is (list ROOT "member" OPTIONAL) or (list ROOT "admin" OPTIONAL). */}}
{{- define "kedge.certificateVolume" -}}
{{- $ := first . -}}
{{- $secret := printf "%s-%s" (include "kedge.name" $) (index . 1) -}}
{{- if eq $.Values.tls.source "existing" }}{{ $secret = get $.Values.tls.existing (printf "%sSecret" (index . 1)) }}{{ end -}}
- name: {{ index . 1 }}
  secret: {secretName: {{ quote $secret }}, defaultMode: 0440{{ if last . }}, optional: true{{ end }}}
{{- end -}}

{{- define "kedge.memberCommonName" -}}
{{- ternary .Values.tls.existing.memberCommonName (printf "%s-member" (include "kedge.name" .)) (eq .Values.tls.source "existing") -}}
{{- end -}}

{{/* The certificates that the chart or cert-manager issues, by the suffix of their Secret. */}}
{{- define "kedge.certificates" -}}
{{- $name := include "kedge.name" . -}}
{{- $service := printf "%s.%s" $name .Release.Namespace -}}
{{- $peers := include "kedge.peerDomain" . -}}
{{- $names := list "localhost" $name $service (printf "%s.svc" $service) (printf "%s.svc.%s" $service .Values.clusterDomain) -}}
{{- $names = concat $names (list (printf "*.%s" $peers) (printf "*.%s.%s" $peers .Values.clusterDomain)) .Values.tls.extraNames -}}
member: {commonName: {{ include "kedge.memberCommonName" . }}, names: {{ toJson $names }}, addresses: [127.0.0.1, "::1"]}
admin: {commonName: root, names: [], addresses: []}
client: {commonName: {{ $name }}-client, names: [], addresses: []}
{{- end -}}

{{/* The spec of a Job that runs scripts/members.sh. The argument is (list ROOT VERB). */}}
{{- define "kedge.membersJob" -}}
{{- $ := first . -}}
{{- $tls := ne $.Values.tls.source "none" -}}
{{- $name := include "kedge.name" $ -}}
{{- $check := eq (last .) "check" -}}
backoffLimit: {{ ternary 0 6 $check }}
template:
  metadata:
    labels:
      {{- include "kedge.releaseLabels" $ | nindent 6 }}
      app.kubernetes.io/component: membership
      {{- with $.Values.commonLabels }}{{ toYaml . | nindent 6 }}{{ end }}
  spec:
    restartPolicy: Never
    {{- include "kedge.podSettings" $ | nindent 4 }}
    {{- with ($.Values.affinity).nodeAffinity }}
    affinity: {nodeAffinity: {{ toJson . }}}
    {{- end }}
    containers:
      - name: {{ last . }}
        {{- include "kedge.containerSettings" $ | nindent 8 }}
        command:
          - /bin/sh
          - -c
          - |
            {{- include "kedge.script" (list $ "members.sh") | nindent 12 }}
          - members.sh
          - {{ last . }}
        env:
          - {name: MEMBERS, value: {{ include "kedge.members" $ | quote }}}
          {{- if $check }}
          # It resolves while any member has a pod.
          - {name: PEER_DOMAIN, value: {{ include "kedge.peerDomain" $ }}}
          # The check runs before the change is applied, so the ConfigMaps still describe the installed release.
          - name: INSTALLED
            valueFrom: {configMapKeyRef: {name: {{ $name }}, key: ETCD_INITIAL_CLUSTER, optional: true}}
          {{- if $.Values.stopped }}
          - {name: STOPPED, value: "true"}
          {{- end }}
          {{- if and (include "kedge.restoring" $) (not (include "kedge.installed" $ | fromJson)) }}
          # This restore is new unless it is the one that was last started or finished.
          - {name: RESTORE_ATTEMPT, value: {{ include "kedge.attempt" $ | quote }}}
          - name: ATTEMPT
            valueFrom: {configMapKeyRef: {name: {{ $name }}-bootstrap, key: ATTEMPT, optional: true}}
          - name: FINISHED
            valueFrom: {configMapKeyRef: {name: {{ $name }}-finished, key: FINISHED, optional: true}}
          {{- end }}
          {{- if eq $.Values.tls.source "helm" }}
          - {name: CA_SHA256, value: {{ (include "kedge.ca" $ | fromJson).crt | b64dec | sha256sum | quote }}}
          {{- end }}
          {{- end }}
          {{- include "kedge.clientEnv" (list $ (include "kedge.endpoint" $)) | nindent 10 }}
          {{- with $.Values.env }}{{ toYaml . | nindent 10 }}{{ end }}
        resources:
          requests: {cpu: 10m, memory: 32Mi}
          limits: {memory: 128Mi}
    {{- if $tls }}
        volumeMounts:
          - {name: admin, mountPath: /etc/kedge/admin, readOnly: true}
    volumes:
      {{- /* The check also runs before a change that creates the Secret. */}}
      {{- include "kedge.certificateVolume" (list $ "admin" $check) | nindent 6 }}
    {{- end }}
{{- end -}}
