"""kedgectl snapshot save with the endpoints of a whole cluster: it is taken from a follower, whoever is away."""

import json
import os

import pytest

from harness.member import Member
from harness.ports import free_port
from harness.programs import kedgectl, kedgeutl
from harness.tally import check, check_equal


def save(endpoints, folder):
    """The endpoint and the role that it chose."""
    path = os.path.join(folder, "a.db")
    result = kedgectl("snapshot", "save", path, endpoints=endpoints)
    check(result.status == 0, f"{result}")
    check_equal("status of the file", kedgeutl("snapshot", "status", path).status, 0)
    lines = [json.loads(line) for line in result.errors.splitlines()]
    (chosen,) = [line for line in lines if line["msg"].startswith("chose")]
    asked = {line["endpoint"] for line in lines if line["msg"].startswith("fetch")}
    check_equal("who is asked", asked, {chosen["endpoint"]})
    return chosen["endpoint"], chosen["role"]


def test_a_follower_is_asked(cluster, folder):
    leader = cluster.leader()
    first = next(m for m in cluster.members if m is not leader)
    check_equal("of all", save(cluster.endpoints, folder), (first.endpoint, "follower"))
    check_equal("the leader first", save(f"{leader.endpoint},{first.endpoint}", folder), (first.endpoint, "follower"))
    check_equal("the leader alone", save(f"{leader.endpoint},{leader.endpoint}", folder), (leader.endpoint, "leader"))


def test_who_is_away_is_passed_over(cluster, folder):
    leader = cluster.leader()
    first, second = (m for m in cluster.members if m is not leader)
    first.kill()
    check_equal("the other follower", save(cluster.endpoints, folder), (second.endpoint, "follower"))
    check_equal("only the leader", save(f"{first.endpoint},{leader.endpoint}", folder), (leader.endpoint, "leader"))


@pytest.mark.quick
def test_what_cannot_be_is_refused(cluster, folder):
    path = os.path.join(folder, "a.db")
    other = Member().start()
    mixed = kedgectl("snapshot", "save", path, endpoints=f"{cluster.endpoints},{other.endpoint}")
    check(mixed.status == 5 and "belong to different clusters" in mixed.errors, f"{mixed}")
    nobody = kedgectl("snapshot", "save", path, endpoints=f"127.0.0.1:{free_port()},127.0.0.1:{free_port()}")
    check(nobody.status == 5 and "connection refused" in nobody.errors, f"{nobody}")
    check_equal("files", os.listdir(folder), [])
