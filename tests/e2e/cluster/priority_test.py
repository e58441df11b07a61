"""--leader-priority with real processes. tests/unit/core/priority_test.c has the rules that take minutes."""

import pytest

from harness import tally
from harness.cluster import Cluster, id_of
from harness.log import Log
from harness.programs import kedgectl

pytestmark = pytest.mark.quick


def test_priority_0_gives_leadership_back_and_logs_why():
    cluster = Cluster(3)
    for member, priority in zip(cluster.members, (80, 0, 0)):
        member.flags.append(f"--leader-priority={priority}")
    preferred, arbiter, _ = cluster.start().members
    tally.wait_for("the preferred member leads", lambda: cluster.leader() is preferred)
    log = Log(arbiter)
    arbiter_id = f"{id_of(arbiter):x}"

    def arbiter_has_led():
        # A transfer can time out on a busy machine.
        if not log.lines(f"{arbiter_id} became leader"):
            kedgectl("move-leader", arbiter_id, endpoints=cluster.endpoints)
        return log.lines(f"{arbiter_id} became leader")

    tally.wait_for("the arbiter is elected", arbiter_has_led)
    line = log.wait_for("transferring leadership because this member has priority 0", 90)[0]
    tally.equal("the log has the reason", (line["reason"], line["priority"], line["transferee-priority"]), ("arbiter", 0, 80))
    log.wait_for("leadership transfer finished", 90)
    tally.wait_for("the preferred member leads again", lambda: cluster.leader() is preferred)
