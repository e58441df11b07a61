# These manifests enable neither TLS nor authentication, so this policy is the only access control. It has no effect unless the
# network plugin enforces NetworkPolicies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: kedge
  labels: {app.kubernetes.io/name: kedge}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: kedge, app.kubernetes.io/component: member}
  policyTypes: [Ingress]
  ingress:
    # Traffic between members.
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: kedge, app.kubernetes.io/component: member}
      ports:
        - {port: peer}
        - {port: client}
    # Clients: pods in this namespace with this label, including the backup Jobs.
    - from:
        - podSelector:
            matchLabels: {kedge-client: "true"}
      ports:
        - {port: client}
    # Open to all sources, for probes and Prometheus. This port shows no values, but /metrics and /status reveal key names and
    # client addresses (SECURITY.md). Add a `from` clause to restrict it.
    - ports:
        - {port: metrics}
