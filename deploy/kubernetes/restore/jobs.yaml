# A backup becomes the data of all three members: docs/guides/backup.md, "Restore in Kubernetes", has the commands around this.
#
#   kubectl create configmap kedge-restore --from-literal=FILE=kedge-20260101T001700Z-r4711.db --from-literal=TOKEN=kedge-2
#
# names the file, and a token that no cluster had before: with the old one, ids would be the old ones too, and a member that
# was forgotten somewhere could talk to the new cluster. A Job that runs again with the same token changes nothing.
#
# Each Job reads FILE by itself. Name one snapshot that nobody overwrites, so that all three restore the same data.
#
# FILE may be in a bucket: s3://my-bucket/kedge/snapshot-20260101T004700Z.db. Then the volume "backup" below is the token that opens
# it, and the Secret kedge-bucket says the rest (bucket/backup.yaml).
#
# A Job a member, because each runs where that member's volume is. They differ in names; the rest is written once.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: ServiceAccount
    metadata:
      name: kedge-backup # to whom a bucket may be open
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
          # Where volumes are made for whoever comes first, they must not all be made on one node.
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
                      echo "$MEMBER has been restored as $TOKEN already"
                      exit 0
                  fi
                  # A member locks its store as long as it lives.
                  if [ -e data/member/snap/db ] && ! flock --nonblock data/member/snap/db true; then
                      echo "$MEMBER runs on this volume: scale the StatefulSet to 0 first" >&2
                      exit 1
                  fi

                  # Beside the old data, and complete before that is touched. Clients' caches know revisions that came after
                  # the backup: so revisions go on well above those, and all older ones count as compacted.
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

                  # The old data stays, for whoever wants a second look, until it is removed by hand.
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
                - {name: TMPDIR, value: /var/lib/kedge} # for a file that is fetched first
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
                # As in statefulset.yaml. These names needn't resolve while no member runs.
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
