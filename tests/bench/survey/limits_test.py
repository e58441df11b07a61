"""A limit that depends on the size, or on etcd's time, must excuse only its own case."""

import pytest
from bench.survey.results import Row


def test_a_limit_for_the_small_size_does_not_excuse_the_large_one():
    restart = Row("Cold restart, catch up 2,000 entries")
    for size in ("N", "10N"):
        restart.samples["etcd", size] = [(1, 1)] * 3
        restart.samples["kedge", size] = [(1.35, 1)] * 3
    [found] = restart.misses()
    assert "time at 10N is 1.35" in found


@pytest.mark.parametrize("local", [0.0001, 0.0003, 0.001])
@pytest.mark.parametrize("round_trips", [1, 2])
def test_a_renewal_may_take_one_round_trip_on_any_cpu(local, round_trips):
    renewal = Row("Renew a lease, leader")
    renewal.samples["etcd", "N"] = [(local, 1)] * 3
    renewal.samples["kedge", "N"] = [(local + round_trips * 0.002, 1)] * 3
    assert len(list(renewal.misses())) == round_trips - 1
