"""kedgectl console: who can use it, what it passes on, failover and logins."""

import re
import signal
import socket

import pytest

from harness.clients.console import Console
from harness.member import Member
from harness.programs import ctl, ended, said
from harness.tally import check, check_equal, wait_for

pytestmark = [pytest.mark.exposed, pytest.mark.flags("--bcrypt-cost=4")]

FULL_ACCESS = 'data-access="full">'


def enable_authentication(member):
    for command in ("user add root:s3cret", "user grant-role root root", "auth enable"):
        said(member, *command.split())


def test_only_the_owner_reads_and_only_the_console(member):
    console, other = Console(f"--endpoints={member.endpoint}"), Console(f"--endpoints={member.endpoint}")
    page = console.secret + "/status"
    cases = [
        *((200, page + rest, {}) for rest in ("", "?format=html", "?format=text", "?format=json", "/troubleshooting")),
        *((200, page, {"Host": host, "Origin": f"http://{host}"}) for host in ("localhost:9", "127.0.0.1", "[::1]:9")),
        *((421, page, {"Host": host}) for host in ("example.test", "127.0.0.1.example.test:9", "127.0.0.11")),
        *((403, page, {"Origin": origin}) for origin in ("null", "", "http://127.0.0.1:9", "http://example.test")),
        *((403, prefix + "/status", {}) for prefix in ("", console.secret[:-1], other.secret)),
        *((404, console.secret + path, {}) for path in ("/metrics", "/debug/vars", "/v3/watch", "/status/../metrics", "/status?x")),
        *((405, page, {"method": method}) for method in ("POST", "OPTIONS")),
        (403, console.ticket, {"Sec-Purpose": "prefetch"}), (303, console.ticket, {}), (403, console.ticket, {}),
    ]
    wanted = {"Referrer-Policy": "no-referrer", "X-Frame-Options": "DENY", "Set-Cookie": None, "Access-Control-Allow-Origin": None}
    with socket.create_connection(("127.0.0.1", console.port)), socket.create_connection(("127.0.0.1", console.port)) as slow:
        slow.sendall(b"GET /")
        for expected, target, how in cases:
            status, body, headers = console.get(target, **how)
            check_equal(f"{target} {how}", (status, {name: headers[name] for name in wanted}), (expected, wanted))
            check(status == 303 or console.secret not in f"{headers}{body}", f"{target} reveals the secret")
    check("script-src 'sha256-" in console.get(page)[2]["Content-Security-Policy"], "the member's policy is lost")
    for port in (console.port, 65536):
        result = ctl(member, "console", f"--port={port}")
        check(result.status != 0 and "--port" in result.errors, result)


def test_the_guides_are_served_and_link_to_each_other(member):
    console = Console(f"--endpoints={member.endpoint}")
    status = console.get(console.secret + "/status?format=html")[1]
    guides = {name: console.get(f"{console.secret}/status/{name}")[1] for name in ("runbook", "troubleshooting")}
    for name, text in guides.items():
        check(f'href="status/{name}"' in status, f"the status page has no link to {name}")
        check(f'<h1 id="{name}">' in text, text)
        links = re.findall(r'<a href="([^"#]*)#([^"]+)"', text)
        check_equal(f"other pages that {name} links to", {page for page, _ in links if page}, guides.keys() - {name})
        check_equal(f"broken links in {name}", [(page, anchor) for page, anchor in links if f'id="{anchor}"' not in guides[page or name]], [])


def test_another_endpoint_replaces_one_that_hangs_or_is_down(member):
    second = Member(name="m2").start()
    console = Console(f"--endpoints={member.endpoint},{second.endpoint}", "--command-timeout=10m")
    member.process.send_signal(signal.SIGSTOP)
    with socket.create_connection(("127.0.0.1", console.port)) as impatient:
        impatient.sendall(f"GET {console.secret}/status HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
    check('data-member="m2"' in console.page(), "no page from m2")
    member.process.send_signal(signal.SIGCONT)
    second.kill()
    check('data-member="m1"' in console.page(), "no page from m1")
    member.kill()
    status, body, _ = console.get(console.secret + "/status")
    check_equal(body, (status, body.count("connection refused")), (502, 2))
    result = ctl(member, "console")
    check(result.status == 2 and result.out == "" and "connection refused" in result.errors, result)


def test_a_user_stays_logged_in_until_the_password_changes(member):
    enable_authentication(member)
    check('data-access="fixed">' in Console(f"--endpoints={member.endpoint}").page(), "names or a login without a user")
    for flag, cause in (("--user=root:wrong", "invalid user ID or password"), ("--auth-jwt-token=wrong", "invalid auth token")):
        result = ctl(member, "console", flag)
        check(result.status == 2 and result.out == "" and cause in result.errors, result)
    console = Console(f"--endpoints={member.endpoint}", "--user=root:s3cret")
    check(FULL_ACCESS in console.page(), "root sees no names")
    change_password = "--user=root:s3cret", "user", "passwd", "root", "--interactive=false"
    said(member, *change_password, stdin="s3cret\n")  # revokes the token
    wait_for("a new token", lambda: FULL_ACCESS in console.page())
    said(member, *change_password, stdin="other\n")
    with pytest.raises(ConnectionError):
        wait_for("the console to stop", lambda: not console.page())
    result = ended(console.process)
    check(result.status == 2 and "invalid user ID or password" in result.errors, result)


@pytest.mark.slow("it waits for timeouts")
def test_a_user_gets_the_page_without_a_quorum(cluster):
    enable_authentication(cluster.members[2])
    flags = "--endpoints=" + ",".join(m.endpoint for m in cluster.members), "--user=root:s3cret"
    early = Console(*flags)
    cluster.members[0].process.send_signal(signal.SIGSTOP)
    cluster.members[1].kill()
    wait_for("names during the outage", lambda: "<title>Critical" in (page := early.page()) and FULL_ACCESS in page, pause=0.5)
    late = Console(*flags)
    check("<title>Critical" in late.page(), "no page without a login")
    cluster.members[0].process.send_signal(signal.SIGCONT)
    wait_for("the login", lambda: FULL_ACCESS in late.page(), pause=0.5)
