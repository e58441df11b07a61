"""Retention beside the files of other programs, and what `status` says when it cannot do its work."""

import subprocess
from pathlib import Path

import pytest

from harness.cluster import Cluster
from harness.programs import kedgectl, kedgeutl
from harness.subjects.backup import backups
from harness.tally import check, check_equal, wait_for


def back_up(member):
    for command in (["put", "k", "v"], ["backup", "now", "--wait"]):
        result = kedgectl(*command, endpoints=member.endpoint)
        check(result.status == 0, result)


def status(member):
    return " ".join(kedgectl("status", endpoints=member.endpoint).out.split())


@pytest.mark.slow("it waits for the cached listing to expire")
def test_foreign_snapshots_stay_and_bad_files_are_reported(site):
    target = Path(site.backups)
    foreign = target / "kedge-20200101T000000Z-r1.db"
    foreign.write_text("a CronJob's snapshot")
    member = site.member("--backup-keep=3,wal=7d").start()
    wait_for("the warning", lambda: foreign.name in member.output(1000))
    for _ in range(3):
        back_up(member)
    oldest, middle, _ = (target / backup["name"] for backup in backups(target))

    middle.unlink()
    wait_for("the advice", lambda: "delete the damaged backup and its .json manifest" in status(member))
    middle.with_suffix(".json").unlink()
    wait_for("the end of the warning", lambda: "damaged" not in status(member))

    manifest = oldest.with_suffix(".json")
    manifest.write_text("")
    wait_for("the finding", lambda: f"{manifest.name}: the manifest is corrupt" in status(member))
    manifest.unlink()
    oldest.unlink()
    wait_for("the end of the finding", lambda: "manifest" not in status(member))

    member.stop()
    result = kedgeutl("backup", "prune", str(target), f"--lineage={backups(target)[0]['lineage']}", "--force")
    check_equal(result, list(target.iterdir()), [foreign])


def test_a_damaged_backup_does_not_take_the_place_of_a_good_one(site):
    target = Path(site.backups)
    member = site.member("--backup-keep=2").start()
    for _ in range(2):
        back_up(member)
    good, short = (target / backup["name"] for backup in backups(target))
    short.write_bytes(b"")
    back_up(member)
    wait_for("the finding", lambda: "has 0 bytes instead of" in kedgectl("backup", "list", endpoints=member.endpoint).out)
    member.stop()
    newest = target / backups(target)[-1]["name"]
    check_equal("the snapshots", set(target.glob("*.db*")), {good, short, newest})

    newest.write_bytes(bytes(newest.stat().st_size))
    result = kedgeutl("backup", "prune", str(target), "--keep=1")
    check(result.status == 1 and newest.name in result.errors and good.exists(), result)


@pytest.mark.slow("it takes several backups")
def test_a_file_that_cannot_be_removed_is_a_finding(site):
    member = site.member("--backup-keep=1").start()
    back_up(member)
    path = Path(site.backups, backups(site.backups)[0]["name"]).with_suffix(".json")
    if subprocess.run(["chattr", "+i", path], capture_output=True, check=False).returncode != 0:
        pytest.skip("files cannot be made immutable here")
    try:
        for _ in range(3):
            back_up(member)
        wait_for("the finding", lambda: "retention is failing" in (text := status(member)) and path.name in text)
        check_equal("backups", len(backups(site.backups)), 2)
    finally:
        subprocess.run(["chattr", "-i", path], check=True)
    back_up(member)
    wait_for("the end of the finding", lambda: "retention" not in status(member))


@pytest.mark.slow("it adds six members, one after the other")
def test_a_member_that_joins_by_snapshot_does_not_call_the_backups_foreign(site):
    flags = (f"--backup-dir={site.backups}", "--strict-reconfig-check=false")
    saved = f"{site.scratch}/saved.db"
    with Cluster(1, *flags).start() as cluster:
        first, = cluster.members
        check_equal("save", kedgectl("snapshot", "save", saved, endpoints=first.endpoint).status, 0)
        site.restore(first, source=saved)  # its WAL then lacks the first entries
        back_up(first.start())
        for _ in range(6):
            with cluster.joining() as learner:
                member_id = cluster.change("add", learner.name, "--learner", f"--peer-urls={learner.peer_url}").split()[1]
                learner.begin()
                wait_for("the lineage", lambda: backups(site.backups)[0]["lineage"] in learner.output(1000))
                check("another cluster or lineage" not in learner.output(1000), learner.output(1000))
            cluster.change("remove", member_id)
