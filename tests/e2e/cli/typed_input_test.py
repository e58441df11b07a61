"""What operators type and paste: member names, environment variables, printed commands, and commands on a terminal."""

import concurrent.futures
import os
import re
import subprocess

import pytest

from harness import certificates, programs
from harness.clients.terminal import Terminal
from harness.cluster import Cluster, Stubs, pb, stubs
from harness.member import Member
from harness.ports import free_port
from harness.programs import KEDGECTL, ctl, kedgectl, said
from harness.tally import check, check_equal, wait_for


def ids(member):
    """By peer URL."""
    rows = [line.split(", ") for line in said(member, "member", "list").splitlines()]
    return {row[3]: row[0] for row in rows}


def refused(result, status, text):
    check(result.status == status and text in result.errors, f"expected status {status} and {text!r}, got {result}")


def shell_words(line):
    return subprocess.run(["sh", "-c", f"printf '%s\\n' {line}"], capture_output=True, text=True, check=True).stdout.splitlines()


def add_learner(cluster, name):
    """Starts it under this name, whatever the other members are called."""
    first, learner = cluster.members[0], Member(*cluster.flags, name=name)
    settings = cluster.change("add", name, "--learner", f"--peer-urls={learner.peer_url}")
    learner.initial, learner.state = re.search('ETCD_INITIAL_CLUSTER="(.*)"', settings)[1], "existing"
    cluster.members.append(learner)
    learner.begin()
    wait_for("the learner's name", lambda: f"{name}, {learner.peer_url}" in said(first, "member", "list"))
    return learner


def test_member_commands_take_names():
    cluster = Cluster(1, "--strict-reconfig-check=false")
    first = cluster.start().members[0]
    for name in ("m2", "abc"):  # the second is a valid ID too
        other = add_learner(cluster, name)
        identity = ids(first)[other.peer_url]
        check(identity in cluster.change("promote", name), f"{name} was not promoted")
        check(identity in cluster.change("update", name, f"--peer-urls={other.peer_url}"), f"{name} was not updated")
        for target, leader in ((name, other), (first.name, first)):
            moved = kedgectl("move-leader", target, endpoints=f"{first.endpoint},{other.endpoint}")
            check(moved.status == 0 and cluster.leader() is leader, f"move-leader {target}: {moved}")
        check(identity in said(first, "member", "remove", name), f"{name} was not removed")
        check_equal("the members", list(ids(first)), [first.peer_url])
        other.process.may_exit(0)  # once it learns of its removal
        cluster.members.pop().close()


@pytest.mark.quick
def test_a_word_that_selects_no_single_member_changes_nothing():
    cluster = Cluster(1, "--strict-reconfig-check=false", "--max-learners=3")
    first = cluster.start().members[0]
    twin = add_learner(cluster, "twin")
    twin.stop()
    twin.name = first.name
    twin.begin()
    wait_for("the second m1", lambda: said(first, "member", "list").count(", m1, ") == 2)
    cluster.change("add", "later", "--learner", f"--peer-urls=http://127.0.0.1:{free_port()}")
    before = ids(first)
    for command in (["member", "remove"], ["member", "promote"], ["member", "update", "--peer-urls=http://127.0.0.1:1"], ["move-leader"]):
        result = ctl(first, *command, first.name)
        refused(result, 128, before[first.peer_url])
        refused(result, 128, before[twin.peer_url])
        for word in ("", "later"):  # a member that has not started has the empty name
            refused(ctl(first, *command, word), 128, f'strconv.ParseUint: parsing "{word}": invalid syntax')
        refused(ctl(first, *command, "1234"), 1, "Error: etcdserver: ")
    check_equal("the members", ids(first), before)


@pytest.mark.quick
def test_an_id_wins_over_the_same_name():
    cluster = Cluster(1, "--strict-reconfig-check=false", "--max-learners=2")
    first = cluster.start().members[0]
    named = add_learner(cluster, "m2")
    url = f"http://127.0.0.1:{free_port()}"
    cluster.change("add", "later", "--learner", f"--peer-urls={url}")
    named.stop()
    named.name = ids(first)[url]
    named.begin()
    wait_for("the new name", lambda: f"{named.name}, {named.peer_url}" in said(first, "member", "list"))
    said(first, "member", "remove", named.name)
    check_equal("the members", set(ids(first)), {first.peer_url, named.peer_url})


