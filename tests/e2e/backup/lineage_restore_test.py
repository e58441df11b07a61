"""A cluster is restored and keeps its backup directory. Later restores never mix the two histories."""

import pytest

from harness.programs import said
from harness.subjects.archive import next_second, revision_of
from harness.subjects.lineages import ARCHIVE, archived, back_up, check_fails, put, start_archiving
from harness.tally import check, check_equal

BILLION = 1000000000


def test_the_old_archive_is_not_replayed_after_a_restore_in_place(site):
    member = site.member(ARCHIVE)
    first = start_archiving(member)
    put(member, "old", 15)
    before = archived(member)
    site.restore(member)
    second = start_archiving(member)
    said(member, "del", "--prefix", "old")
    back_up(member)
    put(member, "new", 25)
    after = archived(member)
    member.stop()
    check_equal("the latest state", site.restored(), after)
    check_equal("the first lineage", site.restored(f"--lineage={first}"), before)
    check_equal("a revision before the fork", site.restored(f"--revision={before[1]}"), before)
    child = site.lineage(second)
    check_equal("the ancestry", (child["origin"], child["parent"], child["forkRevision"]), ("restore", first, before[1]))
    check_equal("the cluster id", child["clusterID"], site.lineage(first)["clusterID"])


def test_a_second_restore_reaches_an_earlier_time_and_bumps_past_the_first(site):
    member = site.member(ARCHIVE)
    start_archiving(member)
    good = put(member, "good")
    at = next_second()
    next_second()
    put(member, "bad")
    archived(member)
    site.restore(member, "--initial-cluster-token=second", "--bump-revision=auto")
    start_archiving(member)
    put(member, "second")
    seen = archived(member)[1]
    check(BILLION < seen < 2 * BILLION, f"revision {seen} after the first restore")
    check_equal("the earlier time", site.restored(f"--at={at}"), good)
    site.restore(member, "--initial-cluster-token=third", "--bump-revision=auto", f"--at={at}")
    member.start()
    check_equal("the keys", said(member, "get", "", "--prefix", "--keys-only").split(), ["good0"])
    check(revision_of(member) > seen + BILLION // 2, f"revision {revision_of(member)}, but clients have seen {seen}")


@pytest.mark.quick
def test_a_drill_does_not_replace_production(site):
    production, drill = site.member(), site.member()
    production.start()
    real = put(production, "real", 2)
    real_lineage = back_up(production)["lineage"]
    site.restore(drill, "--initial-cluster-token=drill")
    drill.start()
    practice = put(drill, "drill", 5)
    drill_lineage = back_up(drill)["lineage"]
    check_fails(site.restored(), f"--lineage {real_lineage}", f"--lineage {drill_lineage}", production.peer_url, drill.peer_url)
    check_equal("production", site.restored(f"--lineage={real_lineage}"), real)
    check_equal("the drill", site.restored(f"--lineage={drill_lineage}"), practice)
    check_equal("a revision that both share", site.restored(f"--revision={real[1]}"), real)


def test_two_clusters_in_one_directory_need_a_choice(site):
    states = {}
    for name in ("main", "events"):
        member = site.member().start()
        state = put(member, name)
        states[back_up(member)["lineage"]] = state
    check_equal("lineages", len(states), 2)
    check_fails(site.restored(), *(f"--lineage {lineage}" for lineage in states))
    check_fails(site.restored("--revision=2"), "Choose one")
    for lineage, state in states.items():
        check_equal(lineage, site.restored(f"--lineage={lineage}"), state)
