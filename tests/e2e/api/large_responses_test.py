"""Small requests with large responses are streamed, over gRPC and the JSON gateway, and take little memory."""

import base64
import socket

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness.clients import costly_requests as costly
from harness.clients.gateway import b64, post
from harness.programs import KEDGE, has_sanitizer
from harness.tally import check, check_equal

pytestmark = [pytest.mark.quick, pytest.mark.exposed]

PATIENCE_S = 120
VALUES = [bytes([i]) * (300_000 + i) for i in range(3)]
SMALL_KEYS = 1100  # more than a member sorts in one slice
READ = pb.RequestOp(request_range=pb.RangeRequest(key=b"b", range_end=b"c"))
WRITE = pb.RequestOp(request_put=pb.PutRequest(key=b"w"))


@pytest.fixture(autouse=True)
def prepare(stubs):
    for i, value in enumerate(VALUES):
        stubs.kv.Put(pb.PutRequest(key=b"b%d" % i, value=value), timeout=PATIENCE_S)
    for first in range(0, SMALL_KEYS, 100):
        puts = [pb.RequestOp(request_put=pb.PutRequest(key=b"s%04d" % i)) for i in range(first, first + 100)]
        stubs.kv.Txn(pb.TxnRequest(success=puts), timeout=PATIENCE_S)


def test_clients_that_do_not_read_take_little_memory(member, stack):
    """Each of these responses has 100 MB."""
    json = ('{"success":[' + ",".join(['{"request_range":{"key":"Yg==","range_end":"Yw=="}}'] * 120) + "]}").encode()
    senders = [(costly.by_post("kv/txn", json), "http 200")]
    for extra in ([], [WRITE]):
        senders.append((costly.by_grpc(costly.TXN, pb.TxnRequest(success=[READ] * 120 + extra).SerializeToString()), "message"))
    costly.peak_mib(member.process.pid)
    links = []
    for sender, expected in senders * 3:
        links.append(stack.enter_context(socket.create_connection(("127.0.0.1", member.port), PATIENCE_S)))
        check_equal("the start of the response", sender(links[-1]), expected)
    post(member, "kv/put", {"key": b64("other")}, timeout=PATIENCE_S)
    peak = costly.peak_mib(member.process.pid)
    check(has_sanitizer(KEDGE) or peak < 90, f"{peak} MiB were resident")


def test_a_streamed_txn_is_complete(stubs):
    descending = pb.RangeRequest(key=b"s", range_end=b"t", sort_order=pb.RangeRequest.DESCEND)
    request = pb.TxnRequest(success=[READ, WRITE, pb.RequestOp(request_txn=pb.TxnRequest(success=[READ])),
                                     pb.RequestOp(request_range=descending)])
    for compression in (None, grpc.Compression.Gzip):
        first, _, nested, last = stubs.kv.Txn(request, compression=compression, timeout=PATIENCE_S).responses
        for read in (first.response_range, nested.response_txn.responses[0].response_range):
            check([kv.value for kv in read.kvs] == VALUES and read.count == len(VALUES), "the values differ")
        check_equal("the keys", [kv.key for kv in last.response_range.kvs], [b"s%04d" % i for i in reversed(range(SMALL_KEYS))])


def test_the_gateway_streams_nested_responses(member):
    for i, value in enumerate(VALUES):
        post(member, "kv/put", {"key": b64(f"d{i}"), "value": b64(value)})
    keys = {"key": b64("d"), "range_end": b64("e")}
    nested = {"success": [{"request_range": keys}, {"request_delete_range": {**keys, "prev_kv": True}}, {"request_range": keys}]}
    response = post(member, "kv/txn", {"success": [{"request_txn": nested}, {"request_put": {"key": b64("w")}}]}, timeout=PATIENCE_S)
    before, deleted, after = response["responses"][0]["response_txn"]["responses"]
    for pairs in (before["response_range"]["kvs"], deleted["response_delete_range"]["prev_kvs"]):
        check([base64.b64decode(pair["value"], validate=True) for pair in pairs] == VALUES, "the values differ")
    check_equal("the count", before["response_range"]["count"], str(len(VALUES)))
    check_equal("the fields of an empty range", list(after["response_range"]), ["header"])
    check_equal("the last operation", list(response["responses"][1]), ["response_put"])


def test_a_response_above_2_gib_gets_etcds_error(stubs):
    nested = pb.RequestOp(request_txn=pb.TxnRequest(success=[READ] * 60))
    error = stubs.kv.Txn.future(pb.TxnRequest(success=[nested] * 60), timeout=PATIENCE_S).exception()
    check(error is not None and "trying to send message larger than max" in error.details(), f"got {error}")
