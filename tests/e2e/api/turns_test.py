"""The largest requests are served in slices, so that no event loop iteration does much work. Snapshots take next to no memory.

A slice is a fixed amount of work, so each request needs a minimum number of iterations on any machine. The server counts them."""

import http.client
import json
import os
import subprocess
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness.clients.gateway import b64, post
from harness.programs import KEDGECTL, begin, has_sanitizer
from harness.tally import expect, wait_for

pytestmark = pytest.mark.timed

RISE_KB = 16 << 10
SANITIZED, STRICT = has_sanitizer(), os.environ.get("KEDGE_TEST_ALL")
# A virtual machine counts some stolen time as CPU time, so the strict limit needs the quiet machine of make prove.
LIMIT_US = 500000 if SANITIZED else 10000 if STRICT else 200000
ROWS, LEASES, SNAPSHOT_MB = (10000, 3000, 12) if SANITIZED else (100000, 30000 if STRICT else 10000, 120)


def check_turns(member, what, least):
    """least: below the iterations that the slices need, and above those without slices. None if the count shows nothing, because
    another thread does the work or sending the response needs as many."""
    turns = member.turns()
    if least is not None:
        expect(f"{what}, its iterations", turns["turns"] >= least, f"{turns['turns']}, expected at least {least}")
    expect(f"{what}, its longest iteration", turns["longest-us"] <= LIMIT_US, f"{turns['longest-us']} us")


def is_idle(member):
    """While slices are left, the loop's thread is runnable, however busy the machine is."""
    for _ in range(5):
        time.sleep(0.02)
        with open(f"/proc/{member.process.pid}/stat") as stat:
            if stat.read().rsplit(")", 1)[1].split()[0] != "S":
                return False
    return True


def try_(member, what, least_turns, call, request, status="OK"):
    member.turns()
    try:
        answer, got = call(request, timeout=120), "OK"
    except grpc.RpcError as error:
        answer, got = None, error.code().name
    wait_for("an idle loop", lambda: is_idle(member))  # a deletion and the freeing of memory go on after the response
    expect(f"{what}, its status", got == status, got)
    check_turns(member, what, least_turns)
    return answer


def save(member, highest_kb):
    """A snapshot that is thrown away; the highest anonymous memory meanwhile."""
    saving = begin(KEDGECTL, f"--endpoints={member.endpoint}", "snapshot", "save", "-", stdout=subprocess.DEVNULL)
    while saving.poll() is None:
        highest_kb = max(highest_kb, member.anonymous_kb())
        time.sleep(0.002)
    expect("a snapshot", saving.returncode == 0, saving.stderr.read())
    saving.stderr.close()
    return highest_kb


def operations(kind, keys, txn=None):
    """Fills the messages in place, because Python would copy them at each level."""
    txn = pb.TxnRequest() if txn is None else txn
    for key in keys:
        getattr(txn.success.add(), kind).key = key
    return txn


def nested(kind, key=None):
    """72,240 operations, no more than 128 on any way down: as many as etcd takes."""
    txn = pb.TxnRequest()
    for a in range(43):
        middle = txn.success.add().request_txn
        for b in range(42):
            operations(kind, (key or b"k%c%c%c" % (40 + a, 40 + b, 40 + c) for c in range(40)), middle.success.add().request_txn)
    return txn


def nested_json(widths=(43, 42, 40), prefix=b"j"):
    keys = [prefix + bytes([40 + i]) for i in range(widths[0])]
    if len(widths) == 1:
        return [{"requestPut": {"key": b64(key)}} for key in keys]
    return [{"requestTxn": {"success": nested_json(widths[1:], key)}} for key in keys]


def fill(kv, prefix, lease=0):
    for at in range(0, ROWS, 128):
        txn = operations("request_put", (prefix + b"%07d" % i for i in range(at, min(at + 128, ROWS))))
        for operation in txn.success if lease else ():
            operation.request_put.lease = lease
        kv.Txn(txn, timeout=60)


def grant_leases(member):
    """Through the gateway, which costs Python less than gRPC's futures."""
    links = [http.client.HTTPConnection(member.endpoint, timeout=60) for _ in range(100)]
    for first in range(1, LEASES + 1, len(links)):
        for i, link in enumerate(links, first):
            link.request("POST", "/v3/lease/grant", json.dumps({"ID": i, "TTL": 10000}).encode())
        for link in links:
            link.getresponse().read()
    for link in links:
        link.close()


