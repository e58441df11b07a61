#!/usr/bin/env python3
"""How much more CPU kedge needs for a call with something than without it. Fails above a limit.

usage: tests/bench/costs.py [ROW...]

Two servers get the same load, one without it and one with it. The loads take turns in slices so short that whatever else the machine
does hits both. A while of that gives one ratio; what counts is the median of all of them."""
import itertools
import os
import shutil
import signal
import statistics
import sys
import tempfile
import time

import users
from server import BIN, MeasuredCluster, Server, fail, load, load_begin, load_end

SLICE_S = 0.025
PAIR_S = 1.5  # of both together
ROUNDS, PAIRS = 5, 3
BEHIND_S = 0.15  # the store's commit, and lines for files, come behind the answers
# By default the keys stay in an uncommitted batch for 10 s, which is cheaper to read than LMDB. Enabling authentication commits
# that batch, so the two servers would differ in more than the token.
COMMIT_SOON = ["--backend-batch-interval=100ms"]

# What is measured: the kind of call, the server's flags without it and with it, the program without it, if that is another one, and
# how long it takes to begin; "token": calls bear one. {folder} is an empty one of the server's own.
# A row of this name in ROWS has its words and its bar.
COSTS = {
    "users-put": {"call": "put", "token": True},
    "users-range": {"call": "get", "token": True, "without": COMMIT_SOON, "with": COMMIT_SOON},
    "cluster-users-put": {"call": "put", "token": True, "members": 3},
    "cluster-users-range": {"call": "get", "token": True, "members": 3, "without": COMMIT_SOON, "with": COMMIT_SOON},
    "notes": {"call": "put", "program": os.path.join(BIN, "bench", "unnoted")},
    "audit": {"call": "put", "with": ["--audit-log={folder}/audit"]},
    "cluster-audit": {"call": "put", "with": ["--audit-log={folder}/audit-{{name}}"], "members": 3},
    "archive": {"call": "put", "with": ["--backup-dir={folder}", "--backup-log=1s"], "begins_after_s": 4},  # with a full backup
}
ROWS = [
    ("users-put", "Auth token: put, one member", 5),
    ("users-range", "Auth token: get, one member", 12),
    ("cluster-users-put", "Auth token: put, three members", 5),
    ("cluster-users-range", "Auth token: get, three members", 10),
    ("notes", "Statistics for `status`, `top` and `history` (always on): put, one member", 2),
    ("audit", "Audit log of all writes, to a file: put, one member", 10),
    ("cluster-audit", "Audit log of all writes, to a file: put, three members", 5),
    ("archive", "WAL archive every second, to a directory: put, one member", 9),
]


def percent(without, bearing):
    return (bearing / without - 1) * 100


def median_between(values):
    """The median, between the two values that enclose that of endlessly many pairs, 95 times of 100."""
    values = sorted(values)
    off = 0.98 * len(values) ** 0.5  # of a binomial distribution: 1.96 times half the root
    low, high = max(0, round(len(values) / 2 - off) - 1), min(len(values) - 1, round(len(values) / 2 + off))
    return [values[low], statistics.median(values), values[high]]


def program_of(row, side):
    """None: the usual one."""
    return COSTS[row]["program"] if side == "without" and "program" in COSTS[row] else None


def flags_of(row, side, folder):
    return [flag.format(folder=folder) for flag in COSTS[row].get(side, [])]


def options_of(row, side, server):
    """Of the load; the server is made ready for them."""
    if side == "without" or not COSTS[row].get("token"):
        return {}
    users.prepare(server)
    return {"token": users.enable(server)}


def in_turn(sides, call):
    """CPU a call of each (server, options)."""
    loads = [load_begin(server, call, seconds=PAIR_S, **options) for server, options in sides]
    end = time.monotonic() + PAIR_S
    for waits, runs in itertools.cycle((loads, loads[::-1])):
        runs.process.send_signal(signal.SIGCONT)
        if time.monotonic() >= end:
            break
        waits.process.send_signal(signal.SIGSTOP)
        time.sleep(SLICE_S)
    time.sleep(BEHIND_S)
    return [load_end(one)["cpu_us"] for one in loads]


def round_of_cost(row, samples, folder):
    """Two new servers, since two processes of one program differ too, by where their memory lies."""
    call, sides, cores = COSTS[row]["call"], [], sorted(os.sched_getaffinity(0))
    for side in ("without", "with"):
        os.sched_setaffinity(0, cores[:1])  # cores are not equally quick at all times, so both have the same one
        data = os.path.join(folder, row + "-" + side)
        os.mkdir(data)
        place, flags = os.path.join(data, "member"), ["--bcrypt-cost=4", *flags_of(row, side, data)]
        server = (MeasuredCluster("kedge", place, flags=flags) if COSTS[row].get("members") == 3 else
                  Server("kedge", place, program=program_of(row, side), flags=flags))
        os.sched_setaffinity(0, cores[1:] or cores)
        load(server, "fill", keys=10000, total=10000)
        sides.append((server, options_of(row, side, server)))
        load(server, call, total=30000, **sides[-1][1])
    time.sleep(COSTS[row].get("begins_after_s", BEHIND_S))
    for _ in range(PAIRS):
        order = -1 if len(samples) % 2 else 1
        samples.append(percent(*in_turn(sides[::order], call)[::order]))
    os.sched_setaffinity(0, cores)
    for server, _ in sides:
        server.close()
    for side in ("without", "with"):
        shutil.rmtree(os.path.join(folder, row + "-" + side))


def main():
    wanted, missed = sys.argv[1:] or COSTS, []
    if not set(wanted) <= set(COSTS):
        fail("the rows are " + ", ".join(COSTS))
    for row, name, limit in (entry for entry in ROWS if entry[0] in wanted):
        samples = []
        with tempfile.TemporaryDirectory(prefix="kedge-bench.") as folder:
            for _ in range(ROUNDS):
                round_of_cost(row, samples, folder)
        low, median, high = median_between(samples)
        print("%s: %.1f %% (%.1f to %.1f), limit %d %%" % (name, median, low, high, limit), flush=True)
        if low > limit:  # noise alone can lift the median above the limit
            missed.append(row)
    if missed:
        fail("above their limits: " + ", ".join(missed))


if __name__ == "__main__":
    main()
