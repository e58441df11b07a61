"""An old cluster behaves like a new one while its index, its term and its revision pass 2^32."""

import glob
import json
import os
import shutil

import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness.cluster import Cluster, Stubs, id_of, put, status_of
from harness.log import Log
from harness.member import Member
from harness.old import BOUNDARY
from harness.programs import ETCD, ETCDUTL, is_there, kedgeutl, run, said
from harness.subjects.archive import next_second
from harness.subjects.lineages import ARCHIVE, archived, back_up, state_of
from harness.subjects.repair import wait_replaced
from harness.tally import wait_for

WRITES = 20


@pytest.fixture(autouse=True)
def old_mode(monkeypatch):
    monkeypatch.setenv("KEDGE_TEST_OLD", "1")


def counters(member):
    status = status_of(member)
    return status.raftIndex, status.raftTerm, status.header.revision


def write(member, prefix):
    """Returns each key with its revision."""
    return [(key, put(member, key)) for key in (b"%s%02d" % (prefix, i) for i in range(WRITES))]


def watch(stubs, start_revision=0):
    """Returns the stream once the watch exists."""
    create = pb.WatchCreateRequest(key=b"\0", range_end=b"\0", start_revision=start_revision)
    stream = stubs.watch.Watch(iter([pb.WatchRequest(create_request=create)]), timeout=60)
    assert next(stream).created
    return stream


def events(stream, count):
    seen = []
    while len(seen) < count:
        seen += [(event.kv.key, event.kv.mod_revision) for event in next(stream).events]
    stream.cancel()
    return seen


def keys(member):
    with Stubs(member) as stubs:
        return [(kv.key, kv.mod_revision) for kv in stubs.kv.Range(pb.RangeRequest(key=b"\0", range_end=b"\0"), timeout=60).kvs]


def test_a_member_crosses_the_boundary(site):
    member = site.member(ARCHIVE).start()
    assert all(BOUNDARY - WRITES < counter < BOUNDARY for counter in counters(member))
    assert not glob.glob(f"{member.data}/member/wal/0000000000000000-*")
    first = back_up(member)["revision"]

    with Stubs(member) as stubs:
        live = watch(stubs)
        written = write(member, b"a")
        assert [revision for _, revision in written] == list(range(first + 1, first + 1 + WRITES))
        assert events(live, WRITES) == written
    earlier, earlier_time = state_of(member), next_second()

    member.stop()
    member.start()
    assert all(counter >= BOUNDARY for counter in counters(member))
    with Stubs(member) as stubs:
        assert events(watch(stubs, first + 1), WRITES) == written
    written += write(member, b"b")
    said(member, "del", "a00")
    said(member, "undelete", "a00", f"--at={earlier_time}")  # the timeline knows the revision
    written[0] = (b"a00", counters(member)[2])
    archived(member)
    assert site.restored(f"--revision={earlier[1]}") == earlier

    said(member, "compact", str(BOUNDARY + 1), "--physical")
    with Stubs(member) as stubs:
        assert next(watch(stubs, BOUNDARY - 1)).compact_revision == BOUNDARY + 1
    written.append((b"last", put(member, b"last")))
    latest = archived(member)
    member.kill()
    member.start()
    assert (keys(member), state_of(member)) == (written, latest)

    site.restore(member)
    member.start()
    assert (keys(member), state_of(member)) == (written, latest)


def test_etcd_reads_what_an_old_member_wrote(member, directory):
    if not is_there(ETCD):
        return
    written = write(member, b"a")
    said(member, "compact", str(BOUNDARY + 1), "--physical")
    member.stop()
    member.start()
    written += write(member, b"b")
    state, snapshot = state_of(member), os.path.join(directory, "snapshot.db")
    said(member, "snapshot", "save", snapshot)
    assert json.loads(run(ETCDUTL, "snapshot", "status", snapshot, "-w", "json").out)["revision"] == state[1]
    index, term, _ = counters(member)
    member.kill()

    etcd = Member(program=ETCD, data=os.path.join(directory, "etcd"), ports=(member.port, member.peer_port))
    result = kedgeutl("export", member.data, etcd.data)
    assert result.status == 0, result
    etcd.start()
    assert (keys(etcd), state_of(etcd)) == (written, state)
    assert counters(etcd) > (index, term)


def test_followers_catch_up_across_the_boundary():
    """One follower gets the entries. A new member needs a Raft snapshot, because no WAL has the first entry."""
    cluster = Cluster(3, "--strict-reconfig-check=false").start()
    leader, (lagging, successor) = cluster.leader(), cluster.followers()
    lagging.kill()
    written = write(leader, b"a")
    said(leader, "move-leader", successor.name)
    lagging.start()

    joiner = cluster.joining()
    cluster.change("add", joiner.name, f"--peer-urls={joiner.peer_url}")
    cluster.members.append(joiner.start())
    cluster.same_hash()
    for member in cluster.members:
        assert keys(member) == written
        assert all(counter >= BOUNDARY for counter in counters(member))
    wait_for("the snapshot's log line", lambda: "applied snapshot" in joiner.output(1000))


@pytest.mark.slow("an old seed of the simulator's damage mode runs the same decision")
@pytest.mark.parametrize("restored, replaced", [(True, ""), (True, "m1"), (True, "m2+m3"), (False, "m2+m3")])
def test_a_member_that_bootstraps_alone_is_replaced(monkeypatch, restored, replaced):
    """Its fingerprint is not that of a restore, so the others send it no Raft message that would show the loss. It knows
    the members that were replaced earlier only by the founders' IDs."""
    monkeypatch.setenv("KEDGE_TEST_OLD", "1" if restored else "")
    cluster = Cluster(3, "--self-heal=replace", "--heartbeat-interval=30", "--election-timeout=300").start()
    m1, m2, m3 = cluster.members
    written = write(m1, b"a")
    for member in [one for one in cluster.members if one.name in replaced]:
        cluster.same_hash()
        founder_id = id_of(member)
        member.kill()
        shutil.rmtree(member.data)
        member.begin()
        wait_replaced(cluster, founder_id)
    cluster.same_hash()
    old_id = id_of(m1)
    cluster.kill()
    shutil.rmtree(m1.data)
    log = Log(m1)
    m1.begin()
    log.wait_for("serving peer traffic", 60)
    cluster.start(m2, m3)
    m1.wait_ready(90)
    assert keys(m1) == written
    assert id_of(m1) != old_id
