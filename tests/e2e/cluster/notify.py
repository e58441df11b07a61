"""A unit with Type=notify: this test is the service manager. READY=1 comes when clients are served, more time is asked for while
a start takes long by itself, STOPPING=1 ends it; and without a manager, or with one that is gone, the member serves as well."""

import os
import signal
import socket
import sys
import time
import urllib.request

from harness import tally
from harness.cluster import Cluster
from harness.member import Member
from harness.tally import check, check_equal

LIBRARY = sys.argv[1]
EXTEND = "EXTEND_TIMEOUT_USEC=90000000"


class Manager:
    """Takes what a member says. A name that begins with @ is an abstract one."""

    def __init__(self, member, name=None):
        self.name = name or os.path.join(member.folder, "notify")
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(self.name.replace("@", "\0"))
        member.environment["NOTIFY_SOCKET"] = self.name

    def told(self, seconds=20):
        """The next thing, or None."""
        self.socket.settimeout(seconds)
        try:
            return self.socket.recv(4096).decode()
        except TimeoutError:
            return None


def alone(manager_of, prepare=lambda member: None):
    with Member() as member:
        manager = manager_of(member)
        prepare(member)
        member.begin()
        yield member, manager


def is_ready(member):
    with urllib.request.urlopen(f"http://{member.endpoint}/readyz", timeout=5) as answer:
        return answer.status == 200


def life(name):
    for member, manager in alone(lambda member: Manager(member, name)):
        check_equal("the first word", manager.told(), "READY=1")
        check(is_ready(member), "it isn't ready")
        member.process.send_signal(signal.SIGTERM)
        check_equal("the last word", manager.told(), "STOPPING=1")
        check_equal("its end", member.process.wait(20), -signal.SIGTERM)
        check_equal("what came after", manager.told(0.1), None)


def test_a_life():
    life(None)


def test_an_abstract_socket():
    life(f"@kedge-notify-{os.getpid()}")


def test_a_start_that_takes_long():
    def hang(member):
        member.environment |= {"LD_PRELOAD": LIBRARY, "STALL_FILE": os.path.join(member.folder, "hangs")}
        open(member.environment["STALL_FILE"], "w").close()

    for member, manager in alone(Manager, hang):
        check_equal("while the disk hangs", [manager.told() for _ in range(2)], [EXTEND] * 2)
        os.unlink(member.environment["STALL_FILE"])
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


def test_nobody_to_tell():
    for member, _ in alone(lambda member: None):
        member.wait_ready()
        check("init daemon" not in member.output(100), member.output())


def test_a_manager_that_is_gone():
    def gone(member):
        member.environment["NOTIFY_SOCKET"] = os.path.join(member.folder, "nobody")

    for member, _ in alone(gone):
        member.wait_ready()
        tally.wait_for("the line about it", lambda: "failed to notify systemd for readiness" in member.output(100))
        check("no such file or directory" in member.output(100), member.output())
        time.sleep(0.1)
        check(member.running(), member.output())


for test in tally.scenarios(dict(globals())):
    tally.scenario(test)
tally.end()
