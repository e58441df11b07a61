"""--audit-strict: whatever was answered stands in the audit log, also when its disk is full, its folder is gone or the process
is killed. And --audit-log-max, which bounds what the log takes."""

import json
import os
import shutil
import socket
import time
import urllib.request

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import filler, programs
from harness.cluster import Stubs
from harness.member import Member
from harness.ports import free_port
from harness.tally import check, check_equal, wait_for
from harness.writer import Writer


def lines(*paths):
    found = []
    for path in paths:
        with open(path, encoding="utf-8") as f:
            found += [json.loads(line) for line in f if line.strip()]
    return found


def revisions(*paths):
    return [line["revision"] for line in lines(*paths) if "revision" in line]


def put(member, key="k", timeout=10):
    """The revision, or why there is none."""
    with Stubs(member) as stubs:
        try:
            return stubs.kv.Put(pb.PutRequest(key=key.encode(), value=b"x"), timeout=timeout).header.revision
        except grpc.RpcError as error:
            return f"{error.code().name}: {error.details()}"


def write(stubs, answered, at_once=100, key=b"/load/%d"):
    """Notes the revisions of what was answered, and returns whether all were."""
    calls = [stubs.kv.Put.future(pb.PutRequest(key=key % i, value=b"x"), timeout=10) for i in range(at_once)]
    answered += [call.result().header.revision for call in calls if call.exception() is None]
    return all(call.exception() is None for call in calls)


@pytest.mark.quick
def test_what_was_answered_is_there_after_a_kill(folder):
    path = os.path.join(folder, "audit.log")
    with Member(f"--audit-log={path}", "--audit-strict").start() as member:
        for _ in range(2):
            answered = []
            with Stubs(member) as stubs, Writer(lambda _: write(stubs, answered), pause=0):
                wait_for("there are answers", lambda: len(answered) > 500)
                member.kill()
            there = revisions(path)
            check_equal("answered without a line", sorted(set(answered) - set(there)), [])
            check_equal("lines that stand there twice", len(there) - len(set(there)), 0)
            member.start()


@pytest.mark.quick
def test_whatever_changes_something_has_its_line_when_it_is_answered(folder):
    path = os.path.join(folder, "audit.log")
    member = Member(f"--audit-log={path}", "--audit-strict").start()

    def gateway():
        body = b'{"key":"YQ==","value":"YQ=="}'
        with urllib.request.urlopen(f"http://{member.endpoint}/v3/kv/put", body, timeout=10) as answer:
            check("revision" in answer.read().decode(), "the gateway's answer")

    def tool(*arguments, stdin=None):
        result = programs.kedgectl(*arguments, endpoints=member.endpoint, stdin=stdin)
        check_equal(arguments, result.status, 0)

    changes = {
        "Put": gateway,
        "LeaseGrant": lambda: tool("lease", "grant", "100"),
        "UserAdd": lambda: tool("user", "add", "ann:x"),
        "Txn": lambda: tool("txn", stdin="\nput big " + "x" * 100000 + "\n" + "get big\n" * 50 + "\n\n"),  # a long answer
        "Compact": lambda: tool("compact", "3", "--physical"),
        "DeleteRange": lambda: tool("del", "big"),
        "MemberAdd": lambda: tool("member", "add", "x", f"--peer-urls=http://127.0.0.1:{free_port()}"),
    }
    for method, change in changes.items():
        change()
        check_equal("the last line", [line.get("method") for line in lines(path)][-1], method)


def test_the_first_line_has_as_much_time_as_others(folder, stack):
    path = os.path.join(folder, "pipe")
    os.mkfifo(path)
    pipe = os.open(path, os.O_RDWR | os.O_NONBLOCK)
    os.write(pipe, bytes(4 << 20))  # as much as it takes
    begun = time.monotonic()
    member = Member(f"--audit-log={path}", "--audit-strict").start()
    stack.callback(os.close, pipe)
    wait_for("it gives up", lambda: "the destination is too slow" in member.output())
    check(time.monotonic() - begun >= 5, "changes were refused before the log had had five seconds")


def refuses(member, path, mend, why):
    """The log takes nothing: changes are refused, reads go on; after `mend` all is there that was ever made."""
    wait_for("changes are refused", lambda: "changes are rejected while this member cannot write its audit log" in str(put(member, "no")))
    check(why in put(member, "no"), put(member, "no"))
    with Stubs(member) as stubs:
        check_equal("reads go on", len(stubs.kv.Range(pb.RangeRequest(key=b"first"), timeout=5).kvs), 1)
        made = stubs.kv.Range(pb.RangeRequest(key=b"first"), timeout=5).header.revision
    status = programs.kedgectl("status", endpoints=member.endpoint)
    check(status.status == 1 and f"cannot write its audit log ({why})" in " ".join(status.out.split()), status)
    check_equal("alarm list", programs.kedgectl("alarm", "list", endpoints=member.endpoint).status, 0)
    with Stubs(member) as stubs:
        disarm = stubs.maintenance.Alarm.future(pb.AlarmRequest(action=pb.AlarmRequest.DEACTIVATE), timeout=5).exception()
        check(disarm is not None and "changes are rejected" in disarm.details(), disarm)
    mend()
    revision = wait_for("changes are taken again", lambda: isinstance(r := put(member, "again"), int) and r)
    there = revisions(path)
    check(revision == made + 1 and revision in there, (revision, made, there[-3:]))
    check_equal("changes without a line", sorted(set(range(made, revision)) - set(there)), [])
    check("rejecting writes because the audit log is not writable" in member.output(200), member.output())
    wait_for("the finding ends", lambda: "audit log" not in programs.kedgectl("status", endpoints=member.endpoint).out)


