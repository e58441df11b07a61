"""The survey benchmark must fail when a row misses its target, and only then."""

import pytest
from bench.survey.results import Row


def row(name="Get", *, times=(1, 1, 1), cpu=1, small_cpu=0.1):
    """etcd takes 1.9 to 2.1 s and 2 s of CPU at 10N, and a tenth of that at N."""
    result = Row(name)
    result.samples["kedge", "10N"] = [(time, cpu) for time in times]
    result.samples["kedge", "N"] = [(0.1, small_cpu)] * 3
    result.samples["etcd", "10N"] = [(1.9, 2), (2, 2), (2.1, 2)]
    result.samples["etcd", "N"] = [(0.2, 0.2)] * 3
    return result


@pytest.mark.parametrize("times", [(1, 1, 1), (1, 9, 1), (2.05, 2.2, 2.2), (0, 0, 0)])
def test_a_time_within_the_spread_passes(times):
    assert not list(row(times=times).misses())


@pytest.mark.parametrize(("figures", "miss"), [
    ({"times": (2.2, 2.2, 2.2)}, "time at 10N is 1.10"),
    ({"times": (1, 4, 5)}, "time at 10N is 2.00"),
    ({"cpu": 2.1, "small_cpu": 0.2}, "CPU at 10N is 1.05"),
    ({"small_cpu": 0.3}, "CPU at N is 1.50"),
    ({"cpu": 1.6}, "16.0 times"),
])
def test_each_target_fails_alone(figures, miss):
    [found] = row(**figures).misses()
    assert miss in found


def test_an_exception_has_a_limit_too():
    assert not list(row("Restart, catch up by snapshot", times=(2.9, 2.9, 2.9)).misses())
    assert list(row("Restart, catch up by snapshot", times=(3.3, 3.3, 3.3)).misses())


def test_a_row_without_etcd_may_not_grow_faster():
    alone = row(cpu=2)
    del alone.samples["etcd", "N"], alone.samples["etcd", "10N"]
    assert alone.line() == "| Get | 1,000 |  |  | 20.0 |"
    assert list(alone.misses())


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
