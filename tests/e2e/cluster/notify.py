"""A unit with Type=notify: this test is the service manager. READY=1 comes when clients are served, more time is asked for while
a start takes long by itself, STOPPING=1 ends it; and without a manager, or with one that is gone, the member serves as well."""

import os
import signal
import time

import pytest

from harness import tally
from harness.cluster import Cluster
from harness.fakes.service_manager import Manager
from harness.member import Member
from harness.preload.disk import Disk, make_stallable
from harness.tally import check, check_equal

EXTEND = "EXTEND_TIMEOUT_USEC=90000000"


@pytest.mark.parametrize("abstract", [False, True], ids=["path", "abstract"])
def test_a_life(abstract):
    member = Member()
    manager = Manager(member, f"@kedge-notify-{os.getpid()}" if abstract else None)
    member.begin()
    check_equal("the first word", manager.told(), "READY=1")
    check(member.is_ready(5), "it isn't ready")
    member.process.send_signal(signal.SIGTERM)
    check_equal("the last word", manager.told(), "STOPPING=1")
    check_equal("its end", member.process.wait(20), -signal.SIGTERM)
    check_equal("what came after", manager.told(0.1), None)


def test_a_start_that_takes_long():
    member = Member()
    manager = Manager(member)
    make_stallable(member)
    with Disk(member):
        member.begin()
        check_equal("while the disk hangs", [manager.told() for _ in range(2)], [EXTEND] * 2)
    check(tally.until(lambda: manager.told() == "READY=1", 20), "it isn't ready")


def test_the_first_of_three_waits_as_etcd_does():
    with Cluster(3) as cluster:
        managers = [Manager(member) for member in cluster.members]
        cluster.members[0].begin()
        check_equal("alone", managers[0].told(3), None)
        cluster.members[1].begin()
        for manager in managers[:2]:
            check(tally.until(lambda manager=manager: manager.told() == "READY=1", 20), "it isn't ready")


def test_a_member_that_waits_for_its_peers_asks_for_no_more_time():
    with Cluster(3) as cluster:
        member = cluster.members[0]
        permit = os.path.join(member.folder, "bootstrap")
        member.flags.append(f"--bootstrap-file={permit}")
        manager = Manager(member)
        member.begin()
        tally.wait_for("the wait", lambda: "the member waits for its cluster" in member.output(100))
        check(tally.until(lambda: manager.told(2.5) is None, 10), "it keeps extending the timeout")
        with open(permit, "w"):
            cluster.members[1].begin()
        check(tally.until(lambda: manager.told() == "READY=1", 20), "it isn't ready")


def test_nobody_to_tell(member):
    check("init daemon" not in member.output(100), member.output())


@pytest.mark.quick
def test_a_manager_that_is_gone():
    member = Member()
    member.environment["NOTIFY_SOCKET"] = os.path.join(member.folder, "nobody")
    member.start()
    tally.wait_for("the line about it", lambda: "failed to notify systemd for readiness" in member.output(100))
    check("no such file or directory" in member.output(100), member.output())
    time.sleep(0.1)
    check(member.running(), member.output())
