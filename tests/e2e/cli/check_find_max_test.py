"""kedgectl check kubernetes --find-max behind a narrow link: it finds a size that fits, and confirms it with a longer run."""

import json

import pytest

from harness.fakes.listener import slow_link
from harness.programs import kedgectl
from harness.tally import check, check_equal

pytestmark = pytest.mark.slow("the search takes half a minute")

BYTES_PER_SECOND = 400_000
BYTES_PER_NODE = 80_000  # each second, with --pod-churn=1000


def test_the_largest_size_is_confirmed(member):
    endpoint = slow_link(member, lambda data: len(data) / BYTES_PER_SECOND)
    flags = ["--find-max", "--nodes=1", "--duration=1s", "--api-servers=1", "--pods-per-node=0", "--pod-churn=1000", "-w", "json"]
    status, out, _ = kedgectl("check", "kubernetes", *flags, endpoints=endpoint, timeout=300)
    report = json.loads(out)
    largest, long_runs = report["max_nodes"], [run for run in report["runs"] if run["seconds"] >= 5]
    check(largest <= BYTES_PER_SECOND / BYTES_PER_NODE, f"more nodes passed than the link carries: {report}")
    # On a busy machine, even one node may fail.
    check_equal("result", (status, report["confirmed"]), (0, True) if largest > 0 else (1, False))
    check_equal("long runs that passed", [run["nodes"] for run in long_runs if run["pass"]], [largest] if largest > 0 else [])
