"""One full disk in a cluster of three: the others are a quorum and take writes, no alarm is raised, log and status say whose
disk it is, and that member comes back by itself when there is space. Needs root, for a small file system of its own."""

import os
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import filler, programs
from harness.cluster import Cluster, Stubs, id_of, put, status_of
from harness.clients.findings import wait_for_finding
from harness.clients.gateway import b64, call, post, token_of
from harness.clients.metrics_page import Page, metric
from harness.ports import free_port
from harness.tally import check, check_equal, until, wait_for

pytestmark = pytest.mark.root


@pytest.fixture
def folder():
    return filler.mount(400)


@pytest.fixture
def cluster(folder):
    with Cluster(3, "--bcrypt-cost=4") as cluster:
        cluster.members[2].data = os.path.join(folder, "data")
        yield cluster.start()


def takes(member):
    try:
        return put(member, b"probe", b"v", 2) is not None
    except grpc.RpcError:
        return False


def errors(member):
    """The status with fields that this client doesn't know, the errors among them."""
    return status_of(member).SerializeToString()


def alarms(member):
    with Stubs(member) as s:
        return list(s.maintenance.Alarm(pb.AlarmRequest(), timeout=10).alarms)


def lead(cluster, member):
    leader = cluster.leader()
    if leader is not member:
        with Stubs(leader) as s:
            s.maintenance.MoveLeader(pb.MoveLeaderRequest(targetID=id_of(member)), timeout=10)
        check(cluster.leader() is member, "it doesn't lead")


def comes_back(cluster, small):
    os.unlink(os.path.join(os.path.dirname(small.data), "filler"))
    wait_for("writes at the member that has space again", lambda: small.is_ready() and takes(small))
    cluster.same_hash()


def check_clients_are_served(small):
    for program in [programs.KEDGECTL, *filter(programs.is_there, [programs.ETCDCTL])]:
        for command in (["put", "k", "v"], ["get", "k", "--stream"], ["endpoint", "status"]):
            result = programs.run(program, "--endpoints", small.endpoint, *command)
            check(result.status == 0, f"{program} {command}: {result}")
        health = programs.run(program, "--endpoints", small.endpoint, "--command-timeout=30s", "endpoint", "health")
        check(health.status != 0 and "no space left on this member's disk" in health.errors + health.out, f"{program} names no cause: {health}")


@pytest.mark.slow("it takes too much CPU time for CI")
def test_a_follower_with_a_full_disk_stops_nobody(cluster, folder):
    *others, small = cluster.members
    lead(cluster, others[0])
    small_id = id_of(small)
    filler.leave(folder, 50_000_000)
    wait_for("the metric of free space", lambda: Page(small).value("kedge_disk_free_bytes", dir="data") < 60_000_000, pause=0.2)
    wait_for_finding(others[0], "disk-low")
    check_equal("kedge_disk_full", metric(small, "kedge_disk_full"), 0)
    os.unlink(os.path.join(folder, "filler"))
    filler.leave(folder, 0)
    for i in range(30):
        put(others[i % 2], b"k%d" % i, bytes(1000000))
    check_equal("alarms", alarms(others[0]), [])
    wait_for("its own status", lambda: b"no space left on this member's disk" in errors(small), 10)
    check_equal("kedge_disk_full", [metric(member, "kedge_disk_full") for member in (small, others[0])], [1, 0])
    check(b"memberID:%d no space left on its disk" % small_id in errors(others[0]), "the leader doesn't say whose disk it is")
    check("it stands aside" in small.output(1000), "its log doesn't say so")
    check_clients_are_served(small)
    put(small, b"k", b"the latest write")
    file = os.path.join(others[0].folder, "snapshot.db")
    programs.said(small, "snapshot", "save", file)
    with open(file, "rb") as saved:
        check(b"the latest write" in saved.read(), "a snapshot without the latest writes")
    fresh = programs.kedgectl("snapshot", "save", file, endpoints=f"{small.endpoint},{others[0].endpoint}")
    check(fresh.status == 0, f"no snapshot from the member that has space: {fresh}")
    comes_back(cluster, small)


def test_a_leader_with_a_full_disk_hands_over(cluster, folder):
    *others, small = cluster.members
    lead(cluster, small)
    filler.leave(folder, 0)
    begin = time.monotonic()
    count = 0
    while time.monotonic() < begin + 15:
        check(until(lambda: takes(others[0]), 10), "no write for 10 s")
        try:
            put(others[1], b"k", bytes(100000))
            count += 1
        except grpc.RpcError:
            pass
        time.sleep(0.1)
    check(cluster.leader() is not small, "it leads on")
    check(count > 20, f"{count} writes")
    check_equal("alarms", alarms(others[0]), [])
    comes_back(cluster, small)


def test_a_revoked_root_cannot_change_the_membership_through_a_full_member(cluster, folder):
    """The full member does not receive the revocation, so by its own state the user still has the root role."""
    *others, small = cluster.members
    leader, other = others[0], id_of(others[1])
    lead(cluster, leader)
    for name in ("root", "ann"):
        post(leader, "auth/user/add", {"name": name, "password": "p"})
        post(leader, "auth/user/grant", {"user": name, "role": "root"})
    post(leader, "auth/enable", {})
    root, ann = token_of(leader, "root", "p"), token_of(small, "ann", "p")

    def as_root(path, **request):
        code, response = call(leader, path, request, root)
        check_equal(f"{path}: {response}", code, 200)
        return response

    before = as_root("cluster/member/list")["members"]
    check_equal("a request that needs the root role", call(small, "auth/user/list", {}, ann)[0], 200)
    filler.leave(folder, 0)
    wait_for("its own status", lambda: as_root("kv/put", key=b64("k"), value=b64(bytes(1000000))) and
             "this member's disk" in str(call(small, "maintenance/status", {}, ann)), 30)
    as_root("auth/user/revoke", name="ann", role="root")
    urls = [f"http://127.0.0.1:{free_port()}"]
    for change, request in (("update", {"ID": other, "peerURLs": urls}), ("add", {"peerURLs": urls, "isLearner": True}),
                            ("remove", {"ID": other})):
        code, message = call(small, f"cluster/member/{change}", request, ann)
        check_equal(f"the members after {change}", as_root("cluster/member/list", linearizable=True)["members"], before)
        check(code == 403 and "permission denied" in message, f"{change}: {code} {message}")
    as_root("auth/disable")
    comes_back(cluster, small)


def test_the_last_member_gives_a_snapshot_from_a_full_disk(cluster, folder):
    *others, small = cluster.members
    lead(cluster, others[0])
    filler.leave(folder, 0)
    wait_for("its own status", lambda: put(others[0], b"k", bytes(1000000)) and b"this member's disk" in errors(small), 30)
    for member in others:
        member.kill()
    wait_for("the loss of the leader", lambda: status_of(small).leader == 0)

    def save():
        """With the tests' short election timeout, the leader can be lost before a probe has shown that the others are gone."""
        result = programs.ctl(small, "snapshot", "save", os.path.join(small.folder, "last.db"))
        check(result.status == 0 or "forwarded to a member that no longer serves" in result.errors, result)
        return result.status == 0

    wait_for("a snapshot", save, 10)
