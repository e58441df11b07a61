# Prometheus alerting rules: add this file to rule_files. Prometheus itself provides `up` and the labels job and instance. Give each
# cluster its own job, or add another label to the aggregations. Rules written for etcd work too.
#
# Each runbook_url opens the troubleshooting guide that every member serves. Replace localhost:2379 with an address that your
# browser can reach (docs/guides/monitoring.md).
groups:
  - name: kedge
    rules:
      # In Kubernetes, a pod without an address is not a target, so its `up` disappears. Its peers still know it, by its ID.
      - alert: MemberDown
        expr: >-
          up{job="kedge"} == 0
          or max by (job, Remote) (etcd_network_active_peers) == 0
          and on (job) max by (job) (count by (job, instance) (etcd_network_known_peers)) > count by (job) (up{job="kedge"})
        for: 2m
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#member-down
          summary: "{{ or $labels.instance (print \"member \" $labels.Remote) }} is down"
          description: A three-member cluster tolerates one failed member. It loses its quorum if a second one fails.
      # Compares the connected members with the quorum. The members count each other, because targets come and go.
      - alert: QuorumAtRisk
        expr: >-
          max by (job) (sum by (job, instance) (etcd_network_active_peers)) + 1
          <= floor(max by (job) (count by (job, instance) (etcd_network_known_peers)) / 2) + 1
          < max by (job) (count by (job, instance) (etcd_network_known_peers))
          and on (job) up{job="kedge"}
          or sum by (job) (up{job="kedge"}) == 0
        for: 10m
        labels: {severity: critical}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#member-down
          summary: the cluster {{ $labels.job }} has lost its quorum, or loses it if one more member fails
      # Unlike absent(), this stays silent while a new cluster starts for the first time.
      - alert: ClusterDown
        expr: max by (job) (max_over_time(up{job="kedge"}[7d])) == 1 unless max by (job) (up{job="kedge"}) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#member-down
          summary: Prometheus reaches no member of {{ $labels.job }}
      - alert: NoLeader
        expr: etcd_server_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#no-leader
          summary: "{{ $labels.instance }} has no leader"
          description: The member can serve only serializable reads. If all members report this, the cluster has lost its quorum.
      # A rolling restart may move the leadership once for each member.
      - alert: RestlessLeadership
        expr: >-
          max by (job) (increase(etcd_server_leader_changes_seen_total[15m])) >= 4
          unless max by (job) (increase(etcd_server_leader_changes_seen_total[15m]))
          < 4 + count by (job) (time() - process_start_time_seconds < 15 * 60)
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#unstable-leader
          summary: the leader of {{ $labels.job }} changed {{ $value | humanize }} times in 15 minutes
          description: Check for slow disks, network latency and CPU starvation.
      - alert: QuotaNear
        expr: etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes > 0.85
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#quota-almost-reached
          summary: the database of {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its quota
          description: "`kedgectl top` shows which prefixes and clients use the space."
      - alert: QuotaFlood
        expr: min by (job) (kedge_quota_flood_seconds_left > 0)
        for: 2m
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#quota-almost-reached
          summary: a flood of writes fills the quota of {{ $labels.job }} in {{ $value | humanizeDuration }}
          description: "`kedgectl status` names the key prefix."
      # The member states how much space it needs, so a large disk that is mostly full raises no alert.
      - alert: DiskLow
        expr: >-
          min without (dir) (kedge_disk_free_bytes < kedge_disk_needed_bytes
          or kedge_disk_free_bytes and predict_linear(kedge_disk_free_bytes[1h], 3600) < 0
          and deriv(kedge_disk_free_bytes[5m]) < 0)
          unless kedge_disk_full == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#disk-almost-full
          summary: "{{ $labels.instance }} is running out of disk space: {{ $value | humanize }}B are free"
      - alert: DiskFull
        expr: kedge_disk_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#no-space-database-space-exceeded
          summary: the disk of {{ $labels.instance }} is full, so the member stores no writes
      # Port scans and TCP probes have the reason "other". A single failure does not last for five minutes.
      - alert: ClientsLockedOut
        expr: sum by (job) (increase(kedge_tls_handshake_failures_total{port="client", reason="certificate"}[3m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#clients-locked-out
          summary: clients of {{ $labels.job }} keep failing to connect because of a certificate
          description: "`kedgectl status` names a client and the error."
      - alert: AlarmOn
        expr: etcd_debugging_server_alarms == 1
        labels: {severity: critical}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#active-alarm
          summary: "{{ $labels.alarm_type }} alarm on member {{ $labels.server_id }}: writes are rejected"
      - alert: MemberRepaired
        expr: kedge_repair_last_timestamp_seconds > 0 and time() - kedge_repair_last_timestamp_seconds < 24 * 3600
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#corrupt-files-and-repairs
          summary: "{{ $labels.instance }} repaired itself, or tried to, in the last 24 hours"
          description: "`kedgectl status` shows the cause and the outcome. Check the member's disk."
      - alert: CorruptionNotRepaired
        expr: kedge_scrub_corruption_unrepaired == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#corrupt-files-and-repairs
          summary: "{{ $labels.instance }} has corrupt files that are not repaired"
          description: The member may not start again. `kedgectl status` names the file.
      - alert: ScrubFailing
        expr: increase(kedge_scrubs_total{result="failed"}[1d]) > 1.5
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#corrupt-files-and-repairs
          summary: scrubs of {{ $labels.instance }} cannot finish
          description: "`kedgectl status` shows the error."
      - alert: SlowDisk
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#slow-requests
          summary: p99 WAL fsync latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}
      - alert: SlowNetwork
        expr: histogram_quantile(0.99, sum by (job, instance, To, le) (rate(etcd_network_peer_round_trip_time_seconds_bucket[10m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#slow-requests
          summary: p99 round-trip time from {{ $labels.instance }} to member {{ $labels.To }} is {{ $value | humanizeDuration }}
      - alert: FailedWrites
        expr: rate(etcd_server_proposals_failed_total[5m]) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#no-leader
          summary: writes on {{ $labels.instance }} are failing because they do not reach a quorum in time
      # The delay leaves time for a rolling change.
      - alert: SettingsDiffer
        expr: >-
          min by (job, setting) (kedge_setting_hash) != max by (job, setting) (kedge_setting_hash)
          and on (job, setting) kedge_setting_hash{agree="must"}
        for: 30m
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#settings-differ
          summary: the setting {{ $labels.setting }} differs between the members of {{ $labels.job }}
          description: "`kedgectl status` shows each member's value."
      - alert: CertificateEnds
        expr: kedge_certificate_days_left < 14
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#expired-certificate
          summary: the certificate of {{ $labels.instance }} for {{ $labels.for }} expires in {{ $value | humanize }} days
          description: Replace the certificate file. No restart is needed.
      # A scraper that may not see names gets only the second metric.
      - alert: ClientCertificateEnds
        expr: >-
          min by (job, client, address) (kedge_client_certificate_days_left
          or on (job, instance) kedge_client_certificate_min_days_left) < 14
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#client-certificate-expiring
          summary: >-
            the certificate of {{ or $labels.client "a client" }}{{ with $labels.address }} on {{ . }}{{ end }}
            {{ if gt $value 0.0 }}expires in {{ printf "%.3g" $value }} days{{ else }}has expired{{ end }}
          description: Renew the certificate, and restart the client. `kedgectl status` lists the clients.
      # Without a schedule, a backup is due after two days. Only the member that took a backup reports it as its last success,
      # and that member may be down, so the rules look back a week.
      - alert: BackupOverdue
        expr: >-
          time() - (max by (job) (kedge_backup_next_due_timestamp_seconds > 0)
          or max by (job) (max_over_time(kedge_backup_last_success_timestamp_seconds[7d]) > 0) + 2 * 24 * 3600)
          > 600 + 2 * max by (job) (kedge_backup_last_success_duration_seconds)
        for: 1h
        labels: {severity: critical}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#backup-overdue
          summary: a backup of {{ $labels.job }} is overdue by {{ $value | humanizeDuration }}
      - alert: BackupNeverTaken
        expr: >-
          max by (job) (kedge_backup_configured) == 1
          unless max by (job) (kedge_backup_last_success_timestamp_seconds) > 0
          unless max by (job) (kedge_backup_next_due_timestamp_seconds) > 0
        for: 1h
        labels: {severity: critical}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#backup-overdue
          summary: "{{ $labels.job }} has --backup-dir but no backup"
          description: Run `kedgectl backup now`, and check --backup-schedule.
      - alert: BackupFailing
        expr: >-
          max by (job) (kedge_backup_last_failure_timestamp_seconds)
          > max by (job) (max_over_time(kedge_backup_last_success_timestamp_seconds[7d]))
        for: 15m
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#backup-failed
          summary: the latest backup of {{ $labels.job }} failed, or old backups could not be removed
          description: "`kedgectl backup status` shows the error."
      # Followers learn late what is archived, so the smallest lag counts. A member without a leader sees no new entries.
      - alert: WALArchiveStalled
        expr: >-
          min by (job) (kedge_backup_log_lag_seconds unless on (job, instance) etcd_server_has_leader == 0)
          > 3 * max by (job) (kedge_backup_log_interval_seconds) + 60
        for: 5m
        labels: {severity: critical}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#wal-archive-behind
          summary: the WAL archive of {{ $labels.job }} is {{ $value | humanizeDuration }} behind
          description: A restore would lose the writes of that time. `kedgectl backup status` shows the error.
      # increase() misses a gap that a new pod finds before its first scrape.
      - alert: WALArchiveGap
        expr: >-
          sum by (job) (increase(kedge_backup_log_holes_total[1h])) > 0
          or sum by (job) (kedge_backup_log_holes_total and on (job, instance) time() - process_start_time_seconds < 3600) > 0
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#wal-archive-behind
          summary: the WAL archive of {{ $labels.job }} has a gap
          description: You cannot restore to a time inside the gap. `kedgectl backup list` shows it.
      # The remaining rules get the backup CronJobs from kube-state-metrics. Remove NoBackups if you back up the
      # cluster in another way.
      - alert: NoBackups
        expr: >-
          max by (job, namespace) (kedge_backup_configured) == 0
          unless on (namespace) kube_cronjob_status_last_successful_time{cronjob=~"kedge-(bucket-)?backup"}
        for: 1d
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#backup-overdue
          summary: no backup of {{ $labels.job }} is known
          description: No member has --backup-dir, and no backup CronJob in its namespace has succeeded.
      - alert: BackupCronJobOverdue
        expr: time() - max by (namespace, cronjob) (kube_cronjob_status_last_successful_time{cronjob=~"kedge-(bucket-)?backup"}) > 3 * 3600
        labels: {severity: critical}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#backup-overdue
          summary: the hourly CronJob {{ $labels.cronjob }} last succeeded {{ $value | humanizeDuration }} ago
      # A Job stays active during its retries. A CronJob that has never succeeded has no time of a last success.
      - alert: BackupCronJobFailed
        expr: >-
          max by (namespace, cronjob) (kube_cronjob_status_last_schedule_time{cronjob=~"kedge-(bucket-)?backup"})
          unless max by (namespace, cronjob) (kube_cronjob_status_last_successful_time{cronjob=~"kedge-(bucket-)?backup"})
          >= max by (namespace, cronjob) (kube_cronjob_status_last_schedule_time{cronjob=~"kedge-(bucket-)?backup"})
          unless max by (namespace, cronjob) (kube_cronjob_status_active{cronjob=~"kedge-(bucket-)?backup"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#backup-failed
          summary: the last run of the CronJob {{ $labels.cronjob }} failed
          description: Read the log of its last Job.
      # A run may start 30 minutes late (startingDeadlineSeconds). A suspended CronJob has no next run.
      - alert: BackupCronJobMissed
        expr: >-
          max by (namespace, cronjob) (kube_cronjob_next_schedule_time{cronjob=~"kedge-(bucket-)?backup"}) < time()
          or max by (namespace, cronjob) (kube_cronjob_spec_suspend{cronjob=~"kedge-(bucket-)?backup"}) == 1
        for: 55m
        labels: {severity: warning}
        annotations:
          runbook_url: http://localhost:2379/status/troubleshooting#backup-overdue
          summary: the CronJob {{ $labels.cronjob }} is suspended or has missed a run
          description: '`kubectl describe cronjob` shows why.'
