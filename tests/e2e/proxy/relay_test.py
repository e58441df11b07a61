"""`kedge gateway start` in front of members, and etcd's where it is built: whose turn it is, who is down, and what is refused."""

import os
import socket
import threading
import time

import pytest

from harness import programs
from harness.grpc_proxy import Gateway
from harness.member import Member
from harness.tally import check, check_equal, wait_for

pytestmark = [pytest.mark.quick, pytest.mark.exposed]


@pytest.fixture
def members():
    both = [Member(name="m1").start(), Member(name="m2").start()]
    for m in both:
        programs.said(m, "put", "who", m.name)
    return both


def test_each_gets_its_turn(program, members):
    endpoints = ",".join(f"http://{m.endpoint}" for m in members)
    with Gateway(program, f"--endpoints={endpoints}") as gateway:
        ids = [programs.kedgectl("get", "who", "--print-value-only", endpoints=gateway.endpoint).out for _ in range(4)]
        check_equal("who answers", sorted(ids), ["m1\n", "m1\n", "m2\n", "m2\n"])
        value = "x" * 1000000  # more than a socket takes at once
        check_equal("put", programs.kedgectl("put", "large", endpoints=gateway.endpoint, stdin=value).out, "OK\n")
        got = [programs.kedgectl("get", "large", "--print-value-only", endpoints=gateway.endpoint).out for _ in range(2)]
        check_equal("get", sorted(len(one) for one in got), [0, len(value) + 1])


def test_who_is_down_is_left_out(program, members):
    late = Member(name="late")
    with Gateway(program, f"--endpoints={late.endpoint},{members[0].endpoint}", "--retry-delay=1s") as gateway:
        for _ in range(3):
            check_equal("get", programs.kedgectl("get", "who", "--print-value-only", endpoints=gateway.endpoint).out, "m1\n")
        check_equal("told once", gateway.output().count("deactivated endpoint"), 1)
        late.start()
        wait_for("activated", lambda: '"activated"' in gateway.output(), 20)
        got = {programs.kedgectl("get", "who", "--print-value-only", endpoints=gateway.endpoint).out for _ in range(2)}
        check_equal("both answer", got, {"", "m1\n"})


def test_the_last_endpoint_is_tried_before_its_delay_ends(program):
    """etcd's gateway closes every connection until then."""
    with Member() as late, Gateway(program, f"--endpoints={late.endpoint}", "--retry-delay=1h") as gateway:
        with socket.create_connection(gateway.endpoint.split(":"), timeout=20) as client:
            check_equal("a connection while it is down", client.recv(1), b"")
        late.start()
        served = program == programs.KEDGE
        result = programs.kedgectl("get", "k", f"--command-timeout={30 if served else 1}s", endpoints=gateway.endpoint)
        check_equal(f"served: {result}", result.status == 0, served)


def test_all_bytes_arrive_whoever_ends_first(program):
    """With a server that speaks no protocol: what one side said gets to the other, and one that goes on speaking harms nobody."""
    server, data = socket.create_server(("127.0.0.1", 0)), os.urandom(1 << 20) * 5
    with Gateway(program, f"--endpoints=127.0.0.1:{server.getsockname()[1]}") as gateway:
        def connect():
            near = socket.create_connection(gateway.endpoint.split(":"), timeout=20)
            far = server.accept()[0]
            far.settimeout(20)
            return near, far

        def all_of(one):
            return b"".join(iter(lambda: one.recv(65536), b""))

        for turned in (False, True):
            speaks, hears = reversed(connect()) if turned else connect()
            (sender := threading.Thread(target=lambda s=speaks: (s.sendall(data), s.close()))).start()
            time.sleep(0.2)  # more than sockets hold is under way
            check(all_of(hears) == data, f"bytes from {'the server' if turned else 'the client'} are lost")
            sender.join()
            hears.close()
        near, far = connect()
        near.close()
        try:
            for _ in range(100):
                far.sendall(data[:100000])
        except OSError:
            pass
        near, far = connect()
        near.sendall(b"still there")
        check_equal("the next one", far.recv(100), b"still there")
    server.close()


def test_what_cannot_be(program):
    for flags, text in ((["--endpoints=127.0.0.1"], 'error parsing endpoint "127.0.0.1"'),
                        (["--endpoints=127.0.0.1:4", "--listen-addr=127.0.0.1:4"], "should not resolve to the gateway listen addr"),
                        (["--listen-addr=127.0.0.1"], "failed to validate listen address: 127.0.0.1"),
                        # With an empty label, the lookup fails without a query to the machine's DNS server.
                        (["--endpoints=no..host.invalid:1"], "failed to resolve endpoint host: no..host.invalid"),
                        (["--what"], "unknown flag: --what")):  # fmt: skip
        result = programs.run(program, "gateway", "start", *flags)
        check(result.status == 1 and text in result.out + result.errors, (flags, result))
