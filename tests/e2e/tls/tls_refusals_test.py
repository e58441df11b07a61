"""Who is refused over TLS, and what the client and the log are told: the texts are etcd 3.7.1's (docs/internals/etcd/tls.md), and where it
has been built it is asked for them again. tests/interop/tls has many more clients, and needs Go."""

import json
import os
import re
import socket
import subprocess
import tempfile

import pytest

from harness import programs
from harness.log import Log
from harness.member import Member
from harness.ports import free_port
from harness.tally import check, check_equal, until

pytestmark = pytest.mark.exposed

UNVERIFIED = "tls: failed to verify certificate: x509: "
TIME = "0000-00-00T00:00:00Z"

# What is shown to which port, what curl ends with (TLS 1.3; 1.2), and what the log says. "" = the log says nothing.
SHOWN = [
    ("client", "client", (0, 0), ""),
    ("client", None, (56, 35), "tls: client didn't provide a certificate"),
    ("client", "client-unknown", (56, 35), UNVERIFIED + "certificate signed by unknown authority"),
    ("client", "client-expired", (56, 60),
     UNVERIFIED + f"certificate has expired or is not yet valid: current time {TIME} is after 2020-01-02T00:00:00Z"),
    ("client", "client-not-yet", (56, 60),
     UNVERIFIED + f"certificate has expired or is not yet valid: current time {TIME} is before 2099-01-01T00:00:00Z"),
    ("client", "client-for-servers", (56, 35), UNVERIFIED + "certificate specifies an incompatible key usage"),
    ("client", "client-revoked", (52, 52), "transport: certificate serial SERIAL revoked"),
    ("peer", "peer-here", (0, 0), ""),
    ("peer", "peer-other-ip", (52, 52), "x509: certificate is valid for 192.0.2.1, not 127.0.0.1"),
    ("peer", "client-revoked", (52, 52), "transport: certificate serial SERIAL revoked"),
    ("peer", None, (56, 35), "tls: client didn't provide a certificate"),
]

# The first bytes of a connection, what comes back, and what the log says.
SAID = [
    (b"GET /health HTTP/1.1\r\nHost: a\r\n\r\n", b"", "tls: first record does not look like a TLS handshake"),
    (b"\x80\x2e\x01\x00\x02\x00\x15\x00\x00\x00\x10\x01\x00\x80", b"\x15\x03\x01\x00\x02\x02\x46", "tls: unsupported SSLv2 handshake received"),
    (b"\x16\x03\x01\x00\xc8\x01\x00", None, "unexpected EOF"),
]

# Flags beside those of a member on https, and what the start ends with.
STOPPED = [
    (["--cert-file=C/server.crt"], "KeyFile and CertFile must both be present[key: , cert: C/server.crt]"),
    (["--cert-file=C/nothing.crt", "--key-file=C/server.key"], "open C/nothing.crt: no such file or directory"),
    (["--cert-file=C/server.crt", "--key-file=C/client.key"], "tls: private key does not match public key"),
    (["--cert-file=C/server.crt", "--key-file=C/form-encrypted.key"], "tls: failed to parse private key"),
    (["--cert-file=C/server.crt", "--key-file=C/server.key", "--trusted-ca-file=C/ca-and-key.crt"], "x509: malformed "),
    (["--cert-file=C/server.crt", "--key-file=C/server.key", "--trusted-ca-file=C/ca-broken-second.crt"], "x509: malformed "),
    ([], "TLS key/cert (--cert-file, --key-file) must be provided for client url https://127.0.0.1:"),
    (["--cipher-suites=AES128-SHA"], 'unexpected TLS cipher suite \\"AES128-SHA\\"'),
    (["--tls-min-version=TLS1.1"], 'unexpected TLS version \\"TLS1.1\\" (must be one of: TLS1.2, TLS1.3)'),
    (["--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"], "min version (TLS1.3) is greater than max version (TLS1.2)"),
    (["--tls-min-version=TLS1.3", "--cipher-suites=TLS_RSA_WITH_AES_128_GCM_SHA256"],
     "cipher suites cannot be configured when only TLS1.3 is enabled"),
    (["--cert-file=C/server.crt", "--key-file=C/server.key", "--peer-cert-file=C/server.crt", "--peer-key-file=C/server.key",
      "--peer-cert-allowed-cn=a", "--peer-cert-allowed-hostname=b"],
     'AllowedCNs and AllowedHostnames are mutually exclusive (cns=[\\"a\\"], hostnames=[\\"b\\"])'),
    (["--auto-tls", "--self-signed-cert-validity=0"], "selfSignedCertValidity is invalid,it should be greater than 0"),
]


@pytest.fixture(scope="module")
def folder():
    """The certificates."""
    folder = tempfile.mkdtemp()
    subprocess.run([os.path.join(programs.ROOT, "tests/harness/certs.sh"), folder, "--basic"], check=True)
    return folder


