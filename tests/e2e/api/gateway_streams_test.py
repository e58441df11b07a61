"""Watches and keepalives through the JSON gateway, as Patroni, APISIX and Python's etcd3gw hold them: one POST whose answer goes on.
Where there is an official etcd (build/interop/bin/etcd) each line must be the one that it writes."""

import http.client
import json
import socket
import time

import pytest

from harness.clients.gateway import b64, post
from harness.member import Member
from harness.programs import ETCD, has_sanitizer
from harness.tally import check, check_equal, wait_for
from harness.clients.websocket import Websocket

pytestmark = pytest.mark.exposed

MASKED = {"cluster_id", "member_id", "raft_term"}


@pytest.fixture
def kedge(member):
    return member


class Stream:
    """An answer that goes on, read line by line."""

    def __init__(self, member, path, *bodies, headers=None):
        self.link = http.client.HTTPConnection("127.0.0.1", member.port, timeout=20)
        self.link.request("POST", f"/v3/{path}", b"\n".join(b if isinstance(b, bytes) else json.dumps(b).encode() for b in bodies),
                          headers or {})
        self.answer = self.link.getresponse()

    def line(self):
        text = self.answer.readline()
        return masked(json.loads(text)) if text else None

    def close(self):
        self.link.close()


def masked(value):
    if isinstance(value, dict):
        return {key: "masked" if key in MASKED else masked(item) for key, item in value.items()}
    return [masked(item) for item in value] if isinstance(value, list) else value


def create(key, **more):
    return {"create_request": {"key": b64(key), **more}}


def watch_story(member):
    """What a watcher of one key, then one of several ranges, reads."""
    lines = []
    post(member, "kv/put", {"key": b64("w"), "value": b64("0")})
    one = Stream(member, "watch", create("w", prev_kv=True))
    lines += [one.answer.status, one.answer.headers["Content-Type"], one.answer.headers["Transfer-Encoding"], one.line()]
    post(member, "kv/put", {"key": b64("w"), "value": b64("1")})
    post(member, "kv/deleterange", {"key": b64("w")})
    lines += [one.line(), one.line()]
    one.close()
    several = Stream(member, "watch", create("a", range_end=b64("c"), start_revision="2", filters=["NODELETE"]), create("w", watch_id=7),
                     {"cancel_request": {"watch_id": "7"}})
    lines += [several.line() for _ in range(3)]
    post(member, "kv/txn", {"success": [{"request_put": {"key": b64(k), "value": b64("x" * 100000)}} for k in ("a", "b", "d")]})
    lines += [several.line()]
    several.close()
    # On a stream of its own: whether a watcher that is still catching up gets an answer is a matter of timing.
    asking = Stream(member, "watch", create("w"), {"progress_request": {}})
    lines += sorted([asking.line(), asking.line()], key=str)
    asking.close()
    post(member, "kv/compaction", {"revision": "4"})
    old = Stream(member, "watch", create("w", start_revision=2))
    lines += [old.line(), old.line()]
    old.close()
    return lines


def keepalive_story(member):
    lines = []
    post(member, "lease/grant", {"TTL": "60", "ID": "77"})
    for bodies in ([{"ID": "77"}], [{"ID": 77}, {"ID": "78"}], [b""], [b'{"ID":"x"}'], [b"{"]):
        stream = Stream(member, "lease/keepalive", *bodies)
        lines += [bodies, stream.answer.status]
        while (line := stream.line()) is not None:
            lines.append(line)
        stream.close()
    return lines


def test_a_stream_tells_nginx_not_to_buffer_it(kedge):
    stream = Stream(kedge, "watch", create("unbuffered"))
    check_equal("the header", stream.answer.getheader("X-Accel-Buffering"), "no")
    stream.close()


def socket_story(member):
    """A page that watches, asks for more on the same socket, and says nonsense."""
    post(member, "kv/put", {"key": b64("s"), "value": b64("0")})
    revision = int(post(member, "kv/range", {"key": b64("s")})["kvs"][0]["mod_revision"])
    watch = Websocket(member, "watch")
    lines = [watch.status, watch.headers.get("sec-websocket-accept"), watch.headers.get("sec-websocket-protocol")]
    watch.send(create("s", start_revision=revision))
    lines += [watch.receive(), watch.receive()]
    whole = json.dumps(create("t")).encode()
    watch.send(whole[:9], last=False)
    watch.send(b"ping", kind=9)
    watch.send(whole[9:], kind=0)
    lines += [watch.frame(), watch.receive()]
    post(member, "kv/put", {"key": b64("t"), "value": b64("x" * 70000)})
    lines += [watch.receive()]
    watch.close()
    lease = Websocket(member, "lease/keepalive", "Bearer", "none")
    lines += [lease.headers.get("sec-websocket-protocol")]
    lease.send({"ID": "5"})
    lines += [lease.receive()]
    lease.close()
    lines = json.loads(json.dumps(masked(lines), default=str).replace(f'"{revision}"', '"first"').replace(f'"{revision + 1}"', '"second"'))
    return lines


