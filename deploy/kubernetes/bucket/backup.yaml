# Saves a snapshot to an S3 bucket every hour and verifies it by reading it back (docs/guides/backup.md, "Backups from Kubernetes").
# Set the retention with a lifecycle rule on the bucket. The Job only needs an endpoint, so it can back up etcd too.
#
# The pod exchanges its service account token, which Kubernetes rotates, for temporary credentials, so no access key is stored.
# The provider must trust the cluster's OIDC issuer and let system:serviceaccount:NAMESPACE:kedge-backup assume the role.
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
  # For other providers, set AWS_ENDPOINT_URL_S3, and AWS_ENDPOINT_URL_STS if they accept web identity tokens. If they do not, set
  # AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead of the role and the token file.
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
            fsGroup: 65532 # lets the process read the token
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: kedge:latest
              imagePullPolicy: IfNotPresent
              command: [/bin/sh, -euc]
              args:
                - |
                  # snapshot save also accepts a member that is cut off from the others, but a linearizable read fails there.
                  # endpoint health would not do: it fails at the quota, and while one member is down.
                  current=
                  for endpoint in $(echo "$ETCDCTL_ENDPOINTS" | tr , ' '); do
                      if response=$(ETCDCTL_ENDPOINTS=$endpoint kedgectl get health --count-only -w fields); then
                          current=${current:+$current,}$endpoint
                          header=$response
                      else
                          echo "skipped: $endpoint did not serve a linearizable read" >&2
                      fi
                  done
                  if [ -z "$current" ]; then
                      echo "no member served a linearizable read: check the errors above, and run kedgectl status" >&2
                      exit 1
                  fi
                  export ETCDCTL_ENDPOINTS="$current"
                  if kedgectl endpoint status -w fields | grep alarm:CORRUPT >&2; then
                      echo "the cluster has a CORRUPT alarm, so a snapshot could be corrupt too: run kedgectl status" >&2
                      exit 1
                  fi
                  cluster=$(echo "$header" | sed -n 's/^"ClusterID" : //p')
                  cluster=$(printf %016x "${cluster:?the response has no cluster ID}")

                  # With the cluster ID in the name, clusters that share a prefix and a schedule do not overwrite each other's files.
                  name=snapshot-$(date -u +%Y%m%dT%H%M%SZ)-$cluster.db
                  kedgectl snapshot save "$BUCKET/$name"
                  echo "saved and verified: $BUCKET/$name"
              env:
                - name: POD_NAMESPACE
                  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
                # List the members, not their Service, so that the Job can skip one that is cut off.
                - name: ETCDCTL_ENDPOINTS
                  value: "http://kedge-0.kedge-peers.$(POD_NAMESPACE).svc:2379,\
                    http://kedge-1.kedge-peers.$(POD_NAMESPACE).svc:2379,\
                    http://kedge-2.kedge-peers.$(POD_NAMESPACE).svc:2379"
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
