"""Every failpoint that etcd's robustness suite uses is reached by the trigger that the suite uses for it. A crash in
the middle of a repair or a restore loses nothing."""

import contextlib
import itertools
import os
import queue
import re
import threading
import urllib.request
from pathlib import Path

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import programs
from harness.cluster import Cluster, Stubs
from harness.ports import free_port
from harness.subjects import repair
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.failpoints

BY_WRITES = ["raftBeforeSave", "raftAfterSave", "beforeWritebackBuf", "afterWritebackBuf", "beforeStartDBTxn", "afterStartDBTxn",
             "commitBeforePreCommitHook", "commitAfterPreCommitHook", "beforeCommit", "afterCommit", "raftBeforeLeaderSend",
             "raftBeforeAdvance", "walBeforeSync", "walAfterSync", "beforeApplyOneEntryNormal", "beforeBucketPut"]
BY_COMPACTION = ["compactBeforeCommitScheduledCompact", "compactAfterCommitScheduledCompact", "compactBeforeSetFinishedCompact",
                 "compactAfterSetFinishedCompact", "compactBeforeCommitBatch", "compactAfterCommitBatch"]
BY_DEFRAGMENTATION = ["defragBeforeCopy", "defragBeforeRename"]
BY_SNAPSHOT = ["applyBeforeOpenSnapshot", "raftBeforeSaveSnap", "raftAfterSaveSnap", "raftAfterWALRelease", "raftBeforeApplySnap",
               "raftAfterApplySnap", "snapDBRenameBeforeDirSync", "snapDBDirSyncError"]


def gofail(member, method, path, body=None):
    request = urllib.request.Request(f"http://{member.environment['GOFAIL_HTTP']}/{path}", body and body.encode(), method=method)
    with urllib.request.urlopen(request, timeout=30) as response:
        return response.read().decode()


def count(member, name):
    return int(gofail(member, "GET", f"{name}/count"))


def started(size, *flags):
    cluster = Cluster(size, "--snapshot-count=50", "--snapshot-catchup-entries=100", *flags)
    for member in cluster.members:
        member.environment = {"GOFAIL_HTTP": f"127.0.0.1:{free_port()}"}
    return cluster.start()


@pytest.fixture
def member():
    return started(1).members[0]


def put(stubs, times=1):
    """Returns the last revision."""
    return [stubs.put(b"k") for _ in range(times)][-1]


def check_crash(member, name):
    check_equal(f"exit status at {name}", member.process.wait(60), 2)
    check(f"panic: failpoint panic: {name}" in member.output(), member.output())


def crash_at_start(member, name):
    member.environment["GOFAIL_FAILPOINTS"] = f"{name}=panic"
    member.begin()
    del member.environment["GOFAIL_FAILPOINTS"]
    check_crash(member, name)


def crash_and_restart(member, name, trigger):
    with Stubs(member) as stubs:
        acknowledged = put(stubs, 2)
        gofail(member, "PUT", name, "panic")
        with contextlib.suppress(grpc.RpcError):
            trigger(stubs)
    check_crash(member, name)
    with Stubs(member.start()) as stubs:
        check(put(stubs) > acknowledged, f"a write was lost at {name}")


def compact(stubs):
    revision = stubs.kv.Range(pb.RangeRequest(key=b"k"), timeout=30).header.revision
    stubs.kv.Compact(pb.CompactionRequest(revision=revision, physical=True), timeout=30)


def defragment(stubs):
    stubs.maintenance.Defragment(pb.DefragmentRequest(), timeout=30)


def stream_range(stubs):
    list(stubs.channel.unary_stream("/etcdserverpb.KV/RangeStream")(pb.RangeRequest(key=b"k").SerializeToString(), timeout=30))


def test_every_failpoint_is_named_by_a_test(member):
    """The server lists its own. Those of the tools are found in the sources."""
    root = Path(programs.ROOT)
    sources = "".join(path.read_text() for top in ("cmd", "snapshot") for path in (root / top).rglob("*.c"))
    names = {line.split("=")[0] for line in gofail(member, "GET", "").split()}
    names |= set(re.findall(r"\bFAILPOINT\((\w+)\)", sources))
    check({"beforeCommit", "restoreBeforePlace"} <= names, f"failpoints are missing from {names}")
    tests = "".join(path.read_text() for path in (root / "tests/e2e").rglob("*_test.py"))
    check_equal("failpoints without a test", names - set(re.findall(r"\w+", tests)), set())


@pytest.mark.parametrize("names, trigger", [
    (BY_WRITES, lambda s: put(s, 60)), (BY_COMPACTION, compact), (BY_DEFRAGMENTATION, defragment), (["beforeRangeStreamChunk"], stream_range),
], ids=["writes", "compaction", "defragmentation", "stream"])
def test_a_member_crashes_at_each_failpoint_and_restarts(member, names, trigger):
    for name in names:
        crash_and_restart(member, name, trigger)


def test_a_repair_goes_on_after_a_crash():
    cluster = started(3, *repair.FAST, *repair.SHORT_WAL)
    member, replaced, _ = cluster.members
    repair.fill(member)
    repair.wait_for_checkpoint(member)
    old_id = repair.check_keys(member)
    for done, name in enumerate(("healAfterStoreSetAside", "healAfterRebase"), 1):
        repair.put(member, name.encode(), b"v")
        member.stop()
        repair.corrupt(repair.store(member), repair.value(20))
        crash_at_start(member, name)
        check_equal(f"the ID after {name}", repair.check_keys(member.start()), old_id)
        check_equal("finished repairs", repair.repairs(member), ["database"] * done)
        check_equal("corrupt databases that are kept", repair.set_aside(member.data).count("db"), done)
        cluster.same_hash()

    old_id = repair.check_keys(replaced)
    replaced.stop()
    os.truncate(repair.segment(replaced), 0)
    replaced.flags.append("--self-heal=replace")
    crash_at_start(replaced, "healAfterStoreSetAside")
    replaced.begin()
    repair.wait_replaced(cluster, old_id)
    repair.check_keys(replaced)
    check("db" in repair.set_aside(replaced.data), "the old database is gone")
    cluster.same_hash()


