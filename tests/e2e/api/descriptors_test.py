"""Connections that say nothing, as many as there are descriptors, at any port: those of the other ports are served, the
member's own files find room, and the log tells who waits. The limit is the hard one: systemd's soft one is too low for a
cluster's clients."""

import http.client
import json
import re
import resource
import socket

import pytest

from harness import tally
from harness.log import Log
from harness.member import Member
from harness.ports import free_port
from harness.tally import equal, expect

pytestmark = pytest.mark.exposed

LIMIT = 200
FULL = "connection limit reached; new connections wait until others close"
OVER = "accepting new connections again"


def put(link):
    link.request("POST", "/v3/kv/put", json.dumps({"key": "aw==", "value": "dg=="}))
    answer = link.getresponse()
    answer.read()
    return answer.status


def silent(port, count):
    """Those that the system takes wait in the queue of the port if the member doesn't."""
    return [socket.create_connection(("127.0.0.1", port), timeout=5) for _ in range(count)]


def test_others_are_served_and_the_log_tells_who_waits():
    metrics = free_port()
    with Member(f"--listen-metrics-urls=http://127.0.0.1:{metrics}", "--snapshot-count=20") as member:
        member.under = ["prlimit", f"--nofile={LIMIT}:{LIMIT}"]
        log = Log(member)
        member.start()
        ports = {"peer": member.peer_port, "metrics": metrics, "client": member.port}
        for number, (name, port) in enumerate(ports.items(), 1):
            early = http.client.HTTPConnection("127.0.0.1", member.port, timeout=20)
            equal(f"a put before the {name} port's connections", put(early), 200)
            silent_ones = silent(port, LIMIT + 100)
            if name != "client":
                late = http.client.HTTPConnection("127.0.0.1", member.port, timeout=20)
                equal(f"a client that comes beside the {name} port's connections", put(late), 200)
            # a checkpoint needs a file
            equal(f"puts beside the {name} port's connections", [put(early) for _ in range(50)], [200] * 50)
            expect("the member goes on", member.running(), member.output())
            tally.until(lambda number=number: len(log.lines(FULL)) >= number, 10)
            equal(f"lines about those who wait at the {name} port", [line["address"] for line in log.lines(FULL)[number - 1:]],
                  [f"127.0.0.1:{port}"])
            for connection in silent_ones:
                connection.close()
        tally.until(lambda: len(log.lines(OVER)) >= len(ports), 30)
        over = log.lines(OVER)
        equal("ports that have room again", sorted(line["address"] for line in over),
              sorted(f"127.0.0.1:{port}" for port in ports.values()))
        expect("for how long", all(re.fullmatch(r"[0-9.]+m?s", line["took"]) for line in over), over)
        equal("lines about those who wait, in the end", len(log.lines(FULL)), len(ports))


def test_the_soft_limit_is_no_limit(stack):
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)  # the test's own soft limit may be 1024 too
    stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limits[1], limits[1]))
    with Member() as member:
        member.under = ["prlimit", "--nofile=1024:1400"]
        log = Log(member)
        member.start()
        silent_ones = silent(member.port, 1100)
        # soon: those who say nothing are sent away after 10 s
        late = http.client.HTTPConnection("127.0.0.1", member.port, timeout=5)
        equal("a put of connection 1,101", put(late), 200)
        equal("lines about connections that wait", log.lines(FULL), [])
        equal("lines that it comes near", len(log.lines("80% of file descriptors are used")), 1)
        for connection in silent_ones:
            connection.close()
