"""A member starts on what a power loss leaves of its data directory, and has every acknowledged write."""

from harness.preload.powerloss.server import replay, work
from harness.tally import check, check_equal


def test_no_cut_loses_an_acknowledged_write():
    check_equal("the first bad cut", replay(work(), every=40), None)


def test_the_cuts_expose_a_member_that_syncs_nothing():
    check(replay(work("--unsafe-no-fsync"), every=40), "every cut was intact")
