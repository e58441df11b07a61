"""Which changes by `kedgeutl init --update` count as repairs. repair/planned_work_test.py checks the reports themselves."""

import re

import pytest

from harness.subjects.update import Site
from harness.tally import check_equal


def repaired(site):
    return re.findall(r"; (.*) repaired in the last", site.sh("kedgectl status --wait").splitlines()[0])


@pytest.mark.slow("it changes a cluster several times")
def test_only_the_replacement_of_a_lost_member_is_a_repair(stack):
    site = Site(stack)
    site.start()
    for what, old, new in [("a move to an empty host", "10.0.0.3", "10.0.0.4"), ("a move back to the old data", "10.0.0.4", "10.0.0.3"),
                           ("a removal", "  m1: 10.0.0.1\n", ""), ("the same name on an empty host", "  m2:", "  m1: 10.0.0.5\n  m2:")]:
        site.edit(old, new)
        site.update()
        check_equal(f"repaired after {what}", repaired(site), [])
    site.on(2, "systemctl stop kedge; rm -r /var/lib/kedge/member")
    site.update()
    check_equal("repaired after a loss", repaired(site), ["m2 was"])
