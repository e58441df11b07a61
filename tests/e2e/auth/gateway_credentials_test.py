"""Who a client of the JSON gateway is, if it has a certificate with a common name, or a cookie."""

import http.client
import json
import ssl

import pytest

from harness.certificates import Authority, client_flags, server_flags
from harness.clients.gateway import b64, post
from harness.clients.websocket import Websocket
from harness.member import Member
from harness.subjects.users import ONLY_ROOT, run_commands
from harness.tally import check, check_equal

pytestmark = [pytest.mark.quick, pytest.mark.exposed]

USERS = ["user add guest:g", *ONLY_ROOT]


def test_a_password_or_token_decides_and_the_certificate_never_does(directory, stack):
    authority = Authority(directory)
    cert, key = authority.sign("root")
    member = Member(*server_flags(authority, "root"), "--bcrypt-cost=4", scheme="https")
    context = ssl.create_default_context(cafile=authority.certificate)
    context.load_cert_chain(cert, key)
    link = http.client.HTTPSConnection(member.endpoint, timeout=60, context=context)

    def ask(path, body, headers):
        link.request("POST", f"/v3/{path}", json.dumps(body), headers)
        return link.getresponse().read().decode()

    stack.callback(link.close)
    run_commands(member.start(), USERS, *client_flags(authority, "root"))
    root = json.loads(ask("auth/authenticate", {"name": "root", "password": "r"}, {}))["token"]
    guest = json.loads(ask("auth/authenticate", {"name": "guest", "password": "g"}, {}))["token"]
    for headers, expected in (
        ({"Authorization": root}, '"users"'),
        ({"Grpc-Metadata-Token": root}, '"users"'),
        ({"Authorization": guest}, "permission denied"),
        ({"Authorization": "x.1"}, "invalid auth token"),
        ({"Authorization": ""}, "invalid auth token"),
        ({"Cookie": f"token={root}"}, "CommonName of client"),
        ({}, "CommonName of client"),
    ):
        text = ask("auth/user/list", {}, headers)
        check(expected in text, f"{headers}: expected {expected}, got {text}")


@pytest.mark.flags("--bcrypt-cost=4")
def test_a_websocket_takes_the_cookie_only_from_its_own_host(member):
    run_commands(member, USERS)
    token = post(member, "auth/authenticate", {"name": "root", "password": "r"})["token"]
    for protocols, cookie, origin, allowed in (
        ([], f"token={token}", None, True),
        ([], f'theme=dark; my_token=x; token="{token}"', "http://127.0.0.1:8080", True),
        ([], f"token={token}", "https://127.0.0.1", True),
        ([], f"token={token}", "http://example.com", False),
        ([], f"token={token}", "http://127.0.0.1.example.com", False),
        ([], f"token={token}", "null", False),
        ([], f"my_token={token}", None, False),
        (["Bearer", token], "token=stale", "http://example.com", True),
    ):
        page = Websocket(member, "watch", *protocols, origin=origin, cookie=cookie)
        page.send({"create_request": {"key": b64("k")}})
        answer = page.receive()
        page.close()
        check_equal(f"{cookie} from {origin}", "result" in answer and "canceled" not in answer["result"], allowed)