@pytest.mark.etcd
@pytest.mark.parametrize("story", [watch_story, keepalive_story, socket_story])
def test_each_line_is_etcds(kedge, story):
    got, wanted = story(kedge), story(Member(program=ETCD).start())
    for mine, other in zip(got, wanted):
        check_equal(story.__name__, mine, other)
    check_equal("lines", len(got), len(wanted))


@pytest.mark.quick
def test_pages_of_browsers_have_websockets(kedge):
    got = socket_story(kedge)
    check_equal("the protocol goes on", got[0], 101)
    check_equal("one request, no answer that goes on", Websocket(kedge, "kv/range").status, 501)
    bad = Websocket(kedge, "watch")
    bad.link.sendall(b"\x81\x01x")  # not masked
    check_equal("what breaks the rules ends it", (bad.frame()[0], bad.frame()), (8, None))
    many = Websocket(kedge, "watch")
    for _ in range(3000):
        many.send(create("many"))
    check_equal("requests in a row", sum("created" in many.receive()["result"] for _ in range(3000)), 3000)
    many.close()


def test_pongs_do_not_heap_up(kedge):
    """A client that pings on and reads nothing costs no more than a socket's buffers."""
    if has_sanitizer():
        pytest.skip("a sanitizer keeps what was freed")
    lazy, ping = Websocket(kedge, "watch"), b"\x89\xfd" + bytes(4) + b"p" * 125
    before = kedge.anonymous_kb()
    for _ in range(240):  # 31 MB
        lazy.link.sendall(ping * 1000)
    check(kedge.anonymous_kb() < before + 10000, f"{before} kB, then {kedge.anonymous_kb()} kB")
    lazy.close()


def test_pipelined_responses_do_not_heap_up(kedge):
    post(kedge, "kv/put", {"key": b64("pipelined"), "value": b64("x" * 40000)})
    body = json.dumps({"key": b64("pipelined"), "serializable": True})
    request = f"POST /v3/kv/range HTTP/1.1\r\nHost: a\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()
    with socket.create_connection(("127.0.0.1", kedge.port), timeout=20) as link:
        link.sendall(request * 400)
        time.sleep(2)
        link.shutdown(socket.SHUT_WR)
        received = link.makefile("rb").read()
    check(received.count(b"HTTP/1.1 200") < 400 and received.endswith(b"429 Too Many Requests"), received[-100:])


def test_a_watch_lives_until_its_caller_goes(kedge):
    watch = Stream(kedge, "watch", create("long"))
    check("created" in watch.line()["result"], "it begins")
    for i in range(500):
        post(kedge, "kv/put", {"key": b64("long"), "value": b64(str(i))})
    seen = []
    while len(seen) < 500:
        seen += [event["kv"]["value"] for event in watch.line()["result"]["events"]]
    check_equal("events", seen, [b64(str(i)) for i in range(500)])
    watch.close()
    time.sleep(0.1)
    check("kvs" in post(kedge, "kv/range", {"key": b64("long")}), "the member goes on")


@pytest.mark.slow("it takes too much CPU time for CI", sanitizer="any")
def test_who_reads_nothing_holds_nobody_up(kedge):
    lazy, value = Stream(kedge, "watch", create("slow")), b64("v" * 100000)
    for _ in range(200):  # 20 MB, which no socket's buffers take
        post(kedge, "kv/put", {"key": b64("slow"), "value": value})
    check(kedge.anonymous_kb() < 400000, f"{kedge.anonymous_kb()} kB")
    lazy.line()
    seen = 0
    while seen < 200:
        seen += len(lazy.line()["result"]["events"])
    lazy.close()


def test_a_member_that_stops_ends_them(kedge):
    watch = Stream(kedge, "watch", create("x"))
    watch.line()
    begun = time.monotonic()
    kedge.stop()
    check(time.monotonic() - begun < 10, "it took long")
    wait_for("the end", lambda: not kedge.running())
    watch.close()
