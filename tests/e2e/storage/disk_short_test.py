"""A file system that has a little space left, but not for all of a write: ext4 writes in steps of up to some megabytes, and
cuts the store's write short before the step that it has no room for. LMDB tells that as an error of the disk. The member
takes it for what it is, and goes on. Needs root, for a small file system of its own."""

import os
import threading

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import filler
from harness.cluster import Stubs
from harness.member import Member
from harness.tally import check, until


def put(member, i):
    try:
        with Stubs(member) as s:
            s.kv.Put(pb.PutRequest(key=b"k%d" % i, value=bytes(1400000)), timeout=5)
            return True
    except grpc.RpcError:
        return False


@pytest.mark.root
def test_a_write_that_is_cut_short_is_lack_of_space():
    folder, member = filler.mount(220, "ext4"), Member()
    member.data = os.path.join(folder, "data")
    member.start()
    filler.leave(folder, 12_000_000)
    for begin in range(1, 25, 6):
        puts = [threading.Thread(target=put, args=(member, begin + i)) for i in range(6)]
        for thread in puts:
            thread.start()
        for thread in puts:
            thread.join()
        check(member.running(), "it ended")
    os.unlink(os.path.join(folder, "filler"))
    check(until(lambda: put(member, 0), 30), "it doesn't recover")
    member.kill()
    member.start()
    check(put(member, 0), "a put after a restart")
