"""The quota: what the manual of etcd tells its users to do when it is reached works as it stands there, and nobody has to: once
a compaction has made room, the alarm ends by itself, on one member and on three."""

import time

import pytest

from harness.cluster import Cluster
from harness.programs import kedgectl, said
from harness.tally import check, check_equal, wait_for

QUOTA = 32 << 20
VALUE = "v" * 1000000


@pytest.fixture(params=[1, 3])
def cluster(request):
    with Cluster(request.param, f"--quota-backend-bytes={QUOTA}") as cluster:
        yield cluster.start()


def put(at):
    return kedgectl("put", "key", endpoints=at.endpoint, stdin=VALUE)


def fill(at):
    """Versions of one key, until one is refused; the revision."""
    for _ in range(2 * QUOTA // len(VALUE)):
        answer = put(at)
        if answer.status != 0:
            check("database space exceeded" in answer.errors, answer.errors)
            wait_for("the alarm", lambda: "NOSPACE" in said(at, "alarm", "list"))
            return said(at, "get", "key", "-w", "fields", "--keys-only").split('"Revision" : ')[1].split()[0]
    raise AssertionError("the quota was not reached")


def test_the_recipe_of_the_manual_leaves_a_store_that_is_written_to(cluster):
    leader = cluster.leader()
    revision = fill(leader)
    said(leader, "compact", revision)
    for member in cluster.members:
        said(member, "--command-timeout=30s", "defrag")
    said(leader, "alarm", "disarm")
    for n in range(6):
        answer = put(leader)
        check(answer.status == 0, f"put {n + 1} after it: {answer.errors}")
    check_equal("alarms", said(leader, "alarm", "list"), "")


@pytest.mark.slow("it takes too much CPU time for CI")
@pytest.mark.parametrize("cluster", [pytest.param(1, marks=pytest.mark.quick), 3], indirect=True)
def test_after_a_compaction_the_alarm_ends_by_itself(cluster):
    leader = cluster.leader()
    said(leader, "compact", fill(leader))
    wait_for("a write", lambda: put(leader).status == 0)
    for n in range(5):
        answer = put(cluster.members[n % len(cluster.members)])
        check(answer.status == 0, f"put {n + 1} after it: {answer.errors}")
        time.sleep(0.3)
    check_equal("alarms", said(leader, "alarm", "list"), "")


@pytest.mark.slow("it takes too much CPU time for CI")
def test_without_room_the_alarm_stays(cluster):
    leader = cluster.leader()
    said(leader, "compact", fill(leader))  # an alarm that has ended by itself must not end the next one
    wait_for("a write", lambda: put(leader).status == 0)
    fill(leader)
    time.sleep(5)
    check("NOSPACE" in said(leader, "alarm", "list"), "it is gone")
    check("database space exceeded" in put(leader).errors, "a write is taken")
