"""A member starts while its disk is full or hangs, or loses its files while it starts. It cannot get ready, so it must not hold its
clients. It serves by itself again when the fault ends."""

import contextlib
import os
import socket

import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import filler, programs
from harness.clients import gateway
from harness.clients.health import page
from harness.cluster import Cluster, Stubs, id_of, put
from harness.preload.disk import Disk, make_stallable
from harness.tally import check, check_equal, wait_for
from harness.writer import Writer

pytestmark = pytest.mark.slow("each case waits for faults to be noticed")

FULL, HUNG, MISSING = "no space left on this member's disk", "disk is stalled", "data files were deleted or moved"


def listens(member):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", member.port)) == 0


def check_sheds(cluster, member, cause):
    wait_for("the port", lambda: listens(member))
    other = next(m for m in cluster.members if m is not member)
    with Stubs(member) as s:
        wait_for("a forwarded write", lambda: s.kv.Put.future(pb.PutRequest(key=b"k"), timeout=5).exception() is None, 30)
        put(other, b"k", b"latest")
        check_equal("a read", s.kv.Range(pb.RangeRequest(key=b"k"), timeout=20).kvs[0].value, b"latest")
        # The member that gets the calls has applied the write by now.
        check_equal("a serializable read", s.kv.Range(pb.RangeRequest(key=b"k", serializable=True), timeout=20).kvs[0].value, b"latest")
        watch = s.watch.Watch(iter([pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"k"))]), timeout=60)
        check(next(watch).created, "the watch was not created")
        check_equal("the event of a JSON write", gateway.put(member, "k"), next(watch).events[0].kv.mod_revision)
        refusal = s.maintenance.HashKV.future(pb.HashKVRequest(), timeout=20).details()
        check(cause in refusal, f"a call about the member itself got {refusal!r}")
    check_equal("the pages", [page(member, path)[0] for path in ("/health", "/readyz", "/livez")], [503, 503, 200])
    status = programs.kedgectl("status", endpoints=member.endpoint)
    check(member.name in status.out and other.name in status.out, f"the status: {status}")


def check_recovers(cluster, member):
    member.wait_ready()
    with Stubs(member) as s:
        wait_for("a local write", lambda: s.kv.Put(pb.PutRequest(key=b"k"), timeout=60).header.member_id == id_of(member))
    cluster.same_hash()


@pytest.fixture
def full():
    """A cluster, its stopped member whose disk is full and whose log is behind, and the file that takes the space."""
    # Once it has caught up, the member needs 80 MB for the backend and 64 MB for each of two WAL segments and the next one.
    directory, cluster = filler.mount(320), Cluster(3, "--bcrypt-cost=4", "--unsafe-no-fsync")
    *others, member = cluster.members
    member.data = os.path.join(directory, "data")
    cluster.start(*others).start(member)
    filler.leave(directory, 0)
    for _ in range(80):
        put(others[0], b"big", bytes(1000000))
    wait_for("a full disk", lambda: "NO SPACE" in page(member, "/health")[1])
    member.stop()
    with contextlib.suppress(OSError), open(os.path.join(directory, "filler"), "ab", buffering=0) as file:
        while True:  # the stop has freed the next WAL segment
            file.write(bytes(1 << 20))
    return cluster, member, os.path.join(directory, "filler")


@pytest.mark.root
def test_a_restart_with_a_full_disk(full):
    cluster, member, space = full
    member.begin()
    check_sheds(cluster, member, FULL)
    os.unlink(space)
    check_recovers(cluster, member)


@pytest.mark.root
def test_status_says_that_writes_fail_if_the_quorum_needs_the_full_member(full):
    cluster, member, space = full
    survivor, lost, _ = cluster.members
    cluster.kill(survivor, lost)
    member.begin()
    survivor.begin()

    def status():
        out = programs.kedgectl("status", endpoints=survivor.endpoint).out
        return "is not answering" in out and "Writes fail" in out and out

    out = wait_for("the finding", status, 60)
    check("is available" not in out and "continue to accept" not in out, out)
    os.unlink(space)
    wait_for("a write", lambda: programs.ctl(survivor, "put", "k", "v").status == 0, 60)


