"""Backups by one member: on a schedule and when asked, verified, pruned; a missing or full target is told and harms nobody."""

import datetime
import json
import os

import pytest

from harness import filler
from harness.clients.metrics_page import metric
from harness.clients.terminal import Terminal
from harness.member import Member
from harness.programs import KEDGECTL, kedgectl, kedgeutl
from harness.subjects.backup import backups, check_file, put_some, refused_start
from harness.subjects.bucket_errors import now
from harness.subjects.lineages import corrupt
from harness.tally import expect, wait


def test_a_schedule_with_retention(site):
    target, member = site.backups, site.member("--backup-schedule=1s", "--backup-keep=3", "--backup-compress=zstd").start()
    kedgectl("put", "a", "1", endpoints=member.endpoint)
    wait("backups come", lambda: metric(member, "kedge_backup_successes_total") >= 5)
    wait("three are kept", lambda: len(backups(target)) == 3)
    member.stop()
    notes = backups(target)
    expect("nothing else is there", len(os.listdir(target)) == 2 * len(notes), os.listdir(target))
    expect("slots follow each other", all(a["slot"] < b["slot"] for a, b in zip(notes, notes[1:])), notes)
    check_file(target, notes[-1])


@pytest.mark.quick
def test_now_list_and_verify(site):
    target, member = site.backups, site.member().start()
    kedgectl("put", "a", "1", endpoints=member.endpoint)
    code, out, errors = kedgectl("backup", "now", endpoints=member.endpoint)
    note = backups(target)[-1]
    expect("now", code == 0 and note["name"] in out and note["revision"] == 2, out + errors)
    check_file(target, note)
    kedgectl("put", "a", "2", endpoints=member.endpoint)
    code, out, errors = kedgectl("backup", "now", "-w", "json", endpoints=member.endpoint)
    expect("now, json", code == 0 and json.loads(out)["backup"]["revision"] == 3, out + errors)
    code, out, _ = kedgectl("backup", "list", "-w", "json", endpoints=member.endpoint)
    expect("list", code == 0 and [b["revision"] for b in json.loads(out)["backups"]] == [3, 2], out)
    Terminal(KEDGECTL, "backup", "list", f"--endpoints={member.endpoint}").expect("NAME, TIME, REVISION, HASH")
    for form in ("simple", "fields", "table"):
        for verb in (["list"], ["status"], ["verify"]):
            code, out, errors = kedgectl("backup", *verb, "-w", form, endpoints=member.endpoint)
            expect(f"{verb} as {form}", code == 0 and out != "", errors)
    code, out, errors = kedgectl("backup", "verify", note["name"], endpoints=member.endpoint)
    expect("verify", code == 0 and note["name"] in out, out + errors)
    corrupt(os.path.join(target, note["name"]))
    code, out, errors = kedgectl("backup", "verify", note["name"], endpoints=member.endpoint)
    expect("damage is found", code == 1 and note["name"] in errors, out + errors)
    code, out, errors = kedgectl("backup", "list", endpoints=member.endpoint)
    expect("and shown", "good" in out.splitlines()[0] and "good" not in out.splitlines()[1], out)
    code, _, errors = kedgectl("backup", "verify", "../../etc/passwd", endpoints=member.endpoint)
    expect("only backups are verified", code == 1 and "not the name of a backup" in errors, errors)
    a_time_in_a_file(target, backups(target)[-1])
    expect("last success", metric(member, "kedge_backup_last_success_revision") == 3)


def a_time_in_a_file(target, note):
    """A backup's note says when was what in its own history."""
    path = os.path.join(target, note["name"])
    at = datetime.datetime.fromtimestamp(note["stateTime"], datetime.timezone.utc)
    result = kedgeutl("snapshot", "restore", path, f"--at={at.isoformat()}", "--dry-run")
    expect("its own time", result.status == 0 and f"at revision {note['revision']}" in result.out, result)
    for when, why in ((at + datetime.timedelta(hours=1), "covers only"), (at - datetime.timedelta(hours=1), "covers only")):
        result = kedgeutl("snapshot", "restore", path, f"--at={when.isoformat()}", "--dry-run")
        expect("another time is refused", result.status != 0 and why in result.errors, result)
    for wrong in ("yesterday", "2026-11-23", "2026-11-23T03:14:05"):
        result = kedgeutl("snapshot", "restore", path, f"--at={wrong}", "--dry-run")
        expect("what is no time is refused", result.status != 0 and "a time with its zone" in result.errors, result)


@pytest.mark.quick
def test_no_target(member):
    code, _, errors = kedgectl("backup", "now", endpoints=member.endpoint)
    expect("without a target", code == 1 and "--backup-dir" in errors, errors)
    code, out, _ = kedgectl("backup", "status", endpoints=member.endpoint)
    expect("status without a target", code == 0 and "no target" in out, out)


@pytest.mark.quick
def test_a_missing_target(folder):
    target = os.path.join(folder, "missing")
    member = Member(f"--backup-dir={target}", "--backup-schedule=1s").start()
    wait("failures are counted", lambda: metric(member, "kedge_backup_failures_total") >= 3)
    expect("and logged", "No such file or directory" in member.output(100), member.output())
    expect("the folder is not made", not os.path.exists(target))
    expect("it serves", kedgectl("put", "a", "b", endpoints=member.endpoint)[0] == 0)
    code, out, errors = now(member)
    expect("now fails", code == 1 and ("No such file" in errors or "taking a backup" in errors), out + errors)
    os.mkdir(target)
    wait("it recovers", lambda: len(backups(target)) > 0)


@pytest.mark.root
def test_a_full_target():
    target = filler.mount(1)
    member = Member(f"--backup-dir={target}", "--backup-schedule=1s", "--backup-keep=1").start()
    wait("small ones fit", lambda: metric(member, "kedge_backup_successes_total") >= 2)
    before = metric(member, "kedge_backup_failures_total")
    put_some(member)
    wait("failures are counted", lambda: metric(member, "kedge_backup_failures_total") >= before + 2)
    expect("and logged", "No space left on device" in member.output(100), member.output())
    notes = backups(target)
    expect("the last good one stays", len(notes) == 1, os.listdir(target))
    expect("it serves", kedgectl("put", "a", "b", endpoints=member.endpoint)[0] == 0)
    member.stop()
    check_file(target, notes[0])


@pytest.mark.quick
def test_settings(folder):
    for flags, text in ((["--backup-schedule=61 * * * *", f"--backup-dir={folder}"], "--backup-schedule"),
                        (["--backup-schedule=1h"], "--backup-dir"), (["--backup-keep=none"], "--backup-keep"),
                        (["--backup-compress=gzip"], "backup-compress")):
        status, _, errors = refused_start(*flags)
        expect("refused by its name", status != 0 and text in errors, errors)
