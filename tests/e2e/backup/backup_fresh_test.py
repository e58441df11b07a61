"""A backup has everything that was committed when it was ordered. A follower that is behind catches up or declines."""
# Only in make prove with sanitizers: it verifies a backup of 70 MB every second, which is slow in those builds.

import json
import os
import signal
import subprocess

from etcd3.etcdrpc import rpc_pb2 as pb

from harness import filler, tally
from harness.cluster import Stubs
from harness.programs import kedgectl, said
from harness.subjects.backup import backups
from harness.subjects.lineages import back_up, check_fails, put, run_scenarios
from harness.tally import check, check_equal, wait_for

SCHEDULE = ("--backup-schedule=1s", "--backup-keep=all")


def member_id(member):
    return json.loads(said(member, "get", "x", "-w", "json"))["header"]["member_id"]


def first_choice(cluster):
    """The member that the leader asks first: the one with the lowest id, once it is a follower."""
    chosen, leader, _ = sorted(cluster.members, key=member_id)
    if cluster.leader() is chosen:
        said(chosen, "move-leader", f"{member_id(leader):x}")
    return chosen


def test_a_follower_catches_up_before_its_backup(site):
    cluster = site.cluster(f"--backup-dir={site.backups}").start()
    leader, follower = cluster.leader(), cluster.followers()[0]
    follower.process.send_signal(signal.SIGSTOP)
    state = put(leader, "missed", 30)
    follower.process.send_signal(signal.SIGCONT)
    check_equal("the revision of the backup", back_up(follower)["revision"], state[1])
    check_equal("the restored state", site.restored(), state)


def check_takeover(site, write):
    """`write` uses up the space of a follower whose disk is full."""
    disk = os.path.join(site.scratch, "disk")
    os.mkdir(disk)
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=150m", "tmpfs", disk], capture_output=True, check=False).returncode != 0:
        raise tally.Skipped("no file system can be mounted here")
    try:
        cluster = site.cluster(f"--backup-dir={site.backups}", *SCHEDULE).start()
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
                write(stubs)
        revision = put(leader, "after", 5)[1]
        fresh = wait_for("a fresh backup", lambda: [b for b in backups(site.backups) if b["revision"] >= revision])
        check(fresh[0]["member"] != full.name, fresh)
        check_fails(kedgectl("backup", "now", endpoints=full.endpoint), "disk is full", "another member")
    finally:
        subprocess.run(["umount", "--lazy", disk], check=True)


def test_a_follower_without_space_for_its_wal_declines(site):
    check_takeover(site, lambda stubs: stubs.kv.DeleteRange(pb.DeleteRangeRequest(key=bytes(1000000)), timeout=30))


def test_a_follower_without_space_for_its_store_declines(site):
    check_takeover(site, lambda stubs: stubs.kv.Put(pb.PutRequest(key=b"fill", value=bytes(1000000)), timeout=30))


run_scenarios(tally.scenarios(globals()))
