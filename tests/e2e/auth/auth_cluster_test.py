"""Users in a cluster: what one member has decided holds at the others from that moment on. And users whom the common
name of a certificate tells."""

import ssl
import tempfile

import pytest

from harness import certificates, programs, tally
from harness.clients.gateway import b64, call, token_of
from harness.member import Member
from harness.subjects.users import USERS, run_commands

pytestmark = [pytest.mark.exposed, pytest.mark.flags("--bcrypt-cost=4")]

ROUNDS = 15
DENIED = (403, "etcdserver: permission denied")
DENIED_AT_A_LOCK = (500, "etcdserver: permission denied")  # locks are clients of their own: the code goes


def say(member, *arguments):
    result = programs.run(programs.ETCDCTL, f"--endpoints={member.scheme}://{member.endpoint}", *arguments)
    return result.out + "".join(line for line in result.errors.splitlines(True) if not line.startswith("{"))


@pytest.fixture
def members(cluster):
    run_commands(cluster.members[0], USERS)
    return cluster.members


def test_tokens_hold_everywhere_at_once(members):
    root = token_of(members[0], "root", "r")
    for i in range(ROUNDS):
        at, other = members[i % 3], members[(i + 1) % 3]
        token = token_of(at, "alice", "a")
        tally.equal("a new token", call(other, "kv/put", {"key": b64("/a/1"), "value": b64("x")}, token)[0], 200)
        grant = {"name": "r", "perm": {"key": b64("/b"), "permType": "READ"}}
        call(at, "auth/role/grant", grant, root)
        tally.equal("a new permission", call(other, "kv/range", {"key": b64("/b")}, token)[0], 200)
        call(at, "auth/role/revoke", {"role": "r", "key": b64("/b")}, root)
        tally.equal("a revoked one", call(other, "kv/range", {"key": b64("/b")}, token), DENIED)
    call(members[0], "auth/user/changepw", {"name": "alice", "password": "b"}, root)
    answer = call(members[1], "kv/put", {"key": b64("/a/1"), "value": b64("x")}, token)
    refusals = [(401, "etcdserver: invalid auth token"), (400, "etcdserver: revision of auth store is old")]  # or it hears later
    tally.expect("a token of the old password", answer in refusals, answer)
    changes_are_told(members)


def changes_are_told(members):
    call(members[0], "auth/authenticate", {"name": "mallory", "password": "x"})
    for member in members:
        tally.wait(f"{member.name} tells them", lambda member=member: "changed a password of a user" in member.output(1000))
        for words in ("added a user", "created a role", "granted a role to a user", "granted/updated a permission to a user",
                      "revoked a permission on range", "enabled authentication"):  # fmt: skip
            tally.expect(words, words in member.output(1000))
    failure = next(line for line in members[0].output(1000).splitlines() if "invalid authentication was requested" in line)
    tally.expect(failure, '"user":"mallory"' in failure and "127.0.0.1:" in failure)


def test_locks_are_their_keys(members):
    token = token_of(members[1], "alice", "a")
    status, answer = call(members[1], "lock/lock", {"name": b64("/a/lock")}, token)
    tally.equal("a lock of one's own", status, 200)
    tally.equal("its end", call(members[2], "lock/unlock", {"key": answer["key"]}, token)[0], 200)
    tally.equal("somebody else's", call(members[1], "lock/lock", {"name": b64("/x/lock")}, token), DENIED_AT_A_LOCK)
    tally.equal("nobody's", call(members[1], "lock/lock", {"name": b64("/a/lock")})[0], 500)
    campaign = {"name": b64("/x/e"), "value": b64("me")}
    tally.equal("an election", call(members[1], "election/campaign", campaign, token), DENIED_AT_A_LOCK)


def answers_by_certificate(program):
    folder = tempfile.mkdtemp()
    authority = certificates.Authority(folder)
    for name in ("server", "root", "alice", "nobody"):
        authority.sign(name)
    member = Member(*certificates.server_flags(authority), "--bcrypt-cost=4", program=program, scheme="https")
    member.start()
    answers = []
    for name, line in [("root", line) for line in USERS] + [
        ("alice", "put /a/1 x"), ("alice", "get /a/1"), ("alice", "put /b x"), ("nobody", "get /a/1"),
        ("alice", "user list"), ("root", "get /b"), ("alice", "--user=root:r put /b x"),
        ("nobody", "--user=alice:wrong get /a/1"), ("nobody", "member list --hex=false -w simple"),
    ]:  # fmt: skip
        flags = certificates.client_flags(authority, name)
        answers.append(say(member, *flags, *line.split()))
    answers[-1] = answers[-1].split(",")[1:3]
    context = ssl.create_default_context(cafile=authority.certificate)
    context.load_cert_chain(*authority.pair("alice"))
    answers.append(call(member, "kv/range", {"key": b64("/a/1")}, context=context))
    return answers


@pytest.mark.slow("it takes too much CPU time for CI", sanitizer="any")
@pytest.mark.etcd
def test_certificates_name_users():
    for mine, theirs in zip(answers_by_certificate(programs.KEDGE), answers_by_certificate(programs.ETCD)):
        tally.equal("by certificates", mine, theirs)
