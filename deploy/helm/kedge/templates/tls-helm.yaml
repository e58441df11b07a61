{{- /* An upgrade keeps the CA. It reissues a certificate only if its names have changed or half of its validity has passed. */ -}}
{{- if eq .Values.tls.source "helm" }}
{{- $name := include "kedge.name" . }}
{{- $days := int .Values.tls.days }}
{{- $now := now | unixEpoch | int64 }}
{{- $pem := include "kedge.ca" . | fromJson }}
{{- $ca := buildCustomCert $pem.crt $pem.key }}
{{- if $pem.new }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if and (dig "spec" "replicas" 0 $set) (not .Values.stopped) (eq (get (include "kedge.installed" . | fromJson) "tls") "helm") }}
{{- fail (printf "the Secret %s-ca is missing: put it back, or upgrade with stopped=true to create a new CA" $name) }}
{{- end }}
# WARNING: this CA is new. `helm template` and Argo CD create another one every time. Use tls.source=certManager or existing there.
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "kedge.metadata" (list . "-ca") | nindent 2 }}
  annotations:
    # The volumes outlive the release, and clients keep their certificates.
    helm.sh/resource-policy: keep
type: kubernetes.io/tls
data:
  tls.crt: {{ b64enc $ca.Cert }}
  tls.key: {{ b64enc $ca.Key }}
{{- range $suffix, $subject := include "kedge.certificates" . | fromYaml }}
{{- $old := lookup "v1" "Secret" $.Release.Namespace (printf "%s-%s" $name $suffix) }}
{{- $inputs := list $ca.Cert $subject $days | toJson | sha256sum }}
{{- $renewAfter := dig "metadata" "annotations" "kedge/renew-after" "0" $old | int64 }}
{{- $data := $old.data }}
{{- if or (ge $now $renewAfter) (ne $inputs (dig "metadata" "annotations" "kedge/inputs" "" $old)) }}
{{- $new := genSignedCert $subject.commonName $subject.addresses $subject.names $days $ca }}
{{- $data = dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) "ca.crt" (b64enc $ca.Cert) }}
{{- $renewAfter = add $now (mul $days 43200) }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "kedge.metadata" (list $ (printf "-%s" $suffix)) | nindent 2 }}
  annotations:
    kedge/inputs: {{ quote $inputs }}
    kedge/renew-after: {{ quote $renewAfter }}
type: kubernetes.io/tls
data:
  {{- toYaml $data | nindent 2 }}
{{- end }}
{{- end }}
