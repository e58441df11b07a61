"""kedgectl member replace and member add --auto-promote, against kedge and against etcd.

The servers run without their own membership checks, which take five seconds for each change. So every refusal here is
kedgectl's. docs/guides/clustering.md runs both commands with the checks."""

import json
import shutil
import signal

import pytest

from harness import programs, tally
from harness.clients.metrics_page import Page
from harness.cluster import Cluster
from harness.tally import check, check_equal

pytestmark = pytest.mark.slow("it tests the client", sanitizer="thread")


def start(size, *flags, program=None):
    cluster = Cluster(size, "--strict-reconfig-check=false", *flags, program=program).start()
    programs.said(cluster.members[0], "put", "key", "value")
    return cluster


def ctl(cluster, *arguments):
    return programs.kedgectl("--command-timeout=30s", *arguments, endpoints=cluster.endpoints, timeout=120)


def begin(endpoints, *arguments):
    return programs.begin(programs.KEDGECTL, f"--endpoints={endpoints}", "--command-timeout=30s", "--timeout=100s", *arguments)


def members(cluster):
    """The members by their peer URL."""
    result = tally.wait_for("a member list", lambda: (r := ctl(cluster, "member", "list", "-w", "json")).status == 0 and r)
    return {m["peerURLs"][0]: m for m in json.loads(result.out)["members"]}


def change_directly(cluster, verb, member, is_done):
    """A change that times out can still happen, so the membership decides whether it has."""
    member_id = members(cluster)[member.peer_url]["ID"]
    tally.wait_for(verb, lambda: ctl(cluster, "member", verb, f"{member_id:x}").status == 0
                   or is_done(members(cluster).get(member.peer_url)))


def refused(cluster, text, *arguments):
    before = members(cluster)
    result = ctl(cluster, "member", *arguments)
    check(result.status != 0 and text in result.errors and result.out == "", f"{arguments}: {result}")
    check_equal("the members after a refusal", members(cluster), before)


def start_empty(cluster, member):
    shutil.rmtree(member.data, ignore_errors=True)
    member.initial, member.state = cluster.initial(), "existing"
    # etcd refuses to join if the peer that it asks has not applied the addition yet.
    for other in cluster.running():
        tally.wait_for("the learner on every member", lambda other=other: any(
            member.peer_url in line and "unstarted" in line
            for line in programs.said(other, "member", "list", "--consistency=s").splitlines()))
    member.begin()


def read_until(stream, text):
    seen = ""
    while text not in seen:
        line = stream.readline()
        check(line != "", f"no {text!r} in {seen!r}")
        seen += line
    return seen


@pytest.mark.quick
def test_bad_requests_change_nothing(program):
    cluster = start(3, program=program)
    first, _, third = cluster.members
    refused(cluster, "running and healthy", "replace", "m3")
    refused(cluster, "running and healthy", "replace", f"{members(cluster)[third.peer_url]['ID']:x}")
    refused(cluster, "no member has the name or ID m9", "replace", "m9")
    refused(cluster, "m1 already has", "replace", "m3", "--force", f"--peer-urls={first.peer_url}")
    refused(cluster, "URL", "replace", "m3", "--force", "--peer-urls=nonsense")
    refused(cluster, "has an invalid host", "replace", "m3", "--force", "--peer-urls=http://${HOST}:2380")
    refused(cluster, "needs one member name", "replace")
    refused(cluster, "member ID is not provided", "re")  # still short for remove
    refused(cluster, "already has the peer URLs", "add", "m4", "--auto-promote", f"--peer-urls={first.peer_url}")
    refused(cluster, "--timeout needs --auto-promote", "add", "m4", "--timeout=1s", "--peer-urls=http://127.0.0.1:1")


@pytest.mark.quick
def test_a_failed_member_is_replaced_across_interruptions(program):
    cluster = start(3, program=program)
    lost = cluster.followers()[0]
    old_id = members(cluster)[lost.peer_url]["ID"]
    lost.kill()
    refused(cluster, "too few members are healthy", "replace", cluster.running()[0].name, "--force")

    command = begin(cluster.endpoints, "member", "replace", lost.name)
    try:
        out = read_until(command.stdout, "ETCD_INITIAL_CLUSTER_STATE")
    finally:
        command.kill()
    check(f"{old_id:x} removed from" in out and f'ETCD_NAME="{lost.name}"' in out, out)
    flags = next((line.split() for line in out.splitlines() if line.startswith("  --")), ["", ""])
    check_equal("the printed state", flags[0], "--initial-cluster-state=existing")
    check_equal("the printed members", set(flags[1].removeprefix("--initial-cluster=").split(",")), set(cluster.initial().split(",")))
    errors = programs.ended(command).errors
    check(f"kedgectl member replace {lost.name} --peer-urls={lost.peer_url}\n" in errors, errors)
    learner = members(cluster)[lost.peer_url]
    check(learner["isLearner"] and learner["ID"] != old_id, learner)

    refused(cluster, "timed out waiting for the learner to start", "replace", lost.name, "--timeout=1ms", "-w", "json")
    command = begin(cluster.endpoints, "member", "replace", lost.name, "-w", "json")
    read_until(command.stderr, "Waiting for the learner")
    start_empty(cluster, lost)
    result = programs.ended(command, 120)
    check_equal(f"the exit status of {result}", result.status, 0)
    member = json.loads(result.out)["member"]
    check_equal("the new member", (member["ID"], member["name"], member.get("isLearner")), (learner["ID"], lost.name, None))
    check_equal("its data", programs.said(lost.wait_ready(), "get", "key", "--print-value-only"), "value\n")


