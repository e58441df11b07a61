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

{{/* An object's name, namespace and labels. The argument is (list ROOT NAME_SUFFIX). */}}
{{- define "kedge.metadata" -}}
{{- $ := first . -}}
name: {{ include "kedge.name" $ }}{{ last . }}
namespace: {{ $.Release.Namespace | quote }}
labels:
  {{- include "kedge.labels" $ | nindent 2 }}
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

{{/* The Prometheus job, which identifies the cluster in the alerts and the dashboard. */}}
{{- define "kedge.job" -}}
{{ .Release.Namespace }}/{{ include "kedge.name" . }}
{{- end -}}

{{/* What the release's StatefulSet recorded at the last install or upgrade, as JSON. It is empty if there is none. */}}
{{- define "kedge.installed" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "kedge.name" .) -}}
{{- dig "metadata" "annotations" "kedge/installed" "{}" $set -}}
{{- end -}}

{{/* Not empty if this install or upgrade starts a restore. */}}
{{- define "kedge.restoring" -}}
{{- $id := include "kedge.text" .Values.restore.id -}}
{{- $earlier := include "kedge.installed" . | fromJson | dig "restores" dict -}}
{{- if and $id (not .Values.stopped) (not (hasKey $earlier $id)) }}true{{ end -}}
{{- end -}}

{{/* A hash of the values that choose the backup to restore. */}}
{{- define "kedge.restoreSource" -}}
{{- omit .Values.restore "id" "identitySecret" | toJson | sha256sum | trunc 8 -}}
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
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end -}}

{{/* The variables with which kedgectl reaches the cluster. The argument is (list ROOT ENDPOINT). */}}
{{- define "kedge.clientEnv" -}}
- {name: ETCDCTL_ENDPOINTS, value: {{ last . | quote }}}
{{- if ne (first .).Values.tls.source "none" }}
- {name: ETCDCTL_CACERT, value: /etc/kedge/admin/ca.crt}
- {name: ETCDCTL_CERT, value: /etc/kedge/admin/tls.crt}
- {name: ETCDCTL_KEY, value: /etc/kedge/admin/tls.key}
{{- end }}
{{- end -}}

{{/* The volume with a certificate. The argument is (list ROOT "member") or (list ROOT "admin"). */}}
{{- define "kedge.certificateVolume" -}}
{{- $ := first . -}}
{{- $secret := printf "%s-%s" (include "kedge.name" $) (last .) -}}
{{- if eq $.Values.tls.source "existing" }}{{ $secret = get $.Values.tls.existing (printf "%sSecret" (last .)) }}{{ end -}}
- name: {{ last . }}
  secret: {secretName: {{ quote $secret }}, defaultMode: 0440}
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
backoffLimit: {{ ternary 0 6 (eq (last .) "check") }}
template:
  metadata:
    labels:
      {{- include "kedge.releaseLabels" $ | nindent 6 }}
      app.kubernetes.io/component: membership
  spec:
    restartPolicy: Never
    {{- include "kedge.podSettings" $ | nindent 4 }}
    containers:
      - name: {{ last . }}
        {{- include "kedge.containerSettings" $ | nindent 8 }}
        command:
          - /bin/sh
          - -c
          - |
            {{- $.Files.Get "scripts/members.sh" | trim | nindent 12 }}
          - members.sh
          - {{ last . }}
        env:
          - {name: MEMBERS, value: {{ include "kedge.members" $ | quote }}}
          {{- if lt (int $.Values.replicas) (get (include "kedge.installed" $ | fromJson) "replicas" | int) }}
          - {name: SHRINKING, value: "true"}
          {{- end }}
          {{- include "kedge.clientEnv" (list $ (include "kedge.endpoint" $)) | nindent 10 }}
        resources:
          requests: {cpu: 10m, memory: 32Mi}
          limits: {memory: 128Mi}
    {{- if $tls }}
        volumeMounts:
          - {name: admin, mountPath: /etc/kedge/admin, readOnly: true}
    volumes:
      {{- include "kedge.certificateVolume" (list $ "admin") | nindent 6 }}
    {{- end }}
{{- end -}}
