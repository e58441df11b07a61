"""Backups and WAL archives of the released commits restore to the hashes that their own kedgeutl gave (tests/data/released)."""

import os
import shutil

import pytest

from harness import programs
from harness.programs import kedgeutl
from harness.subjects.archive import restored, with_key
from harness.subjects.lineages import check_fails
from harness.tally import check_equal

pytestmark = pytest.mark.quick

# What the running member reported in 0d589e3-two-histories.
END_OF_FIRST_HISTORY, BACKUP_OF_SECOND_HISTORY = (3699504365, 13), (2842739607, 6)


def load(site, name):
    shutil.copytree(os.path.join(programs.ROOT, "tests/data/released", name), site.backups, dirs_exist_ok=True)


def check_restores(site, states, *flags):
    for point, state in states.items():
        check_equal(point or "the latest state", site.restored(*point.split(), *flags), state)
    check_equal("the exit status of verify", kedgeutl("backup", "verify", site.backups, *flags).status, 0)
    check_equal("lineages", len(site.listing()["lineages"]), 1)


def test_scheduled_backups_of_914c7fd(site):
    load(site, "914c7fd")
    older, newer = (1229969151, 7), (269140338, 13)
    check_equal("the files", [restored(path, site.scratch) for path in site.files(".db")], [older, newer])
    check_restores(site, {"": newer, "--revision=7": older})


def test_an_archive_of_0d589e3(site):
    load(site, "0d589e3")
    check_restores(site, {"": (2943120446, 12), "--revision=2": (923783753, 2), "--revision=11": (1226818404, 11),
                          "--at=2026-12-26T08:05:26Z": (4215040847, 4)})


def test_an_encrypted_archive_of_0d589e3(site):
    load(site, "0d589e3-encrypted")
    check_restores(site, {"": (1516565413, 16), "--revision=4": (1914546729, 4), "--revision=15": (2826266042, 15),
                          "--at=2026-12-26T08:05:55Z": (2690266726, 6)}, f"--identity={with_key(site.scratch)}")
    check_fails(site.restored(), "--identity")


def test_two_histories_with_one_cluster_id_need_a_choice(site):
    load(site, "0d589e3-two-histories")
    first, second = (f"--lineage {x['id']}" for x in sorted(site.listing()["lineages"], key=lambda x: x["start"]))
    check_fails(site.restored(), first, second)
    check_equal("the first history", site.restored(*first.split()), END_OF_FIRST_HISTORY)
    # 0d589e3 did not archive the second history's entries at the indexes that the first had used.
    check_fails(site.restored(*second.split()), "gap", "--allow-incomplete")
    check_equal("the second history", site.restored(*second.split(), "--allow-incomplete"), BACKUP_OF_SECOND_HISTORY)


def test_a_second_history_without_a_backup_is_not_replayed_onto_the_first(site):
    load(site, "0d589e3-two-histories")
    for path in site.files("Z-r6."):
        os.remove(path)
    for flags in ((), ("--revision=14",), ("--revision=20",), ("--at=2026-12-26T08:05:30Z",)):
        check_fails(site.restored(*flags), "does not continue the Raft log")
    check_equal("the first history", site.restored("--revision=13"), END_OF_FIRST_HISTORY)
