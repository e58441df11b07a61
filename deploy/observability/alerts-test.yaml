# promtool test rules alerts-test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 1m

tests:
  - name: the leader of a three-member cluster fails
    interval: 1m
    input_series:
      - {series: 'up{job="kedge", instance="a"}', values: '1x5 0x30'}
      - {series: 'up{job="kedge", instance="b"}', values: '1x35'}
      - {series: 'up{job="kedge", instance="c"}', values: '1x35'}
      - {series: 'etcd_server_has_leader{job="kedge", instance="b"}', values: '1x5 0 1x30'}
    alert_rule_test:
      - {eval_time: 5m, alertname: MemberDown, exp_alerts: []}
      - {eval_time: 7m, alertname: NoLeader, exp_alerts: []}
      - eval_time: 9m
        alertname: MemberDown
        exp_alerts:
          - exp_labels: {severity: warning, job: kedge, instance: a}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#member-down
              summary: a is down
              description: A three-member cluster tolerates one failed member. It loses its quorum if a second one fails.
      - {eval_time: 9m, alertname: QuorumAtRisk, exp_alerts: []}
      - eval_time: 20m
        alertname: QuorumAtRisk
        exp_alerts:
          - exp_labels: {severity: critical, job: kedge}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#member-down
              summary: 'the cluster kedge loses its quorum if one more member fails'

  - name: a healthy cluster
    interval: 1m
    input_series:
      - {series: 'up{job="kedge", instance="a"}', values: '1x30'}
      - {series: 'up{job="kedge", instance="b"}', values: '1x30'}
      - {series: 'up{job="kedge", instance="c"}', values: '1x30'}
      - {series: 'etcd_server_leader_changes_seen_total{job="kedge", instance="a"}', values: '1x30'}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="kedge", instance="a"}', values: '500x30'}
      - {series: 'etcd_server_quota_backend_bytes{job="kedge", instance="a"}', values: '1000x30'}
    alert_rule_test:
      - {eval_time: 30m, alertname: QuorumAtRisk, exp_alerts: []}
      - {eval_time: 30m, alertname: RestlessLeadership, exp_alerts: []}
      - {eval_time: 30m, alertname: QuotaNear, exp_alerts: []}

  - name: frequent leader changes, then quorum loss
    interval: 1m
    input_series:
      - {series: 'etcd_server_has_leader{job="kedge", instance="a"}', values: '1x9 0x20'}
      - {series: 'etcd_server_leader_changes_seen_total{job="kedge", instance="a"}', values: '0+1x9 9x20'}
    alert_rule_test:
      - eval_time: 9m
        alertname: RestlessLeadership
        exp_alerts:
          - exp_labels: {severity: warning, job: kedge}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#unstable-leader
              summary: the leader of kedge changed 9 times in 15 minutes
              description: Check for slow disks, network latency and CPU starvation.
      - eval_time: 12m
        alertname: NoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: kedge, instance: a}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#no-leader
              summary: a has no leader
              description: The member can serve only serializable reads. If all members report this, the cluster has lost its quorum.

  - name: the database reaches its quota
    interval: 1m
    input_series:
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="kedge", instance="a"}', values: '800 900x30'}
      - {series: 'etcd_server_quota_backend_bytes{job="kedge", instance="a"}', values: '1000x31'}
      - {series: 'etcd_debugging_server_alarms{job="kedge", instance="a", server_id="1f", alarm_type="NOSPACE"}', values: '_x20 1x10'}
    alert_rule_test:
      - {eval_time: 10m, alertname: QuotaNear, exp_alerts: []}
      - {eval_time: 10m, alertname: AlarmOn, exp_alerts: []}
      - eval_time: 12m
        alertname: QuotaNear
        exp_alerts:
          - exp_labels: {severity: warning, job: kedge, instance: a}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#quota-almost-reached
              summary: the database of a uses 90% of its quota
              description: '`kedgectl top` shows which prefixes and clients use the space.'
      - eval_time: 25m
        alertname: AlarmOn
        exp_alerts:
          - exp_labels: {severity: critical, job: kedge, instance: a, server_id: 1f, alarm_type: NOSPACE}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#active-alarm
              summary: 'NOSPACE alarm on member 1f: writes are rejected'

  - name: a slow disk, a slow network, failed writes
    interval: 1m
    input_series:
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="kedge", instance="a", le="0.128"}', values: '0+0x30'}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="kedge", instance="a", le="0.256"}', values: '0+60x30'}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="kedge", instance="a", le="+Inf"}', values: '0+60x30'}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="kedge", instance="a", To="2", le="0.1024"}', values: '0+0x30'}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="kedge", instance="a", To="2", le="0.2048"}', values: '0+9x30'}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="kedge", instance="a", To="2", le="+Inf"}', values: '0+9x30'}
      - {series: 'etcd_server_proposals_failed_total{job="kedge", instance="a"}', values: '0+60x30'}
    alert_rule_test:
      - eval_time: 20m
        alertname: SlowDisk
        exp_alerts:
          - exp_labels: {severity: warning, job: kedge, instance: a}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#slow-requests
              summary: p99 WAL fsync latency on a is 254.7ms
      - eval_time: 20m
        alertname: SlowNetwork
        exp_alerts:
          - exp_labels: {severity: warning, job: kedge, instance: a, To: "2"}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#slow-requests
              summary: p99 round-trip time from a to member 2 is 203.8ms
      - eval_time: 20m
        alertname: FailedWrites
        exp_alerts:
          - exp_labels: {severity: warning, job: kedge, instance: a}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#no-leader
              summary: writes on a are failing because they do not reach a quorum in time

  - name: an expiring certificate and an overdue backup
    interval: 1h
    input_series:
      - {series: 'kedge_certificate_days_left{job="kedge", instance="a", for="clients"}', values: '20x9 13x9'}
      - {series: 'kedge_backup_last_success_timestamp_seconds{job="kedge", instance="a"}', values: '3600x60'}
    alert_rule_test:
      - {eval_time: 5h, alertname: CertificateEnds, exp_alerts: []}
      - eval_time: 12h
        alertname: CertificateEnds
        exp_alerts:
          - exp_labels: {severity: warning, job: kedge, instance: a, for: clients}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#expired-certificate
              summary: the certificate of a for clients expires in 13 days
              description: Replace the certificate file. No restart is needed.
      - {eval_time: 48h, alertname: BackupOverdue, exp_alerts: []}
      - eval_time: 50h
        alertname: BackupOverdue
        exp_alerts:
          - exp_labels: {severity: critical, job: kedge}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#backup-overdue
              summary: the last good backup of kedge is 2d 1h 0m 0s old

  - name: an idle cluster with one backup, an earlier failure and an earlier gap
    interval: 5m
    input_series:
      - {series: 'kedge_backup_configured{job="kedge", instance="a"}', values: '1x320'}
      - {series: 'kedge_backup_configured{job="kedge", instance="b"}', values: '0x320'}
      - {series: 'kedge_backup_last_success_timestamp_seconds{job="kedge", instance="a"}', values: '200x320'}
      - {series: 'kedge_backup_last_failure_timestamp_seconds{job="kedge", instance="a"}', values: '100x320'}
      - {series: 'kedge_backup_log_lag_seconds{job="kedge", instance="a"}', values: '0x320'}
      - {series: 'kedge_backup_log_interval_seconds{job="kedge", instance="a"}', values: '30x320'}
      - {series: 'kedge_backup_log_holes_total{job="kedge", instance="a"}', values: '1x320'}
    alert_rule_test:
      - {eval_time: 26h, alertname: BackupOverdue, exp_alerts: []}
      - {eval_time: 26h, alertname: BackupNeverTaken, exp_alerts: []}
      - {eval_time: 26h, alertname: BackupFailing, exp_alerts: []}
      - {eval_time: 26h, alertname: WALArchiveStalled, exp_alerts: []}
      - {eval_time: 26h, alertname: WALArchiveGap, exp_alerts: []}
      - {eval_time: 26h, alertname: NoBackups, exp_alerts: []}

  - name: every backup fails from the start
    interval: 1m
    input_series:
      - {series: 'kedge_backup_configured{job="kedge", instance="a"}', values: '1x70'}
      - {series: 'kedge_backup_last_success_timestamp_seconds{job="kedge", instance="a"}', values: '0x70'}
      - {series: 'kedge_backup_last_failure_timestamp_seconds{job="kedge", instance="a"}', values: '0x9 600x60'}
    alert_rule_test:
      - {eval_time: 20m, alertname: BackupFailing, exp_alerts: []}
      - eval_time: 26m
        alertname: BackupFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: kedge}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#backup-failed
              summary: the latest backup of kedge failed, or old backups could not be removed
              description: "`kedgectl backup status` shows the error."
      - {eval_time: 59m, alertname: BackupNeverTaken, exp_alerts: []}
      - eval_time: 61m
        alertname: BackupNeverTaken
        exp_alerts:
          - exp_labels: {severity: critical, job: kedge}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#backup-overdue
              summary: kedge has --backup-dir but no backup
              description: Run `kedgectl backup now`, and check --backup-schedule.

  - name: the archive stalls after 20 minutes and gets a gap; member b learns late, member c is partitioned
    interval: 1m
    input_series:
      - {series: 'kedge_backup_log_lag_seconds{job="kedge", instance="a"}', values: '20x20 60+60x20'}
      - {series: 'kedge_backup_log_lag_seconds{job="kedge", instance="b"}', values: '170x20 230+60x20'}
      - {series: 'kedge_backup_log_lag_seconds{job="kedge", instance="c"}', values: '170x20 0x20'}
      - {series: 'etcd_server_has_leader{job="kedge", instance="c"}', values: '1x20 0x20'}
      - {series: 'kedge_backup_log_interval_seconds{job="kedge", instance="a"}', values: '30x40'}
      - {series: 'kedge_backup_log_holes_total{job="kedge", instance="a"}', values: '0x35 1x5'}
    alert_rule_test:
      - {eval_time: 20m, alertname: WALArchiveStalled, exp_alerts: []}
      - eval_time: 30m
        alertname: WALArchiveStalled
        exp_alerts:
          - exp_labels: {severity: critical, job: kedge}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#wal-archive-behind
              summary: the WAL archive of kedge is 10m 0s behind
              description: A restore would lose the writes of that time. `kedgectl backup status` shows the error.
      - {eval_time: 30m, alertname: WALArchiveGap, exp_alerts: []}
      - eval_time: 38m
        alertname: WALArchiveGap
        exp_alerts:
          - exp_labels: {severity: warning, job: kedge}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#wal-archive-behind
              summary: the WAL archive of kedge has a gap
              description: You cannot restore to a time inside the gap. `kedgectl backup list` shows it.

  - name: two clusters without --backup-dir; one has a CronJob, which fails after 25 hours
    interval: 5m
    input_series:
      - {series: 'kedge_backup_configured{job="with", namespace="one", instance="a"}', values: '0x360'}
      - {series: 'kedge_backup_configured{job="without", namespace="two", instance="b"}', values: '0x360'}
      - {series: 'kube_cronjob_status_last_successful_time{namespace="one", cronjob="kedge-backup"}', values: '0+300x300 90000x60'}
    alert_rule_test:
      - {eval_time: 25h, alertname: BackupNeverTaken, exp_alerts: []}
      - {eval_time: 25h, alertname: BackupCronJobOverdue, exp_alerts: []}
      - eval_time: 25h
        alertname: NoBackups
        exp_alerts:
          - exp_labels: {severity: warning, job: without, namespace: two}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#backup-overdue
              summary: no backup of without is known
              description: No member has --backup-dir, and no backup CronJob in its namespace has succeeded.
      - eval_time: 29h
        alertname: BackupCronJobOverdue
        exp_alerts:
          - exp_labels: {severity: critical, namespace: one, cronjob: kedge-backup}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#backup-overdue
              summary: the hourly CronJob kedge-backup last succeeded 4h 0m 0s ago

  - name: a repairs itself after an hour, b has corruption that stays, and the scrubs of c fail
    interval: 5m
    input_series:
      - {series: 'kedge_repair_last_timestamp_seconds{job="kedge", instance="a"}', values: '0x11 3600x320'}
      - {series: 'kedge_scrub_corruption_unrepaired{job="kedge", instance="a"}', values: '0x10 1 0x20'}
      - {series: 'kedge_scrub_corruption_unrepaired{job="kedge", instance="b"}', values: '0x10 1x20'}
      - {series: 'kedge_scrubs_total{job="kedge", instance="c", result="failed"}', values: '0x10 1x71 2x71'}
    alert_rule_test:
      - {eval_time: 30m, alertname: MemberRepaired, exp_alerts: []}
      - {eval_time: 26h, alertname: MemberRepaired, exp_alerts: []}
      - {eval_time: 5h, alertname: ScrubFailing, exp_alerts: []}
      - eval_time: 2h
        alertname: MemberRepaired
        exp_alerts:
          - exp_labels: {severity: warning, job: kedge, instance: a}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#corrupt-files-and-repairs
              summary: a repaired itself, or tried to, in the last 24 hours
              description: "`kedgectl status` shows the cause and the outcome. Check the member's disk."
      - eval_time: 2h
        alertname: CorruptionNotRepaired
        exp_alerts:
          - exp_labels: {severity: critical, job: kedge, instance: b}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#corrupt-files-and-repairs
              summary: b has corrupt files that are not repaired
              description: The member may not start again. `kedgectl status` names the file.
      - eval_time: 8h
        alertname: ScrubFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: kedge, instance: c, result: failed}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#corrupt-files-and-repairs
              summary: scrubs of c cannot finish
              description: "`kedgectl status` shows the error."
