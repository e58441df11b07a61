# Routes clients to any ready member.
apiVersion: v1
kind: Service
metadata:
  name: kedge
  labels: {app.kubernetes.io/name: kedge}
spec:
  selector: {app.kubernetes.io/name: kedge, app.kubernetes.io/component: member}
  ports:
    - {name: client, port: 2379, targetPort: client}
---
# Headless Service that gives each pod a DNS name, such as kedge-0.kedge-peers.
apiVersion: v1
kind: Service
metadata:
  name: kedge-peers
  labels: {app.kubernetes.io/name: kedge}
spec:
  clusterIP: None
  # Members need a quorum to become ready, so they must be able to resolve each other before that.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: kedge, app.kubernetes.io/component: member}
  ports:
    - {name: client, port: 2379, targetPort: client}
    - {name: peer, port: 2380, targetPort: peer}
    - {name: metrics, port: 2381, targetPort: metrics}
---
# Resolves while some member is ready and not terminating. The members' preStop hook looks it up.
apiVersion: v1
kind: Service
metadata:
  name: kedge-ready
  labels: {app.kubernetes.io/name: kedge}
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: kedge, app.kubernetes.io/component: member}
  ports:
    - {name: client, port: 2379, targetPort: client}
