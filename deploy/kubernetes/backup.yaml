# Saves and verifies a snapshot every hour, then deletes the oldest ones. Adjust `schedule` and BACKUP_KEEP.
# kedge can also schedule its own backups (--backup-schedule, docs/guides/backup.md). Use this CronJob if you want a failed
# backup to show up as a failed Job.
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

                  # A Job that you create by hand can run beside a scheduled one, so each has its own temporary file.
                  # One that is older than activeDeadlineSeconds belongs to a pod that was killed.
                  find . -maxdepth 1 -name '.new*.db*' -mmin +55 -delete
                  new=$(mktemp .new-XXXXXXXX.db)
                  trap 'rm -f "$new"*' EXIT

                  # snapshot save would also accept a member that is cut off from the others.
                  kedgectl endpoint health
                  kedgectl snapshot save "$new"

                  # A dry run reads the whole snapshot as a restore would, and writes nothing.
                  kedgeutl snapshot restore "$new" --dry-run

                  # Only a verified snapshot gets its final name. Names start with the time, so they sort by age.
                  revision=$(kedgeutl snapshot status "$new" -w json | sed -n 's/.*"revision":\([0-9][0-9]*\).*/\1/p')
                  name=kedge-$(date -u +%Y%m%dT%H%M%SZ)-r${revision:?snapshot status reported no revision}.db
                  mv "$new" "$name"
                  sync .
                  echo "saved and verified: $name"

                  # Delete old backups last, so that a failure above never costs a good backup.
                  ls | grep '^kedge-[0-9]*T[0-9]*Z-r[0-9]*\.db$' | sort | head -n "-$BACKUP_KEEP" |
                      while read -r old; do
                          # A higher revision means that the cluster lost its data or was replaced: that backup may be the last
                          # good one. The new backup sorts first only if a clock is wrong.
                          old_revision=${old##*-r}
                          if [ "$old" = "$name" ] || [ "${old_revision%.db}" -gt "$revision" ]; then
                              echo "kept: $old is not older than revision $revision; remove it manually when you no longer need it"
                              continue
                          fi
                          rm -f "$old"
                          echo "removed: $old"
                      done
              env:
                - {name: BACKUP_DIR, value: /backup}
                - {name: BACKUP_KEEP, value: "48"}
                # The snapshot comes from a single member. The Service picks one that is ready.
                - {name: ETCDCTL_ENDPOINTS, value: "http://kedge:2379"}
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