@pytest.mark.slow("it takes too much CPU time for CI")
def test_the_largest_requests(member, stubs):
    kv, leases, puts = stubs.kv, stubs.lease, nested("request_put")
    answer = try_(member, "72,240 nested puts", 700, kv.Txn, puts)
    expect("all of them", answer and len(answer.responses) == 43 and
           sum(len(b.response_txn.responses) for a in answer.responses for b in a.response_txn.responses) == 72240)
    count = kv.Range(pb.RangeRequest(key=b"k", range_end=b"l", count_only=True), timeout=60).count
    expect("are there", count == 72240, str(count))
    try_(member, "the same again", 700, kv.Txn, puts)
    answer = try_(member, "72,240 nested gets", 550, kv.Txn, nested("request_range"))
    expect("of keys that are there", answer and answer.responses[42].response_txn.responses[41].response_txn
           .responses[39].response_range.kvs[0].version == 2)
    try_(member, "72,240 nested deletes", 500, kv.Txn, nested("request_delete_range"))
    try_(member, "72,240 puts of one key", None, kv.Txn, nested("request_put", b"same"), "INVALID_ARGUMENT")
    try_(member, "100,000 puts side by side", None, kv.Txn, operations("request_put", (b"%d" % i for i in range(100000))), "INVALID_ARGUMENT")
    try_(member, "500,000 empty operations", None, kv.Txn, pb.TxnRequest.FromString(b"\x12\x00" * 500000), "INVALID_ARGUMENT")

    member.turns()
    expect("nested puts through the gateway", len(post(member, "kv/txn", {"success": nested_json()}, 120)["responses"]) == 43)
    check_turns(member, "through the gateway", 600)

    fill(kv, b"d")
    # These three have small responses, so the iterations are those of the work itself.
    try_(member, "a filter on many rows", ROWS // 4000, kv.Range, pb.RangeRequest(key=b"d", range_end=b"e", min_mod_revision=1 << 40))
    try_(member, "gets that filter them", ROWS // 1000, kv.Txn, pb.TxnRequest(success=[
        pb.RequestOp(request_range=pb.RangeRequest(key=b"d", range_end=b"e", min_mod_revision=1 << 40))] * 2))
    try_(member, "a deletion of 72,240 keys", 50, kv.DeleteRange, pb.DeleteRangeRequest(key=b"j", range_end=b"k"))
    try_(member, "a list of many small rows", None, kv.Range, pb.RangeRequest(key=b"d", range_end=b"e"))
    answer = try_(member, "their deletion, with what they were", None, kv.DeleteRange, pb.DeleteRangeRequest(key=b"d", range_end=b"e", prev_kv=True))
    expect("is complete", answer and len(answer.prev_kvs) == ROWS)

    grant_leases(member)
    answer = try_(member, "a list of many leases", LEASES // 300, leases.LeaseLeases, pb.LeaseLeasesRequest())
    expect("is complete", answer and sorted(lease.ID for lease in answer.leases) == list(range(1, LEASES + 1)))
    fill(kv, b"l", lease=7)
    answer = try_(member, "a lease's many keys", ROWS // 1400, leases.LeaseTimeToLive, pb.LeaseTimeToLiveRequest(ID=7, keys=True))
    expect("are complete", answer and sorted(answer.keys) == [b"l%07d" % i for i in range(ROWS)])
    try_(member, "its revocation", ROWS // 250, leases.LeaseRevoke, pb.LeaseRevokeRequest(ID=7))

    value = os.urandom(100000)
    for at in range(SNAPSHOT_MB):
        kv.Txn(pb.TxnRequest(success=[pb.RequestOp(request_put=pb.PutRequest(key=b"s%d/%d" % (at, i), value=value))
                                      for i in range(10)]), timeout=60)
    save(member, 0)  # what was written last is in the backend then
    member.turns()
    before = highest = member.anonymous_kb()
    for _ in range(3):
        highest = save(member, highest)
    expect("snapshots of 120 MB, the memory they take", highest - before < RISE_KB or SANITIZED, f"{highest - before} KB")
    check_turns(member, "the snapshots", None)
    expect("the end", member.stop() in (0, -15))
