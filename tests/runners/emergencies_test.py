"""The judge of tests/stress/emergencies must fail for each way to end worse than etcd, and only then."""

from dataclasses import replace

import pytest

from stress.emergency_judge import Outcome, violations
from stress.emergency_schedules import KNOWN, draw, steps_of
from stress.emergency_site import Site

SERVES = Outcome("recover", acknowledged={"key-1", "key-2"}, readable={"key-1", "key-2"}, clusters=1)
NEVER_SERVED = replace(SERVES, acknowledged=set(), readable=None)


@pytest.mark.parametrize(("kedge", "violation"), [
    (replace(SERVES, readable={"key-1"}), "cannot read 1 writes that the chosen side acknowledged, such as key-2"),
    (replace(SERVES, exits=["m1"]), "m1 exited"),
    (replace(SERVES, clusters=2), "2 clusters serve, and 1 with etcd"),
    (replace(SERVES, set_aside={"m2": set(), "m3": {"key-3"}}), "m3 has set aside 1 writes"),
    (NEVER_SERVED, "does not serve"),
    (replace(NEVER_SERVED, empty_cluster_served=True), "does not serve"),
])
def test_each_check_fails_alone(kedge, violation):
    [found] = violations(kedge, SERVES)
    assert violation in found


def test_the_old_cluster_is_no_excuse_after_a_write():
    assert len(violations(replace(SERVES, readable=None, old_data_served=True), SERVES)) == 2


@pytest.mark.parametrize(("kedge", "etcd"), [
    (SERVES, SERVES),
    (SERVES, replace(NEVER_SERVED, clusters=0)),
    (replace(SERVES, clusters=2), replace(SERVES, clusters=2)),
    (NEVER_SERVED, NEVER_SERVED),
    (replace(NEVER_SERVED, old_data_served=True), SERVES),
])
def test_an_end_that_keeps_the_promise_passes(kedge, etcd):
    assert violations(kedge, etcd) == []


def test_the_seeds_draw_every_step():
    drawn = {step[0] for seed in range(200) for step in steps_of(draw(seed))}
    assert drawn == {"install", "found", "kill", "stop", "pause", "resume", "cut", "link", "reimage", "clock", "boot", "recover",
                     "restore", "restore_majority", "remove", "serve", "wait", "sleep"}
    assert all(hasattr(Site, name) for name in drawn | {step[0] for schedule in KNOWN.values() for step in steps_of(schedule)})
