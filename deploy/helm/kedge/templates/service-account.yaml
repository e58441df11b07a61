# The members never call the Kubernetes API. This account exists so that it can be given access to a bucket.
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "kedge.metadata" (list . "") | nindent 2 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
automountServiceAccountToken: false
