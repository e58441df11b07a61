"""A member list that went wrong under 0.2.0, where each member applied its own --max-learners."""

import os

import pytest

from harness.clients.findings import wait_for_finding
from harness.cluster import Cluster
from harness.programs import KEDGE, kedgectl
from harness.tally import check

pytestmark = pytest.mark.own_suite("it needs earlier releases")


def test_it_is_reported_after_the_upgrade_and_the_advice_corrects_it() -> None:
    old = os.path.abspath(f"{os.environ.get('RELEASED', 'build/released')}/d7636ac4/kedge")
    cluster = Cluster(3, "--strict-reconfig-check=false", program=old)
    right, other, wrong = cluster.members
    wrong.flags.append("--max-learners=0")
    cluster.start()
    wrong.stop()  # so that no change is sent to it
    new = cluster.joining()
    cluster.change("add", new.name, "--learner", f"--peer-urls={new.peer_url}")
    new.begin()
    cluster.change("promote", new.name)
    new.wait_ready(60)
    cluster.members.append(new)
    wrong.start()
    cluster.same_hash()
    wrong.flags.pop()
    for member in cluster.members:
        member.stop()
        member.program = KEDGE
    cluster.start(right, other, wrong)
    new.begin()  # it cannot become ready under a leader that does not list it
    wait_for_finding(right, "voters-differ")

    wrong.stop()
    new.wait_ready(60)
    cluster.change("replace", wrong.name, "--no-wait")
    wrong.begin()
    cluster.change("replace", wrong.name)
    result = kedgectl("status", "--wait", "--wait-timeout=60s", endpoints=cluster.endpoints)
    check(result.status == 0, result)
