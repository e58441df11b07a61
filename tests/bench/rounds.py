"""Decides how many rounds a benchmark needs before its limits are checked."""

import argparse
from collections.abc import Callable, Iterable

USUAL = 3
# By the number of rounds: the share of its limit that each figure may reach, if no further round is to run.
CLEAR_SHARE = {1: 0.8, 2: 0.97}
CHECK_HELP = "check the limits with fewer than three --rounds, but add rounds, up to three, while a figure is near or above its limit"


def are_enough(done: int, options: argparse.Namespace, misses: Callable[[float], Iterable[str]]) -> bool:
    """`misses` lists the figures that exceed the given share of their limits."""
    if done < options.rounds:
        return False
    return not options.check or done >= USUAL or not any(misses(CLEAR_SHARE[done]))
