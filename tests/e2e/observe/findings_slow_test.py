"""Findings that take seconds to appear or to clear, and the remaining causes of a failed link."""

import json
import os
import pathlib
import shutil
import signal
import subprocess

import pytest

from harness import certificates, programs, tally
from harness.clients.findings import kinds, overview, vitals, wait_for_finding
from harness.clients.metrics_page import Page
from harness.cluster import Cluster
from harness.fakes.listener import slow_link
from harness.member import Member
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.slow("it waits for reloads, listings and restarts")


def link(member):
    """Its link to the only other member."""
    return vitals(member).get("links", [{}])[0]


def wait_for_cause(member, cause):
    check(tally.until(lambda: link(member).get("cause") == cause, 60, pause=0.2), f"expected {cause}: {link(member)}")


def test_an_expired_certificate_and_its_renewal(directory):
    authority = certificates.Authority(directory)
    authority.sign("server", days=-1)
    member = Member(*certificates.server_flags(authority), scheme="https").start()
    wait_for_finding(member, "certificate-expired")
    authority.sign("server")
    wait_for("the renewal clears it", lambda: "certificate-expired" not in kinds(member))


def test_backups_that_fail_and_recover(directory):
    destination = os.path.join(directory, "backups")
    os.mkdir(destination)
    member = Member(f"--backup-dir={destination}", "--backup-schedule=@yearly", "--backup-log=1s").start()
    wait_for("a backup and a span", lambda: programs.said(member, "put", "k", "v") and vitals(member)["backups"].get("spans"))
    check(vitals(member)["backups"]["stored"], "the backup is listed")
    os.rename(destination, destination + ".away")
    wait_for("the backup fails", lambda: programs.kedgectl("backup", "now", endpoints=member.endpoint).status != 0)
    errors = {"error", "archive_error", "destination_error"}
    wait_for("all errors", lambda: programs.said(member, "put", "k", "w") and errors <= vitals(member)["backups"].keys())
    wait_for_finding(member, "backup-destination-unavailable")
    os.rename(destination + ".away", destination)
    wait_for("a backup succeeds", lambda: programs.kedgectl("backup", "now", endpoints=member.endpoint).status == 0)
    wait_for("no error is left", lambda: not errors & vitals(member)["backups"].keys())
    wait_for("the cluster is healthy", lambda: overview(member)["healthy"])


def test_a_backup_directory_that_was_emptied(directory):
    destination = os.path.join(directory, "backups")
    os.mkdir(destination)
    member = Member(f"--backup-dir={destination}").start()
    wait_for("a backup", lambda: programs.kedgectl("backup", "now", endpoints=member.endpoint).status == 0)
    shutil.rmtree(destination)
    os.mkdir(destination)
    wait_for("it is noticed", lambda: "is mounted" in vitals(member)["backups"].get("destination_error", ""))


def test_a_refused_certificate_with_a_quorum(directory):
    ours, theirs = certificates.Authority(directory, "ours"), certificates.Authority(directory, "theirs")
    cluster = Cluster(3, scheme="https")
    for member, authority in zip(cluster.members, (ours, ours, theirs), strict=True):
        authority.sign(member.name)
        member.flags += certificates.server_flags(authority, member.name)
        member.begin()
    wait_for_finding(cluster.members[0], "peer-certificate-refused")


def test_an_intermediate_counts_and_a_replaced_ca_does_not(directory):
    def ca(name, days, *signer):
        path = os.path.join(directory, name)
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", str(days),
                        "-subj", f"/CN={name}", "-keyout", f"{path}.key", "-out", f"{path}.crt", *signer], check=True, capture_output=True)
        return pathlib.Path(f"{path}.crt").read_text()

    authority = certificates.Authority(directory, "issuing")
    pathlib.Path(directory, "trusted.crt").write_text(ca("old", 1) + ca("root", 900))
    intermediate = ca("issuing", 10, "-CA", f"{directory}/root.crt", "-CAkey", f"{directory}/root.key")
    with open(authority.sign("server", days=300)[0], "a") as chain:
        chain.write(intermediate)
    trust = [f"--{side}trusted-ca-file={directory}/trusted.crt" for side in ("", "peer-")]
    member = Member(*certificates.server_flags(authority), *trust, scheme="https").start()
    wait_for_finding(member, "certificate-expiring")
    check("CN=issuing" in overview(member)["sentence"], overview(member)["findings"])
    days = [value for name, _, value in Page(member).rows if name == "kedge_certificate_days_left"]
    check(len(days) == 2 and all(9.9 < left <= 10 for left in days), days)


