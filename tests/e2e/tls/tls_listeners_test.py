"""Where a member listens: https and http in one list and at one address, TLS over a socket file, certificates that it makes itself.
And how long its certificates are still good, on /metrics and in the log."""

import os
import stat

import pytest

from harness import certificates
from harness.cluster import Cluster
from harness.member import Member
from harness.ports import free_port
from harness.programs import kedgectl, run
from harness.tally import check, check_equal, wait_for

pytestmark = [pytest.mark.exposed, pytest.mark.quick]


def own_certificate(member, side):
    return os.path.join(member.data, "fixtures", side, "cert.pem")


def said_of(certificate):
    return run("openssl", "x509", "-in", certificate, "-noout", "-serial", "-subject", "-ext",
               "subjectAltName,keyUsage,extendedKeyUsage,basicConstraints").out


def test_one_address_for_both(folder):
    """PR15517"""
    secure, plain = free_port(), free_port()
    urls = f"https://127.0.0.1:{secure},http://127.0.0.1:{secure},http://127.0.0.1:{plain},unixs://{folder}/a.sock,unix://{folder}/b.sock"
    authority = certificates.Authority(folder)
    cert, key = authority.sign("server", "DNS:localhost,IP:127.0.0.1,DNS:a.sock")
    authority.sign("client")
    flags = certificates.client_flags(authority)
    member = Member(f"--listen-client-urls={urls}", f"--cert-file={cert}", f"--key-file={key}", f"--trusted-ca-file={authority.certificate}")
    member.pages = f"http://127.0.0.1:{plain}"
    member.start()
    for endpoint, given in ((f"https://127.0.0.1:{secure}", flags), (f"http://127.0.0.1:{secure}", []), (f"http://127.0.0.1:{plain}", []),
                            (f"unixs://{folder}/a.sock", flags), (f"unix://{folder}/b.sock", [])):
        check_equal(endpoint, kedgectl(*given, "put", "a", "1", endpoints=endpoint).out, "OK\n")
    page = f"http://127.0.0.1:{secure}/health"
    check_equal("a page in plain text", run("curl", "-sS", page).out, '{"health":"true","reason":""}')
    bare = kedgectl(f"--cacert={authority.certificate}", "get", "a", endpoints=f"https://127.0.0.1:{secure}")
    check(bare.status == 1 and "certificate required" in bare.errors, f"without a certificate over TLS: {bare}")


def test_certificates_of_its_own():
    cluster = Cluster(3, "--auto-tls", "--peer-auto-tls", "--self-signed-cert-validity=2", scheme="https").start()
    member = cluster.members[0]
    cert = own_certificate(member, "client")
    check_equal("its key is its own", stat.S_IMODE(os.stat(cert.replace("cert", "key")).st_mode), 0o600)
    check("IP Address:127.0.0.1" in said_of(cert) and "CA:TRUE" in said_of(cert), said_of(cert))
    check_equal("a put", kedgectl(f"--cacert={cert}", "put", "a", "1", endpoints=member.endpoint).out, "OK\n")
    first = said_of(cert)
    member.stop()
    member.start()
    check_equal("the certificate after a restart", said_of(cert), first)
    member.stop()
    os.unlink(cert)
    member.start()
    check(said_of(cert) != first, "a pair that was not whole is still there")
    wait_for("it serves again", lambda: kedgectl(f"--cacert={cert}", "get", "a", endpoints=member.endpoint).out == "a\n1\n")


def test_certificates_that_end_soon(folder):
    authority = certificates.Authority(folder, "soon")
    cert, key = authority.sign("short", days=3)
    member = Member(f"--cert-file={cert}", f"--key-file={key}", f"--listen-client-urls=https://127.0.0.1:{free_port()}")
    member.pages = f"http://127.0.0.1:{free_port()}"
    member.flags.append(f"--listen-metrics-urls={member.pages}")
    member.start()
    wait_for("the log warns", lambda: "a certificate expires soon" in member.output())
    page = run("curl", "-sS", f"{member.pages}/metrics").out
    row = next(line for line in page.splitlines() if line.startswith('kedge_certificate_days_left{for="clients"} '))
    check(2.9 < float(row.split()[1]) <= 3, row)