def test_a_run_that_only_removed_the_member_continues_with_its_peer_urls():
    cluster = start(3)
    lost = cluster.followers()[0]
    lost.kill()
    change_directly(cluster, "remove", lost, lambda member: member is None)
    refused(cluster, "add --peer-urls", "replace", lost.name)
    result = ctl(cluster, "member", "replace", lost.name, f"--peer-urls={lost.peer_url}", "--no-wait", "-w", "json")
    check(result.status == 0 and json.loads(result.out)["member"]["isLearner"], result)

    mistyped = begin(cluster.endpoints, "member", "replace", "typo")
    read_until(mistyped.stderr, "Waiting for the learner")
    start_empty(cluster, lost)
    result = programs.ended(mistyped, 120)
    check(result.status == 1 and f"has started as {lost.name}, not as typo" in result.errors, result)
    check(members(cluster)[lost.peer_url]["isLearner"], "a learner of another name was promoted")
    result = ctl(cluster, "member", "replace", lost.name)
    check(result.status == 0 and "promoted in" in result.out, result)
    lost.wait_ready()


def test_force_replaces_the_leader_through_its_own_endpoint_and_another_client_may_promote():
    cluster = start(2, "--self-heal=off")  # or the removed member may rejoin before the test can act
    leader = cluster.leader()
    command = begin(leader.endpoint, "member", "replace", leader.name, "--force")
    read_until(command.stderr, "Waiting for the learner")
    command.send_signal(signal.SIGSTOP)
    try:
        leader.process.wait(60)
        start_empty(cluster, leader)
        change_directly(cluster, "promote", leader, lambda member: "isLearner" not in member)
    finally:
        command.send_signal(signal.SIGCONT)
    result = programs.ended(command, 120)
    check(result.status == 0 and "promoted in" in result.out, result)


def test_a_planned_replacement_is_no_repair():
    cluster = start(3)
    member = next(each for each in cluster.members if each is not cluster.leader())
    member.kill()
    tally.wait_for("the replacement", lambda: ctl(cluster, "member", "replace", member.name, "--no-wait", "--force").status == 0, pause=0.5)
    member.begin()
    result = ctl(cluster, "member", "replace", member.name)
    check_equal(f"the promotion: {result}", result.status, 0)
    member.wait_ready()
    tally.wait_for("its record", lambda: Page(member).value("kedge_repairs_total", kind="replace", outcome="finished") == 1, pause=0.2)
    check_equal("the time that MemberRepaired reads", Page(member).value("kedge_repair_last_timestamp_seconds"), 0)
    check("repaired in the last" not in ctl(cluster, "status").out, "status reports a repair")


@pytest.mark.quick
def test_auto_promote_adds_a_voter():
    cluster = start(1)
    refused(cluster, "only voting member", "replace", "m1", "--force")
    new = cluster.joining()
    command = begin(cluster.endpoints, "member", "add", new.name, "--auto-promote", f"--peer-urls={new.peer_url}")
    cluster.members.append(new)
    check("added as learner" in read_until(command.stdout, "ETCD_INITIAL_CLUSTER_STATE"), "it was added as a voter")
    new.begin()
    result = programs.ended(command, 120)
    check_equal(f"the exit status of {result}", result.status, 0)
    check_equal("learners", [m.get("isLearner") for m in members(cluster).values()], [None, None])


def test_auto_promote_works_with_authentication():
    """A learner that starts from a snapshot has not seen the command log in, and cannot issue a token itself."""
    cluster = start(1, "--snapshot-count=3", "--snapshot-catchup-entries=1")
    first = cluster.members[0]
    for arguments in (("user", "add", "root:secret"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
        programs.said(first, *arguments)
    new = cluster.joining()
    command = begin(first.endpoint, "--user=root:secret", "member", "add", new.name, "--auto-promote", f"--peer-urls={new.peer_url}")
    cluster.members.append(new)
    read_until(command.stderr, "Waiting for the learner")
    for _ in range(6):
        programs.said(first, "--user=root:secret", "put", "key", "value")
    new.begin()
    result = programs.ended(command, 120)
    check(result.status == 0 and "promoted in" in result.out, result)