def test_a_peer_that_rejects_this_certificate(directory):
    ours, theirs = certificates.Authority(directory, "ours"), certificates.Authority(directory, "theirs")
    ours.sign("m1")
    theirs.sign("m2")
    first, second = Cluster(2, scheme="https").members
    first.flags += [*certificates.server_flags(ours, "m1"), f"--peer-trusted-ca-file={theirs.certificate}"]
    second.flags += certificates.server_flags(theirs, "m2")
    first.begin()
    second.begin()
    wait_for_cause(first, "CERTIFICATE")
    wait_for("the error is the peer's", lambda: link(first).get("error", "").startswith("remote error"))


def test_tls_against_plain_text(directory):
    authority = certificates.Authority(directory)
    authority.sign("server")
    first, second = Cluster(2, *certificates.server_flags(authority), scheme="https").members
    second.flags.append(f"--listen-peer-urls=http://127.0.0.1:{second.peer_port}")
    first.begin()
    second.begin()
    wait_for_cause(first, "PROTOCOL")


def test_a_peer_of_another_cluster():
    first, second = Cluster(2).members
    second.initial = f"{second.name}={second.peer_url}"
    first.begin()
    wait_for_cause(first, "NOT_LISTENING")
    second.begin()
    wait_for_cause(first, "CLUSTER_ID")
    second.process.send_signal(signal.SIGSTOP)
    wait_for_cause(first, "NO_RESPONSE")


def test_a_clean_stop_is_no_finding_and_a_crash_is(cluster):
    asked, other = cluster.followers()
    wait_for("the cluster is healthy", lambda: overview(asked)["healthy"])
    other.stop()
    wait_for("the stop shows", lambda: any(each.get("restarting") and not each.get("reached") for each in vitals(asked)["links"]))
    check_equal("the findings", kinds(asked), [])
    check(not overview(asked)["healthy"], "a member is missing")
    other.start()
    wait_for("the cluster is healthy again", lambda: overview(asked)["healthy"])
    # Members check once a second whether a restart is over.
    wait_for("a stable link", lambda: all(int(each.get("for_ms", 0)) > 3000 for each in vitals(asked)["links"]))
    other.kill()
    wait_for_finding(asked, "member-down")


def test_a_learner():
    cluster = Cluster(1).start()
    learner = cluster.joining()
    cluster.change("add", learner.name, "--learner", f"--peer-urls={learner.peer_url}")
    learner.begin()
    for member in (cluster.members[0], learner):
        wait_for(f"healthy through {member.name}", lambda at=member.endpoint: programs.kedgectl("status", endpoints=at).status == 0)
    refused = programs.kedgectl("member", "list", "--consistency=s", "--command-timeout=1s", endpoints=learner.endpoint)
    check(refused.status != 0, f"other commands get etcd's refusal: {refused}")


def test_tls_and_authentication_without_a_quorum(directory):
    authority = certificates.Authority(directory)
    for name in ("server", "root"):
        authority.sign(name)
    root = certificates.client_flags(authority, "root")
    cluster = Cluster(2, *certificates.server_flags(authority), scheme="https").start()
    first = cluster.members[0]
    url = f"https://{first.endpoint}"
    for command in ("user add root --no-password", "role add root", "user grant-role root root", "auth enable"):
        check_equal(command, programs.kedgectl(*root, *command.split(), endpoints=url).status, 0)
    cluster.kill()
    first.begin()
    wait_for("kedgectl status", lambda: "No leader" in programs.kedgectl(*root, "status", endpoints=url).out)
    for version in ("--http1.1", "--http2"):
        page = subprocess.run(["curl", "-sS", "-m", "30", version, *(part for flag in root for part in flag.split("=", 1)), f"{url}/status"],
                              capture_output=True, text=True, check=False)
        check("No leader" in page.stdout, page)


@pytest.mark.parametrize("seconds, expected", [(0.5, ("read-slow", "warning")), (60, ("read-failed", "critical"))])
def test_a_read_that_is_slow_or_fails_although_the_members_are_healthy(member, seconds, expected):
    wait_for("health", lambda: overview(member).get("healthy"))
    endpoint = slow_link(member, lambda data: seconds if b"\x06health" in data else 0)  # the key that kedgectl status reads
    result = programs.kedgectl("status", "-w", "json", endpoints=endpoint)
    found = [(finding["kind"], finding["severity"]) for finding in json.loads(result.out)["findings"]]
    check_equal("the exit status and the findings", (result.status, found), (1, [expected]))
