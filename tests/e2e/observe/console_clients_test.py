"""The console has one row for each host and certificate, however many connections they have."""

import json
import re
import ssl
import urllib.request

import pytest

from harness import certificates
from harness.cluster import Stubs
from harness.member import Member
from harness.tally import check, check_equal


@pytest.mark.quick
def test_connections_are_grouped_by_host_and_certificate(stack, tmp_path):
    authority = certificates.Authority(tmp_path)
    for name in ("server", "apiserver", "calico"):
        authority.sign(name)
    member = Member(*certificates.server_flags(authority), scheme="https").start()
    for name, connections in (("apiserver", 25), ("calico", 1)):  # more than the page has rows
        for _ in range(connections):
            stack.enter_context(Stubs(member, certificates.client_flags(authority, name))).put(b"key")
    context = ssl.create_default_context(cafile=authority.certificate)
    context.load_cert_chain(*authority.pair("calico"))

    def get(kind):
        with urllib.request.urlopen(f"https://{member.endpoint}/status?format={kind}", timeout=60, context=context) as response:
            return response.read().decode()

    check("calico" not in member.get("/status?format=json"), "a caller without a certificate sees the clients")
    report = json.loads(get("json"))
    check_equal("the hosts", [(c["address"], c["common_name"], int(c["connections"]), int(c["calls"])) for c in report["client_hosts"]],
                [("127.0.0.1", "apiserver", 25, 25), ("127.0.0.1", "calico", 1, 1)])
    check(len(report["clients"]) == 20 and all(re.fullmatch(r"127.0.0.1:\d+", c["address"]) for c in report["clients"]), report["clients"])
    for kind in ("html", "text"):
        page = re.sub("<[^>]*>", " ", get(kind))
        check_equal(f"the rows as {kind}", re.findall(r"127.0.0.1\S*\W+(apiserver|calico)\W+(\d+)", page), [("apiserver", "25"), ("calico", "1")])
