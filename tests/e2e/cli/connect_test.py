"""Why kedgectl can't connect: what waiting doesn't change is said at once; all else is waited for as etcdctl does it, since a
server may be just starting, and is said when the time is over. Strangers are sockets of this test."""

import os
import re
import socket
import subprocess
import time

import pytest

from harness import programs
from harness.clients.terminal import Terminal
from harness.cluster import Cluster
from harness.fakes.listener import Listener
from harness.member import Member
from harness.ports import free_port
from harness.programs import KEDGECTL
from harness.tally import check, check_equal, wait_for

LATE = "Error: context deadline exceeded\n"


def says(text):
    return lambda link: link.sendall(text)


def answers(text):
    """As an HTTP/1.1 server does it, when it has read something."""
    def meet(link):
        link.recv(100)
        link.sendall(text + b"\r\nContent-Length: 0\r\n\r\n")
        link.shutdown(socket.SHUT_RDWR)
    return meet


def speaks_tls(link):
    """As a Go server does it: plain text is hung up on, a hello is answered."""
    if link.recv(100)[:1] == b"\x16":
        link.sendall(b"\x15\x03\x01\x00\x02\x02\x28")
    link.shutdown(socket.SHUT_RDWR)


def hangs_up(link):
    link.shutdown(socket.SHUT_RDWR)


def timed(*arguments, **how):
    begun = time.monotonic()
    return programs.run(KEDGECTL, *arguments, **how), time.monotonic() - begun


def test_a_stranger_is_told_at_once():
    for meet, what in [(speaks_tls, "requires TLS: use https:// and --cacert"),
                       (says(b"\x15\x03\x03\x00\x02\x02\x16"), "requires TLS: use https:// and --cacert"),
                       (says(b"SSH-2.0-OpenSSH\r\n"), 'is not a gRPC server; it responded with "SSH-2.0-OpenSSH"'),
                       (answers(b"HTTP/1.1 400 Bad Request"), 'is not a gRPC server; it responded with "HTTP/1.1 400 Bad Request"')]:
        stranger = Listener(meet)
        for command in ("put a b", "get a", "get a --stream", "watch a", "lock a"):
            result, took = timed(f"--endpoints={stranger.endpoint}", "--command-timeout=20s", *command.split())
            check(result.status != 0 and took < 5, f"{command}: {result} after {took:.1f} s")
            check_equal(command, result.errors, f"Error: {stranger.endpoint} {what}\n")
        result, took = timed(f"--endpoints={stranger.endpoint}", "--command-timeout=20s", "endpoint", "health")
        check(f"{stranger.endpoint} is unhealthy: failed to commit proposal: {stranger.endpoint} {what}\n" in result.errors
              and took < 5, f"{result} after {took:.1f} s")


def test_a_port_for_members_is_told_to_be_one(member):
    result, took = timed(f"--endpoints={member.peer_url}", "--command-timeout=20s", "get", "a")
    check(result.status != 0 and "is it a peer URL?" in result.errors and took < 5, f"{result} after {took:.1f} s")


def test_what_may_pass_is_waited_for_and_then_told():
    closed = f"127.0.0.1:{free_port()}"
    cases = [(None, closed, f"dial tcp {closed}: connect: connection refused"),
             # The resolver rejects an empty label without asking a name server.
             (None, "nosuch..invalid:2379", "dial tcp: lookup nosuch..invalid: (no such host|temporary failure in name resolution)"),
             (hangs_up, None, "closed the connection without a response"),
             (lambda link: None, None, "accepted the connection but sent no response"),
             (answers(b"HTTP/1.1 503 Service Unavailable"), None, 'responded with "HTTP/1.1 503 Service Unavailable"')]
    for meet, endpoint, why in cases:
        stranger = Listener(meet or hangs_up)
        name = endpoint or stranger.endpoint
        begun = time.monotonic()
        running = [programs.begin(KEDGECTL, f"--endpoints={name}", "--command-timeout=2500ms", *command.split())
                   for command in ("put a b", "get a", "get a --stream")]
        for result in map(programs.ended, running):
            took = time.monotonic() - begun
            check(result.status == 1 and 2.4 < took < 10, f"{why}: {result} after {took:.1f} s")
            wanted = f"No connection: {'' if endpoint else name + ' '}{why}\n{LATE}"
            check(re.fullmatch(wanted, result.errors), f"{why}: {result.errors}")


def test_one_that_may_come_is_worth_waiting_for():
    stranger = Listener(speaks_tls)
    closed = f"127.0.0.1:{free_port()}"
    result, took = timed(f"--endpoints={stranger.endpoint},{closed}", "--command-timeout=1s", "get", "a")
    check(result.status == 1 and took >= 0.9 and result.errors.endswith(LATE), f"{result} after {took:.1f} s")
    check(f"{stranger.endpoint} requires TLS" in result.errors and f"{closed}: connect:" in result.errors, result.errors)


def test_a_server_that_is_starting_is_waited_for():
    member = Member()
    put = programs.begin(KEDGECTL, f"--endpoints={member.endpoint}", "--command-timeout=30s", "put", "a", "b")
    time.sleep(1.5)
    member.start()
    begun = time.monotonic()
    check_equal("put", programs.ended(put), programs.Result(0, "OK\n", ""))
    check(time.monotonic() - begun < 3, "it was noticed late")


def test_a_terminal_is_told_while_it_waits():
    endpoint = f"127.0.0.1:{free_port()}"
    terminal = Terminal(KEDGECTL, f"--endpoints={endpoint}", "--command-timeout=30s", "get", "a", stdout=subprocess.DEVNULL)
    terminal.expect("\n", 10)
    text, get = terminal.output, terminal.process
    check_equal("it", text, f"No connection yet: dial tcp {endpoint}: connect: connection refused\r\n".encode())
    check(get.poll() is None, "it has ended")