def test_a_restore_can_be_repeated_after_a_crash(member):
    """The restored member's first start crashes too."""
    snapshot = f"{member.folder}/snapshot.db"
    repair.fill(member)
    programs.said(member, "snapshot", "save", snapshot)
    for name, exists in itertools.product(("restoreBeforePlace", "restoreBetweenPlaces"), (False, True)):
        member.kill()
        member.data, wal = f"{member.folder}/{name}-{exists}", f"{member.folder}/{name}-{exists}-wal"
        member.flags = [f"--wal-dir={wal}"]
        if exists:
            os.mkdir(member.data)
        restore = ("snapshot", "restore", snapshot, f"--data-dir={member.data}", *member.flags, f"--name={member.name}",
                   f"--initial-cluster={member.initial}", f"--initial-advertise-peer-urls={member.peer_url}")
        crashed = programs.kedgeutl(*restore, env=programs.environment(GOFAIL_FAILPOINTS=f"{name}=panic"))
        check(crashed.status == 2 and f"failpoint panic: {name}" in crashed.errors, crashed)
        check_equal(f"the data and the WAL in place at {name}", (os.path.exists(f"{member.data}/member"), os.path.exists(wal)),
                    (False, name == "restoreBetweenPlaces"))
        again = programs.kedgeutl(*restore)
        check(again.status == 0, again)
        check_equal("leftovers", list(Path(member.folder).rglob("*.part")), [])
        crash_at_start(member, "beforePublishing")
        repair.check_keys(member.start())


def test_only_a_leader_passes_the_leaders_send():
    cluster = started(3)
    leader, follower = cluster.leader(), cluster.followers()[0]
    for member in (leader, follower):
        gofail(member, "PUT", "failpoints", "raftBeforeLeaderSend=off;raftBeforeFollowerSend=off")
    wait_for("both send", lambda: count(leader, "raftBeforeLeaderSend") and count(follower, "raftBeforeFollowerSend"))
    check_equal("the follower's count", count(follower, "raftBeforeLeaderSend"), 0)


def test_a_follower_behind_the_catchup_entries_passes_the_snapshot_failpoints():
    cluster = started(3)
    leader, follower = cluster.leader(), cluster.followers()[0]
    gofail(leader, "PUT", "failpoints", "raftBeforeSaveSnap=off;raftBeforeWALSaveSnaphot=off")
    gofail(follower, "PUT", "failpoints", "raftDropHeartbeat=return;" + ";".join(f"{name}=off" for name in BY_SNAPSHOT))
    with Stubs(leader) as stubs:
        put(stubs, 101)
        before = count(leader, "raftBeforeWALSaveSnaphot")
        wait_for("two more checkpoints", lambda: put(stubs) and count(leader, "raftBeforeWALSaveSnaphot") >= before + 2)
    gofail(follower, "DELETE", "raftDropHeartbeat")
    wait_for("each of them is reached", lambda: all(count(follower, name) for name in BY_SNAPSHOT))
    check_equal("a checkpoint counts as a received snapshot", count(leader, "raftBeforeSaveSnap"), 0)
    cluster.same_hash(60)


def test_a_sleep_before_watch_responses_does_not_stop_writes(member):
    with Stubs(member) as stubs:
        requests, responses = queue.Queue(), queue.Queue()
        create = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"k"))
        gofail(member, "PUT", "beforeSendWatchResponse", '1*sleep("1h")->sleep("50ms")')
        requests.put(create)
        delayed = stubs.watch.Watch(iter(requests.get, None))
        delayed.add_done_callback(lambda _: requests.put(None))
        threading.Thread(target=first_response, args=(delayed, responses), daemon=True).start()
        wait_for("the first stream is delayed", lambda: count(member, "beforeSendWatchResponse"))
        other = stubs.watch.Watch(iter([create]), timeout=60)
        check(next(other).created, "the second stream has no watcher")
        revision = put(stubs)
        check_equal("the event's revision", next(other).events[0].kv.mod_revision, revision)
        check(responses.empty(), "the first stream was not delayed")
        delayed.cancel()
        put(stubs)


def first_response(stream, responses):
    with contextlib.suppress(grpc.RpcError):
        responses.put(next(stream))


def test_a_member_keeps_serving_after_a_defragmentation_fails(member):
    with Stubs(member) as stubs:
        for name in ("defragOpenFileError", "defragdbFail"):
            gofail(member, "PUT", name, f'1*return("injected at {name}")')
            check(stubs.maintenance.Defragment.future(pb.DefragmentRequest(), timeout=30).exception(), f"{name} had no effect")
            wait_for("the log has the value", lambda name=name: f"injected at {name}" in member.output())
            put(stubs)
            defragment(stubs)


def test_invalid_variables_stop_the_start(member):
    member.stop()
    for variable, value, text in (("GOFAIL_FAILPOINTS", "noSuchName=panic", "does not exist: noSuchName"),
                                  ("GOFAIL_FAILPOINTS", "beforeCommit=explode", "could not parse terms"),
                                  ("GOFAIL_HTTP", "127.0.0.1", "expected HOST:PORT")):
        member.environment = {variable: value}
        member.begin()
        check(member.process.wait(30) == 1 and text in member.output(3), member.output())
