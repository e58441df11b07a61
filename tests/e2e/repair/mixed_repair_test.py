# Only in make prove with the thread sanitizer: self_repair_test.py runs the same threads.
"""Self-repair in clusters that etcd leads: each kind of repair works or declines with a reason, and a member that is
healthy keeps its ID. The two clusters run side by side."""

import concurrent.futures
import os
import shutil

from e2e.repair.self_repair_test import (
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
    voters,
    wait_for_checkpoint,
)

from harness import programs, tally
from harness.cluster import Cluster
from harness.member import Member
from harness.tally import check, check_equal, wait_for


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


def test_the_wal_is_repaired_locally(cluster):
    member, old_id = stopped(cluster)
    corrupt(segment(member), value(20))
    check_equal("the ID", check_keys(member.start(120)), old_id)
    check_equal("repairs", repairs(member), ["wal"])
    cluster.same_hash(90)


def test_a_wal_that_comes_back_keeps_the_id(cluster):
    """As with a volume that is mounted late. The etcd peers make sure that no replacement happens in between."""
    member, old_id = stopped(cluster)
    member.flags.append("--self-heal=replace")
    os.rename(f"{member.data}/member/wal", f"{member.folder}/unmounted")
    refusal(member, "no write-ahead log", "m2: it runs etcd", "m3: it runs etcd", "`kedgectl member replace m1`")
    shutil.rmtree(f"{member.data}/member/wal", ignore_errors=True)
    os.rename(f"{member.folder}/unmounted", f"{member.data}/member/wal")
    check_equal("the ID", check_keys(member.start(120)), old_id)
    check(not os.path.exists(f"{member.data}/member/repair-asked"), "it would still ask for a replacement")


def test_one_command_replaces_a_member_that_etcd_cannot_help(cluster):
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


def test_the_database_comes_from_the_kedge_follower(cluster):
    member, old_id = stopped(cluster)
    corrupt(store(member), value(20))
    check_equal("the ID", check_keys(member.start(120)), old_id)
    check(logged(member, "downloaded a snapshot from a peer") and "db" in set_aside(member.data), "no download")
    cluster.same_hash(90)


def test_a_duplicate_of_a_running_member_exits(cluster):
    """If it waited, it would have the member removed as soon as that one is stopped for a while."""
    member = cluster.members[0]
    with Member(*member.flags, "--self-heal=replace", name=member.name) as duplicate:
        duplicate.peer_url, duplicate.initial = member.peer_url, member.initial
        refusal(duplicate, f"already answers at {member.peer_url}")


def test_a_wrong_wal_dir_is_no_lost_wal(cluster):
    member, old_id = stopped(cluster)
    member.flags += ["--self-heal=replace", f"--wal-dir={member.folder}/wrong"]
    refusal(member, "omit --wal-dir")
    member.flags.pop()
    check_equal("the ID", check_keys(member.start(120)), old_id)


def test_a_lost_disk_is_replaced_through_the_kedge_follower(cluster):
    member, old_id = stopped(cluster)
    shutil.rmtree(member.data)
    member.begin()
    wait_for("three voters without the old ID", lambda: len(ids := voters(cluster)) == 3 and old_id not in ids, 180)
    check(check_keys(member) != old_id, "it has kept its ID")
    cluster.same_hash(90)


def test_without_a_quorum_the_advice_names_the_survivor(cluster):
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


def on_cluster(etcd_count, *tests):
    with Cluster(3, *FAST, *SHORT_WAL) as cluster:
        for member in cluster.members[-etcd_count:]:
            member.program = programs.ETCD
        fill(cluster.start(wait=120).members[0])
        wait_for_checkpoint(cluster.members[0])
        tally.in_turn(tests, cluster, state=cluster.last_words)


def main():
    if not programs.is_there(programs.ETCD):
        tally.skip_all("no official etcd here")
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        groups = [
            pool.submit(on_cluster, 2, test_the_wal_is_repaired_locally, test_a_wal_that_comes_back_keeps_the_id,
                        test_one_command_replaces_a_member_that_etcd_cannot_help),
            pool.submit(on_cluster, 1, test_the_database_comes_from_the_kedge_follower,
                        test_a_duplicate_of_a_running_member_exits, test_a_wrong_wal_dir_is_no_lost_wal,
                        test_a_lost_disk_is_replaced_through_the_kedge_follower,
                        test_without_a_quorum_the_advice_names_the_survivor),
        ]
        for group in groups:
            group.result()
    tally.end()


if __name__ == "__main__":
    main()