def test_a_lost_quorum_is_told(cluster):
    left = cluster.followers()[0]
    cluster.kill(*(member for member in cluster.members if member is not left))
    why = f"No leader: {left.endpoint} cannot reach a quorum of its cluster\n"
    result, _ = timed(f"--endpoints={cluster.endpoints}", "--command-timeout=4s", "put", "a", "b")
    check_equal("put", result, programs.Result(1, "", why + LATE))
    result, _ = timed(f"--endpoints={left.endpoint}", "--command-timeout=4s", "get", "a")
    check(result.status == 1 and why in result.errors, result)
    result, _ = timed(f"--endpoints={left.endpoint}", "--command-timeout=4s", "endpoint", "health")
    check(result.status == 1 and why in result.errors, result)
    watch = programs.begin(KEDGECTL, f"--endpoints={left.endpoint}", "watch", "a")
    check_equal("watch", watch.stderr.readline(), "No leader: the watch will resume when the cluster elects one\n")
    result, took = timed(f"--endpoints={left.endpoint}", "--command-timeout=4s", "endpoint", "status", "--cluster")
    check(result.status == 1 and left.endpoint in result.out and took < 12, f"{result} after {took:.1f} s")


def test_dead_endpoints_are_waited_for_together(member):
    silent = Listener(lambda link: None)
    endpoints = ",".join([silent.endpoint] * 4 + [member.endpoint])
    for command, status, out in [("endpoint status", 1, member.endpoint), ("endpoint hashkv", 1, member.endpoint),
                                 ("endpoint health", 1, f"{member.endpoint} is healthy"), ("backup status", 1, None),
                                 ("move-leader 1", 1, None)]:
        result, took = timed(f"--endpoints={endpoints}", "--command-timeout=2s", *command.split())
        check(result.status == status and took < 5, f"{command}: {result} after {took:.1f} s")
        check(out is None or out in result.out + result.errors, f"{command}: {result}")
    check("bad leader transferee" in result.errors, f"the dead one hides the leader: {result}")


def test_a_new_member_asks_dead_ones_together():
    member = Member()
    dead = [Listener(lambda link: None) for _ in range(6)]
    member.initial = ",".join([member.initial, *(f"o{i}=http://{one.endpoint}" for i, one in enumerate(dead))])
    begun = time.monotonic()
    member.begin()
    wait_for("its peers", lambda: "added remote peer" in member.output(200))
    check(time.monotonic() - begun < 4, f"each of {len(dead)} dead members has cost its time")


def with_names(folder, program):
    """The program where many.test has two addresses, of which nobody listens at the first: /etc/hosts of its own."""
    with open(f"{folder}/hosts", "w", encoding="ascii") as hosts:
        hosts.write("127.0.0.1 many.test\n127.0.0.9 many.test\n")
    wrapper = f"{folder}/{os.path.basename(program)}"
    with open(wrapper, "w", encoding="ascii") as script:
        script.write(f"""#!/bin/sh
[ -n "$NAMED" ] || NAMED=1 exec unshare -m "$0" "$@"
mount --bind {folder}/hosts /etc/hosts && exec {program} "$@"
""")
    os.chmod(wrapper, 0o755)
    return wrapper


@pytest.mark.root
def test_each_address_of_a_name_is_tried(folder):
    if subprocess.run(["unshare", "-m", "true"], check=False, stderr=subprocess.DEVNULL).returncode != 0:
        pytest.skip("no mount namespaces here")
    cluster = Cluster(program=with_names(folder, programs.KEDGE))
    for member in cluster.members:
        member.endpoint, member.peer_url = f"127.0.0.9:{member.port}", f"http://127.0.0.9:{member.peer_port}"
        member.flags = [f"--initial-advertise-peer-urls=http://many.test:{member.peer_port}"]
    for member in cluster.members:
        member.initial = cluster.initial().replace("127.0.0.9", "many.test")
    cluster.start()
    one = cluster.members[0]
    result = programs.run(with_names(folder, KEDGECTL), f"--endpoints=many.test:{one.port}", "put", "a", "b")
    check_equal("put", result, programs.Result(0, "OK\n", ""))


def test_an_impossible_port_is_not_tried():
    for endpoint in "127.0.0.1:99999", "http://127.0.0.1:x", "localhost:":
        result, took = timed(f"--endpoints={endpoint}", "get", "a")
        check_equal(endpoint, result, programs.Result(1, "", f"Error: endpoint {endpoint}: the port must be a number from 1 to 65535\n"))
        check(took < 2, took)


def test_an_endpoint_that_was_typed_wrongly_is_not_tried():
    for endpoint, why in [("http//127.0.0.1:1", "the URL must start with http:// or https://"), ("https:/a:1", "the URL must start with http:// or https://"),
                          ("a:1;b:1", "separate endpoints with commas"), ("=", "remove the spaces around the flag's \"=\"")]:
        result, took = timed("--endpoints", endpoint, "get", "a")
        check_equal(endpoint, result, programs.Result(1, "", f"Error: endpoint {endpoint}: {why}\n"))
        check(took < 2, took)


@pytest.mark.quick
def test_a_socket_s_name_may_have_anything():
    result, _ = timed("--endpoints", "unix:///no where/a;b", "--command-timeout=1s", "get", "a")
    check("No connection: dial unix" in result.errors, result)


def test_tls_is_refused_where_none_is_spoken(member):
    result, took = timed(f"--endpoints=https://{member.endpoint}", "--command-timeout=3s", "get", "a")
    check(result.status == 1 and "first record does not look like a TLS handshake" in result.errors, f"{result} after {took:.1f} s")
