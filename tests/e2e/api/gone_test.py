"""Connections whose other side is gone without a word, and quiet ones whose other side is there. The machines are network
namespaces of this test's own, which need root."""

import os
import subprocess
import time

import pytest

from harness import programs
from harness.member import Member
from harness.programs import KEDGECTL, said
from harness.tally import check, check_equal, wait_for

pytestmark = [pytest.mark.slow("it waits three minutes for the kernel's TCP keepalive"), pytest.mark.root, pytest.mark.isolated]

SERVER, CLIENT = "10.99.0.1", "10.99.0.2"


def shell(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


class Machine:
    """Another machine, with a cable to this one."""

    def __init__(self):
        self.process = subprocess.Popen(["unshare", "-n", "sleep", "600"])
        wait_for("its namespace", lambda: os.readlink(f"/proc/{self.process.pid}/ns/net") != os.readlink("/proc/self/ns/net"))
        shell("ip", "link", "add", "server", "type", "veth", "peer", "name", "client", "netns", str(self.process.pid))
        shell("ip", "addr", "add", f"{SERVER}/24", "dev", "server")
        shell("ip", "link", "set", "server", "up")
        shell(*self.inside("ip", "addr", "add", f"{CLIENT}/24", "dev", "client"))
        shell(*self.inside("ip", "link", "set", "client", "up"))

    def inside(self, *command):
        return ["nsenter", "-t", str(self.process.pid), "-n", *command]

    def pull_the_plug(self):
        shell(*self.inside("ip", "link", "set", "client", "down"))


def connections(member, client):
    """The other ends of the server's connections with this address."""
    lines = shell("ss", "-Htn", "state", "established", f"sport = :{member.port}").splitlines()
    return sorted(line.split()[3] for line in lines if line.split()[3].startswith(client))


def begin_watch(member, key, *before):
    return subprocess.Popen([*before, KEDGECTL, f"--endpoints={member.endpoint}", "watch", key], stdin=subprocess.DEVNULL,
                            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, env=programs.environment())


def forgotten(program, flags, busy, least, most):
    """Within so many seconds the server forgets who is gone, and keeps who is quiet."""
    machine, member = Machine(), Member(*flags, program=program)
    member.endpoint = f"{SERVER}:{member.port}"
    member.start()
    watches = [begin_watch(member, "there", *machine.inside()), begin_watch(member, "here")]
    wait_for("connections", lambda: connections(member, CLIENT) and connections(member, SERVER))
    time.sleep(1)
    here = connections(member, SERVER)
    machine.pull_the_plug()
    begun = time.monotonic()
    if busy:
        said(member, "put", "there", "event")
    wait_for("its end", lambda: not connections(member, CLIENT), most + 10)
    took = time.monotonic() - begun
    check(least < took < most, f"forgotten after {took:.1f} s")
    check_equal("the one that is here", [c for c in connections(member, SERVER) if c in here], here)
    said(member, "put", "here", "event")
    check_equal("its event", watches[1].stdout.readline(), b"PUT\n")


def test_an_idle_client_is_forgotten_as_etcd_does_it(program):
    if programs.has_sanitizer():
        pytest.skip("three minutes of the kernel's own, the same in every build")
    forgotten(program, [], False, 100, 175)


def test_pings_find_out_sooner_also_who_is_busy(program):
    forgotten(program, ["--grpc-keepalive-interval=10s", "--grpc-keepalive-timeout=5s"], True, 5, 25)
