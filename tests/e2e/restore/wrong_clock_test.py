"""The times of writes in a cluster in which one member's clock is wrong."""

import time

import pytest

from harness.cluster import Cluster, put
from harness.init_cluster import InitCluster, done
from harness.preload import library
from harness.programs import environment, said
from harness.subjects.archive import next_second
from harness.subjects.restore import MAJORITY, check_whole, listen, prepare, start_in_order, wait_logged
from harness.tally import check_equal, wait_for


@pytest.fixture(scope="module")
def shifted():
    """Returns the variables for a clock that is so many seconds ahead."""
    path = library.build("shifted_clock")
    return lambda seconds: {"LD_PRELOAD": path, "SHIFT_S": str(seconds)}


def test_a_time_selects_no_later_write(shifted):
    cluster = Cluster(3)
    *others, wrong = cluster.members
    wrong.environment = shifted(-2)
    cluster.start()
    for member in others:
        wait_for("a probe", lambda member=member: "high clock drift" in member.output(1000))
        put(member, member.name.encode(), b"good")
    for _ in range(2):  # for an election timeout after its start, a member counts as catching up
        next_second()
    before = next_second()
    for member in others:
        put(wrong, member.name.encode(), b"bad")
    next_second()
    for member in others:
        said(member, "del", member.name)
        said(member, "undelete", member.name, f"--at={before}")
        check_equal(f"the value on {member.name}", said(member, "get", member.name, "--print-value-only"), "good\n")


def test_a_restore_on_a_fast_clock_drops_no_later_write(shifted):
    cluster = prepare(InitCluster())
    m1, m2, m3 = cluster.members
    cluster.kill()
    done(m1, "restore", MAJORITY, cluster.snapshot, env=environment(**shifted(3604)))
    ran = time.time()
    cluster.start(m2, m3)
    cluster.put("c")
    cluster.kill()
    wait_for("the time that the command has recorded", lambda: time.time() > ran + 4)
    m1.environment = shifted(3600)
    listen(m1)
    m2.begin()
    wait_logged(m2, "m2 has writes from after the restore")
    cluster.kill()
    done(m1, "restore", MAJORITY, cluster.snapshot, env=environment(**m1.environment))
    start_in_order(cluster, m1, ["a"])  # an offset alone does no harm


@pytest.mark.slow("a fixed seed of the recovery matrix runs the same decision")
@pytest.mark.parametrize("behind", [1, 2])
def test_a_clock_that_is_behind_only_delays_a_join(shifted, behind):
    cluster = prepare(InitCluster())
    m1, *others = cluster.members
    cluster.kill()
    done(m1, "restore", MAJORITY, cluster.snapshot)
    listen(m1)
    for host in others[:behind]:
        host.environment = shifted(-3600)
        host.begin()
        wait_logged(host, "if the clock of this host")
    for host in others[behind:]:
        cluster.start(host)
        check_equal("the keys", cluster.keys(host), ["a"])
    for host in others[:behind]:
        host.kill()
        host.environment = {}
        host.begin()
    check_whole(cluster, ["a"])
