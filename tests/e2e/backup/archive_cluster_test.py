"""The log archived while leaders die and the target is away; and a new cluster out of the folder alone."""

import os
import random
import time

import pytest

from harness.clients.metrics_page import metric
from harness.cluster import Cluster
from harness.member import Member
from harness.programs import kedgectl, kedgeutl, said
from harness.subjects.archive import live_hash, restored, revision_of, write
from harness.tally import equal, expect, wait


def the_drill(place):
    """A cluster of three, on machines that have nothing but the folder: one command a member."""
    cluster = Cluster(3)
    for member in cluster.members:
        result = kedgeutl("snapshot", "restore", place, f"--data-dir={member.data}",
                          "--bump-revision=auto", "--mark-compacted", "--initial-cluster-token=drill", f"--name={member.name}",
                          f"--initial-advertise-peer-urls={member.peer_url}", f"--initial-cluster={member.initial}")
        expect(f"{member.name} is restored", result.status == 0, result)
    cluster.start()
    expect("all members have the same", cluster.same_hash())
    equal("it has its keys", said(cluster.members[2], "get", "a", "--print-value-only"), "b\n")
    equal("and takes more", kedgectl("put", "a", "b", endpoints=cluster.members[1].endpoint).status, 0)


@pytest.mark.quick
def test_a_target_that_is_away(folder):
    """Nobody waits for it, and nothing is missing when it is back."""
    place, away = os.path.join(folder, "backups"), os.path.join(folder, "away")
    os.mkdir(place)
    member, order = Member(f"--backup-dir={place}", "--backup-log=1s"), random.Random(5)
    member.start()
    wait("a backup", lambda: metric(member, "kedge_backup_successes_total") == 1)
    write(member, order, 5)
    os.rename(place, away)
    write(member, order, 5)
    wait("it is told", lambda: metric(member, "kedge_backup_log_failures_total") >= 2)
    expect("once", member.output(100000).count("cannot archive the WAL") == 1, member.output())
    member.kill()
    member.start()
    write(member, order, 5)
    last = revision_of(member)
    os.rename(away, place)
    wait("all of it is there", lambda: metric(member, "kedge_backup_log_revision") >= last)
    equal("without a hole", metric(member, "kedge_backup_log_holes_total"), 0)
    equal("the latest", restored(place, folder), (live_hash(member, last), last))


def test_a_new_leader_continues_the_archive(folder):
    place = os.path.join(folder, "shared")
    os.mkdir(place)
    cluster = Cluster(3, f"--backup-dir={place}", "--backup-log=1s").start()
    order = random.Random(3)
    wait("a backup", lambda: [n for n in os.listdir(place) if n.endswith(".json")])
    for _ in range(2):
        leader = cluster.leader()
        write(leader, order, 10)
        time.sleep(1)
        leader.kill()
        others = [m for m in cluster.members if m is not leader]
        wait("another leader", lambda: kedgectl("put", "a", "b", endpoints=others[0].endpoint).status == 0)
        write(others[0], order, 10)
        leader.start()
    last = revision_of(cluster.members[0])
    wanted = live_hash(cluster.members[0], last)
    wait("the log is in the target", lambda: any(f"-r{last}-" in n and not n.endswith(".part") for n in os.listdir(place)))
    cluster.kill()
    equal("all of it comes back", restored(place, folder), (wanted, last))
    the_drill(place)
