"""SIGKILL during scheduled backups: nothing half-made under a final name, and the next one works."""

import json
import os
import random
import time

import pytest

from harness.clients.metrics_page import metric
from harness.programs import kedgeutl
from harness.subjects.backup import NAME, backups, check_file, put_some
from harness.tally import expect, until, wait

pytestmark = pytest.mark.exposed

KILLS = int(os.environ.get("BACKUP_KILLS", "6"))
STEPS = ("backupWrite", "backupBeforeVerify", "backupBeforeCommit", "backupTwoNames", "backupBeforeNote", "backupBeforeRetain",
         "backupHalfRemoved")


def check_all(target):
    for note in backups(target):
        run = kedgeutl("snapshot", "status", os.path.join(target, note["name"]), "-w", "json")
        expect("whole under its name", run.status == 0 and json.loads(run.out)["hash"] == note["hash"], run.errors)
    for f in os.listdir(target):
        expect("names", f.startswith(".") or f.endswith(".json") or NAME.match(f.split(".claim-")[0]), f)
        if NAME.match(f):
            run = kedgeutl("snapshot", "status", os.path.join(target, f))
            expect("whole, with a note or without", run.status == 0, run.errors)


@pytest.mark.failpoints
def test_a_crash_at_each_step(site):
    target, member = site.backups, site.member("--backup-schedule=1s", "--backup-keep=2").start()
    wait("backups come", lambda: metric(member, "kedge_backup_successes_total") >= 3)
    for step in STEPS:
        member.stop()
        member.environment = {"GOFAIL_FAILPOINTS": f"{step}=panic"}
        before = backups(target)[-1]
        member.begin()
        member.process.may_exit(2)
        wait(f"it ends at {step}", lambda: not member.running())
        check_all(target)
        expect("the last good one is there", before["name"] in os.listdir(target) or len(backups(target)) > 1, step)
        member.environment = {}
        member.start()
        wait(f"the next one works after {step}", lambda: metric(member, "kedge_backup_successes_total") >= 2)
        member.stop()  # or retention removes backups while they are checked
        check_all(target)
    expect("leftovers are gone", not [f for f in os.listdir(target) if f.endswith(".part")], os.listdir(target))


def test_kills_at_random_moments(site):
    target, member = site.backups, site.member("--backup-schedule=1s", "--backup-keep=4").start()
    put_some(member)
    for _ in range(KILLS):
        until(lambda: metric(member, "kedge_backup_running") != 0, 5, 0.005)
        time.sleep(random.random() * 0.3)
        member.kill()
        check_all(target)
        member.start()
    done = metric(member, "kedge_backup_successes_total")
    wait("the next one works", lambda: metric(member, "kedge_backup_successes_total") >= done + 2)
    member.stop()
    expect("leftovers are gone", not [f for f in os.listdir(target) if f.endswith(".part")], os.listdir(target))
    check_file(target, backups(target)[-1])
