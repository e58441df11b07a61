"""Two members lose their disks and bootstrap again while the third is down. The two histories never mix, and the commands
that `kedgectl status` prints keep either one."""

import contextlib
import json
import re
import shlex
import shutil
import subprocess

import pytest

from harness import programs
from harness.programs import kedgectl, said
from harness.tally import check_equal, wait_for

FAST = ("--heartbeat-interval=50", "--election-timeout=500", "--strict-reconfig-check=false")
pytestmark = pytest.mark.flags(*FAST)


def status(endpoints):
    return json.loads(kedgectl("status", "-w", "json", "--command-timeout=500ms", endpoints=endpoints).out or "{}")


def conflict(endpoints):
    """The finding, once it names all three members."""
    return next((finding for finding in status(endpoints).get("findings", [])
                 if finding["kind"] == "history-conflict" and len(finding["members"]) == 3), None)


def split(cluster):
    """Leaves the first two members running with a new history, and the third stopped with the old one."""
    *lost, survivor = cluster.members
    said(cluster.members[0], "put", "old", "1")
    said(survivor, "get", "old")
    cluster.kill()
    for member in lost:
        shutil.rmtree(member.data)
    cluster.start(*lost)
    return lost, survivor


def advice(cluster, member):
    """Maps the members that a choice gives up to its steps."""
    lost, survivor = split(cluster)
    said(lost[0], "put", "new", "1")
    survivor.begin()
    wait_for("the finding", lambda: conflict(member.endpoint))
    for other in cluster.members:
        wait_for(f"the error in the log of {other.name}", lambda m=other: "a different cluster history" in m.output(1000))
    finding = conflict(cluster.endpoints)
    check_equal("severity", finding["severity"], "critical")
    choices = re.findall(r"To keep history \d and lose the data on ([^:]*): (.*?)(?= To keep|$)", finding["next"])
    return {" ".join(sorted(names.split(" and "))): steps for names, steps in choices}


@contextlib.contextmanager
def typed(command):
    """Runs the command during the block, and then waits for it to succeed."""
    with subprocess.Popen([programs.KEDGECTL, *shlex.split(command)[1:]], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, env=programs.environment()) as process:
        try:
            yield process
            check_equal(process.communicate(timeout=60)[0], process.returncode, 0)
        finally:
            process.kill()


def check_ends_with(cluster, key):
    wait_for("a healthy cluster", lambda: status(cluster.endpoints).get("healthy"))
    for member in cluster.members:
        check_equal(f"the keys of {member.name}", said(member, "get", "", "--prefix", "--keys-only").split(), [key])


def test_keep_the_history_that_has_a_quorum(cluster):
    command, = re.findall("`([^`]*)`", advice(cluster, cluster.members[0])["m3"])
    with typed(command):
        pass
    check_ends_with(cluster, "new")


def test_keep_the_history_that_has_no_quorum(cluster):
    survivor = cluster.members[2]
    force, *commands = re.findall("`([^`]*)`", advice(cluster, survivor)["m1 m2"])
    cluster.kill()
    survivor.flags = [*FAST, force]
    survivor.start()
    for command in commands:
        member, = (m for m in cluster.members if f" add {m.name} " in command)
        shutil.move(member.data, member.data + ".aside")
        with typed(command) as adding:
            printed = next(line for line in adding.stdout if line.startswith("ETCD_INITIAL_CLUSTER="))
            member.initial = shlex.split(printed)[0].split("=", 1)[1]
            member.state = "existing"
            member.start()
    check_ends_with(cluster, "old")
