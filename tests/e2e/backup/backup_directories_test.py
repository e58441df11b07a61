"""Backup directories that are not shared or that go away, and the metrics that alerts use."""

import os
import time

from harness.clients.metrics_page import metric
from harness.cluster import Cluster
from harness.member import Member
from harness.programs import kedgectl
from harness.subjects.archive import restored
from harness.subjects.lineages import ARCHIVE, archived, put, start_archiving
from harness.tally import check_equal, wait_for


def segments(directory):
    return {name for name in os.listdir(directory) if name.startswith("kedge-") and ".wal" in name}


def test_each_member_has_its_own_directory(site):
    cluster = Cluster(3, ARCHIVE, "--backup-keep=1", "--backup-schedule=2s")
    directories = [os.path.join(member.folder, "backups") for member in cluster.members]
    for member, directory in zip(cluster.members, directories, strict=True):
        os.mkdir(directory)
        member.flags.append(f"--backup-dir={directory}")
    leader = cluster.start().leader()
    wait_for("a backup in each directory", lambda: all(os.listdir(directory) for directory in directories))
    seen = set()

    def is_pruned():
        kedgectl("put", "key", "value", endpoints=leader.endpoint)
        now = segments(directories[cluster.members.index(leader)])
        seen.update(now)
        return seen - now

    wait_for("retention of the leader's WAL segments", is_pruned)
    state = put(leader, "last")
    for directory in directories:
        wait_for(f"the latest state in {directory}", lambda d=directory: restored(d, site.scratch) == state)


def test_the_lag_grows_while_the_directory_is_away(site):
    member, away = site.member(ARCHIVE), os.path.join(site.scratch, "away")
    start_archiving(member)
    os.rename(site.backups, away)
    put(member, "unarchived")
    wait_for("a lag", lambda: metric(member, "kedge_backup_log_lag_seconds") >= 1.5)
    os.rename(away, site.backups)
    archived(member)
    wait_for("no lag", lambda: metric(member, "kedge_backup_log_lag_seconds") == 0)


def test_a_member_reports_whether_backups_are_configured(site):
    configured, plain = site.member().start(), Member()
    check_equal("with --backup-dir", metric(configured, "kedge_backup_configured"), 1)
    check_equal("before the first backup", metric(configured, "kedge_backup_last_success_timestamp_seconds"), 0)
    check_equal("backup now", kedgectl("backup", "now", endpoints=configured.endpoint).status, 0)
    check_equal("without a schedule", metric(configured, "kedge_backup_next_due_timestamp_seconds"), 0)
    check_equal("without --backup-dir", metric(plain.start(), "kedge_backup_configured"), 0)


def test_every_member_reports_when_the_next_backup_is_due(site):
    cluster = Cluster(3, f"--backup-dir={site.backups}", "--backup-schedule=1s").start()

    def due():
        return [metric(member, "kedge_backup_next_due_timestamp_seconds") for member in cluster.members]

    started = time.time()
    wait_for("a later backup on every member", lambda: min(due()) > started + 1)
    os.rename(site.backups, os.path.join(site.scratch, "away"))
    wait_for("an overdue backup", lambda: started < min(due()) and max(due()) < time.time() - 2)
