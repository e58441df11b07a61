"""--audit-log: who did what, as whole lines of JSON, without a value in any of them, and never in the way."""

import json
import os
import signal
import socket

import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import programs
from harness.cluster import Stubs
from harness.member import Member
from harness.clients.metrics_page import metric
from harness.programs import ctl
from harness.tally import equal, expect, wait
from harness.writer import Writer

MARK = "a-secret-that-nobody-may-read"


@pytest.fixture
def path(folder):
    return os.path.join(folder, "audit.log")


@pytest.fixture
def member(path):
    return Member(f"--audit-log={path}").start()


def lines(path):
    """Those that are whole, and whether there is more behind them."""
    with open(path, encoding="utf-8") as f:
        text = f.read()
    whole, _, rest = text.rpartition("\n")
    return [json.loads(line) for line in whole.split("\n") if line.strip()], rest.strip()


def found(path, **fields):
    return [line for line in lines(path)[0] if all(line.get(k) == v for k, v in fields.items())]


def test_lines(member, path):
    equal("a put", ctl(member, "put", "/registry/secrets/default/db", MARK).status, 0)
    ctl(member, "get", "/registry/secrets/default/db")
    ctl(member, "put", "/registry/leases/kube-node-lease/n1", MARK)
    ctl(member, "txn", stdin=f'create("k") = "0"\n\nput k {MARK}\ndel old --prefix\n\nget k\n\n')
    ctl(member, "del", "/registry/secrets/", "--prefix")
    ctl(member, "user", "add", f"ann:{MARK}")
    lease = ctl(member, "lease", "grant", "1").out.split()[1]
    wait("all are there", lambda: found(path, method="UserAdd") and found(path, event="a lease ran out"), 15)
    put = found(path, method="Put")
    expect("one put, with who and what", len(put) == 1 and put[0]["keys"] == ["/registry/secrets/default/db"] and
           put[0]["revision"] == 2 and put[0]["from"].startswith("127.0.0.1:") and "agent" in put[0] and
           put[0]["member"] == "m1" and put[0]["us"] > 0, put)
    txn = found(path, method="Txn")
    expect("a txn with its keys", txn and txn[0]["keys"] == ["k", "old"] and txn[0]["operations"] == 3, txn)
    equal("a range that was deleted", [line["range_end"] for line in found(path, method="DeleteRange")], ["/registry/secrets0"])
    equal("whose user it was", [line["name"] for line in found(path, method="UserAdd")], ["ann"])
    equal("the lease that ran out", [line["detail"] for line in found(path, event="a lease ran out")], [lease])
    equal("reads and nodes' leases are left out", (found(path, method="Range"), len(put)), ([], 1))
    with open(path, encoding="utf-8") as f:
        expect("no value is in any line", MARK not in f.read())


@pytest.mark.quick
def test_rotation(member, path):
    wait("a line in the old file", lambda: ctl(member, "put", "a", "0").status == 0 and found(path, method="Put"))
    os.rename(path, path + ".1")
    member.process.send_signal(signal.SIGHUP)
    wait("a new file is begun", lambda: ctl(member, "put", "a", "1").status == 0 and os.path.exists(path) and found(path, method="Put"))
    expect("it is for its owner alone", os.stat(path).st_mode & 0o77 == 0)


def write(stubs):
    for put in [stubs.kv.Put.future(pb.PutRequest(key=b"/load/%d" % i, value=b"x"), timeout=5) for i in range(100)]:
        put.exception()


def test_kills(member, path):
    """Whenever it is killed: what stands in the file are whole lines."""
    broken = []
    for _ in range(4):
        size = os.path.getsize(path)
        with Stubs(member) as stubs, Writer(lambda _: write(stubs), pause=0):
            wait("lines come", lambda: os.path.getsize(path) > size + 200000, 20)
            member.kill()
        broken += [lines(path)[1]] if lines(path)[1] else []
        member.start()
    equal("only whole lines", broken, [])


def test_a_file_that_takes_nothing():
    with Member("--audit-log=/dev/full").start() as member:
        equal("writes go on", ctl(member, "put", "a", "1").status, 0)
        wait("what is lost is counted", lambda: metric(member, "kedge_audit_lost_lines_total") > 0)
        ctl(member, "put", "a", "2")
        wait("and told", lambda: "audit log lines were dropped" in member.output(100))


@pytest.mark.parametrize("kind", [socket.SOCK_DGRAM, socket.SOCK_STREAM], ids=["datagram", "stream"])
@pytest.mark.quick
def test_a_socket(kind, path, stack):
    listener, heard = stack.enter_context(socket.socket(socket.AF_UNIX, kind)), []
    listener.bind(path)
    if kind == socket.SOCK_STREAM:
        listener.listen()
    ctl(Member(f"--audit-log=unix:{path}", "--audit=all").start(), "get", "a")
    end = stack.enter_context(listener.accept()[0]) if kind == socket.SOCK_STREAM else listener
    end.settimeout(40)
    wait("a socket gets them, reads too", lambda: heard.append(end.recv(65536)) or b'"method":"Range"' in b"".join(heard))
    expect("as lines", all(data.endswith(b"}\n") for data in heard), heard)


def test_a_file_that_cannot_be_opened():
    member = Member("--audit-log=/no/such/folder/x")
    member.begin()
    refused = programs.Result(member.process.wait(60), "", member.output())
    expect("a file that cannot be had ends the start", refused.status != 0 and "failed to open the audit log" in refused.errors, refused)
