etcd:
  enabled: true
externalEtcd:
  host: []
  existingSecret: ""
  secretPasswordKey: etcd-root-password
