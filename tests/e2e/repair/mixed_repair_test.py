"""Self-repair in clusters that etcd leads: each kind of repair works or declines with a reason, and a member that is
healthy keeps its ID."""

import os
import shutil

import pytest

from harness import programs
from harness.cluster import Cluster
from harness.member import Member
from harness.subjects.repair import (
    FAST,
    SHORT_WAL,
    check_keys,
    corrupt,
    fill,
    logged,
    refusal,
    repairs,
    segment,
    set_aside,
    store,
    value,
    wait_for_checkpoint,
    wait_replaced,
)
from harness.tally import check, check_equal, wait_for

pytestmark = [pytest.mark.etcd, pytest.mark.slow("self_repair_test.py runs the same threads", sanitizer="thread")]


def let_etcd_lead(cluster):
    etcd = cluster.members[-1]
    wanted = f"{check_keys(etcd):x}"
    wait_for("etcd as the leader", lambda: cluster.leader(90) is etcd or
             programs.kedgectl("move-leader", wanted, endpoints=cluster.endpoints).status == 0)


def stopped(cluster):
    """The first member, stopped under an etcd leader, and its ID."""
    member = cluster.members[0]
    let_etcd_lead(cluster)
    old_id = check_keys(member)
    member.stop()
    return member, old_id


def the_wal_is_repaired_locally(cluster):
    member, old_id = stopped(cluster)
    corrupt(segment(member), value(20))
    check_equal("the ID", check_keys(member.start(120)), old_id)
    check_equal("repairs", repairs(member), ["wal"])
    cluster.same_hash(90)


def a_wal_that_comes_back_keeps_the_id(cluster):
    """As with a volume that is mounted late. The etcd peers make sure that no replacement happens in between."""
    member, old_id = stopped(cluster)
    member.flags.append("--self-heal=replace")
    os.rename(f"{member.data}/member/wal", f"{member.folder}/unmounted")
    refusal(member, "no write-ahead log", "m2: it runs etcd", "m3: it runs etcd", "`kedgectl member replace m1`")
    shutil.rmtree(f"{member.data}/member/wal", ignore_errors=True)
    os.rename(f"{member.folder}/unmounted", f"{member.data}/member/wal")
    check_equal("the ID", check_keys(member.start(120)), old_id)
    check(not os.path.exists(f"{member.data}/member/repair-asked"), "it would still ask for a replacement")


def one_command_replaces_a_member_that_etcd_cannot_help(cluster):
    member, old_id = stopped(cluster)
    corrupt(store(member), value(20))
    refusal(member, "failed to open the database", "m2: it runs etcd", "`kedgectl member replace m1`")
    check_equal("damaged files", set_aside(member.data).count("db"), 0)
    cluster.change("replace", "m1", "--no-wait")
    wait_for("the learner on every member", lambda: all(
        "unstarted" in programs.kedgectl("member", "list", "--consistency=s", endpoints=other.endpoint).out
        for other in cluster.running()))
    member.begin()
    cluster.change("replace", "m1")
    check(check_keys(member) != old_id, "it has kept its ID")
    cluster.same_hash(90)


def the_database_comes_from_the_kedge_follower(cluster):
    member, old_id = stopped(cluster)
    corrupt(store(member), value(20))
    check_equal("the ID", check_keys(member.start(120)), old_id)
    check(logged(member, "downloaded a snapshot from a peer") and "db" in set_aside(member.data), "no download")
    cluster.same_hash(90)


def a_duplicate_of_a_running_member_exits(cluster):
    """If it waited, it would have the member removed as soon as that one is stopped for a while."""
    member = cluster.members[0]
    with Member(*member.flags, "--self-heal=replace", name=member.name) as duplicate:
        duplicate.peer_url, duplicate.initial = member.peer_url, member.initial
        refusal(duplicate, f"already answers at {member.peer_url}")


def a_wrong_wal_dir_is_no_lost_wal(cluster):
    member, old_id = stopped(cluster)
    member.flags += ["--self-heal=replace", f"--wal-dir={member.folder}/wrong"]
    refusal(member, "omit --wal-dir")
    member.flags.pop()
    check_equal("the ID", check_keys(member.start(120)), old_id)


def a_lost_disk_is_replaced_through_the_kedge_follower(cluster):
    member, old_id = stopped(cluster)
    shutil.rmtree(member.data)
    member.begin()
    wait_replaced(cluster, old_id)
    check(check_keys(member) != old_id, "it has kept its ID")
    cluster.same_hash(90)


def without_a_quorum_the_advice_names_the_survivor(cluster):
    member, _ = stopped(cluster)
    cluster.members[2].kill()
    os.truncate(segment(member), 0)
    member.begin()
    said = wait_for("a reason for waiting", lambda: [
        line for line in logged(member, "the repair of the member is waiting") if "have no quorum" in line["reason"]])
    check("--force-new-cluster" in said[-1].get("advice", ""), said[-1])
    member.stop()
    member.flags.append("--self-heal=repair")
    refusal(member, "--force-new-cluster")


def mixed(etcd_count):
    cluster = Cluster(3, *FAST, *SHORT_WAL)
    for member in cluster.members[-etcd_count:]:
        member.program = programs.ETCD
    fill(cluster.start(wait=120).members[0])
    wait_for_checkpoint(cluster.members[0])
    return cluster


def test_with_two_etcd_members():
    cluster = mixed(2)
    the_wal_is_repaired_locally(cluster)
    a_wal_that_comes_back_keeps_the_id(cluster)
    one_command_replaces_a_member_that_etcd_cannot_help(cluster)


def test_with_one_etcd_member():
    cluster = mixed(1)
    the_database_comes_from_the_kedge_follower(cluster)
    a_duplicate_of_a_running_member_exits(cluster)
    a_wrong_wal_dir_is_no_lost_wal(cluster)
    a_lost_disk_is_replaced_through_the_kedge_follower(cluster)
    without_a_quorum_the_advice_names_the_survivor(cluster)
