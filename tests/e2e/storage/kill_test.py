"""SIGKILL under load. make prove runs more rounds with a random seed."""

import pytest

from harness.programs import run
from harness.tally import check


@pytest.mark.quick
def test_kills_under_load_lose_nothing():
    result = run("tests/stress/kill", "--rounds=5", "--seed=1", env=None, timeout=None)
    check(result.status == 0, result.out + result.errors)
