"""Members that hold different data: each of the three checks finds who is wrong, and self-repair rebuilds that member.
Two snapshots with as many revisions but another value are restored, one of them for a single member. etcdutl restores them,
because members that kedgeutl restored from different data refuse each other before any of these checks runs."""

import contextlib
import glob
import json
import os

import pytest

from harness import programs
from harness.clients.gateway import put
from harness.cluster import Cluster
from harness.log import Log
from harness.member import Member
from harness.programs import ETCDUTL, kedgectl
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.etcd


def snapshot(folder, value):
    member, path = Member(), os.path.join(folder, f"{value}.snap")
    member.start()
    for i in range(20):
        put(member, f"k{i}", value)
    programs.said(member, "snapshot", "save", path)
    member.close()
    return path


def restored(folder, *flags):
    """Three members; the last one's data differs."""
    cluster = Cluster(3, *flags)
    good, bad = snapshot(folder, "good"), snapshot(folder, "bad")
    for member in cluster.members:
        done = programs.run(ETCDUTL, "snapshot", "restore", bad if member is cluster.members[2] else good,
                            f"--data-dir={member.data}", f"--name={member.name}", f"--initial-cluster={cluster.initial()}",
                            f"--initial-advertise-peer-urls={member.peer_url}")
        check_equal("restore", done.status, 0)
    return cluster


def ids(cluster):
    members = json.loads(kedgectl("member", "list", "-w", "json", endpoints=cluster.endpoints).out)["members"]
    return {m["name"]: m["ID"] for m in members}


def alarms(cluster):
    answer = json.loads(kedgectl("alarm", "list", "-w", "json", endpoints=cluster.members[0].endpoint).out)
    return [a.get("memberID", 0) for a in answer.get("alarms", [])]


def lead(cluster, member):
    if cluster.leader() is not member:
        kedgectl("move-leader", f"{ids(cluster)[member.name]:x}", endpoints=cluster.endpoints)
        wait_for("it leads", lambda: cluster.leader() is member)


def test_comparing_all_data_accuses_who_differs_from_the_leader(folder):
    cluster = restored(folder, "--self-heal=off", "--corrupt-check-time=2s")
    cluster.start(wait=60)
    lead(cluster, cluster.members[0])
    wait_for("an alarm", lambda: alarms(cluster), 30)
    check(ids(cluster)["m3"] in alarms(cluster), f"{alarms(cluster)} of {ids(cluster)}")
    log = cluster.members[0].output(1000)
    check("same compact revision then hashes must match" in log and "finished peer corruption check" in log, log[-3000:])
    refused = kedgectl("put", "a", "b", endpoints=cluster.members[1].endpoint)
    check("corrupt cluster" in refused.errors, refused)
    check_equal("reads go on", programs.said(cluster.members[1], "get", "k1", "--print-value-only"), "good\n")


def test_hashes_of_compactions_accuse_the_minority_whoever_leads(folder):
    cluster = restored(folder, "--self-heal=off", "--feature-gates=CompactHashCheck=true", "--compact-hash-check-time=1s")
    cluster.start(wait=60)
    lead(cluster, cluster.members[2])
    programs.said(cluster.members[0], "compact", "10")
    wait_for("an alarm", lambda: alarms(cluster), 30)
    check_equal("accused", set(alarms(cluster)), {ids(cluster)["m3"]})
    check("Detected compaction hash mismatch" in cluster.members[2].output(1000), "no line in the log")


def test_who_differs_from_the_others_does_not_begin_to_serve(folder):
    cluster = restored(folder, "--self-heal=off", "--feature-gates=InitialCorruptCheck=true")
    wrong = cluster.members[2]
    cluster.start(*cluster.members[:2])
    for member in cluster.members[:2]:
        check("initial corruption checking passed; no corruption" in member.output(1000), member.output())
    wrong.begin()
    wrong.process.may_exit(1)
    wait_for("it ends", lambda: not wrong.running(), 30)
    check_equal("status", wrong.process.returncode, 1)
    check("found data inconsistency with peers" in wrong.output(), wrong.output())
    programs.said(cluster.members[0], "put", "a", "b")


def rebuilt_after_periodic_check(folder, checker_number):
    """Only one member runs the periodic check, so the alarm comes once that member leads. Returns the accused's name."""
    cluster = restored(folder)
    checker, wrong = cluster.members[checker_number], cluster.members[2]
    checker.flags.append("--corrupt-check-time=500ms")
    logs = {member: Log(member) for member in cluster.members}

    def listed():
        with contextlib.suppress(json.JSONDecodeError):  # the repair may already be under way
            return ids(cluster)

    def found_or_hand_over():
        found = logs[wrong].lines("this member's hash differs from the majority's")
        if not found and not logs[checker].lines("alarm raised"):
            kedgectl("move-leader", f"{members[checker.name]:x}", endpoints=cluster.endpoints)
        return found

    cluster.start(wait=90)
    members = wait_for("the member list", listed)
    wait_for("the difference", found_or_hand_over)
    cleared = logs[wrong].wait_for("cleared a CORRUPT alarm", 90)
    for member in cluster.members:
        wait_for("a write", lambda m=member: kedgectl("put", m.name, "b", endpoints=m.endpoint).status == 0)
    cluster.same_hash()
    check_equal("alarms", alarms(cluster), [])
    check_equal("the rebuilt value", programs.said(wrong, "get", "k1", "--print-value-only"), "good\n")
    check(glob.glob(f"{wrong.data}/damaged/*/*"), "the wrong database was not kept")
    check_equal("members with repairs", [m.name for m in cluster.members if os.path.exists(f"{m.data}/damaged")], ["m3"])
    return next(name for name, number in members.items() if f"{number:x}" == cleared[0]["alarm-member-id"])


def test_a_follower_that_differs_is_rebuilt_and_writes_go_on(folder):
    check_equal("accused", rebuilt_after_periodic_check(folder, 0), "m3")


def test_a_leader_that_differs_is_rebuilt_although_it_accused_a_follower(folder):
    check(rebuilt_after_periodic_check(folder, 2) != "m3", "the leader accused itself")
