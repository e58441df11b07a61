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
      - {series: 'etcd_network_known_peers{job="kedge", instance="b", Remote="1"}', values: '1x35'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="b", Remote="2"}', values: '1x35'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="b", Remote="3"}', values: '1x35'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="b", Remote="1"}', values: '1x5 0x30'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="b", Remote="3"}', values: '1x35'}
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
              summary: 'the cluster kedge has lost its quorum, or loses it if one more member fails'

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

  - name: a client's certificate fires once for all members, also without its name, until it is renewed
    interval: 1m
    input_series:
      - {series: 'kedge_client_certificate_days_left{job="kedge", instance="a", client="api", address="10.0.0.9"}', values: '20 13 stale'}
      - {series: 'kedge_client_certificate_days_left{job="kedge", instance="b", client="api", address="10.0.0.9"}', values: '20 13 stale'}
      - {series: 'kedge_client_certificate_min_days_left{job="kedge", instance="a"}', values: '20 13 stale'}
      - {series: 'kedge_client_certificate_min_days_left{job="kedge", instance="b"}', values: '20 13 stale'}
      - {series: 'kedge_client_certificate_min_days_left{job="not-root", instance="a"}', values: '_ -1 stale'}
    alert_rule_test:
      - {eval_time: 0m, alertname: ClientCertificateEnds, exp_alerts: []}
      - eval_time: 1m
        alertname: ClientCertificateEnds
        exp_alerts:
          - exp_labels: {severity: warning, job: kedge, client: api, address: 10.0.0.9}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#client-certificate-expiring
              summary: the certificate of api on 10.0.0.9 expires in 13 days
              description: Renew the certificate, and restart the client. `kedgectl status` lists the clients.
          - exp_labels: {severity: warning, job: not-root}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#client-certificate-expiring
              summary: the certificate of a client has expired
              description: Renew the certificate, and restart the client. `kedgectl status` lists the clients.
      - {eval_time: 2m, alertname: ClientCertificateEnds, exp_alerts: []}

  # promtool evaluates every minute, so the cases that take days share a timeline.
  - name: an expiring certificate, an overdue backup without a schedule, a weekly backup, repairs and scrubs
    interval: 5m
    input_series:
      - {series: 'kedge_certificate_days_left{job="kedge", instance="a", for="clients"}', values: '20x119 13x119'}
      - {series: 'kedge_backup_last_success_timestamp_seconds{job="kedge", instance="a"}', values: '3600x620'}
      - {series: 'kedge_backup_last_success_duration_seconds{job="kedge", instance="a"}', values: '30x620'}
      - {series: 'kedge_backup_next_due_timestamp_seconds{job="weekly", instance="a"}', values: '604800x620'}
      - {series: 'kedge_backup_last_success_timestamp_seconds{job="weekly", instance="a"}', values: '1x620'}
      - {series: 'kedge_backup_last_success_duration_seconds{job="weekly", instance="a"}', values: '30x620'}
      # a repairs itself after an hour, b has corruption that stays, and the scrubs of c fail.
      - {series: 'kedge_repair_last_timestamp_seconds{job="kedge", instance="a"}', values: '0x11 3600x320'}
      - {series: 'kedge_scrub_corruption_unrepaired{job="kedge", instance="a"}', values: '0x10 1 0x20'}
      - {series: 'kedge_scrub_corruption_unrepaired{job="kedge", instance="b"}', values: '0x10 1x20'}
      - {series: 'kedge_scrubs_total{job="kedge", instance="c", result="failed"}', values: '0x10 1x71 2x71'}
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
      - eval_time: 51h
        alertname: BackupOverdue
        exp_alerts:
          - exp_labels: {severity: critical, job: kedge}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#backup-overdue
              summary: a backup of kedge is overdue by 2h 0m 0s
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

  - name: a CronJob that fails after 25 hours, no CronJob, a deleted CronJob, and a cluster with --backup-dir
    interval: 5m
    input_series:
      - {series: 'kedge_backup_configured{job="with", namespace="one", instance="a"}', values: '0x360'}
      - {series: 'kedge_backup_configured{job="without", namespace="two", instance="b"}', values: '0x360'}
      - {series: 'kube_cronjob_status_last_successful_time{namespace="one", cronjob="kedge-backup"}', values: '0+300x300 90000x60'}
      - {series: 'kedge_backup_configured{job="deleted", namespace="three", instance="c"}', values: '0x360'}
      - {series: 'kube_cronjob_status_last_successful_time{namespace="three", cronjob="kedge-backup"}', values: '0+300x23 stale'}
      # An idle cluster with one backup, an earlier failure and an earlier gap.
      - {series: 'kedge_backup_configured{job="kedge", instance="a"}', values: '1x320'}
      - {series: 'kedge_backup_configured{job="kedge", instance="b"}', values: '0x320'}
      - {series: 'kedge_backup_last_success_timestamp_seconds{job="kedge", instance="a"}', values: '200x320'}
      - {series: 'kedge_backup_last_failure_timestamp_seconds{job="kedge", instance="a"}', values: '100x320'}
      - {series: 'kedge_backup_log_lag_seconds{job="kedge", instance="a"}', values: '0x320'}
      - {series: 'kedge_backup_log_interval_seconds{job="kedge", instance="a"}', values: '30x320'}
      - {series: 'kedge_backup_log_holes_total{job="kedge", instance="a"}', values: '1x320'}
      - {series: 'kedge_backup_last_success_duration_seconds{job="kedge", instance="a"}', values: '30x320'}
      - {series: 'process_start_time_seconds{job="kedge", instance="a"}', values: '0x320'}
    alert_rule_test:
      - {eval_time: 26h, alertname: BackupOverdue, exp_alerts: []}
      - {eval_time: 26h, alertname: BackupNeverTaken, exp_alerts: []}
      - {eval_time: 26h, alertname: BackupFailing, exp_alerts: []}
      - {eval_time: 26h, alertname: WALArchiveStalled, exp_alerts: []}
      - {eval_time: 26h, alertname: WALArchiveGap, exp_alerts: []}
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
    promql_expr_test:
      - expr: count(ALERTS{alertname="NoBackups", alertstate="firing", job="deleted"})
        eval_time: 27h
        exp_samples: [{labels: '{}', value: 1}]

  # In Kubernetes, the series of a pod go stale when a scrape fails, and its `up` does too when the pod loses its address. The
  # members a to e have the IDs 1 to 5. Peers that agree are represented by one of them.
  - name: the node of c is lost, its new pod is Pending, and it returns with a new address
    interval: 1m
    input_series:
      - {series: 'up{job="kedge", instance="a"}', values: '1x60'}
      - {series: 'up{job="kedge", instance="b"}', values: '1x60'}
      - {series: 'up{job="kedge", instance="c"}', values: '1x4 0x4 stale'}
      - {series: 'up{job="kedge", instance="c2"}', values: '_x40 1x20'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="1"}', values: '1x60'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="2"}', values: '1x60'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="3"}', values: '1x60'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="a", Remote="2"}', values: '1x60'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="a", Remote="3"}', values: '1x4 0x34 1x20'}
    promql_expr_test:
      - expr: &firing count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="MemberDown"}', value: 1}
      - expr: *firing
        eval_time: 39m
        exp_samples:
          - {labels: '{alertname="MemberDown"}', value: 1}
          - {labels: '{alertname="QuorumAtRisk"}', value: 1}
      - {expr: *firing, eval_time: 41m, exp_samples: []}
    alert_rule_test:
      - eval_time: 13m
        alertname: MemberDown
        exp_alerts:
          - exp_labels: {severity: warning, job: kedge, Remote: "3"}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#member-down
              summary: member 3 is down
              description: A three-member cluster tolerates one failed member. It loses its quorum if a second one fails.

  - name: two of three pods are Pending
    interval: 1m
    input_series:
      - {series: 'up{job="kedge", instance="a"}', values: '1x30'}
      - {series: 'up{job="kedge", instance="b"}', values: '1x4 stale'}
      - {series: 'up{job="kedge", instance="c"}', values: '1x4 stale'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="1"}', values: '1x30'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="2"}', values: '1x30'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="3"}', values: '1x30'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="a", Remote="2"}', values: '1x4 0x25'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="a", Remote="3"}', values: '1x4 0x25'}
      - {series: 'etcd_server_has_leader{job="kedge", instance="a"}', values: '1x4 0x25'}
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="NoLeader"}', value: 1}
          - {labels: '{alertname="QuorumAtRisk"}', value: 1}
          - {labels: '{alertname="MemberDown"}', value: 2}

  - name: one of five pods is Pending, and later a second one
    interval: 1m
    input_series:
      - {series: 'up{job="kedge", instance="a"}', values: '1x45'}
      - {series: 'up{job="kedge", instance="b"}', values: '1x45'}
      - {series: 'up{job="kedge", instance="c"}', values: '1x45'}
      - {series: 'up{job="kedge", instance="d"}', values: '1x29 stale'}
      - {series: 'up{job="kedge", instance="e"}', values: '1x4 stale'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="1"}', values: '1x45'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="2"}', values: '1x45'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="3"}', values: '1x45'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="4"}', values: '1x45'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="5"}', values: '1x45'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="a", Remote="2"}', values: '1x45'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="a", Remote="3"}', values: '1x45'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="a", Remote="4"}', values: '1x29 0x15'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="a", Remote="5"}', values: '1x4 0x40'}
    promql_expr_test:
      - expr: *firing
        eval_time: 29m
        exp_samples:
          - {labels: '{alertname="MemberDown"}', value: 1}
      - expr: *firing
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="QuorumAtRisk"}', value: 1}
          - {labels: '{alertname="MemberDown"}', value: 2}

  - name: all pods are gone, and one returns
    interval: 1m
    input_series:
      - {series: 'up{job="kedge", instance="a"}', values: '1x4 stale'}
      - {series: 'up{job="kedge", instance="b"}', values: '1x4 stale'}
      - {series: 'up{job="kedge", instance="c"}', values: '1x4 stale'}
      - {series: 'up{job="kedge", instance="a2"}', values: '_x120 1x5'}
    promql_expr_test:
      - {expr: *firing, eval_time: 6m, exp_samples: []}
      - expr: *firing
        eval_time: 119m
        exp_samples:
          - {labels: '{alertname="ClusterDown"}', value: 1}
      - {expr: *firing, eval_time: 121m, exp_samples: []}
    alert_rule_test:
      - eval_time: 7m
        alertname: ClusterDown
        exp_alerts:
          - exp_labels: {severity: critical, job: kedge}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#member-down
              summary: Prometheus reaches no member of kedge

  - name: all pods crash
    interval: 1m
    input_series:
      - {series: 'up{job="kedge", instance="a"}', values: '1x4 0x20'}
      - {series: 'up{job="kedge", instance="b"}', values: '1x4 0x20'}
      - {series: 'up{job="kedge", instance="c"}', values: '1x4 0x20'}
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ClusterDown"}', value: 1}
          - {labels: '{alertname="QuorumAtRisk"}', value: 1}
          - {labels: '{alertname="MemberDown"}', value: 3}

  - name: a new cluster waits for its volumes and starts slowly
    interval: 1m
    input_series:
      - {series: 'up{job="kedge", instance="a"}', values: '_x20 0x4 1x10'}
      - {series: 'up{job="kedge", instance="b"}', values: '_x20 0x4 1x10'}
      - {series: 'up{job="kedge", instance="c"}', values: '_x20 0x4 1x10'}
    promql_expr_test:
      - expr: &fired group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[1d]))
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="MemberDown"}', value: 1}

  - name: Prometheus scrapes only one member of a healthy cluster
    interval: 1m
    input_series:
      - {series: 'up{job="kedge", instance="a"}', values: '1x20'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="1"}', values: '1x20'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="2"}', values: '1x20'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="3"}', values: '1x20'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="a", Remote="2"}', values: '1x20'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="a", Remote="3"}', values: '1x20'}
    promql_expr_test:
      - {expr: *fired, eval_time: 20m, exp_samples: []}

  - name: a scale-down from five members to three; the pods of the removed members stay for a minute
    interval: 1m
    input_series:
      - {series: 'up{job="kedge", instance="a"}', values: '1x30'}
      - {series: 'up{job="kedge", instance="b"}', values: '1x30'}
      - {series: 'up{job="kedge", instance="c"}', values: '1x30'}
      - {series: 'up{job="kedge", instance="d"}', values: '1x6 0 stale'}
      - {series: 'up{job="kedge", instance="e"}', values: '1x4 0 stale'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="1"}', values: '1x30'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="2"}', values: '1x30'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="3"}', values: '1x30'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="4"}', values: '1x6 stale'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="5"}', values: '1x4 stale'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="a", Remote="2"}', values: '1x30'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="a", Remote="3"}', values: '1x30'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="a", Remote="4"}', values: '1x6 stale'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="a", Remote="5"}', values: '1x4 stale'}
    promql_expr_test:
      - {expr: *fired, eval_time: 30m, exp_samples: []}

  - name: a rolling restart of three members, in which one pod is always missing and each returns with a new address
    interval: 1m
    input_series:
      - {series: 'up{job="kedge", instance="a"}', values: '1x8 stale'}
      - {series: 'up{job="kedge", instance="b"}', values: '1x6 stale'}
      - {series: 'up{job="kedge", instance="c"}', values: '1x4 stale'}
      - {series: 'up{job="kedge", instance="c2"}', values: '_x7 1x23'}
      - {series: 'up{job="kedge", instance="b2"}', values: '_x9 1x21'}
      - {series: 'up{job="kedge", instance="a2"}', values: '_x11 1x19'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="1"}', values: '1x8 stale'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="2"}', values: '1x8 stale'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="a", Remote="3"}', values: '1x8 stale'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="a", Remote="2"}', values: '1x6 0 0 stale'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="a", Remote="3"}', values: '1x4 0 0 1 1 stale'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="c2", Remote="1"}', values: '_x7 1x23'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="c2", Remote="2"}', values: '_x7 1x23'}
      - {series: 'etcd_network_known_peers{job="kedge", instance="c2", Remote="3"}', values: '_x7 1x23'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="c2", Remote="1"}', values: '_x7 1 1 0 0 1x19'}
      - {series: 'etcd_network_active_peers{job="kedge", instance="c2", Remote="2"}', values: '_x7 0 0 1x21'}
    promql_expr_test:
      - {expr: *fired, eval_time: 30m, exp_samples: []}

  - name: a rolling restart of five members moves the leadership five times; later it moves without a restart
    interval: 1m
    input_series:
      - {series: 'etcd_server_leader_changes_seen_total{job="kedge", instance="a"}', values: '1x19 2 3 4 5 stale 1x25 2 3 4 5x5'}
      - {series: 'etcd_server_leader_changes_seen_total{job="kedge", instance="e"}', values: '1x19 stale 2 3 4 5x26 6 7 8 9x5'}
      - {series: 'process_start_time_seconds{job="kedge", instance="e"}', values: '0x19 stale 1230x39'}
      - {series: 'process_start_time_seconds{job="kedge", instance="d"}', values: '0x20 stale 1290x38'}
      - {series: 'process_start_time_seconds{job="kedge", instance="c"}', values: '0x21 stale 1350x37'}
      - {series: 'process_start_time_seconds{job="kedge", instance="b"}', values: '0x22 stale 1410x36'}
      - {series: 'process_start_time_seconds{job="kedge", instance="a"}', values: '0x23 stale 1470x35'}
    promql_expr_test:
      - {expr: *fired, eval_time: 50m, exp_samples: []}
      - expr: *firing
        eval_time: 55m
        exp_samples:
          - {labels: '{alertname="RestlessLeadership"}', value: 1}

  - name: a member restarts every minute, and the leadership keeps moving
    interval: 1m
    input_series:
      - {series: 'etcd_server_leader_changes_seen_total{job="kedge", instance="a"}', values: '1x19 2+1x10'}
      - {series: 'process_start_time_seconds{job="kedge", instance="a"}', values: '0x30'}
      - {series: 'process_start_time_seconds{job="kedge", instance="b"}', values: '0x19 1170+60x10'}
    promql_expr_test:
      - expr: *firing
        eval_time: 26m
        exp_samples:
          - {labels: '{alertname="RestlessLeadership"}', value: 1}

  - name: a member's problems outlast its pod, and each fires once, for the new address
    interval: 1m
    input_series:
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="kedge", instance="a"}', values: '900x19 stale'}
      - {series: 'etcd_server_quota_backend_bytes{job="kedge", instance="a"}', values: '1000x19 stale'}
      - {series: 'etcd_debugging_server_alarms{job="kedge", instance="a", server_id="1", alarm_type="NOSPACE"}', values: '1x19 stale'}
      - {series: 'kedge_certificate_days_left{job="kedge", instance="a", for="clients"}', values: '13x19 stale'}
      - {series: 'kedge_repair_last_timestamp_seconds{job="kedge", instance="a"}', values: '1x19 stale'}
      - {series: 'kedge_scrub_corruption_unrepaired{job="kedge", instance="a"}', values: '1x19 stale'}
      - {series: 'etcd_server_proposals_failed_total{job="kedge", instance="a"}', values: '0+60x19 stale'}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="kedge", instance="a", le="0.128"}', values: '0x19 stale'}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="kedge", instance="a", le="+Inf"}', values: '0+60x19 stale'}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="kedge", instance="a", To="2", le="0.1024"}', values: '0x19 stale'}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="kedge", instance="a", To="2", le="+Inf"}', values: '0+9x19 stale'}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="kedge", instance="a2"}', values: '_x21 900x19'}
      - {series: 'etcd_server_quota_backend_bytes{job="kedge", instance="a2"}', values: '_x21 1000x19'}
      - {series: 'etcd_debugging_server_alarms{job="kedge", instance="a2", server_id="1", alarm_type="NOSPACE"}', values: '_x21 1x19'}
      - {series: 'kedge_certificate_days_left{job="kedge", instance="a2", for="clients"}', values: '_x21 13x19'}
      - {series: 'kedge_repair_last_timestamp_seconds{job="kedge", instance="a2"}', values: '_x21 1x19'}
      - {series: 'kedge_scrub_corruption_unrepaired{job="kedge", instance="a2"}', values: '_x21 1x19'}
      - {series: 'etcd_server_proposals_failed_total{job="kedge", instance="a2"}', values: '_x21 0+60x19'}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="kedge", instance="a2", le="0.128"}', values: '_x21 0x19'}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="kedge", instance="a2", le="+Inf"}', values: '_x21 0+60x19'}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="kedge", instance="a2", To="2", le="0.1024"}', values: '_x21 0x19'}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="kedge", instance="a2", To="2", le="+Inf"}', values: '_x21 0+9x19'}
    promql_expr_test:
      - expr: *firing
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="AlarmOn"}', value: 1}
          - {labels: '{alertname="CertificateEnds"}', value: 1}
          - {labels: '{alertname="CorruptionNotRepaired"}', value: 1}
          - {labels: '{alertname="FailedWrites"}', value: 1}
          - {labels: '{alertname="MemberRepaired"}', value: 1}
          - {labels: '{alertname="QuotaNear"}', value: 1}
          - {labels: '{alertname="SlowDisk"}', value: 1}
          - {labels: '{alertname="SlowNetwork"}', value: 1}

  - name: scrubs keep failing in a new pod
    interval: 5m
    input_series:
      - {series: 'kedge_scrubs_total{job="kedge", instance="a", result="failed"}', values: '0x10 1x10 stale'}
      - {series: 'kedge_scrubs_total{job="kedge", instance="a2", result="failed"}', values: '_x23 0x10 1x10 2x10'}
    promql_expr_test:
      - {expr: *firing, eval_time: 3h, exp_samples: []}
      - expr: *firing
        eval_time: 4h
        exp_samples:
          - {labels: '{alertname="ScrubFailing"}', value: 1}

  - name: writes fail once, when a leader's node is lost
    interval: 1m
    input_series:
      - {series: 'etcd_server_proposals_failed_total{job="kedge", instance="a"}', values: '0x9 200x20'}
    promql_expr_test:
      - {expr: *fired, eval_time: 30m, exp_samples: []}

  - name: hourly backups stop after the second one
    interval: 5m
    input_series:
      - {series: 'kedge_backup_next_due_timestamp_seconds{job="kedge", instance="a"}', values: '0x11 7200x11 10800x36'}
      - {series: 'kedge_backup_last_success_timestamp_seconds{job="kedge", instance="a"}', values: '0x11 3600x11 7200x36'}
      - {series: 'kedge_backup_last_success_duration_seconds{job="kedge", instance="a"}', values: '0x11 30x48'}
    promql_expr_test:
      - {expr: *fired, eval_time: 4h10m, exp_samples: []}
      - expr: *firing
        eval_time: 4h15m
        exp_samples:
          - {labels: '{alertname="BackupOverdue"}', value: 1}

  - name: a cluster was down when a backup was due, and catches up
    interval: 5m
    input_series:
      - {series: 'kedge_backup_next_due_timestamp_seconds{job="kedge", instance="a"}', values: '3600x5 stale'}
      - {series: 'kedge_backup_last_success_duration_seconds{job="kedge", instance="a"}', values: '30x5 stale'}
      - {series: 'kedge_backup_next_due_timestamp_seconds{job="kedge", instance="a2"}', values: '_x36 3600 3600 14400x12'}
      - {series: 'kedge_backup_last_success_duration_seconds{job="kedge", instance="a2"}', values: '_x36 30x14'}
    promql_expr_test:
      - {expr: *fired, eval_time: 4h10m, exp_samples: []}

  - name: b takes the first backup after a has failed to, and then the pod of b is gone
    interval: 5m
    input_series:
      - {series: 'kedge_backup_configured{job="kedge", instance="a"}', values: '1x48'}
      - {series: 'kedge_backup_next_due_timestamp_seconds{job="kedge", instance="a"}', values: '0x3 86400x44'}
      - {series: 'kedge_backup_last_success_timestamp_seconds{job="kedge", instance="a"}', values: '0x48'}
      - {series: 'kedge_backup_last_success_duration_seconds{job="kedge", instance="a"}', values: '0x48'}
      - {series: 'kedge_backup_last_failure_timestamp_seconds{job="kedge", instance="a"}', values: '0x2 900x45'}
      - {series: 'kedge_backup_last_success_timestamp_seconds{job="kedge", instance="b"}', values: '0x3 960x3 stale'}
      - {series: 'kedge_backup_last_success_duration_seconds{job="kedge", instance="b"}', values: '0x3 30x3 stale'}
    promql_expr_test:
      - {expr: *fired, eval_time: 4h, exp_samples: []}

  - name: the destination is lost, and a new pod cannot read it
    interval: 5m
    input_series:
      - {series: 'kedge_backup_configured{job="kedge", instance="a"}', values: '1x5 stale'}
      - {series: 'kedge_backup_last_success_timestamp_seconds{job="kedge", instance="a"}', values: '1x5 stale'}
      - {series: 'kedge_backup_next_due_timestamp_seconds{job="kedge", instance="a"}', values: '86400x5 stale'}
      - {series: 'kedge_backup_configured{job="kedge", instance="a2"}', values: '_x7 1x20'}
      - {series: 'kedge_backup_last_success_timestamp_seconds{job="kedge", instance="a2"}', values: '_x7 0x20'}
      - {series: 'kedge_backup_next_due_timestamp_seconds{job="kedge", instance="a2"}', values: '_x7 0x20'}
      - {series: 'kedge_backup_last_failure_timestamp_seconds{job="kedge", instance="a2"}', values: '_x7 2100x20'}
    promql_expr_test:
      - expr: *firing
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="BackupFailing"}', value: 1}
          - {labels: '{alertname="BackupNeverTaken"}', value: 1}

  - name: a new pod finds a gap in the WAL archive before its first scrape, and cannot archive
    interval: 1m
    input_series:
      - {series: 'kedge_backup_log_holes_total{job="kedge", instance="a"}', values: '0x9 stale'}
      - {series: 'kedge_backup_log_lag_seconds{job="kedge", instance="a"}', values: '20x9 stale'}
      - {series: 'kedge_backup_log_holes_total{job="kedge", instance="a2"}', values: '_x11 1x70'}
      - {series: 'kedge_backup_log_lag_seconds{job="kedge", instance="a2"}', values: '_x11 30+60x70'}
      - {series: 'kedge_backup_log_interval_seconds{job="kedge", instance="a2"}', values: '_x11 30x70'}
      - {series: 'process_start_time_seconds{job="kedge", instance="a2"}', values: '_x11 630x70'}
    promql_expr_test:
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="WALArchiveGap"}', value: 1}
      - expr: *firing
        eval_time: 75m
        exp_samples:
          - {labels: '{alertname="WALArchiveStalled"}', value: 1}

  - name: a client is locked out for ten minutes, after a mistyped command and among port scans
    interval: 1m
    input_series:
      - {series: 'kedge_tls_handshake_failures_total{job="kedge", instance="a", port="client", reason="other"}', values: '0+600x50'}
      - {series: 'kedge_tls_handshake_failures_total{job="kedge", instance="a", port="client", reason="certificate"}', values: '0x4 3x15 4+1x10 14x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 7m, exp_samples: []}
      - {expr: *firing, eval_time: 11m, exp_samples: []}
      - {expr: *firing, eval_time: 27m, exp_samples: [{labels: '{alertname="ClientsLockedOut"}', value: 1}]}
      - {expr: *firing, eval_time: 40m, exp_samples: []}

  - name: a large disk is mostly full, grows slowly, and then gets one large file
    interval: 1m
    input_series:
      - {series: 'kedge_disk_free_bytes{job="kedge", instance="a", dir="data"}', values: '40000000000-1000000x70 9000000000x60'}
      - {series: 'kedge_disk_needed_bytes{job="kedge", instance="a", dir="data"}', values: '2000000000x131'}
    promql_expr_test:
      - {expr: *firing, eval_time: 65m, exp_samples: []}
      - {expr: *firing, eval_time: 90m, exp_samples: []}
      - {expr: *firing, eval_time: 110m, exp_samples: []}

  - name: a disk fills within the hour
    interval: 1m
    input_series:
      - {series: 'kedge_disk_free_bytes{job="kedge", instance="a", dir="data"}', values: '50000000000-1000000000x50 0x20'}
      - {series: 'kedge_disk_free_bytes{job="kedge", instance="a", dir="wal"}', values: '50000000000-1000000000x50 0x20'}
      - {series: 'kedge_disk_needed_bytes{job="kedge", instance="a", dir="data"}', values: '2000000000x71'}
      - {series: 'kedge_disk_full{job="kedge", instance="a"}', values: '0x50 1x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="DiskLow"}', value: 1}]}
      - {expr: *firing, eval_time: 55m, exp_samples: [{labels: '{alertname="DiskFull"}', value: 1}]}

  - name: a disk has had too little free space for a long time
    interval: 1m
    input_series:
      - {series: 'kedge_disk_free_bytes{job="kedge", instance="a", dir="wal"}', values: '100000000x20'}
      - {series: 'kedge_disk_needed_bytes{job="kedge", instance="a", dir="wal"}', values: '256000000x20'}
    alert_rule_test:
      - eval_time: 15m
        alertname: DiskLow
        exp_alerts:
          - exp_labels: {severity: warning, job: kedge, instance: a}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#disk-almost-full
              summary: 'a is running out of disk space: 100MB are free'

  - name: a lasting difference in a setting, a rolling change, a harmless difference, a removed member and another cluster
    interval: 1m
    input_series:
      - {series: 'kedge_setting_hash{job="kedge", instance="a", agree="should", setting="backup-dir"}', values: '1x40'}
      - {series: 'kedge_setting_hash{job="kedge", instance="b", agree="must", setting="backup-dir"}', values: '2x40'}
      - {series: 'kedge_setting_hash{job="kedge", instance="a", agree="must", setting="max-txn-ops"}', values: '2x40'}
      - {series: 'kedge_setting_hash{job="kedge", instance="b", agree="must", setting="max-txn-ops"}', values: '1x25 2x15'}
      - {series: 'kedge_setting_hash{job="kedge", instance="a", agree="should", setting="self-heal"}', values: '1x40'}
      - {series: 'kedge_setting_hash{job="kedge", instance="b", agree="should", setting="self-heal"}', values: '2x40'}
      - {series: 'kedge_setting_hash{job="kedge", instance="a", agree="must", setting="pre-vote"}', values: '1x40'}
      - {series: 'kedge_setting_hash{job="kedge", instance="c", agree="must", setting="pre-vote"}', values: '2x10 stale'}
      - {series: 'kedge_setting_hash{job="events", instance="d", agree="must", setting="pre-vote"}', values: '2x40'}
    alert_rule_test:
      - {eval_time: 25m, alertname: SettingsDiffer, exp_alerts: []}
      - eval_time: 35m
        alertname: SettingsDiffer
        exp_alerts:
          - exp_labels: {severity: warning, job: kedge, setting: backup-dir}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#settings-differ
              summary: the setting backup-dir differs between the members of kedge
              description: "`kedgectl status` shows each member's value."

  - name: a flood of large objects
    interval: 1m
    input_series:
      - {series: 'kedge_quota_flood_seconds_left{job="kedge", instance="a"}', values: '0x5 1200-60x5 0x5'}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: []}
      - {expr: *firing, eval_time: 9m, exp_samples: [{labels: '{alertname="QuotaFlood"}', value: 1}]}
      - {expr: *firing, eval_time: 14m, exp_samples: []}

  - name: a CronJob's run at 10m is slow, fails until a manual run at 40m, is its first and fails, or does not start
    interval: 5m
    input_series:
      - {series: 'kube_cronjob_status_last_schedule_time{namespace="slow", cronjob="kedge-backup"}', values: '0x1 600x12'}
      - {series: 'kube_cronjob_status_last_successful_time{namespace="slow", cronjob="kedge-backup"}', values: '60x9 3000x4'}
      - {series: 'kube_cronjob_status_active{namespace="slow", cronjob="kedge-backup"}', values: '0x1 1x7 0x4'}
      - {series: 'kube_cronjob_next_schedule_time{namespace="slow", cronjob="kedge-backup"}', values: '600x1 4200x12'}
      - {series: 'kube_cronjob_spec_suspend{namespace="slow", cronjob="kedge-backup"}', values: '0x14'}
      - {series: 'kube_cronjob_status_last_schedule_time{namespace="failed", cronjob="kedge-backup"}', values: '0x1 600x12'}
      - {series: 'kube_cronjob_status_last_successful_time{namespace="failed", cronjob="kedge-backup"}', values: '60x7 2400x6'}
      - {series: 'kube_cronjob_status_active{namespace="failed", cronjob="kedge-backup"}', values: '0x1 1 0x11'}
      - {series: 'kube_cronjob_status_last_schedule_time{namespace="first", cronjob="kedge-backup"}', values: '_ _ 600x12'}
      - {series: 'kube_cronjob_status_active{namespace="first", cronjob="kedge-backup"}', values: '0x1 1 0x11'}
      - {series: 'kube_cronjob_next_schedule_time{namespace="missed", cronjob="kedge-backup"}', values: '600x14'}
      - {series: 'kube_cronjob_spec_suspend{namespace="suspended", cronjob="kedge-backup"}', values: '0x1 1x12'}
    alert_rule_test:
      - {eval_time: 14m, alertname: BackupCronJobFailed, exp_alerts: []}
      - eval_time: 30m
        alertname: BackupCronJobFailed
        exp_alerts:
          - exp_labels: {severity: warning, namespace: failed, cronjob: kedge-backup}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#backup-failed
              summary: the last run of the CronJob kedge-backup failed
              description: Read the log of its last Job.
          - exp_labels: {severity: warning, namespace: first, cronjob: kedge-backup}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#backup-failed
              summary: the last run of the CronJob kedge-backup failed
              description: Read the log of its last Job.
      - eval_time: 60m
        alertname: BackupCronJobFailed
        exp_alerts:
          - exp_labels: {severity: warning, namespace: first, cronjob: kedge-backup}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#backup-failed
              summary: the last run of the CronJob kedge-backup failed
              description: Read the log of its last Job.
      - {eval_time: 45m, alertname: BackupCronJobMissed, exp_alerts: []}
      - eval_time: 69m
        alertname: BackupCronJobMissed
        exp_alerts:
          - exp_labels: {severity: warning, namespace: missed, cronjob: kedge-backup}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#backup-overdue
              summary: the CronJob kedge-backup is suspended or has missed a run
              description: '`kubectl describe cronjob` shows why.'
          - exp_labels: {severity: warning, namespace: suspended, cronjob: kedge-backup}
            exp_annotations:
              runbook_url: http://localhost:2379/status/troubleshooting#backup-overdue
              summary: the CronJob kedge-backup is suspended or has missed a run
              description: '`kubectl describe cronjob` shows why.'
