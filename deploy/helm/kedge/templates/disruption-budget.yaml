{{- if and .Values.disruptionBudget.enabled (gt (int .Values.replicas) 1) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "kedge.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  # AlwaysAllow would evict more members from a cluster that has already lost its quorum.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels:
      {{- include "kedge.memberLabels" . | nindent 6 }}
{{- end }}
