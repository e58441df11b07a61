"""A defragmentation waits for a compaction's deletes, but not for those that a full disk refuses."""

import os

import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import filler
from harness.cluster import Stubs
from harness.member import Member
from harness.tally import wait_for

pytestmark = [pytest.mark.root, pytest.mark.slow("it waits for a commit to fail")]


def test_a_full_disk_ends_a_defragmentation_that_waits_for_a_compaction():
    directory = filler.mount(200)
    member = Member("--backend-batch-interval=100ms", data=f"{directory}/data").start()
    with Stubs(member) as s:
        for keys in (range(4000), range(0, 4000, 2)):
            for at in range(0, len(keys), 100):
                puts = [pb.RequestOp(request_put=pb.PutRequest(key=b"%d" % n, value=bytes(1000))) for n in keys[at:at + 100]]
                revision = s.kv.Txn(pb.TxnRequest(success=puts), timeout=30).header.revision
        s.maintenance.Defragment(pb.DefragmentRequest(), timeout=30)
        filler.leave(directory, 0)
        s.kv.Compact(pb.CompactionRequest(revision=revision), timeout=30)
        assert "no space left" in s.maintenance.Defragment.future(pb.DefragmentRequest(), timeout=20).details()
        os.remove(f"{directory}/filler")
        wait_for("a defragmentation", lambda: s.maintenance.Defragment.future(pb.DefragmentRequest(), timeout=30).exception() is None)
