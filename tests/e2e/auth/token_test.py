"""Signed tokens (--auth-token=jwt): one that a member has made is good at a member of the official etcd with the same keys,
and the other way round."""

import os
import subprocess

import pytest

from harness import programs, tally
from harness.clients.gateway import call, token_of
from harness.member import Member
from harness.subjects.users import run_commands

pytestmark = [pytest.mark.exposed, pytest.mark.etcd]

KEYS = {
    "rsa": "genpkey -algorithm RSA -pkeyopt rsa_keygen_bits:2048",
    "ec": "genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-384",
    "ed": "genpkey -algorithm ED25519",
}
METHODS = [("RS256", "rsa"), ("PS512", "rsa"), ("ES384", "ec"), ("EdDSA", "ed"), ("HS256", "rsa")]
USERS = ["user add root:r", "user grant-role root root", "user add alice:a", "role add r",
         "role grant-permission r readwrite k", "user grant-role alice r", "auth enable"]  # fmt: skip


@pytest.mark.slow("it takes too much CPU time for CI", sanitizer="any")
@pytest.mark.parametrize("method, name", METHODS)
def test_tokens_are_good_at_both(method, name, folder):
    subprocess.run(["openssl", *KEYS[name].split(), "-out", os.path.join(folder, name)], check=True, capture_output=True)
    option = f"--auth-token=jwt,sign-method={method},priv-key={folder}/{name},ttl=1m"
    members = [Member(option, "--bcrypt-cost=4", program=program) for program in (programs.KEDGE, programs.ETCD)]
    for member in members:
        run_commands(member.start(), USERS)
    tokens = [token_of(member, "alice", "a") for member in members]
    for member in members:
        for token in tokens + ["Bearer " + tokens[0]]:
            status, answer = call(member, "kv/put", {"key": "aw==", "value": "aw=="}, token)
            tally.equal(f"{option[:40]} {member.program}", (status, next(iter(answer), None)), (200, "header"))
        refused = [call(member, "kv/put", {"key": "eA==", "value": "aw=="}, token)]
        refused.append(call(member, "kv/range", {"key": "aw=="}, token[:-8] + "AAAAAAAA"))
        refused.append(call(member, "kv/range", {"key": "aw=="}))
        wanted = [(403, "etcdserver: permission denied"), (401, "etcdserver: invalid auth token"),
                  (400, "etcdserver: user name is empty")]  # fmt: skip
        tally.equal(f"refusals of {member.program}", refused, wanted)
        # who changes users makes all tokens old
        added = programs.run(programs.ETCDCTL, f"--endpoints={member.endpoint}", "--user=root:r", "--dial-timeout=30s",
                             "--command-timeout=30s", "role", "add", "new")  # fmt: skip
        tally.equal(f"role add at {member.program}", added.status, 0)
        tally.equal(f"an old token at {member.program}", call(member, "kv/range", {"key": "aw=="}, tokens[0]),
                    (400, "etcdserver: revision of auth store is old"))  # fmt: skip
