"""`kedgectl snapshot save --freeze` moves a cluster's data without losing a write, between kedge and etcd 3.5 or 3.6 in both directions."""

import os

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import programs
from harness.cluster import Cluster, Stubs, id_of
from harness.member import Member
from harness.programs import KEDGE, KEDGEUTL, ctl, said
from harness.tally import wait_for
from harness.writer import Writer

OLDER = [os.path.join(programs.OFFICIAL, name) for name in ("etcd35", "etcd36")]
NEEDS_OLDER = [pytest.mark.own_suite("it needs etcd 3.5 and 3.6"),
               pytest.mark.skipif(not all(map(os.path.exists, OLDER)), reason="no older etcd: tests/interop/build.sh older")]
MOVES = [pytest.param(KEDGE, KEDGE, id="kedge")] + [
    pytest.param(*pair, id=f"{direction}_{os.path.basename(etcd)}", marks=NEEDS_OLDER)
    for etcd in OLDER for direction, pair in (("from", (etcd, KEDGE)), ("to", (KEDGE, etcd)))]
FAST = ["--heartbeat-interval=50", "--election-timeout=500"]


def start(member):
    """A frozen member is never ready, but serves reads."""
    member.begin()
    wait_for("a read", lambda: ctl(member, "get", "k").status == 0)
    return member


def restored(snapshot, program):
    member = Member(*FAST, program=program)
    tool = KEDGEUTL if program == KEDGE else os.path.join(programs.OFFICIAL, os.path.basename(program).replace("etcd", "etcdutl"))
    done = programs.run(tool, "snapshot", "restore", snapshot, f"--data-dir={member.data}",
                        f"--name={member.name}", f"--initial-cluster={member.initial}", f"--initial-advertise-peer-urls={member.peer_url}")
    assert done.status == 0, done.errors
    return start(member)


@pytest.mark.parametrize(("old", "new"), MOVES)
def test_the_snapshot_has_every_acknowledged_write(directory, old, new):
    cluster, snapshot = Cluster(3, *FAST, program=old).start(), os.path.join(directory, "moved.db")
    source = cluster.followers()[0]
    with Stubs(cluster.leader()) as s, Writer(lambda n: s.put(b"key/%d" % n), pause=0, tolerate=grpc.RpcError) as writer:
        writer.wait_for_more(20)
        said(source, "snapshot", "save", "--freeze", snapshot)
        wait_for("a refused write", lambda: writer.errors)
    assert "corrupt cluster" in ctl(source, "del", "key/0").errors
    source.stop()
    assert "corrupt cluster" in ctl(start(source), "put", "k", "v").errors
    if new == OLDER[1]:  # etcd 3.6 refuses a snapshot of version 3.7. etcd 3.5 does not read that version.
        said(source, "downgrade", "enable", "3.6")
        wait_for("the downgrade", lambda: '"storageVersion":"3.6.0"' in said(source, "endpoint", "status", "-w", "json"))
    said(source, "snapshot", "save", "--freeze", snapshot)

    member = restored(snapshot, new)
    assert set(said(member, "get", "--prefix", "--keys-only", "key/").split()) == {f"key/{n}" for n in writer.acknowledged}
    if new != KEDGE:
        said(member, "alarm", "disarm")
    wait_for("a write to the new cluster", lambda: ctl(member, "put", "k", "v").status == 0)

    said(source, "alarm", "disarm")
    said(source, "put", "k", "v")


@pytest.mark.quick
def test_status_tells_a_freeze_from_corruption(directory):
    member = Member().start()
    said(member, "snapshot", "save", "--freeze", os.path.join(directory, "moved.db"))
    status = ctl(member, "status").out
    assert "--freeze has frozen the cluster" in status
    assert "differs" not in status


@pytest.mark.quick
def test_a_failed_save_freezes_nothing_or_says_so(directory):
    member = Member().start()
    assert ctl(member, "snapshot", "save", "--freeze", os.path.join(directory, "missing/moved.db")).status != 0
    said(member, "put", "k", "v")
    assert "the cluster is frozen" in ctl(member, "snapshot", "save", "--freeze", "/dev/full").errors


@pytest.mark.quick
def test_a_corrupt_cluster_is_refused(directory):
    member = Member("--self-heal=off").start()
    with Stubs(member) as s:
        s.maintenance.Alarm(pb.AlarmRequest(action=pb.AlarmRequest.ACTIVATE, memberID=id_of(member), alarm=2), timeout=60)
    assert "repair the cluster first" in ctl(member, "snapshot", "save", "--freeze", os.path.join(directory, "moved.db")).errors
    assert len(said(member, "alarm", "list").splitlines()) == 1
    assert os.listdir(directory) == []