@pytest.mark.root
def test_a_full_member_that_missed_auth_enable_serves_nothing_itself(full):
    cluster, member, _ = full
    other = cluster.members[0]
    for command in ("user add root:pw", "user grant-role root root", "auth enable"):
        programs.said(other, *command.split())
    member.begin()
    wait_for("the port", lambda: listens(member))
    wait_for("a login", lambda: programs.ctl(member, "--user=root:pw", "put", "k", "v").status == 0)
    with Stubs(member) as s:
        def read():
            return s.kv.Range.future(pb.RangeRequest(key=b"big", serializable=True), timeout=20).details()

        check_equal("a forwarded read", read(), "etcdserver: user name is empty")
        cluster.kill(*cluster.members[:2])
        wait_for("a refusal without another member", lambda: FULL in read())
        check(FULL in s.maintenance.Snapshot(pb.SnapshotRequest(), timeout=20).details(), "a snapshot was not refused")


@pytest.mark.root
def test_more_faults_and_restarts_lose_no_write(full):
    """A second member crashes, the operator moves the full member's directory, and then all members restart."""
    cluster, member, space = full
    member.begin()
    wait_for("the port", lambda: listens(member))

    def write(number):
        return gateway.put(member, f"w/{number}")

    with Writer(write, tolerate=(OSError, ValueError)) as writer:
        writer.wait_for_more(20)
        leader = cluster.leader()
        leader.kill()
        leader.start()
        writer.wait_for_more(20)
        os.rename(member.data, member.data + ".moved")
        wait_for("the missing files", lambda: "FILES ARE MISSING" in page(member, "/health")[1])
        writer.wait_for_more(20)
        os.rename(member.data + ".moved", member.data)
        cluster.kill()
        for each in cluster.members:
            each.begin()
        writer.wait_for_more(20)
        os.unlink(space)
        check_recovers(cluster, member)
    with Stubs(member) as s:
        stored = {kv.key.decode(): kv.mod_revision for kv in s.kv.Range(pb.RangeRequest(key=b"w/", range_end=b"w0"), timeout=60).kvs}
    check_equal("lost writes", [n for n, revision in writer.acknowledged.items() if stored.get(f"w/{n}") != revision], [])


@pytest.fixture
def starting():
    """A cluster, and its only running member. That one has opened its files and ports, and waits for a quorum."""
    cluster = Cluster(3)
    member = cluster.members[2]
    make_stallable(member)
    cluster.start().kill()
    member.begin()
    wait_for("the port", lambda: listens(member))
    return cluster, member


def test_the_disk_hangs_during_a_start(starting):
    cluster, member = starting
    with Disk(member):
        cluster.start(*cluster.members[:2])
        check_sheds(cluster, member, HUNG)
    check_recovers(cluster, member)


def test_the_files_vanish_during_a_start(starting):
    cluster, member = starting
    os.rename(member.data, member.data + ".moved")
    wait_for("a refusal without a quorum", lambda: MISSING in programs.ctl(member, "get", "k", "--consistency=s").errors)
    cluster.start(*cluster.members[:2])
    check_sheds(cluster, member, MISSING)
    os.rename(member.data + ".moved", member.data)
    check_recovers(cluster, member)


@pytest.mark.parametrize("stop", ["stop", "kill"])
def test_a_restart_with_a_hung_disk_holds_no_client(stop):
    """The start may wait for a sync before it opens the client port. Otherwise the port must respond."""
    cluster = Cluster(3)
    make_stallable(*cluster.members)
    member = cluster.start().leader()
    getattr(member, stop)()
    with Disk(member):
        put(cluster.leader(), b"k")
        member.begin()
        for _ in range(10):
            check_equal("a write through all endpoints", programs.kedgectl("put", "k", "v", endpoints=cluster.endpoints).errors, "")
            if listens(member):
                check_sheds(cluster, member, HUNG)
                break
    check_recovers(cluster, member)
