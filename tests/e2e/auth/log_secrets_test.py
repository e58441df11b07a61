"""No password, password hash or token reaches a log, even at debug level and when every request counts as slow."""

import json
import os
import urllib.error
import urllib.request

import pytest

from harness import programs
from harness.clients.gateway import b64
from harness.clients.websocket import Websocket
from harness.member import Member
from harness.ports import free_port
from harness.subjects.users import token_flag
from harness.tally import check, wait_for

pytestmark = [pytest.mark.quick, pytest.mark.exposed]

PASSWORD = "hunter-two"
HASH = "$2a$04$" + "h" * 53


def call(member, path, body, token=""):
    data = body if isinstance(body, bytes) else json.dumps(body).encode()
    request = urllib.request.Request(f"http://{member.endpoint}/{path}", data, {"Authorization": token} if token else {})
    try:
        with urllib.request.urlopen(request, timeout=60) as response:
            return json.load(response)
    except urllib.error.HTTPError:
        return None


def use_secrets(member):
    """Returns the secrets that it sent or received."""
    root = {"name": "root", "password": PASSWORD}
    call(member, "v3/auth/user/add", root)
    call(member, "v3/auth/user/grant", {"user": "root", "role": "root"})
    call(member, "v3/auth/enable", {})
    token = call(member, "v3/auth/authenticate", root)["token"]
    call(member, "v3/auth/authenticate", {"name": "root", "password": PASSWORD + "?"})
    call(member, "v3/auth/authenticate", json.dumps(root).encode()[:-1])
    for shown in (token, "Bearer " + token, token + "x"):
        call(member, "v3/kv/put", {"key": b64("k")}, shown)
        call(member, "v3/auth/user/add", {"name": "other", "password": PASSWORD}, shown)
        call(member, "v3/auth/user/changepw", {"name": "other", "hashedPassword": b64(HASH)}, shown)
        call(member, "v3/nothing", {}, shown)
    page = Websocket(member, "watch", "Bearer", token)
    page.send({"create_request": {"key": b64("k")}})
    page.receive()
    page.close()
    check(programs.kedgectl(f"--user=root:{PASSWORD}", "get", "k", endpoints=member.endpoint).status == 0, "kedgectl failed")
    return [PASSWORD, "$2a$", b64(HASH), token[:16] if len(token) < 40 else token.split(".")[2]]


@pytest.mark.parametrize("kind", ["simple", "jwt"])
def test_a_members_logs(kind, directory):
    audit = os.path.join(directory, "audit")
    with Member(token_flag(kind), "--bcrypt-cost=4", "--log-level=debug", "--warning-apply-duration=1ns",
                "--warning-unary-request-duration=1ns", f"--audit-log={audit}") as member:
        secrets = use_secrets(member.start())
        wait_for("a slow request is logged", lambda: "request stats" in member.output(100000))
        member.stop()
        with open(audit, encoding="utf-8") as file:
            logs = member.output(100000) + file.read()
        for secret in secrets:
            check(secret not in logs, f"a log contains {secret}")


def test_a_misspelled_variable():
    result = programs.run(programs.KEDGECTL, f"--endpoints=127.0.0.1:{free_port()}", "--dial-timeout=1ms", "--command-timeout=1ms",
                          "get", "k", env=programs.environment(ETCDCTL_PASSWD=PASSWORD))
    check("ETCDCTL_PASSWD" in result.errors and PASSWORD not in result.errors, result.errors)
