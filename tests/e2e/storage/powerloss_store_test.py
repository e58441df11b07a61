"""The database opens after a power loss at any point of a recorded run, and has every acknowledged commit."""

import os

import pytest

from harness.preload import library
from harness.programs import environment, run
from harness.tally import check

pytestmark = pytest.mark.slow("it takes 20 s of CPU, and powerloss_server_test.py cuts the same code under a server")


def replay(directory, workload, seed):
    program = library.gcc("powerloss/store", "tests/harness/preload/powerloss/cuts.c", "-Ibuild/gen", "build/obj/libkedge.a",
                          "-luv", "-lprotobuf-c", "-lnghttp2", "-llmdb", "-lcrypto", "-lz", "-lm")
    recorded = run(program, workload, directory, seed, env=environment(**library.recorder(directory)))
    check(recorded.status == 0, recorded)
    return run(program, "replay", f"{directory}.trace", f"{directory}.cut", seed, timeout=None)


@pytest.mark.parametrize("seed", os.environ.get("POWERLOSS_SEEDS", "1").split())
def test_no_cut_loses_an_acknowledged_commit(directory, seed):
    result = replay(directory, "work", seed)
    check(result.status == 0, result)


def test_the_cuts_expose_a_run_that_syncs_nothing(directory):
    result = replay(directory, "canary", "1")
    check(result.status == 1, result)
