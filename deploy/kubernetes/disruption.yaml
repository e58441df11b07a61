# A drain evicts one member at a time and waits until it is ready again.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kedge
  labels: {app.kubernetes.io/name: kedge}
spec:
  maxUnavailable: 1
  # An unready member may be evicted only while the other two are ready. AlwaysAllow would evict more members from a cluster
  # that has already lost its quorum.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels: {app.kubernetes.io/name: kedge, app.kubernetes.io/component: member}
