"""Large watch responses and streamed lists reach every client that reads, and stopped readers cost the member little.
tests/unit/kv/watch/watch_evict_test.c has the memory limits and their timing."""

import contextlib
import json
import types
import urllib.request

import grpc
import pytest

from harness.clients.gateway import b64
from harness.clients.websocket import Websocket
from harness.cluster import pb
from harness.grpc_proxy import Proxy
from harness.programs import KEDGE, has_sanitizer
from harness.tally import check, check_equal

pytestmark = pytest.mark.exposed

PATIENCE_S = 120
KEYS, VALUE = 5000, b"v" * 3000
JSON_WATCH = {"create_request": {"key": b64("k"), "range_end": b64("l"), "prev_kv": True}}
FRAGMENT = bytes([8 << 3, 1])  # the stubs predate this field


def fill(stubs, lease=0):
    for first in range(0, KEYS, 100):
        puts = [pb.RequestOp(request_put=pb.PutRequest(key=b"k%04d" % i, value=VALUE, lease=lease)) for i in range(first, first + 100)]
        stubs.kv.Txn(pb.TxnRequest(success=puts), timeout=PATIENCE_S)


def connect(stack, server):
    """A connection with a small, fixed window."""
    options = [("grpc.http2.bdp_probe", 0), ("grpc.use_local_subchannel_pool", 1), ("grpc.max_receive_message_length", -1)]
    return stack.enter_context(grpc.insecure_channel(server.endpoint, options=options))


def grpc_watch(stack, server, start_revision=0, extra=b""):
    """Each of these functions returns an iterator over responses, as lists that say whether each prev_kv is right."""
    create = pb.WatchCreateRequest(key=b"k", range_end=b"l", prev_kv=True, start_revision=start_revision)
    create.MergeFromString(extra)
    call = connect(stack, server).stream_stream("/etcdserverpb.Watch/Watch", pb.WatchRequest.SerializeToString, pb.WatchResponse.FromString)
    stream = call(iter([pb.WatchRequest(create_request=create)]), timeout=PATIENCE_S)
    check(next(stream).created, "the watch is created")
    return ([event.prev_kv.value == VALUE for event in response.events] for response in stream)


def json_events(responses):
    check(next(responses)["result"]["created"], "the watch is created")
    value = b64(VALUE.decode())
    return ([event.get("prev_kv", {}).get("value") == value for event in response["result"]["events"]] for response in responses)


def http_watch(stack, member):
    body = stack.enter_context(urllib.request.urlopen(f"http://{member.endpoint}/v3/watch", json.dumps(JSON_WATCH).encode(), PATIENCE_S))
    return json_events(map(json.loads, body))


def websocket_watch(stack, member):
    link = stack.enter_context(contextlib.closing(Websocket(member, "watch")))
    link.send(JSON_WATCH)
    return json_events(iter(link.receive, None))


def check_events(name, watch):
    """Expects all deletions, and then a new key."""
    events = []
    while len(events) <= KEYS:
        events += next(watch)
    check_equal(f"{name}: events, and those with prev_kv", (len(events), sum(events)), (KEYS + 1, KEYS))


@pytest.mark.slow("it takes too much CPU time for CI", sanitizer="any")
def test_stopped_watchers_share_a_large_delete(member, stubs, stack):
    fill(stubs)
    stopped = [watch(stack, member) for watch in (grpc_watch, http_watch) * 8]
    live = grpc_watch(stack, member)
    before_kb = member.anonymous_kb()
    stubs.kv.DeleteRange(pb.DeleteRangeRequest(key=b"k", range_end=b"l"), timeout=PATIENCE_S)
    stubs.put(b"k-after-delete")
    check_events("live", live)
    grown_mb = (member.anonymous_kb() - before_kb) // 1000
    check(has_sanitizer(KEDGE) or grown_mb < 100, f"{len(stopped)} unread responses of 15 MB take {grown_mb} MB")
    check_events("gRPC", stopped[0])
    check_events("HTTP", stopped[1])


@pytest.mark.quick
def test_every_kind_of_watch_gets_a_large_revocation(member, stubs, stack):
    proxy = stack.enter_context(Proxy(KEDGE, f"--endpoints={member.endpoint}"))
    lease = stubs.lease.LeaseGrant(pb.LeaseGrantRequest(TTL=600), timeout=PATIENCE_S).ID
    fill(stubs, lease)
    watches = {
        "fragments": grpc_watch(stack, member, extra=FRAGMENT),
        "WebSocket": websocket_watch(stack, member),
        "proxy": grpc_watch(stack, proxy),
        "proxy, shared": grpc_watch(stack, proxy),
        "proxy, fragments": grpc_watch(stack, proxy, extra=FRAGMENT),
    }
    revision = stubs.lease.LeaseRevoke(pb.LeaseRevokeRequest(ID=lease), timeout=PATIENCE_S).header.revision
    stubs.put(b"k-after-revocation")
    watches["resumed"] = grpc_watch(stack, member, revision)
    for name, watch in watches.items():
        check_events(name, watch)


def start_list(stack, member):
    request = pb.RangeRequest(key=b"k", range_end=b"l").SerializeToString()
    stream = connect(stack, member).unary_stream("/etcdserverpb.KV/RangeStream")(request, timeout=PATIENCE_S)
    return types.SimpleNamespace(first=next(stream), rest=stream)


def test_a_stopped_list_fails_only_if_it_delays_a_compaction(member, stubs, stack):
    fill(stubs)
    old = start_list(stack, member)
    revision = stubs.kv.Put(pb.PutRequest(key=b"other"), timeout=PATIENCE_S).header.revision
    new = start_list(stack, member)
    next(old.rest)
    stubs.kv.Compact(pb.CompactionRequest(revision=revision, physical=True), timeout=PATIENCE_S)
    check_equal("values", sum(chunk.count(VALUE) for chunk in [new.first, *new.rest]), KEYS)
    with contextlib.suppress(grpc.RpcError):
        list(old.rest)
    check_equal("the older list", old.rest.details(), "etcdserver: mvcc: required revision has been compacted")


def test_a_slow_list_does_not_hold_up_a_compaction(member, stubs, stack):
    fill(stubs)
    slow = start_list(stack, member)
    compaction = stubs.kv.Compact.future(pb.CompactionRequest(revision=stubs.put(b"other"), physical=True), timeout=PATIENCE_S)
    with contextlib.suppress(grpc.RpcError):
        for _ in slow.rest:
            with contextlib.suppress(grpc.FutureTimeoutError):
                compaction.result(timeout=2)
    check_equal("the list", slow.rest.details(), "etcdserver: mvcc: required revision has been compacted")
    compaction.result()
