# Each hour a backup in a bucket, read back before it counts: docs/guides/backup.md, "Backups from Kubernetes". How long backups stay is a
# lifecycle rule of the bucket. It works for an etcd too: it only needs an address.
#
# The pod's token, which Kubernetes renews, is exchanged for the bucket's keys: no key lies anywhere. The store's side must know the
# cluster's issuer, and let system:serviceaccount:NAMESPACE:kedge-backup take the role.
apiVersion: v1
kind: Secret
metadata:
  name: kedge-bucket
  labels: {app.kubernetes.io/name: kedge}
type: Opaque
stringData:
  BUCKET: s3://my-bucket/kedge
  AWS_REGION: eu-central-1
  AWS_ROLE_ARN: arn:aws:iam::111122223333:role/kedge-backup
  AWS_WEB_IDENTITY_TOKEN_FILE: /backup/token
  # Another store than AWS: AWS_ENDPOINT_URL_S3, and AWS_ENDPOINT_URL_STS if it takes tokens. One that doesn't has keys:
  # AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in place of the role and the token.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kedge-backup
  labels: {app.kubernetes.io/name: kedge}
automountServiceAccountToken: false
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: kedge-bucket-backup
  labels: {app.kubernetes.io/name: kedge}
spec:
  schedule: "47 * * * *"
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 1800
  successfulJobsHistoryLimit: 3
  failedJobsHistoryLimit: 5
  jobTemplate:
    metadata:
      labels: {app.kubernetes.io/name: kedge, app.kubernetes.io/component: backup}
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: 3000
      template:
        metadata:
          labels:
            app.kubernetes.io/name: kedge
            app.kubernetes.io/component: backup
            kedge-client: "true" # network-policy.yaml
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          serviceAccountName: kedge-backup
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532 # who may read the token
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: kedge:latest
              imagePullPolicy: IfNotPresent
              command: [/bin/sh, -euc]
              args:
                - |
                  kedgectl endpoint health
                  name=snapshot-$(date -u +%Y%m%dT%H%M%SZ).db
                  kedgectl snapshot save "$BUCKET/$name"
                  echo "saved and verified: $BUCKET/$name"
              env:
                - {name: ETCDCTL_ENDPOINTS, value: "http://kedge:2379"}
              envFrom:
                - secretRef: {name: kedge-bucket}
                - secretRef: {name: kedge-client, optional: true}
              resources:
                requests: {cpu: 100m, memory: 64Mi}
                limits: {memory: 512Mi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              terminationMessagePolicy: FallbackToLogsOnError
              volumeMounts:
                - {name: backup, mountPath: /backup, readOnly: true}
          volumes:
            - name: backup
              projected:
                sources:
                  - serviceAccountToken: {path: token, audience: sts.amazonaws.com, expirationSeconds: 3600}
