"""Users, roles and permissions: what is allowed and what is refused, with which words. Each command line is said to an
official etcd too, where it has been built, and must be answered alike."""

import re
import subprocess

import pytest

from harness import programs, tally
from harness.clients.gateway import post
from harness.member import Member

pytestmark = [pytest.mark.exposed, pytest.mark.etcd]

ROOT = "--user=root:r"
ALICE, BOB, EVE = "--user=alice:a", "--user=bob:b", "--user=eve:e"

# Users who may read, write or both, keys and ranges of them.
SETUP = """
auth status
auth enable
user add root:r
user grant-role root root
role add reader
role add writer
role add both
role add empty
role add reader
role grant-permission reader read /r/ --prefix
role grant-permission writer write /w/ --prefix
role grant-permission both readwrite /b/a /b/m
role grant-permission both readwrite /b/m /b/z
role grant-permission both read /p
role grant-permission both read z a
role grant-permission nobody read a
role get both
role get reader
role list
user add alice:a
user add bob:b
user add eve:e
user add alice:a
user add none --no-password
user grant-role alice reader
user grant-role alice both
user grant-role bob writer
user grant-role bob nothing
user grant-role nobody reader
user get alice
user get nobody
user list
put /r/1 one
put /w/1 one
put /b/b one
put /other one
auth enable
auth enable
""".strip().split("\n")

# {} is a lease that root has made; /b/ is alice's to write and to read, /r/ only to read.
LEASES = [
    (ROOT, "put /b/l 1 --lease={}"), (ALICE, "lease timetolive {}"), (ALICE, "lease timetolive {} --keys"),
    (BOB, "lease timetolive {} --keys"), (BOB, "lease timetolive {}"), (ALICE, "lease keep-alive {} --once"),
    (BOB, "lease keep-alive {} --once"), (EVE, "lease keep-alive {} --once"), (BOB, "put /w/l 1 --lease={}"),
    (ALICE, "put /b/l2 1 --lease={}"), (BOB, "lease revoke {}"), (ROOT, "put /r/l 1 --lease={}"),
    (ALICE, "lease timetolive {} --keys"), (ALICE, "lease keep-alive {} --once"), (ALICE, "lease revoke {}"),
    (ALICE, "put /b/l3 1 --lease={}"), (ALICE, "lease list"), (BOB, "lease list"), (ROOT, "lease keep-alive {} --once"),
    (ROOT, "lease revoke {}"), (ALICE, "lease timetolive {} --keys"), (ALICE, "lease keep-alive {} --once"),
    (ALICE, "lease revoke {}"),
]  # fmt: skip

