"""Members that reach each other over mutual TLS at link-local addresses, or from a fixed local address. The test runs in its own
network namespace."""

import json
import subprocess

import pytest

from harness import certificates
from harness.fakes import dns
from harness.member import Member
from harness.programs import kedgectl
from harness.tally import check, check_equal, wait_for

pytestmark = [pytest.mark.exposed, pytest.mark.isolated, pytest.mark.root]


def member_at(authority, name, address, host):
    """Adds the address to the loopback interface. The member's certificate is valid for that address only."""
    subprocess.run(["ip", "address", "add", address, "dev", "lo", *(["nodad"] if ":" in address else [])], check=True)
    authority.sign(name, "IP:" + address.split("/")[0])
    member = Member(*certificates.server_flags(authority, name), "--feature-gates=SetMemberLocalAddr=true", name=name, scheme="https")
    member.endpoint, member.peer_url = f"{host}:{member.port}", f"https://{host}:{member.peer_port}"
    member.initial = f"{name}={member.peer_url}"
    return member


@pytest.mark.slow("it takes too much CPU time for CI", sanitizer="any")
@pytest.mark.parametrize(("address", "host"), [pytest.param("fe80::{}/64", "[fe80::{}%25lo]", id="link-local"),
                                               pytest.param("10.213.0.{}/32", "10.213.0.{}", id="local-address")])
def test_a_member_joins(authority, address, host):
    """Starts the first member, adds the second as a learner, and reads the first one's write from it."""
    dns.alone()
    first, second = (member_at(authority, f"m{n}", address.format(n), host.format(n)) for n in (1, 2))
    authority.sign("client", None)

    def ctl(member, *arguments):
        return kedgectl(*certificates.client_flags(authority), *arguments, endpoints=f"https://{member.endpoint}")

    first.start()
    for command in (["put", "key", "value"], ["member", "add", second.name, "--learner", f"--peer-urls={second.peer_url}"]):
        result = ctl(first, "--dial-timeout=60s", "--command-timeout=60s", *command)
        check(result.status == 0, f"{command}: {result.errors}")
    second.initial, second.state = f"{first.initial},{second.initial}", "existing"
    second.begin()

    def replicated():
        check(second.running(), f"the new member exited:\n{second.output()}\n{first.output(5)}")
        return ctl(second, "get", "key", "--consistency=s", "--print-value-only").out == "value\n"

    wait_for("the learner has the key", replicated)
    members = json.loads(wait_for("the member list", lambda: ctl(first, "member", "list", "-w", "json").out))["members"]
    check_equal("the peer URLs", sorted(m["peerURLs"][0] for m in members), [first.peer_url, second.peer_url])
