# Settings for all members. Each entry is a flag from `kedge --help` as an environment variable: ETCD_MAX_WALS is --max-wals.
# Members read them at startup, so run `kubectl rollout restart statefulset/kedge` after a change.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kedge
  labels: {app.kubernetes.io/name: kedge}
data:
  # With "new", members without data bootstrap a cluster. Change it to "existing" once the cluster is up. A member that lost its
  # volume then rejoins (after `kedgectl member replace`) and cannot bootstrap a second cluster by mistake.
  ETCD_INITIAL_CLUSTER_STATE: new
  # Writes fail once the database reaches this size. Size each volume for it (statefulset.yaml).
  ETCD_QUOTA_BACKEND_BYTES: "2147483648"
  # How much history to keep. Set it unless your clients compact the history, as Kubernetes does.
  # ETCD_AUTO_COMPACTION_RETENTION: 1h
  ETCD_LOG_LEVEL: info
---
# The cluster id and the member ids are derived from this token, so members of different clusters reject each other. It is used only
# at bootstrap. Choose your own before the first apply. A restore needs a new one (restore/jobs.yaml).
apiVersion: v1
kind: Secret
metadata:
  name: kedge
  labels: {app.kubernetes.io/name: kedge}
type: Opaque
stringData:
  ETCD_INITIAL_CLUSTER_TOKEN: kedge-1
