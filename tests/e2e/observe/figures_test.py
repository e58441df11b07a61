"""The figures of top, status and the console agree with a load that keeps its own count."""

import bisect
import json
import re
import threading
import time

import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import programs
from harness.cluster import Cluster, Stubs
from harness.programs import said
from harness.tally import check, check_equal, wait_for

PODS, VALUE = "/registry/pods/", b"x" * 5000
KEY = PODS.encode() + b"default/a"
UNITS = {"B": 1, "kB": 1e3, "MB": 1e6}


class Load:
    """Writes through the first member and reads from each one, 50 times a second if the machine allows."""

    def __init__(self, *members):
        self.stubs, self.times, self.over = [Stubs(m) for m in members], [], threading.Event()
        self.thread = threading.Thread(target=self.run)

    def __enter__(self):
        self.thread.start()
        wait_for("the load", lambda: self.times)
        return self

    def __exit__(self, *_):
        self.over.set()
        self.thread.join()
        for stubs in self.stubs:
            stubs.close()

    def run(self):
        while not self.over.wait(0.02 - time.monotonic() % 0.02):
            self.stubs[0].put(KEY, VALUE)
            for stubs in self.stubs:
                stubs.kv.Range(pb.RangeRequest(key=KEY), timeout=60)
            self.times.append(time.monotonic())

    def check_rate(self, what, shown, each, start, end, window_s=1):
        """The tool measured for at least window_s, somewhere between start and end. One round may have been in flight."""
        step = max(end - start - window_s, 0) / 40
        windows = [(start + i * step, end - k * step) for i in range(41) for k in range(41 - i)]
        counts = [(bisect.bisect(self.times, b) - bisect.bisect(self.times, a), b - a) for a, b in windows]
        low, high = min((n - 1) / s for n, s in counts) * each, max((n + 1) / s for n, s in counts) * each
        print(f"{what}: shown {shown:.1f}, counted {counts[0][0] / counts[0][1] * each:.1f}")
        check(0.93 * low <= shown <= 1.07 * high, f"{what}: {shown}, but the load was between {low} and {high}")


def table(endpoints, *arguments):
    """The rows of top, each a dictionary by heading, and what it printed to stderr."""
    result = programs.kedgectl("top", "--once", "--command-timeout=60s", *arguments, endpoints=endpoints)
    check(result.status == 0, result)
    headings, *lines = re.sub(r"(\d) (k?B|MB)", r"\1\2", result.out).replace("KEYS THAT BEGIN WITH", "NAME").splitlines()
    return [dict(zip(headings.split(), line.split(), strict=False)) for line in lines], result.errors


def number(cell):
    value, unit = re.fullmatch(r"([\d.]+)(\w*)\+?", cell).groups()
    return float(value) * UNITS.get(unit, 1)


def totals(member, *arguments):
    return json.loads(said(member, "top", "--command-timeout=60s", "-w", "json", *arguments))


def check_top(load, endpoints, *arguments, readers, missing=None):
    start = time.monotonic()
    rows, errors = table(endpoints, *arguments)
    end = time.monotonic()
    row = next(row for row in rows if row["NAME"] == PODS)
    size = len(KEY + VALUE)
    for heading, each in (("WRITES/S", 1), ("WRITTEN/S", size), ("READS/S", readers), ("READ/S", readers * size)):
        load.check_rate(heading, number(row[heading]), each, start, end)
    check(row["KEYS"] == "1" and abs(number(row["SIZE"]) / size - 1) < 0.05, row)
    check_equal("the reads are marked as partial", row["READS/S"].endswith("+"), missing is not None)
    check(missing.name in errors if missing else "missing" not in errors, errors)


def test_rates_are_the_clusters():
    cluster = Cluster(3).start()
    leader, (follower, other) = cluster.leader(), cluster.followers()
    everyone = ",".join(m.endpoint for m in (other, follower, leader, leader))
    with Load(leader, follower, other) as load:
        check_top(load, follower.endpoint, readers=3)
    total = totals(other, PODS)["all"]
    check_equal("totals", (total["writes"], total["reads"]), (len(load.times), 3 * len(load.times)))
    row = table(everyone)[0][0]
    check_equal("idle", [row[h] for h in ("WRITES/S", "WRITTEN/S", "READS/S", "READ/S")], ["0", "0B", "0", "0B"])
    other.kill()
    with Load(leader, follower) as load:
        check_top(load, everyone, readers=2, missing=other)
    check(other.name in totals(leader)["missing"], "the JSON names the missing member")
    other.start()
    check_equal("writes after replay and catch-up", totals(other, PODS, "--cluster=false")["all"].get("writes", 0), 0)


@pytest.mark.quick
def test_a_part_of_a_group_has_no_counts(member):
    for key in ("/foo1", PODS + "direct", PODS + "default/a"):
        said(member, "put", key, "v")
    for arguments in (["/foo"], [PODS, "--depth=1"]):
        groups = totals(member, *arguments)["groups"]
        check(groups and not any(group.get("counted") for group in groups), groups)
