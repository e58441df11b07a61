"""Real faults produce the findings that name them: certificates, backups, refused peers and a start without a quorum."""

import contextlib
import os
import socket

import pytest

from harness import certificates, programs
from harness.clients.findings import kinds, overview, vitals, wait_for_finding
from harness.clients.metrics_page import Page
from harness.cluster import Cluster
from harness.member import Member
from harness.tally import check, check_equal, wait_for

QUICK = ("--heartbeat-interval=25", "--election-timeout=250")


@pytest.mark.quick
def test_a_ca_that_expires_before_the_certificate(directory):
    authority = certificates.Authority(directory)  # for two days
    authority.sign("server", days=300)
    member = Member(*certificates.server_flags(authority), *QUICK, "--cluster-name=orders", scheme="https").start()
    wait_for_finding(member, "certificate-expiring")
    said = vitals(member)
    check_equal("the cluster's name", said["cluster_name"], "orders")
    check_equal("the certificates", [(c["use"], c.get("position", "LEAF"), c["subject"]) for c in said["certificates"]],
                [(use, *rest) for use in ("client", "peer") for rest in (("LEAF", "CN=server"), ("CA", "CN=ca"))])
    days = [value for name, _, value in Page(member).rows if name == "kedge_certificate_days_left"]
    check(len(days) == 2 and all(1.9 < left <= 2 for left in days), days)
    wait_for("the log names the CA", lambda: '"subject":"CN=ca"' in member.output(500))


@pytest.mark.quick
def test_a_backup_directory_that_is_gone(directory):
    destination = os.path.join(directory, "backups")
    os.mkdir(destination)
    member = Member(f"--backup-dir={destination}", *QUICK).start()
    os.rmdir(destination)
    wait_for_finding(member, "backup-destination-unavailable")


@pytest.mark.quick
def test_peers_that_refuse_each_other(directory):
    cluster = Cluster(3, scheme="https")
    for member in cluster.members[:2]:
        authority = certificates.Authority(directory, f"ca-{member.name}")
        authority.sign(member.name)
        member.flags += certificates.server_flags(authority, member.name)
        member.begin()
    asked = cluster.members[0]
    wait_for("both causes", lambda: {link.get("cause") for link in vitals(asked).get("links", [])} == {"CERTIFICATE", "NOT_LISTENING"})
    wait_for_finding(asked, "no-leader")
    wait_for("the sentence has the cause", lambda: "certificate is refused" in overview(asked)["sentence"])


def test_tls_files_that_cannot_be_loaded(directory):
    authority = certificates.Authority(directory)
    authority.sign("server")
    authority.sign("next")
    member = Member(*certificates.server_flags(authority), *QUICK, scheme="https").start()

    def wait_for_error(text):
        wait_for(text, lambda: text in vitals(member).get("certificate_error", ""), pause=0.1)
        check("certificate-reload-failed" in kinds(member), overview(member).get("findings"))

    os.replace(f"{directory}/next.crt", f"{directory}/server.crt")
    wait_for_error("private key does not match public key")
    os.unlink(f"{directory}/server.key")
    wait_for_error("no such file or directory")
    os.replace(f"{directory}/next.key", f"{directory}/server.key")
    wait_for("the finding ends", lambda: "certificate-reload-failed" not in kinds(member), pause=0.1)
    check_equal("the certificate in use", vitals(member)["certificates"][0]["subject"], "CN=next")


def test_a_start_without_a_quorum(stack):
    cluster = Cluster(2, *QUICK)
    first, second = cluster.members
    first.begin()
    wait_for_finding(first, "no-leader")
    check(overview(first)["restricted"], "a member that is not ready shows no key names")
    waiting = stack.enter_context(socket.create_connection(("127.0.0.1", first.port), timeout=60))
    waiting.sendall(b"GET /version HTTP/1.1\r\nHost: kedge\r\n\r\n")
    grpc = stack.enter_context(socket.create_connection(("127.0.0.1", first.port), timeout=60))
    grpc.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0")
    status = programs.kedgectl("status", "--command-timeout=30s", endpoints=first.endpoint)
    check(status.status == 1 and "No leader" in status.out, status)
    for connection in (waiting, grpc):
        connection.setblocking(False)
        with contextlib.suppress(BlockingIOError):
            check(False, f"another client got a response: {connection.recv(100)}")
        connection.settimeout(60)
    second.begin()
    check(waiting.recv(100).startswith(b"HTTP/1.1 200"), "the request is served once the member is ready")
    check_equal("and so is HTTP/2, with a SETTINGS frame", grpc.recv(100)[3], 4)
