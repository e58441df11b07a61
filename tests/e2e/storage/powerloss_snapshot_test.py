"""What a follower writes to its disk while it catches up by snapshot, and what a power loss leaves of that."""

import json
import os
import subprocess

import pytest

from harness.cluster import Cluster, Stubs
from harness.log import Log
from harness.preload import library
from harness.preload.powerloss.server import cuts
from harness.programs import KEDGEUTL
from harness.tally import check, check_equal, wait_for

KEYS, VALUE = 120, b"v" * 100_000


@pytest.fixture
def follower():
    """It has installed a snapshot under the recorder. All members are down."""
    with Cluster(3, "--snapshot-count=20", "--max-wals=1", "--snapshot-catchup-entries=1", "--self-heal=off") as cluster:
        for member in cluster.members:
            member.environment["KEDGE_TEST_WAL_SEGMENT_BYTES"] = "4MiB"
        late = cluster.start().followers()[0]
        late.stop()
        with Stubs(cluster.leader()) as s:
            for i in range(KEYS):
                s.put(b"k%d" % i, VALUE)
        cluster.same_hash()
        wait_for("a shorter WAL", lambda: not os.path.exists(f"{cluster.leader().data}/member/wal/{0:016}-{0:016}.wal"))
        plain = late.environment
        late.environment = plain | library.recorder(late.data) | {"POWERLOSS_EXISTING": "1"}
        late.start()
        cluster.same_hash()
        check("applied snapshot" in late.output(1000), late.output())
        cluster.kill(*cluster.members)
        late.environment = plain
        yield late


def keys_after_start(member):
    """Without its peers, the member cannot get the snapshot again, but it serves no reads either."""
    log = Log(member)
    member.begin()
    log.wait_for("restarting local member", 30)
    member.kill()
    status = subprocess.check_output([KEDGEUTL, "snapshot", "status", f"{member.data}/member/snap/db", "-w", "json"])
    return json.loads(status)["totalKey"]


def test_a_snapshot_is_written_once(follower):
    with open(f"{follower.data}.trace", "rb") as trace:
        copies = trace.read().count(VALUE[:1000]) * 1000 / (KEYS * len(VALUE))
    check_equal("the copies of the data", round(copies), 1)


@pytest.mark.slow("it takes too much CPU time for CI")
def test_each_cut_has_the_old_data_or_the_snapshot(follower):
    # The trace starts with the files that were there already.
    counts = {keys_after_start(follower) for _, begun in cuts(f"{follower.data}.trace", follower.data, every=5) if begun}
    check_equal("the numbers of keys", counts, {0, KEYS})
