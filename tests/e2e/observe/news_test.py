"""What the log says of alarms, compactions, the cluster's version, and a leader that was held up."""

import fcntl
import os
import signal
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness.clients.health import page
from harness.cluster import Stubs
from harness.log import Log, seconds
from harness.member import Member
from harness.programs import kedgectl
from harness.tally import check, check_equal


def fill(stubs):
    """Until the store refuses more."""
    try:
        for i in range(100):
            stubs.put(b"k%d" % i, b"x" * 1000000)
    except grpc.RpcError as error:
        return error.details()
    raise AssertionError("it takes everything")


@pytest.mark.flags("--quota-backend-bytes=8000000")
@pytest.mark.quick
def test_a_store_over_its_quota(member):
    log = Log(member)
    with Stubs(member) as stubs:
        me = stubs.maintenance.Status(pb.StatusRequest(), timeout=5).header.member_id
        check("database space exceeded" in fill(stubs), "it is refused for another reason")
        raised = log.wait_for("alarm raised")[0]
        check_equal("the line", [raised[name] for name in ("level", "alarm", "from")], ["warn", "NOSPACE", f"{me:x}"])
        check("quota" in raised["cause"], raised)
        check_equal("the quota's line", log.lines("message exceeded backend quota; raising alarm")[0]["quota-size"], "8.0 MB")
        stubs.maintenance.Alarm(pb.AlarmRequest(action=pb.AlarmRequest.DEACTIVATE, alarm=pb.NOSPACE, memberID=me), timeout=5)
        disarmed = log.wait_for("alarm disarmed")[0]
        check_equal("its end", (disarmed["alarm"], disarmed["from"]), ("NOSPACE", f"{me:x}"))


def test_an_alarm_of_another_member_and_a_start_with_it(member):
    log = Log(member)
    with Stubs(member) as stubs:
        stubs.maintenance.Alarm(pb.AlarmRequest(action=pb.AlarmRequest.ACTIVATE, alarm=pb.CORRUPT, memberID=0xabc), timeout=5)
    check_equal("from", log.wait_for("alarm raised")[0]["from"], "abc")
    for _ in range(20):
        check_equal("/readyz", page(member, "/readyz")[0], 503)
    check_equal("lines of 20 probes", [line["path"] for line in log.lines("Health check error")], ["/readyz"] * 10)
    member.stop()
    log = Log(member)
    member.begin()  # with this alarm it never says that it is ready
    check_equal("at the next start", log.wait_for("alarm is active")[0]["alarm"], "CORRUPT")


@pytest.mark.quick
def test_an_interrupted_compaction_is_logged_after_the_restart(member):
    log = Log(member)
    with Stubs(member) as stubs, grpc.insecure_channel(member.endpoint, [("grpc.http2.bdp_probe", 0)]) as channel:
        for i in range(16):
            stubs.put(b"k%d" % i, bytes(1000000))
        # A stream that is not read to its end holds the compaction back.
        stream = channel.unary_stream("/etcdserverpb.KV/RangeStream")(pb.RangeRequest(key=b"k", range_end=b"l").SerializeToString())
        next(stream)
        revision = stubs.put(b"k0")
        stubs.kv.Compact(pb.CompactionRequest(revision=revision), timeout=60)
        stubs.put(b"k0")
        member.kill()
    check_equal("lines before the restart", log.lines("finished scheduled compaction"), [])
    member.start()
    check_equal("its revision", log.wait_for("finished scheduled compaction", 60)[0]["compact-revision"], revision)


@pytest.mark.quick
def test_compactions_the_version_and_snapshots():
    member = Member()
    log = Log(member)
    member.start()
    check_equal("the cluster's version", log.wait_for("set initial cluster version")[0]["cluster-version"], "3.7.0")
    with Stubs(member) as stubs:
        for _ in range(30):
            revision = stubs.put(b"k", b"v")
        stubs.kv.Compact(pb.CompactionRequest(revision=revision, physical=True), timeout=10)
    done = log.wait_for("finished scheduled compaction")
    check_equal("lines and revision", (len(done), done[0]["compact-revision"]), (1, revision))
    check_equal("rows that went", done[0]["number-of-keys-compacted"], 29)
    check(done[0]["hash"] > 0 and done[0]["current-db-size-bytes"] > 0 and seconds(done[0]["took"]) < 10, done)
    check_equal("a snapshot", kedgectl("snapshot", "save", f"{member.folder}/saved", endpoints=member.endpoint).status, 0)
    sent = log.wait_for("successfully sent database snapshot to client")[0]
    check_equal("its bytes", sent["total-bytes"], log.lines("sending database snapshot to client")[0]["total-bytes"])
    log = Log(member)
    member.stop()
    member.start()
    check_equal("told again after a restart", log.lines("finished scheduled compaction"), [])


@pytest.mark.quick
def test_a_log_that_nobody_reads_stops_nobody(stack):
    member = Member()
    reader, writer = os.pipe()
    stack.callback(os.close, reader)
    os.write(writer, bytes(fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)))  # it is full
    file, member.log = member.log, os.fdopen(writer, "wb")
    member.begin()
    member.log.close()
    member.log = file
    member.wait_ready(20)
    check_equal("its end", member.stop(), -signal.SIGTERM)


@pytest.mark.flags("--election-timeout=3000")
def test_a_leader_that_is_held_up(cluster):
    leader, followers = cluster.leader(), cluster.followers()
    log = Log(leader)
    leader.process.send_signal(signal.SIGSTOP)
    time.sleep(0.6)
    leader.process.send_signal(signal.SIGCONT)
    late = log.wait_for("leader failed to send out heartbeat on time")[0]
    check_equal("fields", (late["heartbeat-interval"], late["expected-duration"]), ("100ms", "200ms"))
    check(0.2 < seconds(late["exceeded-duration"]) < 5, late)

    for follower in followers:
        follower.process.send_signal(signal.SIGSTOP)
    with Stubs(leader) as stubs:
        read = stubs.kv.Range.future(pb.RangeRequest(key=b"k"), timeout=10)
        waiting = log.wait_for("waiting for ReadIndex response took too long")[0]
        for follower in followers:
            follower.process.send_signal(signal.SIGCONT)
        read.result()
    check_equal("a read that nobody confirms", waiting["retry-timeout"], "500ms")
