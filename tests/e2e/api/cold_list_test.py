"""Reads of records that are not in the page cache: the core thread does not wait for the disk on each."""

import http.client
import json
import os
import queue

from harness import cold
import grpc
import pytest
from harness.cluster import Stubs
from etcd3.etcdrpc import rpc_pb2 as pb
from harness.member import Member
from harness.programs import said
from harness.tally import check, check_equal

pytestmark = pytest.mark.root

ROWS, BYTES, LONG = 4000, 5000, 1 << 20
FEW = 40  # pages that it may wait for: the way to the first rows, and those of others


def value(i):
    return (b"%07d" % i) * (BYTES // 7)


def fill(member):
    """In an order that is not the list's: its rows lie all over the file."""
    with Stubs(member) as stubs:
        for first in range(0, ROWS, 100):
            keys = [(first + i) * 1237 % ROWS for i in range(100)]
            stubs.kv.Txn(pb.TxnRequest(success=[
                pb.RequestOp(request_put=pb.PutRequest(key=b"k/%07d" % i, value=value(i))) for i in keys]), timeout=60)
        stubs.kv.Put(pb.PutRequest(key=b"long", value=b"x" * LONG), timeout=60)
    return member


@pytest.fixture(scope="module")
def shared():
    return fill(Member().start())


@pytest.fixture
def member(request, shared):
    return fill(Member().start()) if hasattr(request, "param") else shared


changes_keys = pytest.mark.parametrize("member", ["own_member"], indirect=True)


def waits(member, work):
    """How many pages the core's thread had to wait for meanwhile, on a store that is not in memory."""
    store = os.path.join(member.data, "member/snap/db")
    said(member, "snapshot", "save", f"{member.folder}/all")  # what waits is stored before
    try:
        cold.cool(member.process.pid, store)
    except OSError as error:
        pytest.skip(f"pages can't be taken out of memory here: {error}")
    before = cold.faults(member.process.pid)
    work()
    return cold.faults(member.process.pid) - before


def few(member, work, lists=1):
    """The two pages of a list's first value are waited for: only then the others are fetched."""
    count = waits(member, work)
    check(count <= FEW + 2 * lists, f"the core waited for {count} pages")


def test_a_long_list(member):
    few(member, lambda: check_equal(
        "the list", said(member, "--command-timeout=50s", "get", "--prefix", "k/", "--print-value-only").split(),
        [value(i).decode() for i in range(ROWS)]))


def test_a_long_list_in_chunks(member):
    few(member, lambda: check_equal(
        "the list", said(member, "--command-timeout=50s", "get", "--prefix", "k/", "--print-value-only", "--stream").split(),
        [value(i).decode() for i in range(ROWS)]))


def test_a_short_list(member, stubs):
    def pages():
        """12 rows each."""
        for first in range(0, ROWS, 400):
            got = stubs.kv.Range(pb.RangeRequest(key=b"k/%07d" % first, range_end=b"l", limit=12), timeout=60)
            check_equal("values", [kv.value for kv in got.kvs], [value(i) for i in range(first, first + 12)])
    few(member, pages)


def test_a_list_through_the_gateway(member):
    def ask():
        link = http.client.HTTPConnection("127.0.0.1", member.port, timeout=60)
        link.request("POST", "/v3/kv/range", json.dumps({"key": "ay8=", "range_end": "azA="}))
        check_equal("rows", len(json.loads(link.getresponse().read())["kvs"]), ROWS)
        link.close()
    few(member, ask)


def test_clients_that_leave_meanwhile(member):
    patience_ms = range(2, 100, 7)

    def leave():
        with Stubs(member) as stubs:
            for wait_ms in patience_ms:
                for limit in (0, 12):
                    try:
                        stubs.kv.Range(pb.RangeRequest(key=b"k/", range_end=b"l", limit=limit), timeout=wait_ms / 1000)
                    except grpc.RpcError as error:
                        check_equal("the end", error.code(), grpc.StatusCode.DEADLINE_EXCEEDED)
    few(member, leave, 2 * len(patience_ms))


def test_a_long_value(member):
    few(member, lambda: check_equal("its length", len(said(member, "get", "long", "--print-value-only")), LONG + 1))


def key(i):
    return b"k/%07d" % i


def scattered(count, first):
    return [(first + i * 17) % ROWS for i in range(count)]


def test_gets(member, stubs):
    def get():
        for i in scattered(200, 0):
            got = stubs.kv.Range(pb.RangeRequest(key=key(i), serializable=i % 2 == 0), timeout=60)
            check_equal("the response", (got.count, got.more, [kv.value for kv in got.kvs]), (1, False, [value(i)]))
    few(member, get)


def test_more_gets_at_once_than_the_backend_has_read_transactions(member, stubs):
    def get():
        calls = {i: stubs.kv.Range.future(pb.RangeRequest(key=key(i)), timeout=60) for i in scattered(800, 1)}
        for i, call in calls.items():
            check_equal("the value", call.result().kvs[0].value, value(i))
    few(member, get)


def test_ranges_in_transactions(member, stubs):
    """Every other transaction also writes, so its ranges are part of applying an entry."""
    def read():
        for i in range(0, ROWS, 40):
            ops = [pb.RequestOp(request_range=pb.RangeRequest(key=key(i))),
                   pb.RequestOp(request_range=pb.RangeRequest(key=key(i + 1), range_end=b"l", limit=2))]
            ops += [pb.RequestOp(request_put=pb.PutRequest(key=b"other", value=b"v"))] * (i // 40 % 2)
            one, two = (r.response_range for r in stubs.kv.Txn(pb.TxnRequest(success=ops), timeout=60).responses[:2])
            check_equal("values", [kv.value for kv in [*one.kvs, *two.kvs]], [value(i + j) for j in range(3)])
            check_equal("count and more", (two.count, two.more), (ROWS - i - 1, True))
    few(member, read)


def test_a_list_sorted_by_value(member, stubs):
    request = pb.RangeRequest(key=b"k/", range_end=b"l", limit=3, sort_target=pb.RangeRequest.VALUE,
                              sort_order=pb.RangeRequest.DESCEND)
    in_txn = pb.TxnRequest(success=[pb.RequestOp(request_range=request)])
    for read in (lambda: stubs.kv.Range(request, timeout=60),
                 lambda: stubs.kv.Txn(in_txn, timeout=60).responses[0].response_range):
        few(member, lambda: check_equal("values", [kv.value for kv in read().kvs],
                                        [value(ROWS - i) for i in (1, 2, 3)]))


def history(stubs, count, **request):
    """The first events of a watch on all of k/."""
    requests = queue.Queue()
    requests.put(pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"k/", range_end=b"l", **request)))
    call, events = stubs.watch.Watch(iter(requests.get, None), timeout=60), []
    try:
        while len(events) < count:
            events += next(call).events
    finally:
        call.cancel()
        requests.put(None)
    return events[:count]


