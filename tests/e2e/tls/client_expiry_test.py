"""A client whose certificate is about to expire gets a finding and a metric, until it is renewed."""

import http.client
import re
import shutil
import subprocess
import time
from contextlib import closing
from pathlib import Path

import pytest

from harness.subjects.rotation import Site, context_of
from harness.tally import check, check_equal, wait_for

KIND = "client-certificate-expiring"
ROOT_CA = "prod/ca/ca"
CONFIG = """[ca]
default_ca = it
[it]
database = index
new_certs_dir = .
rand_serial = yes
default_md = sha256
copy_extensions = copy
policy = names
[names]
commonName = supplied
"""


def issue(directory, name, days_left, lifetime=365, issuer=ROOT_CA, is_ca=False):
    """Only `openssl ca` can backdate a certificate in OpenSSL 3.0."""
    Path(directory).mkdir()
    Path("index").write_text("")
    Path("ca.conf").write_text(CONFIG)
    shutil.copy("client/ca.crt", directory)
    start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + days * 86400)) for days in (days_left - lifetime, days_left))
    subprocess.run(["openssl", "req", "-new", "-newkey", "ed25519", "-nodes", "-utf8", "-subj", f"/CN={name}", "-out", "request",
                    "-addext", f"basicConstraints=CA:{str(is_ca).upper()}", "-keyout", f"{directory}/client.key"], check=True)
    leaf = subprocess.check_output(["openssl", "ca", "-batch", "-notext", "-config", "ca.conf", "-in", "request", "-cert", f"{issuer}.crt",
                                    "-keyfile", f"{issuer}.key", "-startdate", start, "-enddate", end])
    Path(directory, "client.crt").write_bytes(leaf + Path(f"{issuer}.crt").read_bytes())
    return directory


def connect(member, files, source="127.0.0.1"):
    return closing(http.client.HTTPSConnection(member.endpoint, context=context_of(files), timeout=60, source_address=(source, 0)))


def get(connection, path="/version"):
    connection.request("GET", path)
    return connection.getresponse().read().decode()


def visit(member, files, path="/version", source="127.0.0.1"):
    with connect(member, files, source) as connection:
        return get(connection, path)


def metrics(member, files="client"):
    rows = re.findall(r"^kedge_client_certificate_(.*) (\S+)$", visit(member, files, "/metrics"), re.MULTILINE)
    return {name: int(float(value)) for name, value in rows}


def sentence(site):
    return site.findings().get(KIND, {}).get("sentence", "")


def test_a_client_of_another_member_is_named_until_it_restarts():
    site = Site().start()
    site.wait_until_ready()
    asked, _, serving = site.members
    visit(serving, issue("daily", "daily", 0.9, lifetime=1))
    result = site.ctl("status")
    check("daily on 127.0.0.1" in result.out and not sentence(site), result)

    expected = "The certificate of the client api on 127.0.0.2 expires in 9 days (connected now)."
    with connect(serving, issue("old", "api", 9.5), "127.0.0.2") as connection:
        get(connection)
        check(not connection.sock.session.has_ticket, "a resumed session would present no certificate")
        visit(serving, issue("new", "api", 364), source="127.0.0.2")
        check_equal("the finding", sentence(site), expected)
        wait_for("the finding on another member's page", lambda: "a client expires in 9 days" in visit(asked, "client", "/status"))
        check_equal("the metrics", metrics(serving), {"min_days_left": 9, 'days_left{address="127.0.0.2",client="api"}': 9})
        site.wait_until_ready()
        result = site.ctl("status", "--safe-to-stop", "m3")
        check(result.status == 0, result)
    wait_for("the end of the finding", lambda: not sentence(site))
    check_equal("the metrics", metrics(serving), {})


def trust(site, file, subject):
    with open("m1/ca.crt", "a") as bundle:
        bundle.write(Path(file).read_text())
    wait_for("the reload", lambda: subject in site.trusted_cas()[0], pause=0.3)


@pytest.mark.slow
def test_an_intermediate_counts_whether_it_is_sent_or_trusted():
    site = Site(1).start()
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-days", "999", "-subj", "/CN=top",
                    "-keyout", "top.key", "-out", "top.crt"], check=True)  # the cluster's CA allows no intermediates
    trust(site, "top.crt", "CN=top")
    issue("issuing", "issuing", 5.5, issuer="top", is_ca=True)
    visit(site.members[0], issue("sent", "sent", 300, issuer="issuing/client"))
    check("A CA certificate in the chain of the client sent on 127.0.0.1 expires in 5 days" in sentence(site), site.findings())
    trust(site, "issuing/client.crt", "CN=issuing")
    visit(site.members[0], issue("trusted", "trusted", 300, issuer="issuing/client"))
    check_equal("the days left", metrics(site.members[0]).get('days_left{address="127.0.0.1",client="trusted"}'), 5)


def test_names_are_escaped_and_only_root_sees_them():
    site = Site(1).start()
    member = site.members[0]
    for command in ("user add root --no-password", "user add viewer --no-password", "auth enable"):
        result = site.ctl(*command.split())
        check(result.status == 0, result)
    visit(member, issue("odd", 'payroll"\x1b\n' + "é" * 40, 3.5), source="127.0.0.2")
    for text in (site.ctl("status").out, visit(member, "client", "/metrics")):
        check("payroll" in text and "\x1b" not in text, text)
    check_equal("root's metrics", list(metrics(member).values()), [3, 3])

    viewer = issue("viewer", "viewer", 300)
    check_equal("a user's metrics", metrics(member, viewer), {"min_days_left": 3})
    for text in (site.ctl("status", "-w", "json", files=viewer).out, visit(member, viewer, "/status?format=json")):
        check("The certificate of a client expires in 3 days" in text and "payroll" not in text and "127.0.0.2" not in text, text)
