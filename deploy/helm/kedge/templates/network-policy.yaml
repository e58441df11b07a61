{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "kedge.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "kedge.memberLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: peer}]
      from:
        - podSelector:
            matchLabels:
              {{- include "kedge.memberLabels" . | nindent 14 }}
    - ports: [{port: client}]
      from:
        # The members and the chart's Jobs.
        - podSelector:
            matchLabels:
              {{- include "kedge.releaseLabels" . | nindent 14 }}
        - podSelector:
            matchLabels: {kedge-client: "true"}
        {{- with .Values.networkPolicy.clients }}{{ toYaml . | nindent 8 }}{{ end }}
    - ports: [{port: metrics}]
      {{- with .Values.networkPolicy.metrics }}
      from: {{ toJson . }}
      {{- end }}
{{- end }}
