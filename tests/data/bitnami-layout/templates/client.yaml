apiVersion: v1
kind: ConfigMap
metadata:
  name: client
data:
  {{- if .Values.etcd.enabled }}
  endpoint: http://{{ .Release.Name }}-etcd:2379
  secret: {{ .Release.Name }}-etcd
  key: etcd-root-password
  {{- else }}
  endpoint: {{ first .Values.externalEtcd.host }}
  secret: {{ .Values.externalEtcd.existingSecret }}
  key: {{ .Values.externalEtcd.secretPasswordKey }}
  {{- end }}
