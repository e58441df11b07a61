# Restores all three members from a snapshot. For the full procedure, see docs/reference/manifests.md, "Restore a backup".
#
#   kubectl create configmap kedge-restore --from-literal=TOKEN=kedge-2 \
#       --from-literal=FILE=kedge-20260101T001700Z-cronjob-cdf818194e3a8c32-r4711.db
#
# This names the snapshot and a cluster token that was never used before. The old token would produce the old ids, and a leftover
# member of the old cluster could then talk to the new one. Running a Job again with the same token changes nothing.
#
# Each Job reads FILE separately. Name a snapshot that nothing overwrites, so that all three restore the same data.
#
# FILE can be an S3 URL: s3://my-bucket/kedge/snapshot-20260101T004700Z-cdf818194e3a8c32.db. In that case, change the volume
# "backup" below to the projected service account token. The other settings come from the Secret kedge-bucket
# (bucket/backup.yaml).
#
# There is one Job per member, because each must run where that member's volume is. YAML anchors share the common parts.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: ServiceAccount
    metadata:
      name: kedge-backup # the service account that may access the bucket
      labels: {app.kubernetes.io/name: kedge}
    automountServiceAccountToken: false
  - apiVersion: batch/v1
    kind: Job
    metadata:
      name: kedge-restore-0
      labels: &labels {app.kubernetes.io/name: kedge, app.kubernetes.io/component: restore}
    spec:
      backoffLimit: 3
      template:
        metadata:
          labels: {app.kubernetes.io/name: kedge, app.kubernetes.io/component: restore, kedge-member: kedge-0}
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          serviceAccountName: kedge-backup
          automountServiceAccountToken: false
          securityContext: &pod_security
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          # With WaitForFirstConsumer binding, these pods decide where the volumes are created, so spread them across nodes.
          affinity: &apart
            podAntiAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchLabels: {app.kubernetes.io/name: kedge, app.kubernetes.io/component: restore}
          topologySpreadConstraints: &spread
            - maxSkew: 1
              topologyKey: topology.kubernetes.io/zone
              whenUnsatisfiable: ScheduleAnyway
              labelSelector:
                matchLabels: {app.kubernetes.io/name: kedge, app.kubernetes.io/component: restore}
          containers: &containers
            - name: restore
              image: kedge:latest
              imagePullPolicy: IfNotPresent
              command: [/bin/sh, -euc]
              args:
                - |
                  umask 077
                  cd "$VOLUME"
                  if [ -z "$FILE" ] || [ -z "$TOKEN" ]; then
                      echo "FILE and TOKEN in the ConfigMap kedge-restore must not be empty" >&2
                      exit 2
                  fi
                  if [ "$(cat data/restored-as 2>/dev/null)" = "$TOKEN" ]; then
                      # Otherwise a second attempt with another file would give the members different data.
                      if [ -e data/restored-from ] && [ "$(cat data/restored-from)" != "$FILE" ]; then
                          echo "$MEMBER was restored as $TOKEN from $(cat data/restored-from): choose a new TOKEN for $FILE" >&2
                          exit 1
                      fi
                      echo "$MEMBER was already restored as $TOKEN"
                      exit 0
                  fi
                  # A running member holds a lock on its database.
                  if [ -e data/member/snap/db ] && ! flock --nonblock data/member/snap/db true; then
                      echo "$MEMBER still runs on this volume: scale the StatefulSet to 0 first" >&2
                      exit 1
                  fi

                  # Restore into a separate directory before touching the old data. Clients may have cached revisions newer than
                  # the backup, so bump the revision well above those and mark all older revisions as compacted.
                  rm -rf restoring
                  case $FILE in
                  s3://* | https://*) file=$FILE ;;
                  *) file=$BACKUP_DIR/$FILE ;;
                  esac
                  kedgeutl snapshot restore "$file" --data-dir restoring --name "$MEMBER" \
                      --initial-cluster "$INITIAL_CLUSTER" --initial-cluster-token "$TOKEN" \
                      --initial-advertise-peer-urls "$PEER_URL" \
                      --bump-revision=auto --mark-compacted
                  echo "$TOKEN" >restoring/restored-as
                  echo "$FILE" >restoring/restored-from
                  sync restoring/restored-as restoring/restored-from restoring

                  # Keep the old data for inspection. Remove it manually when you no longer need it.
                  [ ! -e data ] || mv -T data "data.before-$TOKEN"
                  mv -T restoring data
                  sync .
                  echo "$MEMBER restored from $FILE as $TOKEN"
                  if [ "${CLUSTER_STATE-}" != existing ]; then
                      echo "Set ETCD_INITIAL_CLUSTER_STATE to existing in the ConfigMap kedge before you start the members." \
                          "Otherwise a member that loses its volume starts a separate cluster with the old token." >&2
                  fi
              env:
                - {name: VOLUME, value: /var/lib/kedge}
                - {name: BACKUP_DIR, value: /backup}
                - {name: TMPDIR, value: /var/lib/kedge} # for snapshots that are downloaded first
                - name: MEMBER
                  valueFrom: {fieldRef: {fieldPath: "metadata.labels['kedge-member']"}}
                - name: POD_NAMESPACE
                  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
                - name: FILE
                  valueFrom: {configMapKeyRef: {name: kedge-restore, key: FILE}}
                - name: TOKEN
                  valueFrom: {configMapKeyRef: {name: kedge-restore, key: TOKEN}}
                - name: CLUSTER_STATE
                  valueFrom: {configMapKeyRef: {name: kedge, key: ETCD_INITIAL_CLUSTER_STATE, optional: true}}
                # These must match statefulset.yaml. The names do not have to resolve during the restore.
                - name: PEER_URL
                  value: http://$(MEMBER).kedge-peers.$(POD_NAMESPACE).svc:2380
                - name: INITIAL_CLUSTER
                  value: "kedge-0=http://kedge-0.kedge-peers.$(POD_NAMESPACE).svc:2380,\
                    kedge-1=http://kedge-1.kedge-peers.$(POD_NAMESPACE).svc:2380,\
                    kedge-2=http://kedge-2.kedge-peers.$(POD_NAMESPACE).svc:2380"
              envFrom:
                - secretRef: {name: kedge-bucket, optional: true}
              resources:
                requests: {cpu: 250m, memory: 128Mi}
                limits: {memory: 1Gi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              terminationMessagePolicy: FallbackToLogsOnError
              volumeMounts:
                - {name: data, mountPath: /var/lib/kedge}
                - {name: backup, mountPath: /backup, readOnly: true}
          volumes:
            - name: data
              persistentVolumeClaim: {claimName: data-kedge-0}
            - &backup
              name: backup
              # For a bucket: projected: {sources: [{serviceAccountToken: {path: token, audience: sts.amazonaws.com}}]}
              persistentVolumeClaim: {claimName: kedge-backup, readOnly: true}
  - apiVersion: batch/v1
    kind: Job
    metadata:
      name: kedge-restore-1
      labels: *labels
    spec:
      backoffLimit: 3
      template:
        metadata:
          labels: {app.kubernetes.io/name: kedge, app.kubernetes.io/component: restore, kedge-member: kedge-1}
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          serviceAccountName: kedge-backup
          automountServiceAccountToken: false
          securityContext: *pod_security
          affinity: *apart
          topologySpreadConstraints: *spread
          containers: *containers
          volumes:
            - name: data
              persistentVolumeClaim: {claimName: data-kedge-1}
            - *backup
  - apiVersion: batch/v1
    kind: Job
    metadata:
      name: kedge-restore-2
      labels: *labels
    spec:
      backoffLimit: 3
      template:
        metadata:
          labels: {app.kubernetes.io/name: kedge, app.kubernetes.io/component: restore, kedge-member: kedge-2}
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          serviceAccountName: kedge-backup
          automountServiceAccountToken: false
          securityContext: *pod_security
          affinity: *apart
          topologySpreadConstraints: *spread
          containers: *containers
          volumes:
            - name: data
              persistentVolumeClaim: {claimName: data-kedge-2}
            - *backup
