"""The first member of a grown cluster is replaced, but starts with its old flags while it is cut off."""

import re
import shutil

import pytest

from harness.cluster import Cluster
from harness.programs import kedgectl
from harness.subjects.restore import last_advice
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.slow("a fixed seed of the recovery matrix runs the same decision")


def keys(member):
    return kedgectl("get", "", "--prefix", "--keys-only", "--consistency=s", endpoints=member.endpoint).out.split()


@pytest.mark.parametrize("writes", ["", "put new v", "lease grant 600", "role add new"])
def test_a_second_cluster_joins_automatically_only_without_writes(writes):
    cluster = Cluster(1, "--strict-reconfig-check=false").start()
    first, second = cluster.members[0], cluster.joining()
    cluster.change("add", second.name, f"--peer-urls={second.peer_url}")
    cluster.members.append(second.start())
    check_equal("put", kedgectl("put", "old", "v", endpoints=second.endpoint).status, 0)
    first.process.may_exit(0)
    cluster.change("remove", first.name)
    first.process.wait(60)
    cluster.change("add", first.name, "--learner", f"--peer-urls={first.peer_url}")
    second.stop()
    shutil.rmtree(first.data)
    first.start()
    if writes:
        check_equal(writes, kedgectl(*writes.split(), endpoints=first.endpoint).status, 0)
    second.start()
    if writes:
        advice = last_advice(first, "another cluster history")
        first.begin()
        check_equal("the advice after a restart", last_advice(first, "another cluster history"), advice)
        steps = re.search(r"move (\S+) elsewhere, and start it again with `(.*?)`", advice)
        check(steps, advice)
        shutil.rmtree(steps[1])
        first.flags += steps[2].split()
        first.begin()
    wait_for("the first cluster's data", lambda: keys(first) == ["old"])
