# Each hour: save, verify, name, prune. The schedule, and how many are kept, are the two lines to look at.
# kedge takes backups by itself as well (--backup-schedule, docs/guides/backup.md); this is for those who want a Job that is seen to fail.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: kedge-backup
  labels: {app.kubernetes.io/name: kedge}
spec:
  # A file system that several nodes can mount, in all zones (NFS, CephFS, the clouds' file stores): the three Jobs of a restore
  # run where the members' volumes are. ReadWriteOnce does within one zone: the Jobs then wait for each other. Take one that does
  # not fail together with the members' disks.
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
  # One at a time: a slow one is not overtaken by the next.
  concurrencyPolicy: Forbid
  # After an outage of the controller a missed hour is made up for, if it is less than half over.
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
                      echo "BACKUP_KEEP=$BACKUP_KEEP: how many backups are kept, at least 1" >&2
                      exit 2
                      ;;
                  esac
                  umask 077
                  cd "$BACKUP_DIR"

                  # What a pod that was killed has left; two never run at once (concurrencyPolicy).
                  new=.new.db
                  rm -f "$new"*

                  # snapshot save would also accept a member that is cut off from the others.
                  kedgectl endpoint health
                  kedgectl snapshot save "$new"

                  # Reads all of it, as a restore would, and writes nothing.
                  kedgeutl snapshot restore "$new" --dry-run

                  # Only what was verified gets a name that counts: time and revision, so that names sort by age.
                  revision=$(kedgeutl snapshot status "$new" -w json | sed -n 's/.*"revision":\([0-9][0-9]*\).*/\1/p')
                  name=kedge-$(date -u +%Y%m%dT%H%M%SZ)-r${revision:?status told no revision}.db
                  mv "$new" "$name"
                  sync .
                  echo "saved and verified: $name"

                  # The oldest go, when the new one is there: whatever fails above, no good backup is lost by it.
                  ls | grep '^kedge-[0-9]*T[0-9]*Z-r[0-9]*\.db$' | sort | head -n "-$BACKUP_KEEP" |
                      while read -r old; do
                          # A higher revision means that the cluster lost its data or was replaced: that backup may be the last
                          # good one. The new backup sorts first only if a clock is wrong.
                          old_revision=${old##*-r}
                          if [ "$old" = "$name" ] || [ "${old_revision%.db}" -gt "$revision" ]; then
                              echo "kept: $old is not older than revision $revision; remove it by hand when you no longer need it"
                              continue
                          fi
                          rm -f "$old"
                          echo "removed: $old"
                      done
              env:
                - {name: BACKUP_DIR, value: /backup}
                - {name: BACKUP_KEEP, value: "48"}
                # One member is asked for the whole: the Service chooses one that is ready.
                - {name: ETCDCTL_ENDPOINTS, value: "http://kedge:2379"}
              envFrom:
                # Whatever else kedgectl is to be told, as ETCDCTL_ variables.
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
