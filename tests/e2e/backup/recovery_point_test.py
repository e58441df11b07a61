"""The recovery point through leader changes, clean stops and heavy load, and the times of writes after downtime."""

import os
import signal

import pytest

from harness.clients.metrics_page import metric
from harness.cluster import Cluster, Stubs
from harness.programs import kedgectl, said
from harness.subjects.archive import next_second, revision_of
from harness.subjects.lineages import put, start_archiving
from harness.tally import check, check_equal, until, wait_for

RARELY = "--backup-log=1h"  # so that no timer can do what a scenario expects of an event


def archiving_cluster(site):
    cluster = Cluster(3, f"--backup-dir={site.backups}", RARELY).start()
    wait_for("the first backup", lambda: site.files(".json"))
    return cluster


def lags(cluster):
    return [metric(member, "kedge_backup_log_lag_seconds") for member in cluster.members]


def test_a_new_leader_archives_at_once_and_tells_the_followers(site):
    cluster = archiving_cluster(site)
    state = put(cluster.members[0], "before")

    def is_archived_after_a_transfer():
        """On a slow machine, a new leader may apply its first entry only after it has archived."""
        successor = said(cluster.followers()[0], "endpoint", "status").split(", ")[1]
        kedgectl("move-leader", successor, endpoints=cluster.endpoints)
        return until(lambda: lags(cluster) == [0, 0, 0], 3, 0.1)

    wait_for("no lag on any member", is_archived_after_a_transfer)
    check_equal("the archive", site.restored(), state)


def test_members_that_stop_archive_the_last_writes(site):
    cluster = archiving_cluster(site)
    state = put(cluster.followers()[0], "together")
    for member in cluster.members:
        member.process.send_signal(signal.SIGTERM)
    for member in cluster.members:
        member.stop()
    check_equal("after all members stopped at once", site.restored(), state)

    leader = cluster.start().leader()
    first, second = cluster.followers()
    first.stop()
    state = put(leader, "in turn")
    second.stop()
    check(leader.stop() in (0, -signal.SIGTERM), "the last member did not stop cleanly")
    check_equal("after one stopped after another", site.restored(), state)


@pytest.mark.quick
def test_a_stop_without_the_destination_warns(site):
    member = site.member(RARELY)
    start_archiving(member)
    os.rename(site.backups, os.path.join(site.scratch, "unmounted"))
    put(member, "unarchived")
    member.stop()
    check("stopping without archiving the last writes" in member.output(), member.output())


def test_heavy_writes_are_archived_before_the_wal_is_released(site):
    member = site.member(RARELY, "--max-wals=2", "--snapshot-count=10", "--backup-log-hold=1MiB")
    start_archiving(member)
    before, value = revision_of(member), os.urandom(1 << 20)
    with Stubs(member) as stubs:
        for _ in range(70):
            if metric(member, "kedge_backup_log_revision") < before + 25:
                stubs.put(b"large", value)
    wait_for("an early segment", lambda: metric(member, "kedge_backup_log_revision") >= before + 25)
    check_equal("gaps", metric(member, "kedge_backup_log_holes_total"), 0)


def test_a_member_that_was_down_knows_the_times_of_the_writes(cluster):
    leader, down = cluster.leader(), cluster.followers()[0]
    said(leader, "put", "/c/a", "old")
    said(down, "get", "/c/a")
    down.stop()
    said(leader, "put", "/c/a", "new")
    said(leader, "put", "/c/b", "new")
    at = next_second()
    said(leader, "del", "/c/", "--prefix")
    next_second()
    down.start()
    result = kedgectl("undelete", "/c/", "--prefix", f"--at={at}", endpoints=down.endpoint)
    check(result.status == 0, result)
    check_equal("the values of that time", said(down, "get", "/c/", "--prefix").split(), ["/c/a", "new", "/c/b", "new"])
