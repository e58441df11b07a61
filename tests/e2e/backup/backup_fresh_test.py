"""A backup has everything that was committed when it was ordered. A follower that is behind catches up or declines."""

import os
import signal
import subprocess

import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import filler
from harness.cluster import Cluster, Stubs, id_of
from harness.programs import kedgectl, said
from harness.subjects.backup import backups
from harness.subjects.lineages import back_up, check_fails, put
from harness.tally import check, check_equal, wait_for

SCHEDULE = ("--backup-schedule=1s", "--backup-keep=all")


def first_choice(cluster):
    """The member that the leader asks first: the one with the lowest id, once it is a follower."""
    chosen, leader, _ = sorted(cluster.members, key=id_of)
    if cluster.leader() is chosen:
        said(chosen, "move-leader", f"{id_of(leader):x}")
    return chosen


def test_a_follower_catches_up_before_its_backup(site):
    cluster = Cluster(3, f"--backup-dir={site.backups}").start()
    leader, follower = cluster.leader(), cluster.followers()[0]
    follower.process.send_signal(signal.SIGSTOP)
    state = put(leader, "missed", 30)
    follower.process.send_signal(signal.SIGCONT)
    check_equal("the revision of the backup", back_up(follower)["revision"], state[1])
    check_equal("the restored state", site.restored(), state)


def grow_the_wal(stubs):
    return stubs.kv.DeleteRange(pb.DeleteRangeRequest(key=bytes(1000000)), timeout=60)


def grow_the_store(stubs):
    return stubs.put(b"fill", bytes(1000000))


@pytest.mark.slow("it takes too much CPU time for CI")
@pytest.mark.root
@pytest.mark.parametrize("write", [grow_the_wal, grow_the_store])
def test_a_follower_with_a_full_disk_declines(site, write):
    disk = filler.mount(150)
    cluster = Cluster(3, f"--backup-dir={site.backups}", *SCHEDULE).start()
    full = first_choice(cluster)
    full.stop()
    subprocess.run(["cp", "-a", full.data, disk], check=True)
    full.data = os.path.join(disk, "data")
    full.start()
    leader = cluster.leader()
    filler.leave(disk, 0)
    with Stubs(leader) as stubs:
        wait_for("a full disk", lambda: write(stubs) and "stands aside" in full.output(1000))
        # A member counts as full while the entries in flight do not fit, and may still have room for small ones
        # afterwards. It cannot catch up past more than a whole WAL segment.
        for _ in range(70):
            grow_the_wal(stubs)
    revision = put(leader, "after", 5)[1]
    fresh = wait_for("a fresh backup", lambda: [b for b in backups(site.backups) if b["revision"] >= revision])
    check(fresh[0]["member"] != full.name, fresh)
    check_fails(kedgectl("backup", "now", endpoints=full.endpoint), "disk is full", "another member")