JUDGED = [
    # who, what
    ([], "get /r/1"), ([], "put /r/1 x"), ([], "del /r/1"), ([], "user list"), ([], "auth status"), ([], "member list"),
    ([], "compaction 2"), ([], "alarm list"), ([], "alarm disarm"), ([], "lease grant 100"), ([], "lease list"),
    ([], "auth disable"), ([], "auth enable"), ([], "role get reader"), ([], "user get alice"), ([], "move-leader 1"),
    ([ALICE], "get /r/1"), ([ALICE], "get /r/ --prefix"), ([ALICE], "get /r/ --prefix --consistency=s"), ([ALICE], "get /r"),
    ([ALICE], "get / --prefix"), ([ALICE], "get /b/a /b/z"), ([ALICE], "get /b/a /b/zz"), ([ALICE], "get /b/b /b/a"),
    ([ALICE], "watch /p --from-key"), ([ALICE], "watch /p /q"), ([], "watch /p"), ([ALICE], "get /p"), ([ALICE], "get /p /q"), ([ALICE], "get /p --from-key"), ([ALICE], "put /r/1 x"),
    ([ALICE], "put /b/c x --prev-kv"), ([ALICE], "del /b/ --prefix"), ([ALICE], "del /b/a /b/z"), ([ALICE], "del /r/1"),
    ([ALICE], "user get alice"), ([ALICE], "user get bob"), ([ALICE], "role get reader"), ([ALICE], "role get writer"),
    ([ALICE], "user list"), ([ALICE], "role list"), ([ALICE], "user add x:x"), ([ALICE], "auth disable"),
    ([ALICE], "compaction 2"), ([ALICE], "alarm list"), ([ALICE], "alarm disarm"), ([ALICE], "member list -w simple --hex=false"),
    ([ALICE], "member add x --peer-urls=http://127.0.0.1:1"), ([ALICE], "member remove 1"), ([ALICE], "defrag"),
    ([ALICE], "lease list"), ([ALICE], "member promote 1"), ([ALICE], "member update 1 --peer-urls=http://127.0.0.1:1"),
    ([BOB], "get /w/1"), ([BOB], "put /w/1 x"), ([BOB], "put /w/1 x --prev-kv"), ([BOB], "del /w/1 --prev-kv"),
    ([BOB], "del /w/1"), ([BOB], "put /w x"), ([EVE], "get /r/1"), ([EVE], "put /r/1 x"), ([EVE], "lease list"),
    (["--user=alice:wrong"], "get /r/1"), (["--user=nobody:a"], "get /r/1"), (["--user=none:"], "get /r/1"),
    (["--user=none:a"], "get /r/1"), (["--user=alice:"], "get /r/1"),
    ([ROOT], "get / --prefix"), ([ROOT], "put /x y"), ([ROOT], "user delete root"), ([ROOT], "role delete root"),
    ([ROOT], "user revoke-role root root"), ([ROOT], "user revoke-role alice writer"), ([ROOT], "role revoke-permission both /x"),
    ([ROOT], "role add root"), ([ROOT], "role get root"), ([ROOT], "role get nothing"), ([ROOT], "alarm list"),
    ([ROOT], "role revoke-permission both /b/a /b/m"), ([ALICE], "get /b/b"), ([ALICE], "get /b/n"),
    ([ROOT], "role delete both"), ([ROOT], "user get alice"), ([ALICE], "get /b/n"), ([ROOT], "user revoke-role alice reader"),
    ([ALICE], "get /r/1"), ([ROOT], "user passwd alice --interactive=false", "new\n"), ([ALICE], "get /r/1"),
    (["--user=alice:new"], "get /r/1"), ([ROOT], "user delete alice"), (["--user=alice:new"], "get /r/1"),
    ([ROOT], "auth disable"), ([], "get /x"), ([ROOT], "get /x"), ([], "auth status"), ([], "auth disable"),
]  # fmt: skip

TXNS = [
    (ALICE, 'mod("/r/1") > "0"\n\nget /r/1\n\nget /r/1\n\n'), (ALICE, 'mod("/w/1") > "0"\n\nget /r/1\n\nget /r/1\n\n'),
    (ALICE, 'mod("/r/1") > "0"\n\nget /r/1\n\nget /w/1\n\n'), (ALICE, 'mod("/r/1") > "0"\n\nput /b/d x\n\nput /r/1 x\n\n'),
    (ALICE, 'mod("/r/1") > "0"\n\nput /b/d x\n\ndel /b/d\n\n'), (BOB, '\nput /w/2 x\n\n\n'), (EVE, '\nget /w/2 x\n\n\n'),
]  # fmt: skip


def say(member, flags, line, typed=None):
    arguments = [*flags, f"--endpoints={member.endpoint}", *line.split()]
    result = programs.run(programs.ETCDCTL, *arguments, stdin=typed)
    # what the client logs beside its answer has times and ports in it; members have numbers of their own
    errors = "".join(word for word in result.errors.splitlines(True) if not word.startswith("{"))
    return result.status, re.sub(r"127.0.0.1:\d+|\b[0-9a-f]{14,20}\b|took [0-9.]+.?s", "…", result.out + errors)


