"""Spans of calls, taken by a collector: with the caller's context, etcd's names and attributes (beside an official etcd if there is
one), and the stages that a change went through. A collector that is not there keeps nobody waiting."""

import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb
from etcd3.etcdrpc import rpc_pb2_grpc as stubs

from harness.fakes.collector import Collector
from harness.member import Member
from harness.ports import free_port
from harness.programs import ETCD
from harness.tally import check, check_equal

pytestmark = pytest.mark.exposed

TRACE, SPAN = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"


def context(flags="01"):
    return (("traceparent", f"00-{TRACE}-{SPAN}-{flags}"),)


def ask(member, metadata):
    """A call of each kind; two are refused."""
    with grpc.insecure_channel(member.endpoint) as channel:
        kv, lease = stubs.KVStub(channel), stubs.LeaseStub(channel)
        compare = pb.Compare(key=b"a", target=pb.Compare.CREATE, create_revision=0)
        calls = [(kv.Put, pb.PutRequest(key=b"a", value=b"secret")),
                 (kv.Range, pb.RangeRequest(key=b"a", range_end=b"b", limit=3)),
                 (kv.DeleteRange, pb.DeleteRangeRequest(key=b"zz")),
                 (kv.Txn, pb.TxnRequest(compare=[compare], success=[pb.RequestOp(request_put=pb.PutRequest(key=b"k"))])),
                 (kv.Txn, pb.TxnRequest(success=[pb.RequestOp(request_range=pb.RangeRequest(key=b"k"))])),
                 (kv.Compact, pb.CompactionRequest(revision=2)),
                 (lease.LeaseGrant, pb.LeaseGrantRequest(TTL=60, ID=7)),
                 (lease.LeaseRevoke, pb.LeaseRevokeRequest(ID=77)),
                 (kv.Range, pb.RangeRequest(key=b"a", revision=1))]
        for call, request in calls:
            try:
                call(request, metadata=metadata, timeout=10)
            except grpc.RpcError:
                pass


def traced(program, rate, *metadata):
    """What the collector has when the member has stopped."""
    collector = Collector()
    member = Member("--enable-distributed-tracing", f"--distributed-tracing-address={collector.address}",
                    f"--distributed-tracing-sampling-rate={rate}", "--distributed-tracing-instance-id=first", program=program)
    member.start()
    for each in metadata:
        ask(member, each)
    member.stop()
    return collector.spans


def outline(spans):
    """Of each of etcd's spans: its name, what it tells, and the name of the one around it."""
    by_id = {span.id: span for span in spans}
    stages = {"waiting", "log", "quorum", "apply", "answer"}
    left_out = {"server.address", "server.port"}
    return sorted((span.name, span.kind, sorted((k, v) for k, v in span.attributes.items() if k not in left_out), span.events,
                   by_id[span.parent].name if span.parent in by_id else span.parent) for span in spans if span.name not in stages)


@pytest.mark.quick
def test_spans_have_the_callers_context():
    spans = traced(None, 0, context())
    check_equal("traces", {span.trace for span in spans}, {TRACE})
    check_equal("about", spans[0].resource, {"service.name": "etcd", "service.instance.id": "first"})
    check_equal("calls", sum(span.kind == "server" for span in spans), 9)
    check(not any("secret" in str(span.attributes) for span in spans), "values are told")


@pytest.mark.etcd
def test_spans_are_as_etcds():
    spans = traced(None, 0, context())
    check_equal("spans", outline(spans), outline(traced(ETCD, 0, context())))


@pytest.mark.quick
def test_opentelemetrys_own_variables():
    collector = Collector()
    member = Member("--enable-distributed-tracing", f"--distributed-tracing-address={collector.address}")
    member.environment = {"OTEL_RESOURCE_ATTRIBUTES": "service.name=other,zone=a%20b,nonsense, rack = top left ,row=1,row=2",
                          "OTEL_EXPORTER_OTLP_HEADERS": "x-token=secret, Authorization = Bearer secret==,Bearer secret,bad name=secret,x-line=a%0Ab"}
    member.start()
    ask(member, context())
    member.stop()
    check_equal("about", collector.spans[0].resource, {"service.name": "etcd", "zone": "a b", "rack": "top left", "row": "2"})
    check_equal("header", collector.headers.get("x-token"), "secret")
    check_equal("header with a space", collector.headers.get("authorization"), "Bearer secret==")
    log = member.output(1000)
    check('"environment-variable":"OTEL_EXPORTER_OTLP_HEADERS","entry":3' in log, "the invalid entry is reported")
    check("secret" not in log, "a header reached the log")


@pytest.mark.quick
def test_a_change_is_told_by_its_stages():
    spans = traced(None, 0, context())
    put = next(span for span in spans if span.name == "put")
    stages = [span for span in spans if span.parent == put.id]
    check_equal("stages", [span.name for span in stages if span.name not in ("waiting", "answer")], ["log", "quorum", "apply"])
    check(all(a.ends == b.begins for a, b in zip(stages, stages[1:])), "one after another")
    check(put.begins <= stages[0].begins and stages[-1].ends <= put.ends, "within the span")
    check(abs(put.begins / 1e9 - time.time()) < 60, "at their time")


@pytest.mark.quick
def test_who_is_sampled():
    check_equal("nobody asked", traced(None, 0, ()), [])
    check_equal("the client says no", traced(None, 1000000, context("00")), [])
    spans = traced(None, 1000000, ())
    check_equal("all", sum(span.kind == "server" and span.parent == "" for span in spans), 9)
    check_equal("each its own trace", len({span.trace for span in spans}), 9)


def test_without_a_collector_nobody_waits():
    with Member("--enable-distributed-tracing", f"--distributed-tracing-address=127.0.0.1:{free_port()}",
                "--distributed-tracing-sampling-rate=1000000") as member:
        member.start()
        ask(member, ())
        begun = time.monotonic()
        member.stop()
        check(time.monotonic() - begun < 5, "the stop took long")


@pytest.mark.parametrize("rate, reason", [(-1, "must be positive"), (1000001, "must be less than 1000000")])
@pytest.mark.quick
def test_a_rate_that_is_none(rate, reason):
    member = Member("--enable-distributed-tracing", f"--distributed-tracing-sampling-rate={rate}")
    member.begin()
    check_equal("status", member.process.wait(10), 1)
    check(reason in member.output(), member.output())
