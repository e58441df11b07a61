"""A follower that missed more than etcd's retention keeps (five segments, and 5,000 entries before a checkpoint) catches up
from the leader's WAL. Segments of 64 KiB keep the test small."""

import glob
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness.cluster import Cluster, Stubs
from harness.tally import check

CHECKPOINT_ENTRIES = 10_000
WHOLE_LOG = 1_000_000


def put(member, count, size):
    """Repeats the puts that fail, because a slow machine may cause an election."""
    done, end = 0, time.monotonic() + 240
    with Stubs(member) as stubs:
        while done < count:
            check(time.monotonic() < end, f"only {done} of {count} puts succeeded")
            calls = [stubs.kv.Put.future(pb.PutRequest(key=b"%d/%d" % (size, i), value=bytes(size)), timeout=30)
                     for i in range(done, min(done + 500, count))]
            done += sum(call.code() == grpc.StatusCode.OK for call in calls)


def wait_for_checkpoint(member):
    end = time.monotonic() + 60
    while "saved snapshot to disk" not in member.output(WHOLE_LOG):
        check(time.monotonic() < end, f"{member.name} takes no checkpoint")
        time.sleep(0.05)


@pytest.mark.slow("it takes too much CPU time for CI")
def test_a_stopped_follower_catches_up_without_a_snapshot():
    cluster = Cluster(3, "--unsafe-no-fsync")
    for member in cluster.members:
        member.environment["KEDGE_TEST_WAL_SEGMENT_BYTES"] = str(64 << 10)
    cluster.start()
    put(cluster.leader(), 12, 1_000_000)  # the kept log is at most half the database
    cluster.same_hash()
    follower = cluster.followers()[0]
    follower.stop()
    put(cluster.leader(), CHECKPOINT_ENTRIES, 50)
    for member in cluster.running():
        wait_for_checkpoint(member)
    segments = len(glob.glob(f"{cluster.leader().data}/member/wal/*.wal"))
    follower.start()
    cluster.same_hash(wait=60)
    check("applied snapshot" not in follower.output(WHOLE_LOG), "the follower received a snapshot")
    check(segments > 10, f"the leader has only {segments} segments")