def test_its_folder_is_away(folder):
    home = os.path.join(folder, "log")
    os.mkdir(home)
    path = os.path.join(home, "audit.log")
    with Member(f"--audit-log={path}", "--audit-strict").start() as member:
        check(isinstance(put(member, "first"), int), "a put")
        shutil.rmtree(home)
        said = put(member, "made")
        check("UNAVAILABLE: the change was applied, but it is not recorded in the audit log yet" in str(said), said)
        refuses(member, path, lambda: os.mkdir(home), "no such file or directory")


def test_a_large_response_waits_for_its_record_too(folder):
    home = os.path.join(folder, "log")
    os.mkdir(home)
    member = Member(f"--audit-log={home}/audit.log", "--audit-strict").start()
    with Stubs(member) as stubs:
        for i in range(20):
            stubs.kv.Put(pb.PutRequest(key=b"a%d" % i, value=bytes(50000)), timeout=10)
        shutil.rmtree(home)
        error = stubs.kv.DeleteRange.future(pb.DeleteRangeRequest(key=b"a", range_end=b"b", prev_kv=True), timeout=20).exception()
        check(error is not None and "not recorded in the audit log yet" in error.details(), error)


@pytest.mark.root
def test_its_disk_is_full():
    folder = filler.mount(1)
    path = os.path.join(folder, "audit.log")
    member = Member(f"--audit-log={path}", "--audit-strict").start()
    check(isinstance(put(member, "first"), int), "a put")
    filler.leave(folder, 0)
    answered = []
    with Stubs(member) as stubs:
        wait_for("a refused write", lambda: not write(stubs, answered, 50))
    check_equal("answered without a line", sorted(set(answered) - set(revisions(path))), [])
    refuses(member, path, lambda: os.unlink(os.path.join(folder, "filler")), "no space left on device")


def test_a_listener_with_a_full_queue_does_not_delay_the_start(folder):
    path = os.path.join(folder, "socket")
    with socket.socket(socket.AF_UNIX) as listener, socket.socket(socket.AF_UNIX) as first:
        listener.bind(path)
        listener.listen(0)
        listener.settimeout(20)
        first.connect(path)
        with Member(f"--audit-log=unix:{path}").start() as member:
            check(isinstance(put(member, "waited"), int), "a put")
            listener.accept()[0].close()
            with listener.accept()[0] as connection:
                connection.settimeout(20)
                check(any("waited" in line for line in connection.makefile()), "the put's line")


def size_of(path):
    try:
        return os.path.getsize(path)
    except FileNotFoundError:  # between the old file and the new one
        return 0


def test_it_is_bounded(folder):
    path = os.path.join(folder, "audit.log")
    with Member(f"--audit-log={path}", "--audit-log-max=1MiB").start() as member:
        answered, most, end = [], 0, time.monotonic() + 90
        with Stubs(member) as stubs, Writer(lambda _: write(stubs, answered, 100, b"/load/%0400d"), pause=0):
            while len(answered) < 3500 and time.monotonic() < end:
                most = max(most, sum(size_of(p) for p in (path, path + ".1")))
                time.sleep(0.01)
        member.stop()
        check(500000 < most <= 1 << 20, f"{most} bytes")
        there = set(revisions(path + ".1", path))
        oldest = min(there) + 200  # lines of calls that ended together are in no order
        check_equal("gaps among the newest", [r for r in answered if r > oldest and r not in there], [])
        check(202 < oldest < len(answered) - 500, f"there are lines from revision {oldest} on")


def test_flags_that_make_no_sense(folder):
    for flags, why in ((["--audit-strict"], "--audit-strict needs --audit-log"),
                       (["--audit-log-max=1GiB"], "--audit-log-max needs --audit-log with a file"),
                       (["--audit-log=-", "--audit-log-max=1GiB"], "--audit-log-max needs --audit-log with a file"),
                       (["--audit-log=a", "--audit-log-max=20"], "--audit-log-max must be a size of at least 1MiB")):
        result = programs.run(programs.KEDGE, *flags, f"--data-dir={folder}/d", timeout=10)
        check(result.status == 1 and why in result.errors, result)
