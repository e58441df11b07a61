"""Answers and events of a million rows: whatever a server sends, its own client and its gateway can read."""

import http.client
import json
import os
import subprocess

import pytest

from harness import programs
from harness.cluster import Stubs
from etcd3.etcdrpc import rpc_pb2 as pb
from harness.member import Member
from harness.programs import KEDGECTL, said
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.slow("it takes half a minute of CPU")

ROWS, A_TXN = 1_000_000, 50_000


def fill(member):
    """k/0000000 and so on, without values."""
    with Stubs(member) as stubs:
        for first in range(0, ROWS, A_TXN):
            ops = [pb.RequestOp(request_put=pb.PutRequest(key=b"k/%07d" % i)) for i in range(first, first + A_TXN)]
            check(stubs.kv.Txn(pb.TxnRequest(success=ops), timeout=60).succeeded, first)


def a_range_is_read_whole(member):
    for flags in (["--keys-only"], ["--stream", "--keys-only"], ["--sort-by=KEY", "--order=DESCEND", "--keys-only"]):
        keys = said(member, "get", "--prefix", "k/", "--command-timeout=60s", *flags).split()
        check_equal(f"keys of {flags}", (len(keys), min(keys), max(keys)), (ROWS, "k/0000000", f"k/{ROWS - 1:07}"))


def a_txn_s_answer_is_read_whole(member):
    out = said(member, "txn", "--command-timeout=60s", stdin='\nget --prefix "k/"\n\n\n')
    check_equal("rows", out.count("\nk/"), ROWS)


def the_gateway_prints_it_whole(member):
    link = http.client.HTTPConnection("127.0.0.1", member.port, timeout=60)
    link.request("POST", "/v3/kv/range", json.dumps({"key": "ay8=", "range_end": "azA=", "keys_only": True}))
    answer = link.getresponse()
    body = json.loads(answer.read())
    link.close()
    check_equal("rows", (answer.status, len(body["kvs"]), body["count"]), (200, ROWS, str(ROWS)))


def the_events_of_one_deletion_are_seen_whole(member):
    path = f"{member.folder}/events"
    # The watch gets a descriptor of its own. A seek on a shared one would make it overwrite its earlier output.
    with open(path, "wb") as events, open(path, encoding="ascii") as out:
        programs.begin(KEDGECTL, f"--endpoints={member.endpoint}", "watch", "--prefix", "k/", stdout=events,
                       stdin=subprocess.DEVNULL)

        def seen():
            out.seek(0)
            return out.read()

        def last():
            out.seek(max(0, os.path.getsize(out.name) - 100))
            return out.read()
        wait_for("its begin", lambda: said(member, "put", "k/", "x") and "PUT" in seen())
        check_equal("deleted", said(member, "del", "--prefix", "k/", "--command-timeout=60s"), f"{ROWS + 1}\n")
        wait_for("the last event", lambda: f"k/{ROWS - 1:07}\n" in last(), 90)
        check_equal("events", seen().count("DELETE\n"), ROWS + 1)


def test_a_million_rows():
    if programs.has_sanitizer():
        pytest.skip("a million rows take minutes in this build")
    member = Member(f"--max-txn-ops={A_TXN}").start()
    for step in (fill, a_range_is_read_whole, a_txn_s_answer_is_read_whole, the_gateway_prints_it_whole,
                 the_events_of_one_deletion_are_seen_whole):
        step(member)
