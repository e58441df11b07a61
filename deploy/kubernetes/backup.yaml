# Saves and verifies a snapshot every hour, then deletes the oldest of its own. Adjust `schedule` and BACKUP_KEEP.
# kedge can also schedule its own backups (--backup-schedule, docs/guides/backup.md). Use this CronJob if you want a failed
# backup to show up as a failed Job. The Helm chart takes the script and the Job's limits from this file (backup.cronJob).
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: kedge-backup
  labels: {app.kubernetes.io/name: kedge}
spec:
  # Use a file system that nodes in all zones can mount (NFS, CephFS, a cloud file store), because the three restore Jobs run
  # where the members' volumes are. ReadWriteOnce works within one zone, but the Jobs then wait for each other. Choose storage
  # that does not share a failure domain with the members' disks.
  accessModes: [ReadWriteMany]
  resources: {requests: {storage: 50Gi}}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: kedge-backup
  labels: {app.kubernetes.io/name: kedge}
spec:
  schedule: "17 * * * *"
  timeZone: Etc/UTC
  # Do not start a backup while the previous one is still running.
  concurrencyPolicy: Forbid
  # After a controller outage, run a missed backup if it is less than 30 minutes late.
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
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: kedge:latest
              imagePullPolicy: IfNotPresent
              command: [/bin/sh, -euc]
              args:
                - |
                  case $BACKUP_KEEP in
                  '' | 0* | *[!0-9]*)
                      echo "invalid BACKUP_KEEP=$BACKUP_KEEP: set how many backups are kept, at least 1" >&2
                      exit 2
                      ;;
                  esac
                  umask 077
                  cd "$BACKUP_DIR"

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

                  # The members, other clusters and other scripts may use this directory too. The name of each file of this CronJob
                  # therefore has the word cronjob and the cluster ID. Names start with the time, so they sort by age.
                  stamp='[0-9]\{8\}T[0-9]\{6\}Z'
                  own="^kedge-$stamp-cronjob-$cluster-r[0-9]\{1,18\}\.db\$"
                  unmarked=$(ls | grep "^kedge-$stamp-r[0-9]\{1,18\}\.db\$" || true)

                  # A Job that you create by hand can run beside a scheduled one, so each has its own temporary file.
                  # One that is older than activeDeadlineSeconds belongs to a pod that was killed.
                  find . -maxdepth 1 -type f -name ".cronjob-$cluster-????????.db*" -mmin +55 -delete
                  new=$(mktemp ".cronjob-$cluster-XXXXXXXX.db")
                  trap 'rm -f "$new" "$new.part" "$new.list"' EXIT
                  kedgectl snapshot save "$new"

                  # A dry run reads the whole snapshot as a restore would, and writes nothing.
                  kedgeutl snapshot restore "$new" --dry-run
                  revision=$(kedgeutl snapshot status "$new" -w json | sed -n 's/.*"revision":\([0-9][0-9]*\).*/\1/p')
                  : "${revision:?snapshot status reported no revision}"

                  # Behind a Service, the read and the snapshot can come from different members.
                  # A cluster without any write is at revision 1, but its snapshot reports 0.
                  committed=$(echo "$header" | sed -n 's/^"Revision" : //p')
                  if [ "${committed:?the response has no revision}" -gt 1 ] && [ "$revision" -lt "$committed" ]; then
                      echo "the snapshot has revision $revision, but the cluster had reached $committed:" \
                          "its member is behind or cut off; list each member in ETCDCTL_ENDPOINTS" >&2
                      exit 1
                  fi

                  # Only a verified snapshot gets its final name.
                  name=kedge-$(date -u +%Y%m%dT%H%M%SZ)-cronjob-$cluster-r$revision.db
                  mv "$new" "$name"
                  sync .
                  echo "saved and verified: $name"

                  # Up to kedge 0.3, this CronJob named its files as the members name theirs. The first run adopts those that have
                  # no manifest and that contain the record of one of this cluster's members. Later runs adopt nothing.
                  adopted=.cronjob-$cluster.adopted
                  if [ ! -e "$adopted" ]; then
                      members=$(kedgectl member list -w fields | sed -n 's/^"ID" : \([0-9]*\)$/{"id":\1,"peerURLs":/p')
                      : "${members:?member list reported no members}"
                      for old in $unmarked; do
                          if [ ! -e "${old%.db}.json" ] && grep -qzF "$members" "$old"; then
                              echo "$old"
                          fi
                      done >"$new.list"
                      sync "$new.list"
                      mv "$new.list" "$adopted"
                  fi

                  # Delete old backups last, so that a failure above never costs a good backup.
                  kept=.cronjob-$cluster.kept
                  ls | grep '^kedge-.*\.db$' | LC_ALL=C sort | while read -r old; do
                      if [ -e "${old%.db}.json" ]; then
                          continue # a backup of the members
                      elif echo "$old" | grep -q "$own" || grep -qxF -e "$old" "$adopted"; then
                          echo "$old"
                      else
                          echo "kept: $old is not from this CronJob and cluster; remove it manually when you no longer need it" >&2
                      fi
                  done | head -n "-$BACKUP_KEEP" |
                      while read -r old; do
                          # A higher revision means that the cluster lost its data or was replaced: that backup may be the last
                          # good one, also after the revision has caught up. The new backup sorts first only if a clock is wrong.
                          old_revision=${old##*-r}
                          if [ "${old_revision%.db}" -gt "$revision" ] && ! grep -qsxF -e "$old" "$kept"; then
                              echo "$old" >>"$kept"
                          fi
                          if [ "$old" = "$name" ] || grep -qsxF -e "$old" "$kept"; then
                              echo "kept: $old is not older than the cluster's data; remove it manually when you no longer need it"
                              continue
                          fi
                          rm -f "$old"
                          echo "removed: $old"
                      done
              env:
                - {name: BACKUP_DIR, value: /backup}
                - {name: BACKUP_KEEP, value: "48"}
                - name: POD_NAMESPACE
                  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
                # List the members, not their Service, so that the Job can skip one that is cut off.
                - name: ETCDCTL_ENDPOINTS
                  value: "http://kedge-0.kedge-peers.$(POD_NAMESPACE).svc:2379,\
                    http://kedge-1.kedge-peers.$(POD_NAMESPACE).svc:2379,\
                    http://kedge-2.kedge-peers.$(POD_NAMESPACE).svc:2379"
              envFrom:
                # Extra ETCDCTL_ variables for kedgectl, such as credentials.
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
                - {name: backup, mountPath: /backup}
          volumes:
            - name: backup
              persistentVolumeClaim: {claimName: kedge-backup}
