"""leases that are due at once, three members, the leader killed before: how long after their time the last one ends"""

import os
import statistics
import time

from lab import Others, load, turns
from harness.clients.metrics_page import metric
from server import MeasuredCluster

USUAL, UNIT = 20000, "leases"
GRANTED_A_SECOND = 25000  # at least: none may end before the leader is killed
BAR_S = 10  # for a million, behind the election


def ended(member):
    return metric(member, "etcd_debugging_lease_revoked_total")


def run_once(kind, directory, size):
    ttl_s = max(30, size // GRANTED_A_SECOND)
    cluster = MeasuredCluster(kind, os.path.join(directory, "cluster"))
    leader = cluster.leader()
    load(cluster, "lease", at=leader, total=size, ttl=ttl_s)
    for member in cluster.members if kind == "kedge" else ():
        member.turns()
    leader.kill()
    cluster.members.remove(leader)
    begun = time.monotonic()
    next_one = cluster.leader()
    yield "next leader", "s", time.monotonic() - begun
    time.sleep(ttl_s - 1)
    with Others(next_one) as others:
        while ended(next_one) == 0:
            time.sleep(0.01)
        first_s = time.monotonic() - begun - ttl_s
        while ended(next_one) < size:
            time.sleep(0.1)  # to ask costs the server something too
    last_s = time.monotonic() - begun - ttl_s
    yield "first ended after its time", "s", first_s
    yield "last ended after the first", "s", last_s - first_s, BAR_S
    yield "others, 99 % below", "ms", others.p99_ms, 50
    if kind == "kedge":
        yield from turns(next_one)
    cluster.close()


def measure(kind, directory, size):
    """The worst of three runs, except for the longest turn."""
    runs = [list(run_once(kind, os.path.join(directory, str(number)), size)) for number in range(3)]
    for figures in zip(*runs):
        name, unit, _, *bar = figures[0]
        # A step that grows with the leases is long in each run, whereas the machine lengthens a turn only rarely.
        choose = statistics.median if name.startswith("longest turn") else max
        yield name, unit, choose(figure[2] for figure in figures), *bar