def test_history(member, stubs):
    few(member, lambda: check_equal("events", [e.kv.value for e in history(stubs, ROWS, start_revision=1)],
                                    [value(i * 1237 % ROWS) for i in range(ROWS)]))


@changes_keys
def test_previous_values_of_writes_and_of_history(member, stubs):
    changed, revisions = range(0, ROWS, 40), []
    def write():
        for i in changed:
            put = stubs.kv.Put(pb.PutRequest(key=key(i), value=b"new", prev_kv=True), timeout=60)
            revisions.append(put.header.revision)
            deleted = stubs.kv.DeleteRange(pb.DeleteRangeRequest(key=key(i), range_end=key(i + 2), prev_kv=True), timeout=60)
            check_equal("previous values", [kv.value for kv in [put.prev_kv, *deleted.prev_kvs]], [value(i), b"new", value(i + 1)])

    def watch():
        events = history(stubs, 3 * len(changed), start_revision=revisions[0], prev_kv=True)
        check_equal("previous values", [e.prev_kv.value for e in events],
                    [v for i in changed for v in (value(i), b"new", value(i + 1))])
    few(member, write)
    few(member, watch)


@pytest.mark.slow("it takes too much CPU time for CI")
@changes_keys
def test_keys_only_reads_the_leases_of_changed_keys(member, stubs):
    """The lease table serves the other keys."""
    leases = [0, *(stubs.lease.LeaseGrant(pb.LeaseGrantRequest(TTL=3600), timeout=60).ID for _ in range(2))]

    def put(keys, shift):
        return stubs.kv.Txn(pb.TxnRequest(success=[pb.RequestOp(request_put=pb.PutRequest(
            key=key(i), value=value(i), lease=leases[(i + shift) % 3])) for i in keys]), timeout=60).header.revision

    revision = max(put(range(first, 600, 6), 0) for first in range(6))
    for first in range(4):
        put(range(first, 600, 6), 1)
    for order, step in ((pb.RangeRequest.NONE, 1), (pb.RangeRequest.DESCEND, -1)):
        request = pb.RangeRequest(key=key(0), range_end=key(600), keys_only=True, revision=revision, sort_order=order)
        few(member, lambda r=request, s=step: check_equal(
            "leases", [kv.lease for kv in stubs.kv.Range(r, timeout=60).kvs][::s], leases * 200))
