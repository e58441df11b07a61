"""top's live and history sizes equal a count through watch and range, and the quota findings name what fills the database."""

import base64
import collections
import json
import os
import random

import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import programs
from harness.clients.terminal import Terminal
from harness.cluster import Cluster, Stubs
from harness.member import Member
from harness.programs import said
from harness.tally import check, check_equal, wait_for


def write(member, count, largest=3000):
    """Returns the revision. All keys of /r/gone/ end up deleted."""
    rng = random.Random(count)
    with Stubs(member) as stubs:
        for _ in range(count):
            stubs.put(f"/r/{rng.choice(['a', 'b', 'gone'])}/{rng.randrange(40)}".encode(), b"v" * rng.randrange(largest))
        said(member, "del", "/r/gone/", "--prefix")
        return stubs.put(b"/r/a/last")


def counted(member, compacted):
    """The live and the stored bytes of each prefix."""
    def sizes(kvs):
        total = collections.Counter()
        for kv in kvs:
            stored = kv if kv.version else type(kv)(key=kv.key)
            total[kv.key.rpartition(b"/")[0] + b"/"] += pb.RangeResponse(kvs=[stored]).ByteSize()
        return total

    everything = {"key": b"/", "range_end": b"0"}
    with Stubs(member) as stubs:
        now = stubs.kv.Range(pb.RangeRequest(**everything), timeout=60)
        kvs = list(stubs.kv.Range(pb.RangeRequest(revision=compacted, **everything), timeout=60).kvs)
        request = pb.WatchRequest(create_request=pb.WatchCreateRequest(start_revision=compacted + 1, **everything))
        for response in stubs.watch.Watch(iter([request]), timeout=60):
            kvs += [event.kv for event in response.events]
            if response.events and kvs[-1].mod_revision == now.header.revision:
                break
    live = sizes(now.kvs)
    return [(name, live[name], size - live[name]) for name, size in sizes(kvs).most_common()]


def check_sizes(when, member, compacted=1):
    expected = counted(member, compacted)
    groups = json.loads(said(member, "top", "-w", "json"))["groups"]
    check_equal(when, [(base64.b64decode(g["name"]), g.get("bytes", 0), g.get("history_bytes", 0)) for g in groups], expected)


@pytest.mark.quick
def test_sizes_across_a_compaction_a_restart_and_a_restore(member):
    compacted = write(member, 200)
    write(member, 100)
    check_sizes("at first", member)
    said(member, "compact", str(compacted), "--physical")
    check_sizes("after a compaction", member, compacted)
    member.stop()
    check_sizes("with the index cache", member.start(), compacted)
    compacted = write(member, 50)
    said(member, "compact", str(compacted), "--physical")
    write(member, 30)
    member.kill()
    check_sizes("with an outdated cache", member.start(), compacted)
    member.stop()
    os.remove(f"{member.data}/member/snap/db.tmp.index")
    check_sizes("without the cache", member.start(), compacted)
    snapshot, restored = os.path.join(member.folder, "snapshot.db"), Member()
    said(member, "snapshot", "save", snapshot)
    result = programs.kedgeutl("snapshot", "restore", snapshot, f"--data-dir={restored.data}", f"--name={restored.name}",
                               f"--initial-advertise-peer-urls={restored.peer_url}",
                               f"--initial-cluster={restored.name}={restored.peer_url}")
    check(result.status == 0, result)
    check_sizes("after a restore", restored.start(), compacted)


@pytest.mark.slow
def test_sizes_after_a_snapshot_installation():
    cluster = Cluster(3, "--snapshot-count=20", "--max-wals=1", "--snapshot-catchup-entries=1").start()
    leader, follower = cluster.leader(), cluster.followers()[0]
    follower.stop()
    compacted = write(leader, 400, largest=800000)  # enough to delete a WAL segment
    write(leader, 100)
    said(leader, "compact", str(compacted), "--physical", "--command-timeout=60s")
    follower.start()
    wait_for("the snapshot", lambda: "installed a snapshot" in follower.get("/status"))
    check_sizes("after a snapshot", follower, compacted)


def test_the_finding_names_the_prefix_whose_history_fills_the_quota():
    member = Member("--quota-backend-bytes=16000000").start()
    with Stubs(member) as stubs:
        for key in [b"/r/secrets/1", b"/r/secrets/2"] + [b"/r/configmaps/hot"] * 33:
            stubs.put(key, b"v" * 400000)
    wait_for("the finding", lambda: "Keys under /r/configmaps/ hold the most: 400 kB live and 13 MB" in member.get("/status"))
    out = programs.ctl(member, "status").out
    check("Keys under /r/configmaps/" in out and "Next: run kedgectl compact" in out, out)
    check_equal("top in a pipe", said(member, "top").splitlines()[1:], [
        "        2    800 kB         0       0 B         0       0 B  /r/secrets/",
        "        1    400 kB         0       0 B         0       0 B  /r/configmaps/",
        "# history: 13 MB under /r/configmaps/"])
    top = Terminal(programs.KEDGECTL, f"--endpoints={member.endpoint}", "top", "--once", env=programs.environment(TERM="vt100"))
    wait_for("the column on a terminal", lambda: "13 MB  /r/configmaps/" in top.read())


@pytest.mark.parametrize(("pattern", "parent", "depth"), [("/jobs/{}/data", "/jobs/", 1), ("/r/a.io/{}/data", "/r/a.io/", 2)])
def test_the_finding_names_the_parent_of_small_siblings(pattern, parent, depth):
    member = Member("--quota-backend-bytes=16000000").start()
    with Stubs(member) as stubs:
        for key in ["/r/pods/a"] * 10 + [pattern.format(i) for i in range(25)]:
            stubs.put(key.encode(), b"v" * 400000)
    wait_for("the finding", lambda: f"Keys under {parent} hold the most: 10 MB live" in member.get("/status"))
    out = programs.ctl(member, "status").out
    check(f"kedgectl top --depth={depth} shows" in out, out)
    check_equal("top's first row", said(member, "top", f"--depth={depth}").splitlines()[1].split()[-1], parent)


def test_the_finding_names_no_prefix_with_a_small_share():
    member = Member("--quota-backend-bytes=16000000").start()
    with Stubs(member) as stubs:
        for key in ["/r/pods/a"] * 9 + [f"/u{i}/a" for i in range(26)]:
            stubs.put(key.encode(), b"v" * 400000)
        wait_for("over a quarter", lambda: "Keys under /r/pods/ hold the most" in member.get("/status"))
        stubs.put(b"/last/a", b"v" * 800000)
    wait_for("under a quarter", lambda: "hold the most" not in member.get("/status"))
    check("quota" in programs.ctl(member, "status").out, "the finding is gone")
