"""The disk of one of three members hangs: a leader hands its leadership over and the cluster serves on; a follower is
carried along; neither loses anything, and both go on when the disk does."""

import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import tally
from harness.cluster import Cluster, Stubs
from harness.preload.disk import Disk, make_stallable
from harness.clients.health import NOT_SERVING, SERVING, HealthWatch, health, page
from harness.tally import check, check_equal

ELECTION_S = 1.0
acknowledged = {}


@pytest.fixture
def cluster():
    acknowledged.clear()
    cluster = Cluster(3)
    make_stallable(*cluster.members)
    cluster.start()
    for i in range(10):
        put(cluster.members[i % 3], 5)
    return cluster


def put(member, timeout):
    key = b"k/%d" % len(acknowledged)
    with Stubs(member) as s:
        acknowledged[key] = s.put(key, timeout=timeout)


def longest_gap(members, seconds):
    """Puts through these for so long; the longest time without one that is confirmed."""
    begun = last = time.monotonic()
    gap = 0.0
    while time.monotonic() - begun < seconds:
        for member in members:
            try:
                put(member, 0.3)
                gap, last = max(gap, time.monotonic() - last), time.monotonic()
            except grpc.RpcError:
                pass
        time.sleep(0.01)
    return max(gap, time.monotonic() - last)


def verify(cluster):
    cluster.same_hash()
    with Stubs(cluster.leader()) as s:
        rows = {kv.key: kv.mod_revision for kv in s.kv.Range(pb.RangeRequest(key=b"k/", range_end=b"k0"), timeout=10).kvs}
    for key, revision in acknowledged.items():
        check(rows.get(key) == revision, f"{key} was acknowledged at {revision}, found at {rows.get(key)}")


def test_a_leader_whose_disk_hangs_hands_over(cluster):
    leader, others = cluster.leader(), cluster.followers()
    with Disk(leader):
        # The followers are a quorum of their own, so that nothing waits even before it hands over.
        gap = longest_gap(others, 3 * ELECTION_S)
        print(f"longest time without a put: {gap:.2f} s")
        check(gap <= 2.5 * ELECTION_S, f"nothing was served for {gap:.2f} s")
        with Stubs(others[0]) as s:
            status = s.maintenance.Status(pb.StatusRequest(), timeout=2)
        check(status.leader != 0, "there is no leader")
        with Stubs(leader) as s:
            check(s.maintenance.Status(pb.StatusRequest(), timeout=2).header.member_id != status.leader, "the stalled member leads")
            # What it applies waits for its disk; what it has applied it shows.
            s.kv.Range(pb.RangeRequest(key=b"k/", range_end=b"k0", serializable=True), timeout=3)
        for _ in range(20):
            put(others[0], 2)
    verify(cluster)


def test_a_short_hang_costs_no_leadership(cluster):
    leader = cluster.leader()
    with Stubs(leader) as s:
        term = s.maintenance.Status(pb.StatusRequest(), timeout=2).raftTerm
    with Disk(leader):
        time.sleep(0.4 * ELECTION_S)
    put(leader, 3)
    check(cluster.leader() is leader, "another member leads")
    with Stubs(leader) as s:
        check(s.maintenance.Status(pb.StatusRequest(), timeout=2).raftTerm == term, "there was an election")
    verify(cluster)


def test_a_follower_whose_disk_hangs_holds_nobody_up(cluster):
    leader = cluster.leader()
    follower = cluster.followers()[0]
    with Disk(follower):
        for _ in range(50):
            begun = time.monotonic()
            put(leader, 3)
            check(time.monotonic() - begun < 0.5 * ELECTION_S, "a put waited for a follower's disk")
        time.sleep(2 * ELECTION_S)
        check(cluster.leader() is leader, "the leader lost its leadership to a stalled follower")
    verify(cluster)


def test_a_member_whose_disk_hangs_says_so(cluster):
    follower = cluster.followers()[0]
    with Disk(follower), HealthWatch(follower) as seen:
        put(cluster.leader(), 3)
        tally.wait_for("not ready", lambda: "[-]linearizable_read failed: this member's disk is not responding" in page(follower, "/readyz")[1], 20)
        check_equal("/livez", page(follower, "/livez")[0], 200)
        check_equal("/health", page(follower, "/health"), (503, '{"health":"false","reason":"THIS MEMBER\'S DISK HANGS"}\n'))
        check_equal("gRPC", (health(follower), health(follower, "liveness")), (NOT_SERVING, SERVING))
        check_equal("the leader", (page(cluster.leader(), "/readyz")[0], health(cluster.leader())), (200, SERVING))
    tally.wait_for("ready again", lambda: page(follower, "/readyz")[0] == 200 and health(follower) == SERVING, 20)
    check_equal("watched", seen[:3], [SERVING, NOT_SERVING, SERVING][:len(seen)])