def tls_flags(folder):
    own = [f"--{side}{flag}" for side in ("", "peer-") for flag in
           (f"cert-file={folder}/server.crt", f"key-file={folder}/server.key", f"trusted-ca-file={folder}/ca.crt")]
    return [*own, f"--client-crl-file={folder}/crl.der", f"--peer-crl-file={folder}/crl.der"]


@pytest.fixture
def member(program, folder):
    return Member(*tls_flags(folder), program=program, scheme="https").start()


def logged(member, port):
    """The error that the log has about who called from there."""
    with open(member.log.name, encoding="utf-8", errors="replace") as file:
        lines = [line for line in file if f'"127.0.0.1:{port}"' in line and '"rejected connection on ' in line]
    return re.sub(r"serial [0-9a-f]+", "serial SERIAL", re.sub(r"(?<=current time )[0-9TZ:-]+", TIME, json.loads(lines[-1])["error"])) if lines else ""


def expect_logged(what, member, port, text):
    until(lambda: logged(member, port) == text, 60 if text else 0.2)
    check_equal(f"{what}: the log", logged(member, port), text)


@pytest.mark.quick
def test_certificates(member, folder):
    for kind, name, statuses, text in SHOWN:
        address = f"https://127.0.0.1:{member.port if kind == 'client' else member.peer_port}/version"
        shown = ["--cert", f"{folder}/{name}.crt", "--key", f"{folder}/{name}.key"] if name else []
        for version, wanted in zip(("1.3", "1.2"), statuses):
            port, status = free_port(), 55
            while status == 55:  # curl was still sending when etcd had hung up
                port = free_port()
                status = subprocess.run(["curl", "-sk", "--http1.1", "--max-time", "10", "--tls-max", version, "--local-port", str(port), *shown,
                                         address], stdout=subprocess.DEVNULL, check=False).returncode
            what = f"{name} at the {kind} port over TLS {version}"
            check_equal(f"{what}: curl", status, wanted)
            expect_logged(what, member, port, text)


@pytest.mark.quick
def test_greetings(member):
    for said, wanted, text in SAID:
        with socket.create_connection(("127.0.0.1", member.port), timeout=10) as link:
            port = link.getsockname()[1]
            link.sendall(said)
            if wanted is not None:
                check_equal(f"what {said[:8]} is answered", b"".join(iter(lambda: link.recv(100), b"")), wanted)
        expect_logged(said[:8], member, port, text)


@pytest.mark.slow("it waits a minute for the next line")
def test_a_refusal_that_repeats_is_logged_once_a_minute(folder):
    member = Member(*tls_flags(folder), scheme="https").start()
    log, refused = Log(member), []

    def refuse(said):
        with socket.create_connection(("127.0.0.1", member.peer_port), timeout=10) as link:
            link.sendall(said)
            refused.append(b"".join(iter(lambda: link.recv(100), b"")))
        return log.lines("rejected connection on peer endpoint")

    for _ in range(200):
        refuse(SAID[0][0])
    check(until(lambda: len(refuse(SAID[0][0])) > 10, 90, pause=0.5), "no further line")
    lines = log.lines("rejected connection on peer endpoint")
    check_equal("how often it happened", [1 + line.get("others", 0) for line in lines], [1] * 10 + [len(refused) - 10])
    refuse(SAID[1][0])
    check(until(lambda: SAID[1][2] in member.output(), 10), "another cause is logged at once")


@pytest.mark.quick
def test_starts_that_end(program, folder):
    for flags, text in STOPPED:
        flags, text = [flag.replace("C/", f"{folder}/") for flag in flags], text.replace("C/", f"{folder}/")
        with Member(*flags, program=program) as other:
            other.begin(client_scheme="https")
            status = other.process.wait(60)
            check(status == 1 and text in other.output(), f"{flags}: expected {text!r}, got status {status} and\n{other.output()}")


def test_the_list_counts_where_http_has_a_port_of_its_own(program, folder):
    """CVE-2026-59818"""
    http = free_port()
    own = Member(*tls_flags(folder), f"--listen-client-http-urls=https://127.0.0.1:{http}", program=program, scheme="https").start()
    for name, good in (("client", True), ("client-revoked", False)):
        shown = [f"--cert={folder}/{name}.crt", f"--key={folder}/{name}.key"]
        put = programs.kedgectl(f"--cacert={folder}/ca.crt", *shown, "--command-timeout=2s", "put", "a", "1", endpoints=own.endpoint)
        page = programs.run("curl", "-sk", "--max-time", "10", *(word for flag in shown for word in flag.split("=")),
                            f"https://127.0.0.1:{http}/health")
        check_equal(f"{name}: gRPC and HTTP let in", (put.status == 0, page.status == 0), (good, good))
