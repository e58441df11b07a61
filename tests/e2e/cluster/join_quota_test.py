"""A new member whose quota is too small does not stop the cluster's writes, however it gets its data."""

import os
import shutil

import pytest

from harness import programs
from harness.cluster import Cluster, put
from harness.programs import kedgectl, said
from harness.subjects.repair import corrupt, store
from harness.tally import check, check_equal, wait_for
from harness.writer import Writer

SMALL, LARGE = "--quota-backend-bytes=1000000", "--quota-backend-bytes=100000000"
REFUSAL = "refuses to join because its quota is too small: it is 1.0 MB"
RELIES = "relies on the other members' quota"
slow = pytest.mark.slow("it waits for many election timeouts")


def start(size, *flags, program=None):
    cluster = Cluster(size, LARGE, "--strict-reconfig-check=false", *flags, program=program).start()
    for i in range(4):
        put(cluster.members[0], b"big%d" % i, b"needle" + b"v" * 400000)
    return cluster


def writes(member):
    return Writer(lambda n: put(member, b"k%d" % n), pause=0.05)


def restart(member, *flags):
    member.stop()
    member.flags += flags
    member.begin()


def wait_for_status(member, text):
    wait_for(text, lambda: text in " ".join(kedgectl("status", endpoints=member.endpoint).out.split()), 120, 0.2)


def learners(member):
    return said(member, "member", "list").count(", true")


def test_the_waiting_operator_learns_why_and_a_restart_finishes_the_join(program):
    cluster = start(1, program=program)
    first, new = cluster.members[0], cluster.joining()
    new.program = programs.KEDGE
    with writes(first) as writer:
        command = programs.begin(programs.KEDGECTL, f"--endpoints={first.endpoint}", "member", "add", new.name, "--auto-promote",
                                 f"--peer-urls={new.peer_url}", "--timeout=100s", "--command-timeout=30s")
        wait_for("the learner", lambda: learners(first))
        restart(new, SMALL)
        check(any(REFUSAL in line and "--quota-backend-bytes" in line for line in iter(command.stderr.readline, "")), "no reason")
        wait_for("the reason in the log", lambda: "refuses to join" in new.output(100))
        new.kill()
        new.begin()
        wait_for_status(first, REFUSAL)
        writer.wait_for_more(5)
        check_equal("learners", learners(first), 1)
        restart(new, LARGE)
        check_equal("the exit status", programs.ended(command, 120).status, 0)


@pytest.mark.parametrize("promoted", [False, pytest.param(True, marks=slow)])
def test_a_second_voter_keeps_the_quorum_and_the_data(promoted):
    cluster = start(1)
    first, new = cluster.members[0], cluster.joining()
    cluster.change("add", new.name, f"--peer-urls={new.peer_url}", f"--learner={promoted}")
    restart(new, SMALL, "--max-request-bytes=1000", "--max-txn-ops=1")
    if promoted:
        wait_for_status(first, REFUSAL)
        cluster.change("promote", new.name)
    cluster.members.append(new.wait_ready())
    with writes(new) as writer:
        wait_for_status(first, RELIES)
        result = kedgectl("txn", endpoints=first.endpoint, stdin=f"\nput a {'v' * 2000}\nput b v\n\n\n")
        check_equal(f"a txn beyond the new member's limits: {result}", result.status, 0)
        writer.wait_for_more(5)
    cluster.same_hash()


@pytest.mark.slow("it writes 40 MB")
def test_a_learner_with_too_little_address_space():
    cluster = start(1)
    first, new = cluster.members[0], cluster.joining()
    cluster.change("add", new.name, f"--peer-urls={new.peer_url}", "--learner")
    restart(new, f"--backend-map-bytes={32 << 20}")
    wait_for("the learner", lambda: new.endpoint in said(first, "member", "list"))
    with Writer(lambda _: put(first, b"big", b"v" * 1000000), pause=0.1) as writer:
        writer.wait_for_more(40)
    wait_for_status(first, "raise --backend-map-bytes")
    restart(new, "--backend-map-bytes=0")
    cluster.change("promote", new.name)
    cluster.members.append(new)
    cluster.same_hash()


@slow
@pytest.mark.parametrize("lost", ["disk", "database"])
def test_a_member_that_repairs_itself(lost):
    cluster = start(3, "--self-heal=replace")
    cluster.same_hash()
    leader, member = cluster.leader(), cluster.followers()[0]
    member.stop()
    if lost == "disk":
        shutil.rmtree(member.data)
    else:
        corrupt(store(member), b"needle")
    with writes(leader) as writer:
        restart(member, SMALL)
        wait_for_status(leader, REFUSAL if lost == "disk" else RELIES)
        writer.wait_for_more(10)
        restart(member, LARGE)
        wait_for("three voters", lambda: learners(leader) == 0, pause=0.5)
    cluster.same_hash()


@slow
@pytest.mark.parametrize("how", ["recover", "restore", "majority"])
def test_members_that_join_a_restored_cluster(how):
    cluster = start(3)
    first, *others = cluster.members
    snapshot = os.path.join(first.folder, "snapshot.db")
    said(first, "snapshot", "save", snapshot)
    for member in cluster.members:
        member.stop()
    arguments = {"recover": ["recover"], "restore": ["restore", snapshot], "majority": ["restore", snapshot, "--require-majority"]}
    result = programs.kedgeutl(*arguments[how], first.config_flag())
    check_equal(f"the status of {result}", result.status, 0)
    first.begin()
    wait_for_status(first, others[0].name)
    for member in others:
        shutil.rmtree(member.data)
        restart(member, SMALL)
    for member in others:
        wait_for_status(first, f"{member.name} {RELIES if how == 'majority' else REFUSAL}")
    with writes(first) as writer:
        writer.wait_for_more(10)
    for member in others:
        restart(member, LARGE)
        member.wait_ready()
    wait_for("three voters", lambda: learners(first) == 0, pause=0.5)
    cluster.same_hash()
