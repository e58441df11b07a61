"""Costly requests get the right response within bounded memory, and senders that stall lose their memory to others.
tests/bench/limits sends every shape at full scale."""

import base64
import contextlib
import queue
import socket
import urllib.error
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import tally
from harness.clients import costly_requests as costly
from harness.clients.gateway import b64, post
from harness.programs import KEDGE, has_sanitizer
from harness.tally import check, check_equal

pytestmark = pytest.mark.exposed

PATIENCE_S = 120
LARGE_SHARE_BYTES = 96 << 20


def outcomes(member, sender, count=1):
    return costly.send_all(member.port, sender, count, PATIENCE_S)


def test_too_many_operations_are_refused_before_they_are_built(member):
    """Each of these would decode to 100 MiB."""
    count = 1 if has_sanitizer(KEDGE) else 8
    costly.peak_mib(member.process.pid)
    check_equal("gRPC", outcomes(member, costly.SHAPES["grpc-many-fields"](), count), {"grpc 3": count})
    check_equal("JSON", outcomes(member, costly.SHAPES["json-many-fields"](), count), {"http 400": count})
    peak = costly.peak_mib(member.process.pid)
    check(has_sanitizer(KEDGE) or peak < 90, f"{peak} MiB were resident")


@pytest.mark.quick
def test_errors_are_etcds(stubs):
    compares = costly.field(1, b"") * 20000
    txn = stubs.channel.unary_unary(costly.TXN)
    for request, compression, text in (
        (compares, None, "too many operations in txn request"),
        (compares, grpc.Compression.Gzip, "too many operations in txn request"),
        (compares + b"\xff", None, "cannot parse invalid wire-format data"),
        (costly.field(9, bytes(3 << 20)), grpc.Compression.Gzip, "after decompression larger than max 2097152"),
    ):
        error = txn.future(request, compression=compression, timeout=PATIENCE_S).exception()
        check(error is not None and text in error.details(), f"expected {text!r}, got {error}")


@pytest.mark.quick
def test_large_requests_are_served_by_every_route(member, stubs):
    value = bytes(range(256)) * 400
    stubs.kv.Put(pb.PutRequest(key=b"zipped", value=value), compression=grpc.Compression.Gzip, timeout=PATIENCE_S)
    check_equal("the value", base64.b64decode(post(member, "kv/range", {"key": b64("zipped")})["kvs"][0]["value"]), value)
    for name, sender, expected in (
        ("nested JSON", costly.by_post("kv/txn", costly.json_nested_txn(127, 40000)), "http 200"),
        ("chunked", costly.by_post("kv/txn", costly.json_nested_txn(0, 40000), chunked=True), "http 200"),
        ("streaming body", costly.by_post("watch", costly.json_filters(40000)), "http 200"),
        ("WebSocket", costly.by_websocket(costly.json_filters(100000)), "message"),
    ):
        check_equal(name, outcomes(member, sender), {expected: 1})


@pytest.mark.parametrize("compression", [None, grpc.Compression.Gzip])
@pytest.mark.quick
def test_stream_messages_keep_their_order_whatever_their_size(stubs, stack, compression):
    sizes, requests = [1, 100000, 1, 20000, 20000, 1], queue.Queue()
    stack.callback(requests.put, None)
    for i, size in enumerate(sizes):
        # A range that ends before it begins is refused, which tells the responses apart.
        requests.put(pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"k" * size, range_end=b"a" if i % 3 == 1 else b"")))
    responses = stubs.watch.Watch(iter(requests.get, None), compression=compression, timeout=PATIENCE_S)
    check_equal("refused", [next(responses).canceled for _ in sizes], [i % 3 == 1 for i in range(len(sizes))])


def test_stalled_senders_lose_their_memory(member):
    """Each kind asks for one claim more than the share holds, so one of them must be refused."""
    message, body = costly.grpc_put(), costly.json_compares(costly.BODY_BYTES)
    for sender, claim, refusal in (
        (costly.by_grpc(costly.PUT, message, missing=len(message) - 20000), 2 * len(message), "grpc 8"),
        (costly.by_post("kv/txn", body, missing=len(body) - 20000), len(body), "http 429"),
        (costly.by_websocket(body[:costly.SOCKET_BYTES], missing=costly.SOCKET_BYTES - 20000), 5 << 20, "error"),
    ):
        links = [socket.create_connection(("127.0.0.1", member.port), PATIENCE_S) for _ in range(LARGE_SHARE_BYTES // claim + 1)]
        with ThreadPoolExecutor(len(links)) as pool:
            try:
                sent = [pool.submit(sender, link) for link in links]
                post(member, "kv/put", {"key": b64("small")}, timeout=PATIENCE_S)
                first = tally.wait_for("a refusal", lambda sent=sent: next((one for one in sent if one.done()), None))
                check_equal("the refusal", first.result(), refusal)
                post(member, "kv/put", {"key": b64("large"), "value": "A" * 600000}, timeout=PATIENCE_S)
            finally:
                for link in links:
                    hang_up(link)


def hang_up(link):
    """Also wakes the thread that reads from it."""
    with link, contextlib.suppress(OSError):
        link.shutdown(socket.SHUT_RDWR)


def test_an_error_quotes_only_the_start_of_a_long_token(member):
    with pytest.raises(urllib.error.HTTPError) as refusal:
        post(member, "kv/range", {"limit": "x" * 100000})
    text = refusal.value.read()
    check(b"invalid value for int64 field limit" in text and len(text) < 2000, text[:2000])
