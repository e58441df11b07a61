"""CVE-2026-73500: strangers who connect to a port that speaks TLS and say nothing, or half a greeting. Whoever comes then is served at
once, memory stays small, and after ten seconds they are gone. TLS_STRANGERS: how many, 2,000 without it."""

import os
import resource
import socket
import time

import pytest

from harness import certificates
from harness.member import Member
from harness.programs import has_sanitizer, kedgectl
from harness.tally import check, check_equal, wait_for

pytestmark = [pytest.mark.exposed, pytest.mark.timed]

STRANGERS = int(os.environ.get("TLS_STRANGERS", "2000"))
HALF = bytes.fromhex("16030102000100") + bytes(300)
MOST_KB_EACH = 4


def served_after(member, authority):
    begun = time.monotonic()
    result = kedgectl(*certificates.client_flags(authority), "put", "a", "1", endpoints=member.endpoint)
    check_equal("a put among strangers", result.out, "OK\n")
    return time.monotonic() - begun


def connected(member):
    """How many descriptors the process has."""
    return len(os.listdir(f"/proc/{member.process.pid}/fd"))


def test_strangers_are_borne_for_ten_seconds(authority, stack):
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limits[1],) * 2)
    member = Member(*certificates.server_flags(authority), scheme="https").start()
    alone = min(served_after(member, authority) for _ in range(3))
    before, memory = connected(member), member.anonymous_kb()
    begun = time.monotonic()
    for i in range(STRANGERS):
        stranger = stack.enter_context(socket.create_connection(("127.0.0.1", member.port)))
        if i % 2:
            stranger.sendall(HALF)
    wait_for("all are there", lambda: connected(member) >= before + STRANGERS or time.monotonic() > begun + 9)
    rise = member.anonymous_kb() - memory
    took = served_after(member, authority)
    print(f"{STRANGERS} strangers: {rise} kB more, a put in {took:.3f} s ({alone:.3f} s without them)", flush=True)
    check(took < alone + 1, f"a put took {took:.2f} s, and {alone:.2f} s without them")
    check(rise < 1000 + MOST_KB_EACH * STRANGERS or has_sanitizer(), f"they take {rise} kB")
    wait_for("they are gone", lambda: connected(member) <= before + 1, 60)
    check("i/o timeout" in member.output(), "the log doesn't tell of them")
    turns = member.turns()
    print(turns, flush=True)
    if os.environ.get("KEDGE_TEST_ALL") and not has_sanitizer():  # a busy virtual machine counts stolen time as CPU time
        check(turns["above-4ms"] == 0, "their end held the core up")
