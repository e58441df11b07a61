# docs/guides/helm.md explains the procedures. values.schema.json rejects unknown and invalid values.

# The number of members: 1, 3, 5 or 7. New members join as learners. Lowering it removes the last members.
replicas: 3
# true stops all members and keeps their volumes. A restore starts with this step.
stopped: false
# Whether `helm install` creates a cluster. Set it to false to reuse the volumes of an uninstalled release.
# An upgrade creates a cluster only if it adds this chart to a parent chart.
bootstrap: true
# The name on the status page. The default is NAMESPACE/NAME.
clusterName: ""
# The prefix of all object names. The default is the release name, followed by -kedge unless it contains kedge.
fullnameOverride: ""
# Labels for all objects and pods, except the members' volume claims.
commonLabels: {}
clusterDomain: cluster.local
# Listen on [::] instead of 0.0.0.0.
ipv6: false

image:
  # Build deploy/Dockerfile and push it to your registry.
  repository: kedge
  # The default is the chart's appVersion.
  tag: ""
  # sha256:..., to pin the image. It takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# More flags from `kedge --help`, without the dashes. A change restarts the members one at a time.
flags:
  quota-backend-bytes: 2147483648
  # How much history to keep. Set it unless your clients compact the history, as Kubernetes does.
  # auto-compaction-retention: 1h
# More environment variables for the members and the chart's Jobs, in the form of a container's `env`.
env: []
# More volumes for the members, in the form of a pod's `volumes` and a container's `volumeMounts`.
extraVolumes: []
extraVolumeMounts: []

# Whether a member that lost its volume replaces itself. With false, it waits for `kedgectl member replace`.
replaceLostMembers: true

# docs/reference/chart-dependency.md explains the password.
auth:
  # An existing Secret with a password for the user root. The members enable authentication before they serve any client.
  rootPasswordSecret: ""
  rootPasswordKey: password

tls:
  # helm: the chart creates a CA and certificates. certManager: cert-manager does. existing: you do. none: plain HTTP.
  source: helm
  # With false, clients need only the CA and a password, as APISIX does. It needs auth.rootPasswordSecret.
  requireClientCertificates: true
  # The validity of the member and client certificates, with helm and certManager.
  days: 730
  # More DNS names for the members' certificate, such as that of a load balancer.
  extraNames: []
  certManager:
    # An issuer that fills in ca.crt, such as {name: my-ca, kind: ClusterIssuer}. The default is a CA for this release alone.
    issuerRef: {}
  # Secrets with tls.crt, tls.key and ca.crt.
  existing:
    memberSecret: ""
    # The common name in memberSecret. Only certificates with this name may connect to the peer port.
    memberCommonName: ""
    # A client certificate for the chart's Jobs and for `kubectl exec`. With authentication, it needs the root role.
    adminSecret: ""

# Each member's volume. These cannot change later.
storage:
  # Allow 5.25 times the quota, plus 0.5 GB (docs/guides/hardware.md). If this is empty, `helm install` takes 12Gi, which fits the default
  # quota, and an existing release keeps its size. `helm template` and Argo CD take 8Gi, so set it there for a new cluster.
  size: ""
  className: ""

backup:
  # none, volume or bucket
  destination: none
  # Five cron fields in UTC, an interval such as 6h, or @hourly, @daily or @weekly.
  schedule: "@hourly"
  # With this default, a release that `helm install` creates also limits the WAL archive, as if the value ended in ",wal=7d".
  # Append such a limit yourself for other values, for `helm template` and for a release of chart 0.3 or earlier.
  keep: last=7,hourly=24,daily=7,weekly=4
  # Archive the WAL at this interval, such as 30s, for point-in-time recovery. 0s turns that off.
  # If this is empty, a release that `helm install` creates takes 30s, and also flags.backup-compress=zstd.
  # Set both yourself for `helm template`, for Argo CD, for reused volumes and for a release of chart 0.3 or earlier.
  walInterval: ""
  # Public keys from age-keygen. With at least one, backups are encrypted.
  encryptTo: []
  # A CronJob that saves verified, unencrypted snapshots to the volume below. It works with any destination, including none.
  cronJob:
    enabled: false
    # Five cron fields in UTC, or @hourly, @daily or @weekly.
    schedule: "17 * * * *"
    # The number of snapshots to keep.
    keep: 48
  # For destination=volume and the CronJob. All members mount it, so it must support ReadWriteMany. `helm uninstall` keeps it.
  volume:
    existingClaim: ""
    size: 50Gi
    className: ""
  bucket:
    # s3://BUCKET/PREFIX, with the parameters from docs/reference/object-storage.md.
    url: ""
    # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. For a role instead, use serviceAccount.annotations.
    credentialsSecret: ""

restore:
  # A new value restores a backup, once. It is a label of your choice, such as the date.
  id: ""
  # An s3:// URL, or a path in the backup volume. The default is the latest state in the backup destination.
  # A path under /var/lib/kedge/ is on the first member's own volume, where data is its data directory.
  from: ""
  # A Secret whose key `identity` holds the private key of encrypted backups.
  identitySecret: ""
  # The flags of `kedgeutl snapshot restore` with the same names.
  at: ""
  backup: ""
  lineage: ""
  allowIncomplete: false
  # A restore is refused if these values are left over from the last one. To use them again on purpose, give that restore's ID here.
  sameAs: ""

service:
  type: ClusterIP
  annotations: {}
serviceAccount:
  annotations: {}

# Overrides for each probe's periodSeconds, timeoutSeconds and failureThreshold.
probes:
  startup: {}
  liveness: {}
  readiness: {}
# How long a deleted pod keeps running while the quorum needs it. Otherwise it stops within seconds.
# Keep it well below the terminationGracePeriod of a Karpenter NodePool, or Karpenter bypasses the disruption budget.
terminationGracePeriodSeconds: 3600

disruptionBudget:
  enabled: true

networkPolicy:
  enabled: true
  # Who may connect to the client port, besides pods in this namespace with the label kedge-client: "true".
  # Both lists have the form of a NetworkPolicy's `from`.
  clients: []
  # Who may connect to the metrics port. The default is everyone.
  metrics: []

monitoring:
  # The first two need the Prometheus Operator. `labels` must match the selectors of your Prometheus or Grafana.
  serviceMonitor:
    enabled: false
    interval: 30s
    labels: {}
  alerts:
    enabled: false
    # The troubleshooting guide that each alert links to. Every member serves it; the default suits `kubectl port-forward POD 2381`.
    runbookURL: http://localhost:2381/status/troubleshooting
    labels: {}
  dashboard:
    enabled: false
    labels: {grafana_dashboard: "1"}

# There is no CPU limit, because a throttled leader sends its heartbeats late.
resources:
  requests: {cpu: 250m, memory: 256Mi}
  limits: {memory: 2Gi}
# required: each member needs its own node. preferred: members may share one, as in a trial.
antiAffinity: required
# The members' affinity. A podAntiAffinity here replaces antiAffinity. The nodeAffinity also applies to the chart's Jobs.
affinity: {}
# The default spreads the members across zones where it can. A constraint without a labelSelector selects the members.
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""
podLabels: {}
podAnnotations: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