@pytest.mark.flags("--strict-reconfig-check=false")
@pytest.mark.quick
def test_printed_commands_survive_a_shell(member):
    odd, url = "it's $HOME; `id`", f"http://[::1]:{free_port()}"
    settings = said(member, "member", "add", odd, "--learner", f"--peer-urls={url}")
    check_equal("the name", shell_words(re.search("^ETCD_NAME=(.*)", settings, re.MULTILINE)[1]), [odd])
    result = ctl(member, "member", "replace", odd, "--no-wait")
    check_equal("the command", shell_words(re.search("^    (kedgectl .*)", result.errors, re.MULTILINE)[1]),
                ["kedgectl", "member", "replace", odd, f"--peer-urls={url}"])  # fmt: skip
    check(f"{odd}={url}" in shell_words(re.search("^  (--initial-cluster-state.*)", result.out, re.MULTILINE)[1])[1], result.out)
    said(member, "member", "remove", ids(member)[url])
    said(member, "put", f"{odd}/key", "v")
    errors = ctl(member, "check", "datascale", f"--prefix={odd}").errors
    check_equal("the command", shell_words(re.search("Delete with (.*) first", errors)[1]), ["kedgectl", "del", "--prefix", odd])


@pytest.mark.quick
def test_the_empty_prefix_has_the_history_of_all_keys(member):
    for key in ("\x01first", "zlast"):
        said(member, "put", key, "v")
    history = said(member, "history", "", "--prefix")
    check("first" in history and "zlast" in history, history)


@pytest.mark.quick
def test_a_misspelled_variable_gets_a_suggestion(member):
    errors = ctl(member, "get", "k", env=programs.environment(ETCDCTL_ENDPOINT="secret")).errors
    check("did you mean ETCDCTL_ENDPOINTS?" in errors and "secret" not in errors, errors)


@pytest.mark.quick
def test_an_interactive_watch_runs_its_command_while_it_waits_for_input(member):
    said(member, "put", "watched", "v")
    terminal = Terminal(KEDGECTL, f"--endpoints={member.endpoint}", "watch", "-i")
    terminal.type("watch watched --rev 1 -- env\n")
    terminal.expect('ETCD_WATCH_KEY="watched"', 25)
    terminal.type("watch watched --rev 1 -- false\n")
    check_equal("the exit after a command has failed", terminal.wait(25), 1)


def start_with_authentication(directory):
    """Returns the member, and the flags for root's certificate."""
    authority = certificates.Authority(directory)
    for name in ("server", "root"):
        authority.sign(name)
    identity = certificates.client_flags(authority, "root")
    member = Member("--bcrypt-cost=4", *certificates.server_flags(authority), scheme="https").start()
    for command in ("user add root:secret", "user grant-role root root", "auth enable"):
        said(member, *identity, *command.split())
    return member, identity


def change_roles(member, identity):
    """Makes fewer changes than kedgectl makes attempts, so that no put can run out of them."""
    with Stubs(member, identity) as s:
        auth = stubs.AuthStub(s.channel)
        for _ in range(45):
            auth.RoleAdd(pb.AuthRoleAddRequest(name="passing"), timeout=60)
            auth.RoleDelete(pb.AuthRoleDeleteRequest(role="passing"), timeout=60)


def test_a_write_is_repeated_while_roles_change(directory):
    """The certificate names the user, so there is no token to renew."""
    member, identity = start_with_authentication(directory)
    puts = 0
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for _ in range(2):
            changes = pool.submit(change_roles, member, identity)
            while not changes.done():
                said(member, *identity, "--command-timeout=60s", "put", "contended", "v")
                puts += 1
            changes.result()
    check(f'"version":{puts},' in said(member, *identity, "get", "contended", "-w", "json"), "a put was not applied exactly once")


@pytest.mark.quick
def test_kedgeutl_reads_the_variables_of_kedgectl(directory):
    member, identity = start_with_authentication(directory)
    snapshot = os.path.join(directory, "snapshot.db")
    said(member, *identity, "snapshot", "save", snapshot)
    said(member, *identity, "put", "new-key", "v")
    variables = {f"ETCDCTL_{name[2:].upper()}": path for name, path in (flag.split("=") for flag in identity)}
    endpoints = f"https://127.0.0.1:{free_port()},https://{member.endpoint}"  # the first member is down

    def diff(*flags, **more):
        return programs.kedgeutl("diff", snapshot, endpoints, *flags, env=programs.environment(**variables | more))

    for result in (diff(), diff(ETCDCTL_WRITE_OUT="table"), diff(*identity, ETCDCTL_CACERT="/missing")):
        check(result.status == 0 and "new-key" in result.out, result)
    refused(diff(ETCDCTL_USER="root:wrong"), 2, "authentication failed")
