"""Missing and corrupt WAL segments: a restore refuses, verification fails, and the server closes the gap."""

import json
import os
import re
import shutil

import pytest

from harness.clients.metrics_page import metric
from harness.programs import kedgectl, kedgeutl, said
from harness.subjects.archive import PUBLIC, with_key
from harness.subjects.lineages import ARCHIVE, archived, check_fails, corrupt, put, start_archiving
from harness.tally import check, check_equal, wait_for


def write_segments(member, count):
    """Returns the state at the end of each segment."""
    states = []
    for i in range(count):
        put(member, f"segment{i}-")
        states.append(archived(member))
    return states


def segment_of(site, state):
    return next(path for path in site.files(".wal") if f"-r{state[1]}-" in os.path.basename(path))


def test_a_missing_segment(site):
    member = site.member(ARCHIVE)
    lineage = start_archiving(member)
    first, lost, last = write_segments(member, 3)
    member.stop()
    os.remove(segment_of(site, lost))
    check_fails(site.restored(), "gap", f"reached revision {last[1]}", f"only to revision {first[1]}", "--allow-incomplete")
    check_fails(site.restored(f"--revision={last[1]}", "--allow-incomplete"), f"nearest earlier point is revision {first[1]}")
    check_equal("with --allow-incomplete", site.restored("--allow-incomplete"), first)
    dry = kedgeutl("snapshot", "restore", site.backups, "--dry-run", "--allow-incomplete")
    check("Warning" in dry.errors and "gap" in dry.errors, dry)
    verified = kedgeutl("backup", "verify", site.backups)
    check(verified.status == 1 and "has a gap" in verified.out, verified)
    listed = site.lineage(lineage)
    check(listed["gaps"] and "missingEntries" in listed["backups"][0], listed)
    check("WAL segment missing" in kedgeutl("backup", "list", site.backups).out, "the table hides the gap")

    member.start()
    wait_for("a full backup", lambda: metric(member, "kedge_backup_successes_total") == 1)
    check_equal("gaps", metric(member, "kedge_backup_log_holes_total"), 1)
    check_equal("after the full backup", site.restored(), last)


def test_entries_that_two_members_archived_leave_no_gap(site):
    member = site.member(ARCHIVE)
    lineage = start_archiving(member)
    last, = write_segments(member, 1)
    member.stop()
    directory, name = os.path.split(segment_of(site, last))
    shutil.copy(f"{directory}/{name}", f"{directory}/{re.sub('-[0-9]{8}T', '-20990101T', name)}")
    check_equal("gaps", site.lineage(lineage)["gaps"], [])
    table = kedgeutl("backup", "list", site.backups).out
    check("restorable:" in table and "gap:" not in table, table)


@pytest.mark.parametrize("encryption", [(), (f"--backup-encrypt={PUBLIC}",)], ids=["plain", "encrypted"])
def test_a_corrupt_segment(site, encryption):
    member = site.member(ARCHIVE, *encryption)
    identity = (f"--identity={with_key(site.scratch)}",) if encryption else ()
    start_archiving(member)
    first, last = write_segments(member, 2)
    said(member, "backup", "verify")
    for flags in {(), identity}:
        verified = kedgeutl("backup", "verify", site.backups, "-w", "json", *flags)
        backup, = json.loads(verified.out)["backups"]
        check(verified.status == 0 and backup["segments"] >= 2, verified)
        check_equal("files that were not decrypted", backup["notDecrypted"] > 0, flags != identity)
    path = segment_of(site, last)
    corrupt(path)
    check_fails(site.restored(*identity), os.path.basename(path), "--allow-incomplete")
    check_equal("with --allow-incomplete", site.restored("--allow-incomplete", *identity), first)
    for flags in {(), identity}:
        verified = kedgeutl("backup", "verify", site.backups, *flags)
        check(verified.status == 1 and f"FAILED  {os.path.basename(path)}" in verified.out, verified)
    check_fails(kedgectl("backup", "verify", endpoints=member.endpoint), os.path.basename(path))
