"""After a point-in-time restore, a command that asks for a lineage prints a command that works."""

import json
import os
import shlex
import shutil
import time
from pathlib import Path

import pytest

from harness import programs
from harness.clients.findings import vitals
from harness.clients.metrics_page import metric
from harness.init_cluster import InitCluster, done, refused
from harness.member import Member
from harness.programs import ctl, kedgeutl, said
from harness.subjects.archive import next_second
from harness.subjects.lineages import ARCHIVE, archived, check_fails, put, start_archiving
from harness.subjects.restore import backed_up
from harness.tally import check, check_equal, wait_for
from harness.writer import Writer

pytestmark = pytest.mark.slow("each scenario restores a cluster, and waits for its archive")


def command_in(result, lineage):
    check_fails(result, "Choose one", f"Lineage {lineage} is recommended: ")
    return result.errors.split("run:\n")[1].splitlines()[0].strip()


def follow(result, lineage):
    """Runs the printed command in a shell."""
    second = programs.run("sh", "-c", command_in(result, lineage))
    check_equal(f"the printed command: {second}", second.status, 0)
    return second


def live_through_a_mistake(member, name):
    """Writes a good key and then a bad one. Returns a time between the two, and the state at that time."""
    good = put(member, name)
    at = next_second()
    next_second()
    put(member, "bad")
    with Writer(lambda n: said(member, "put", "clock", str(n))):  # an idle member archives nothing for minutes
        seen_s = metric(member, "kedge_backup_log_timestamp_seconds")
        wait_for("a later time in the archive", lambda: metric(member, "kedge_backup_log_timestamp_seconds") > seen_s + 1)
    archived(member)
    return at, good


def check_drill(site, lineage, state, *flags):
    data = os.path.join(site.scratch, "it's a $drill")
    follow(kedgeutl("snapshot", "restore", site.backups, "--data-dir", data, *flags), lineage)
    found = json.loads(kedgeutl("hashkv", f"{data}/member/snap/db", "-w", "json").out)
    check_equal(f"the state after {flags}", (found["hash"], found["hashRevision"]), state)
    shutil.rmtree(data)


def restored_once(site):
    member = site.member(ARCHIVE)
    start_archiving(member)
    at, _ = live_through_a_mistake(member, "first")
    site.restore(member, f"--at={at}", "--bump-revision=auto")
    return member, start_archiving(member)


def test_a_drill_after_one_and_after_two_restores(site):
    member, second = restored_once(site)
    second_at, second_good = live_through_a_mistake(member, "second")
    check_drill(site, second, archived(member))
    check_drill(site, second, second_good, "--at", second_at)

    site.restore(member, f"--at={second_at}", f"--lineage={second}", "--bump-revision=auto")
    third = start_archiving(member)
    third_at, third_good = live_through_a_mistake(member, "third")
    check_drill(site, third, archived(member))
    check_drill(site, third, third_good, "--at", third_at)
    check_drill(site, second, second_good, "--at", second_at)
    check_drill(site, third, third_good, f"--revision={third_good[1]}")
    listing = kedgeutl("backup", "list", site.backups).out
    check(f"Lineage {third} is recommended" in listing, listing)


def test_open_diff_and_undelete(site):
    member, lineage = restored_once(site)
    snapshot, server = os.path.join(site.scratch, "saved.db"), f"http://{member.endpoint}"
    said(member, "snapshot", "save", snapshot)
    said(member, "put", "--", "-early0", "early")
    revision = archived(member)[1]
    put(member, "late")
    archived(member)

    for sides, summary in [((site.backups, server), "0 created"), ((snapshot, site.backups), "2 created"),
                           ((f"{site.backups}@{revision}", site.backups), "1 created")]:
        changes = follow(kedgeutl("diff", *sides), lineage).out
        check(f"{summary}, 0 changed, 0 deleted" in changes, f"{sides}: {changes}")

    opened = Member(program=programs.KEDGEUTL)
    opened.launch(*shlex.split(command_in(kedgeutl("open", site.backups, f"--listen={opened.endpoint}"), lineage))[1:])
    wait_for("the open backup", lambda: "until Ctrl-C" in opened.output())
    check_equal("a key of the copy", said(opened, "get", "late0").split(), ["late0", "late"])
    opened.process.may_exit(0)
    opened.stop()

    said(member, "del", "--", "-early0")
    follow(ctl(member, "undelete", "--from", site.backups, "--", "-early0"), lineage)
    check_equal("the undeleted key", said(member, "get", "--", "-early0").split(), ["-early0", "early"])

    servers = f"http://me:hunter2@{member.endpoint},http://me:hunter2@{member.endpoint}@{revision}"
    for flags in (["--user", "me:hunter2"], ["--user=me", "--password", "hunter2"], ["--auth-jwt-token=hunter2"]):
        result = kedgeutl("diff", site.backups, servers, *flags)
        check(f"xxxxx@{member.endpoint}@{revision} " in command_in(result, lineage), result)
        check("hunter2" not in result.errors and "in place of xxxxx" in result.errors, result)


def test_the_console_has_the_times_from_before_a_restore(site):
    member = site.member(ARCHIVE)
    start_archiving(member)
    at, _ = live_through_a_mistake(member, "first")
    site.restore(member, f"--at={at}", "--bump-revision=auto")
    start_archiving(member)

    def has_that_time(span):
        start, end = (time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(int(span[name]))) for name in ("from", "until"))
        return start <= at <= end

    wait_for("a span of the parent", lambda: any(map(has_that_time, vitals(member)["backups"].get("spans", []))))


def test_a_second_restore_of_a_cluster():
    cluster = backed_up(InitCluster())
    m1 = cluster.members[0]
    restore = ("restore", f"--identity={cluster.key}")
    revision = cluster.put("bad")
    cluster.wait_archived(revision)
    cluster.kill()
    done(m1, *restore, f"--revision={revision - 1}")
    cluster.start(m1)
    cluster.put("b")
    cluster.back_up()
    cluster.kill()
    result = refused(m1, "is recommended", *restore)
    lineage = result.errors.split("This member last ran with lineage ")[1].rstrip(".\n")
    done(m1, *shlex.split(command_in(result, lineage))[1:])
    cluster.start(m1)
    check_equal("the keys", cluster.keys(m1), ["a", "b"])


def test_a_restore_says_that_it_brings_back_what_an_earlier_one_left_out():
    cluster = backed_up(InitCluster())
    m1 = cluster.members[0]
    revision = cluster.put("bad")
    cluster.wait_archived(revision)
    cluster.kill()
    restore = ("restore", f"--identity={cluster.key}")
    done(m1, *restore, f"--revision={revision - 1}")
    cluster.start(m1)
    cluster.back_up()
    cluster.kill()
    first = refused(m1, "is recommended", *restore).errors.split("restore from ")[1].split()[0]
    for aim, warns in ((revision, True), (revision - 1, False)):
        result = m1.tool(*restore, f"--revision={aim}", f"--lineage={first}", "--dry-run")
        check_equal(f"the warning in {result}", (result.status, "which the restore of" in result.errors), (0, warns))

    refused(m1, "standard input is empty", "restore", "--identity=-")
    check_fails(m1.tool("restore", "--identity=-", stdin=Path(cluster.key).read_text()), "needs the same host and redirections")
