"""top's live and history sizes equal a count through watch and range, and the quota findings name what fills the database."""

import base64
import collections
import json
import os
import random

import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import programs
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
    first = said(member, "top").splitlines()[1].split()
    check_equal("top's first row", first[:3] + first[-3:], ["1", "400", "kB", "13", "MB", "/r/configmaps/"])
