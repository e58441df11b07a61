"""kedgectl as somebody who has to say who he is: passwords that are asked for, and tokens that the server has forgotten; at a
member of kedge and, where it has been built, of the official etcd. Etcdctl tells what is right."""

import re

import pytest

from harness.clients.terminal import Terminal
from harness.member import Member
from harness.programs import ETCDCTL, KEDGECTL, Running, environment, is_there, kedgectl, said
from harness.tally import check, check_equal, wait_for


def typed(member, answers, *arguments, program=KEDGECTL):
    """What somebody sees at a terminal who types these answers, each when he is asked; and the exit status."""
    terminal = Terminal(program, f"--endpoints={member.endpoint}", *arguments)
    for answer in answers:
        terminal.expect(": ")
        wait_for("a hidden input", lambda: not terminal.echoes())
        terminal.type(answer + "\n")
    status = terminal.wait()
    return re.sub(r"\x1b\[[0-9;]*m", "", terminal.read()).replace("\r\n", "\n"), status  # without colours


@pytest.fixture
def member(program):
    return Member("--bcrypt-cost=4", program=program).start()


@pytest.fixture
def with_root(member):
    said(member, "put", "k", "v")
    said(member, "user", "add", "root:root")
    said(member, "auth", "enable")


def test_a_password_is_asked_for_twice_and_not_shown(member):
    out, status = typed(member, ["secret", "secret"], "user", "add", "amy")
    check_equal("exit status", status, 0)
    check("Password of amy: " in out and "User amy created" in out, out)
    check("secret" not in out, out)
    out, status = typed(member, ["secret", "other"], "user", "passwd", "amy")
    check("different" in out and status == 128, out)
    if is_there(ETCDCTL):
        for answers, line in [(["a", "a"], ["user", "add", "%s"]), (["a", "b"], ["user", "add", "%s"]), (["b", "b"], ["user", "passwd", "%s"])]:
            seen = []
            for program, name in ((KEDGECTL, "ours"), (ETCDCTL, "their")):
                out, status = typed(member, answers, *[word.replace("%s", name) for word in line], program=program)
                seen.append((out.replace(name, "NAME").split("{", 1)[0], status))
            check_equal(line, *seen)


@pytest.mark.quick
def test_who_calls_is_told_by_flags_and_variables(member, with_root):
    out, status = typed(member, ["root"], "--user=root", "user", "list")
    check(status == 0 and out.startswith("Password: ") and "\nroot\n" in out, out)
    for flags, variables in [(["--user=root:root"], {}), (["--user=root", "--password=root"], {}), ([], {"ETCDCTL_USER": "root:root"}),
                             ([], {"ETCDCTL_USER": "root", "ETCDCTL_PASSWORD": "root"})]:  # fmt: skip
        result = kedgectl(*flags, "get", "k", endpoints=member.endpoint, env=environment(**variables))
        check_equal((flags, variables), result, (0, "k\nv\n", ""))
    check_equal("without a user, a script", kedgectl("get", "k", endpoints=member.endpoint).errors, "Error: etcdserver: user name is empty\n")
    out, _ = typed(member, [], "get", "k")
    check("user name is empty (authentication is enabled: pass --user " in out, f"without a user, at a terminal: {out}")


def test_a_server_that_forgot_the_token_gives_a_new_one(member, with_root):
    watch = Running(member, "--user=root:root", "watch", "w")
    shell = Running(member, "--user=root:root", "lease", "keep-alive", said(member, "--user=root:root", "lease", "grant", "5").split()[1])
    wait_for("both have a token", lambda: said(member, "--user=root:root", "put", "w", "before")
             and "before" in watch.text() and "keepalived" in shell.text())
    member.kill()
    renewals = shell.text().count("keepalived")
    member.start()
    wait_for("the watch", lambda: said(member, "--user=root:root", "put", "w", "restarted") and "PUT\nw\nrestarted" in watch.text())
    wait_for("a lease that is kept alive", lambda: shell.text().count("keepalived") >= renewals + 2)
