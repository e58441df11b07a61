"""What the log says while a disk hangs and after: in the words and fields that etcd has, which alert rules match, and a line or
two for a thousand requests."""

import re
import threading
import time

import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import tally
from harness.clients.gateway import post
from harness.cluster import Stubs
from harness.log import Log, seconds
from harness.member import Member
from harness.preload.disk import Disk, make_stallable
from harness.tally import check, check_equal

SLOW = "apply request took too long"


@pytest.fixture
def member():
    member = Member()
    make_stallable(member)
    return member.start()


def put_while_it_hangs(member, hang, count=1):
    """So many puts at once."""
    with Stubs(member) as stubs:
        with Disk(member):
            puts = [stubs.kv.Put.future(pb.PutRequest(key=b"k%d" % i, value=b"secret"), timeout=20) for i in range(count)]
            time.sleep(hang)
        for each in puts:
            each.result()


def test_a_slow_sync_and_a_slow_put(member):
    log = Log(member)
    put_while_it_hangs(member, 1.3)
    sync = log.wait_for("slow fdatasync")[0]
    check_equal("level", sync["level"], "warn")
    check_equal("expected-duration", sync["expected-duration"], "1s")
    check(1 < seconds(sync["took"]) < 10, sync)
    slow = log.wait_for(SLOW)[0]
    check_equal("level", slow["level"], "warn")
    check_equal("fields", [slow[name] for name in ("expected-duration", "prefix", "request", "others")],
                ["100ms", "", 'put:<key:"k0" value_size:6 >', 0])
    check(1 < seconds(slow["took"]) < 10 and re.match(r"size:\d+$", slow["response"]) and "error" not in slow, slow)
    check(re.match(r"'process raft request' .*\(duration: 1\d\d\d\.", slow["steps"][0]), slow["steps"])
    stats = log.wait_for("request stats")[0]
    check_equal("its fields", [stats[name] for name in ("response type", "request count", "request content")],
                ["/etcdserverpb.KV/Put", 1, 'key:"k0" value_size:6 '])
    check(re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}(Z|[+-]\d{4})", stats["start time"]), stats)
    trace = log.wait_for("trace")[0]
    check_equal("a trace", [trace[name] for name in ("level", "operation", "steps", "step_count")], ["info", "put", slow["steps"], len(slow["steps"])])
    check(re.fullmatch(r"\{key:k0; req_size:\d+; \}", trace["detail"]) and seconds(trace["duration"]) > 1, trace)


def test_a_thousand_slow_puts_are_a_line_or_two(member):
    log = Log(member)
    put_while_it_hangs(member, 0.5, 1000)
    tally.wait_for("all are counted", lambda: sum(1 + line["others"] for line in log.lines(SLOW)) == 1000, 10)
    check(len(log.lines(SLOW)) <= 3, f"{len(log.lines(SLOW))} lines")


def test_a_sync_that_does_not_come_back_is_told_meanwhile(member):
    log = Log(member)
    hanging = threading.Thread(target=put_while_it_hangs, args=(member, 6.3))
    hanging.start()
    line = log.wait_for("fdatasync has not returned")[0]
    check(hanging.is_alive() and seconds(line["waits-for"]) > 1, line)
    hanging.join()
    log.wait_for("slow fdatasync")


def test_the_gateways_requests_count_too(member):
    log = Log(member)
    with Disk(member):
        asked = threading.Thread(target=post, args=(member, "kv/put", {"key": "YQ==", "value": "MQ=="}))
        asked.start()
        time.sleep(0.4)
    asked.join()
    check_equal("request", log.wait_for(SLOW)[0]["request"], 'put:<key:"a" value_size:1 >')


@pytest.mark.quick
def test_the_limits_are_flags(member):
    put_while_it_hangs(member, 0, 3)
    member.stop()
    member.flags = ["--warning-apply-duration=1ns", "--warning-unary-request-duration=10s"]
    log = Log(member)
    member.start()
    with Stubs(member) as stubs:
        stubs.kv.Range(pb.RangeRequest(key=b"k", range_end=b"l", limit=2), timeout=5)
    line = next(line for line in log.wait_for(SLOW) if line["prefix"])
    check_equal("fields", (line["prefix"], line["request"], line["expected-duration"]),
                ("read-only range ", 'key:"k" range_end:"l" limit:2 ', "1ns"))
    check(re.match(r"range_response_count:2 size:\d+$", line["response"]), line)
    check_equal("lines about all requests", log.lines("request stats"), [])
