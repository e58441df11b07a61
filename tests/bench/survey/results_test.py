"""The survey must not stop measuring a group as soon as its median happens to be within the limit."""

from bench.survey.results import Row, is_decided


def row(cpu):
    result = Row("Get")
    for size, share in (("N", 0.1), ("10N", 1)):
        result.samples["kedge", size] = [(share, cpu * share)] * 3
        result.samples["etcd", size] = [(2 * share, 2 * share)] * 3
    return result


def test_a_miss_is_decided_by_all_seven_rounds():
    within, beyond = [row(cpu=1)], [row(cpu=1), row(cpu=3)]
    assert is_decided(within, done=3, planned=3)
    assert [is_decided(beyond, done, planned=3) for done in range(3, 8)] == [False, False, False, False, True]
    assert not is_decided(within, done=4, planned=3)
