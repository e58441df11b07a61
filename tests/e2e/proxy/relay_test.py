"""`kedge gateway start` in front of members, and etcd's where it is built: whose turn it is, who is down, and what is refused."""

import os
import socket
import subprocess
import tempfile
import threading
import time

from harness import programs, tally
from harness.member import Member
from harness.ports import free_port
from harness.tally import check, check_equal, wait_for

SERVERS = [programs.KEDGE] + [programs.ETCD] * programs.is_there(programs.ETCD)


class Gateway:
    def __init__(self, program, *flags):
        self.endpoint = f"127.0.0.1:{free_port()}"
        self.log = tempfile.TemporaryFile("w", prefix="kedge-e2e.")
        self.process = subprocess.Popen([program, "gateway", "start", f"--listen-addr={self.endpoint}", *flags],
                                        stdout=self.log, stderr=self.log, env=programs.environment())

    def output(self):
        # A seek would also move the position at which the gateway writes.
        return os.pread(self.log.fileno(), 1 << 20, 0).decode()

    def __enter__(self):
        wait_for("ready", lambda: "ready to proxy client requests" in self.output(), 20)
        return self

    def __exit__(self, *_):
        self.process.terminate()
        check_equal("its end", self.process.wait(20), -15)
        self.log.close()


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
    port = free_port()
    late = Member(name="late")
    late.endpoint = f"127.0.0.1:{port}"
    with Gateway(program, f"--endpoints={late.endpoint},{members[0].endpoint}", "--retry-delay=1s") as gateway:
        for _ in range(3):
            check_equal("get", programs.kedgectl("get", "who", "--print-value-only", endpoints=gateway.endpoint).out, "m1\n")
        check_equal("told once", gateway.output().count("deactivated endpoint"), 1)
        try:
            late.start()
            wait_for("activated", lambda: '"activated"' in gateway.output(), 20)
            got = {programs.kedgectl("get", "who", "--print-value-only", endpoints=gateway.endpoint).out for _ in range(2)}
            check_equal("both answer", got, {"", "m1\n"})
        finally:
            late.close()


def test_the_last_endpoint_is_tried_before_its_delay_ends(program, _members):
    """etcd's gateway closes every connection until then."""
    with Member() as late, Gateway(program, f"--endpoints={late.endpoint}", "--retry-delay=1h") as gateway:
        with socket.create_connection(gateway.endpoint.split(":"), timeout=20) as client:
            check_equal("a connection while it is down", client.recv(1), b"")
        late.start()
        served = program == programs.KEDGE
        result = programs.kedgectl("get", "k", f"--command-timeout={30 if served else 1}s", endpoints=gateway.endpoint)
        check_equal(f"served: {result}", result.status == 0, served)


def test_all_bytes_arrive_whoever_ends_first(program, _members):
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
            threading.Thread(target=lambda s=speaks: (s.sendall(data), s.close())).start()
            time.sleep(0.2)  # more than sockets hold is under way
            check(all_of(hears) == data, f"bytes from {'the server' if turned else 'the client'} are lost")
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


def test_what_cannot_be(program, _members):
    for flags, text in ((["--endpoints=127.0.0.1"], 'error parsing endpoint "127.0.0.1"'),
                        (["--endpoints=127.0.0.1:4", "--listen-addr=127.0.0.1:4"], "should not resolve to the gateway listen addr"),
                        (["--listen-addr=127.0.0.1"], "failed to validate listen address: 127.0.0.1"),
                        (["--endpoints=no.such.host.invalid:1"], "failed to resolve endpoint host: no.such.host.invalid"),
                        (["--what"], "unknown flag: --what")):  # fmt: skip
        result = programs.run(program, "gateway", "start", *flags)
        check(result.status == 1 and text in result.out + result.errors, (flags, result))


both = [Member(name="m1").start(), Member(name="m2").start()]
try:
    for m in both:
        programs.said(m, "put", "who", m.name)
    for server in SERVERS:
        for test in tally.scenarios(dict(globals())):
            tally.scenario(test, server, both, name=f"{test.__name__} {server.rsplit('/', 1)[1]}")
finally:
    for m in both:
        m.close()
tally.end()
