"""A member of two starts with --force-new-cluster twice in a row: because the flag was forgotten, or for a second failover."""

import pytest

from harness.cluster import Cluster
from harness.programs import ctl, said
from harness.tally import check, check_equal, wait_for

QUICK = ["--heartbeat-interval=20", "--election-timeout=100"]


def size(member):
    return len(said(member, "member", "list").splitlines())


def check_a_forgotten_flag_removes_no_member(cluster):
    survivor = cluster.start().members[0]
    survivor.stop()
    survivor.flags.append("--force-new-cluster")
    survivor.start()
    peer = cluster.joining()
    cluster.change("add", peer.name, f"--peer-urls={peer.peer_url}")
    cluster.members.append(peer)
    peer.start()
    said(survivor, "put", "k", "v")
    survivor.stop()
    check_equal("members", size(survivor.start()), 2)


def check_without_a_peer_the_member_exits_and_names_the_choices(cluster):
    survivor, peer = cluster.members
    peer.kill()
    survivor.kill()
    survivor.flags += QUICK
    survivor.begin()
    check_equal("the exit status", survivor.process.wait(60), 1)
    check("remove the setting" in survivor.output(1) and "KEDGE_REPEAT_FORCE_NEW_CLUSTER" in survivor.output(1), survivor.output(1))


def check_an_agent_can_force_again(cluster):
    survivor = cluster.members[0]
    survivor.environment["KEDGE_REPEAT_FORCE_NEW_CLUSTER"] = "true"
    check_equal("members", size(survivor.start()), 1)
    check_equal("the key", said(survivor, "get", "k"), "k\nv\n")


def check_a_restart_for_a_repair_does_not_force_again(cluster):
    survivor = cluster.members[0]
    said(survivor, "member", "add", "learner", "--learner", f"--peer-urls={cluster.members[1].peer_url}")
    with open(f"{survivor.data}/member/snap/db", "wb"):
        ctl(survivor, "endpoint", "hashkv")
    wait_for("the repair", lambda: "repaired the member" in survivor.output(200))
    check_equal("members", size(survivor.wait_ready()), 2)


@pytest.mark.quick
def test_a_second_forced_start():
    cluster = Cluster(1)
    check_a_forgotten_flag_removes_no_member(cluster)
    check_without_a_peer_the_member_exits_and_names_the_choices(cluster)
    check_an_agent_can_force_again(cluster)
    check_a_restart_for_a_repair_does_not_force_again(cluster)
