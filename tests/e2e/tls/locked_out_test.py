"""Clients that fail because of a certificate get a finding and a metric. Probes and scans get no finding."""

import contextlib
import re
import socket
import ssl

import pytest

from harness.programs import kedgeutl
from harness.subjects.rotation import Site
from harness.tally import check, check_equal, wait_for

BAD_REQUESTS = ({"identity": "other/admin"}, {"ca": "other/admin"}, {"identity": None, "protocol": "h2"})


@pytest.fixture
def site():
    site = Site(1).start()
    kedgeutl("init", "other", "m1=127.0.0.1")
    return site


def request(site, path="/version", ca="client", identity="client", protocol="http/1.1", source="127.0.0.1"):
    """The response, or "" if the handshake fails."""
    context = ssl.create_default_context(cafile=f"{ca}/ca.crt")
    context.set_alpn_protocols([protocol])
    if identity:
        context.load_cert_chain(f"{identity}/client.crt", f"{identity}/client.key")
    with (contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", site.members[0].port), 60, (source, 0)) as plain,
          context.wrap_socket(plain, server_hostname="127.0.0.1") as secure):
        secure.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
        return secure.makefile().read()
    return ""


def failures(site, reason):
    return int(re.search(rf'handshake_failures_total{{port="client",reason="{reason}"}} (\d+)', request(site, "/metrics"))[1])


def probe(site):
    for data in (b"", b"GET / HTTP/1.0\r\n\r\n", b"\x16\x03\x01\x00\x04junk"):
        with socket.create_connection(("127.0.0.1", site.members[0].port), 60, ("127.0.0.3", 0)) as connection:
            connection.sendall(data)
    request(site, identity=None, source="127.0.0.3")


@pytest.mark.quick
def test_each_kind_of_failure_is_counted(site):
    probe(site)
    wait_for("the count of the probes", lambda: failures(site, "other") == 4)
    check_equal("failures of certificates", failures(site, "certificate"), 0)
    for count, how in enumerate(BAD_REQUESTS, 1):
        check_equal(f"the response with {how}", request(site, **how), "")
        wait_for(f"the count of {how}", lambda count=count: failures(site, "certificate") == count)
    check("clients-locked-out" not in site.findings(), site.findings())


def test_a_client_that_keeps_failing_is_named_among_probes(site):
    def try_again():
        probe(site)
        request(site, ca="other/admin", source="127.0.0.2")
        return site.findings().get("clients-locked-out")

    for how in BAD_REQUESTS:  # a client that stops failing is not named
        request(site, **how)
    finding = wait_for("the finding", try_again, pause=0.7)
    check(finding["sentence"].startswith("Clients on 127.0.0.2 cannot connect to m1") and "restart it" in finding["next"], finding)