def prepare(members):
    for line in SETUP:
        answers = [say(member, [], line) for member in members]
        tally.equal(line, answers[0], answers[-1])


def answers_are_etcds(members):
    for who, typed in TXNS:
        answers = [say(member, [who], "txn", typed) for member in members]
        tally.equal(f"{who} {typed!r}", answers[0], answers[-1])
    for who, line, *typed in JUDGED:
        answers = [say(member, who, line, *typed) for member in members]
        tally.equal(f"{who} {line}", answers[0], answers[-1])


def in_order(match):
    """An etcd tells a lease's keys in any order. The time that is left goes."""
    return " ".join(sorted(match[0].split())) if match[0].startswith("/") else ""


def leases_are_their_keys(members):
    leases = [re.search("[0-9a-f]{16}", programs.run(programs.ETCDCTL, ROOT, f"--endpoints={member.endpoint}",
                                                     "lease", "grant", "500").out)[0] for member in members]  # fmt: skip
    for who, line in LEASES:
        answers = [re.sub(r"remaining\([0-9]+s\)|(?<=keys\(\[).*(?=\]\))", in_order, str(say(member, [who], line.format(lease))))
                   for member, lease in zip(members, leases)]  # fmt: skip
        tally.equal(f"{who} {line}", answers[0], answers[-1])


def watched(member, who, *arguments):
    command = [programs.ETCDCTL, who, f"--endpoints={member.endpoint}", "watch", *arguments]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def a_watch_ends_with_its_permission(member):
    kept, ended = watched(member, ALICE, "/r/1", "--rev=1"), watched(member, ALICE, "/b/b", "--rev=1")
    tally.equal("both see what was put", ["PUT\n", "PUT\n"], [watch.stdout.readline() for watch in (kept, ended)])
    say(member, [ROOT], "role revoke-permission both /b/a /b/m")
    text, _ = ended.communicate(timeout=20)
    tally.expect(f"why the watch ended: {text}", "canceled by the server" in text)
    say(member, [ROOT], "put /b/b one")
    say(member, [ROOT], "put /r/1 one")
    tally.equal("the other watch goes on", "".join(kept.stdout.readline() for _ in range(5)), "/r/1\none\nPUT\n/r/1\none\n")
    kept.kill()
    kept.communicate()
    say(member, [ROOT], "role grant-permission both readwrite /b/a /b/m")


def large_anonymous_writes(members):
    """kedge refuses them before Raft, and etcd when it applies them. The other reasons for a refusal must still come first."""

    def compare(size, error):
        answers = [say(member, [], "put big", "v" * size) for member in members]
        tally.expect(f"{size} bytes: {answers}", answers[0] == answers[1] and error in answers[0][1])

    def raft_index():
        return int(re.search(r'"RaftIndex" : (\d+)', say(members[0], [ROOT], "endpoint status -w fields")[1])[1])

    before = raft_index()
    compare(2000, "user name is empty")
    tally.equal("new entries besides the login of the second status call", raft_index() - before - 1, 0)
    compare((3 << 19) - 16, "request is too large")  # the request is within the limit, but its entry is not
    for member in members:
        token = post(member, "auth/authenticate", {"name": "root", "password": "r"})["token"]
        post(member, "maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": 1}, token=token)
    compare(2000, "database space exceeded")
    for member in members:
        say(member, [ROOT], "alarm disarm")


@pytest.mark.slow("it takes too much CPU time for CI")
def test_kedge_decides_as_etcd_does():
    members = [Member("--bcrypt-cost=4", program=program).start() for program in (programs.KEDGE, programs.ETCD)]
    prepare(members)
    leases_are_their_keys(members)
    a_watch_ends_with_its_permission(members[0])
    say(members[1], [ROOT], "role revoke-permission both /b/a /b/m")
    say(members[1], [ROOT], "role grant-permission both readwrite /b/a /b/m")
    large_anonymous_writes(members)
    answers_are_etcds(members)
    tally.expect("the server runs", members[0].running())
