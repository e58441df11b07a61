# Routes clients to any ready member.
apiVersion: v1
kind: Service
metadata:
  {{- include "kedge.metadata" (list . "") | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "kedge.memberLabels" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
---
# Gives each pod a DNS name.
apiVersion: v1
kind: Service
metadata:
  {{- include "kedge.metadata" (list . "-peers") | nindent 2 }}
    app.kubernetes.io/component: member
spec:
  clusterIP: None
  # Members need a quorum to become ready, so they must be able to resolve each other before that.
  publishNotReadyAddresses: true
  selector:
    {{- include "kedge.memberLabels" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
    - {name: peer, port: 2380, targetPort: peer}
    - {name: metrics, port: 2381, targetPort: metrics}
---
# Resolves while some member is ready and not terminating. The members' preStop hook looks it up.
apiVersion: v1
kind: Service
metadata:
  {{- include "kedge.metadata" (list . "-ready") | nindent 2 }}
spec:
  clusterIP: None
  selector:
    {{- include "kedge.memberLabels" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
