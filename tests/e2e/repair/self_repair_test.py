"""Members with damaged files repair themselves, or say why they cannot."""

import contextlib
import glob
import os
import shutil
import signal
import socket
import subprocess

import pytest

from harness import programs
from harness.cluster import Cluster
from harness.member import Member
from harness.subjects.repair import (
    FAST,
    SHORT_WAL,
    check_keys,
    content,
    corrupt,
    fill,
    logged,
    put,
    read_all,
    refusal,
    repairs,
    segment,
    set_aside,
    store,
    value,
    voters,
    wait_for_checkpoint,
    wait_replaced,
)
from harness.tally import check, check_equal, wait_for

RELEASED_WAL = (*SHORT_WAL, "--max-wals=1")


def files(member):
    return {path: content(path) for path in (store(member), segment(member))}


# --- a cluster of one ---


def alone(*flags):
    """A stopped member that has the keys. {folder} in a flag is its temporary directory."""
    member = Member(*FAST)
    member.flags += [flag.format(folder=member.folder) for flag in flags]
    if RELEASED_WAL[-1] in flags:
        member.environment["KEDGE_TEST_WAL_SEGMENT_BYTES"] = str(64 << 10)
    fill(member.start())
    if RELEASED_WAL[-1] in flags:
        first = f"{member.data}/member/wal/{0:016x}-{0:016x}.wal"
        wait_for("the release of the first segment",
                 lambda: put(member, b"filler", b"x" * 8000) or not os.path.exists(first))
    elif SHORT_WAL[0] in flags:  # a release already implies a checkpoint
        wait_for_checkpoint(member)
    member.stop()
    return member


@pytest.mark.quick
def test_the_wal_is_repaired_locally():
    member = alone("--wal-dir={folder}/wal")
    wal = f"{member.folder}/wal"
    name = os.path.basename(segment(member, wal))
    corrupt(segment(member, wal), value(20))
    check_keys(member.start())
    check_equal("repairs", repairs(member), ["wal"])
    check_equal("damaged files beside the WAL", set_aside(wal), [name])
    put(member, b"later", b"x")
    member.kill()
    check_keys(member.start())
    check_equal("repairs after another start", repairs(member), ["wal"])


@pytest.mark.quick
def test_off_refuses_and_changes_nothing():
    member = alone("--self-heal=off")
    corrupt(segment(member), value(20))
    before = files(member)
    refusal(member, "failed to read the write-ahead log", "if you have an intact copy of this WAL")
    corrupt(store(member), value(20))
    refusal(member, "failed to open the database")
    check(content(segment(member)) == before[segment(member)], "the WAL has changed")
    check_equal("the data directory", os.listdir(member.data), ["member"])


@pytest.mark.quick
def test_a_complete_wal_rebuilds_the_database_three_times_a_day():
    member = alone()
    for _ in range(3):
        corrupt(store(member), value(20))
        check_keys(member.start())
        member.stop()
    check_equal("damaged files", set_aside(member.data), ["db"] * 3)
    corrupt(store(member), value(20))
    refusal(member, "the disk is probably failing", f"move {member.data}/damaged elsewhere")
    os.rename(f"{member.data}/damaged", f"{member.folder}/kept")
    check_keys(member.start())


@pytest.mark.quick
def test_a_whole_wal_is_replayed_past_its_checkpoints():
    member = alone(*SHORT_WAL)
    corrupt(store(member), value(20))
    check_keys(member.start())
    member.kill()
    check_keys(member.start())
    check_equal("repairs", repairs(member), ["database"])


@pytest.mark.quick
def test_the_etcd_readable_copy_rebuilds_the_database():
    member = alone("--etcd-readable=always", *RELEASED_WAL)
    corrupt(f"{member.data}/member/snap/tmp.store", value(20))
    check_keys(member.start())
    check_equal("damaged files", set_aside(member.data), ["tmp.store"])


@pytest.mark.quick
def test_a_background_verification_leads_to_a_repair():
    member = alone("--backend-check-first-bytes=1")
    put(member.start(), b"old", value(9999))
    for i in range(40):  # so that the start itself does not read that page
        put(member, b"filler%d" % i, b"f" * 1000)
    member.stop()
    corrupt(store(member), value(9999))
    member.begin()
    wait_for("the repair", lambda: repairs(member) == ["database"])
    check_equal("restarts", repairs(member, "needed"), ["database"])
    check_keys(member)


@pytest.mark.quick
def test_a_failed_assertion_of_lmdb_leads_to_a_repair():
    member = alone()
    member.start().process.send_signal(signal.SIGSTOP)  # a commit could reuse one of the pages meanwhile
    os.waitpid(member.process.pid, os.WUNTRACED)
    data = content(store(member))
    branches = [at for at in range(0, len(data), 4096) if data[at + 10:at + 12] == b"\x01\x00"]
    check(branches, "the database has no branch page")
    with open(store(member), "r+b") as file:
        for at in branches:
            os.pwrite(file.fileno(), b"\x12\x00", at + 12)  # the page now has one child, and LMDB expects two
    member.process.send_signal(signal.SIGCONT)
    check_keys(member)
    check_equal("repairs", repairs(member), ["database"])
    check("Assertion" in logged(member, "restarting the member")[0]["cause"], "another check found the corruption")


@pytest.mark.quick
def test_files_that_are_not_needed_may_be_corrupt():
    member = alone(*SHORT_WAL)
    snap = f"{member.data}/member/snap"
    for path in [*glob.glob(f"{snap}/*.snap"), f"{snap}/db.tmp.index", f"{snap}/db-lock"]:
        with open(path, "wb") as file:
            file.write(b"garbage" * 100)
    check_keys(member.start())
    check_equal("repairs", repairs(member), [])


@pytest.mark.quick
def test_the_only_member_reports_what_a_restore_would_bring_back():
    member = alone("--backup-dir={folder}", *RELEASED_WAL)
    programs.said(member.start(), "--command-timeout=60s", "backup", "now", timeout=120)
    revision = wait_for("a read", lambda: read_all(member)).header.revision
    put(member, b"after the backup", b"x")
    member.stop()
    corrupt(store(member), value(20))
    before = files(member)
    refusal(member, "failed to open the database", "restore a backup with")
    check(files(member) == before and not set_aside(member.data), "the files have changed")
    report = logged(member, "a restore from the backup directory is possible")[-1]
    check(report["restored-revision"] == revision and "log entries" in report["lost"], report)
    subprocess.run(["sh", "-c", f"{programs.BIN}/{report['command']}"], check=True, capture_output=True, timeout=120,
                   env=programs.environment())
    member.data += ".restored"
    check_keys(member.start())


@pytest.mark.quick
def test_a_marked_database_is_kept_if_it_is_intact_and_the_only_one():
    """As after a read error that has passed."""
    member = alone(*RELEASED_WAL)
    open(f"{member.data}/member/repair-database", "x").close()
    check_keys(member.start())
    check_equal("declined repairs", repairs(member, "declined"), ["database"])


# --- three members ---


@pytest.fixture
def cluster():
    cluster = Cluster(3, *FAST, *SHORT_WAL).start(wait=120)
    fill(cluster.members[0])
    for member in cluster.members:
        wait_for_checkpoint(member)
    return cluster


def test_a_corrupt_database_is_fetched_from_the_one_peer_that_runs(cluster):
    member, helper, third = cluster.members
    old_id = check_keys(member)
    member.stop()
    check_keys(helper)  # so it has applied everything that the member's checkpoints cover
    helper.stop()
    third.stop()
    corrupt(store(member), value(20))
    member.begin()
    wait_for("a reason for waiting", lambda: logged(member, "the repair of the member is waiting"))
    check_equal("damaged files while it waits", set_aside(member.data), [])
    helper.begin()
    check_equal("the ID", check_keys(member), old_id)
    check_equal("repairs", (repairs(member), sorted(set_aside(member.data))), (["database"], [f"{0:016x}-{0:016x}.wal", "db"]))
    check(logged(member, "downloaded a snapshot from a peer"), "no download")
    third.start()
    cluster.same_hash()


def check_restarted_in_place(member, count):
    wait_for("the repair", lambda: read_all(member) and len(repairs(member)) == count)
    check_keys(member)
    check(member.running(), "it is another process")
    with open(f"/proc/{member.process.pid}/comm") as name:
        check_equal("the process name", name.read(), "kedge\n")
    for link in glob.glob(f"/proc/{member.process.pid}/fd/*"):
        with contextlib.suppress(FileNotFoundError):
            check("/damaged/2" not in os.readlink(link), f"{os.readlink(link)} is still open")


def test_a_failed_read_restarts_the_member(cluster):
    """The name of its data directory looks like a secret, so the server overwrites it in its arguments."""
    member = cluster.members[1]
    member.stop()
    hidden = f"{member.folder}/data?token=secret"
    os.rename(member.data, hidden)
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(f"{member.folder}/notify")
        systemd.settimeout(90)
        member.data, member.environment = hidden, {"NOTIFY_SOCKET": f"{member.folder}/notify"}
        member.start()
        while systemd.recv(100) != b"READY=1":
            pass
        corrupt(store(member), value(20))
        wait_for("a read after a restart", lambda: read_all(member) and repairs(member, "needed"))
        while (word := systemd.recv(100)) != b"READY=1":
            check(word.startswith(b"EXTEND_TIMEOUT"), word)
    member.environment = {}
    check_restarted_in_place(member, 1)


def test_a_memory_fault_restarts_the_member(cluster):
    """A page of a truncated file raises SIGBUS, as one on a bad sector does. The second fault needs the signal unblocked."""
    member = cluster.members[2]
    for count in (1, 2):
        check_keys(member)
        os.truncate(store(member), 8192)
        check_restarted_in_place(member, count)
    cluster.same_hash()


def test_a_lost_disk_needs_one_command(cluster):
    member, other, _ = cluster.members
    old_id = check_keys(member)
    wait_for("its name on the others", lambda: all(read_all(each) for each in cluster.members))
    member.kill()
    shutil.rmtree(member.data)
    said = refusal(member, "has already been bootstrapped", "`kedgectl member replace m1`", "`--self-heal=replace`")
    check("needs a new ID" in said["not-repaired"], said)
    cluster.change("remove", f"{old_id:x}")
    cluster.change("add", member.name, "--learner", f"--peer-urls={member.peer_url}")
    join_and_promote(cluster, member, other, old_id)


def wait_for_learner(cluster, member):
    for other in cluster.running():
        wait_for("the learner on every member", lambda other=other: other is member or any(
            member.peer_url in line and "unstarted" in line
            for line in programs.kedgectl("member", "list", "--consistency=s", endpoints=other.endpoint).out.splitlines()))


def join_and_promote(cluster, member, other, old_id):
    """With the flags of its first start."""
    wait_for_learner(cluster, member)
    member.begin()
    line = wait_for("a started learner", lambda: next((
        line for line in programs.kedgectl("member", "list", endpoints=other.endpoint).out.splitlines()
        if f", started, {member.name}," in line and line.endswith("true")), None))
    wait_for("the promotion", lambda: int(line.split(",")[0], 16) in voters(cluster) or
             programs.kedgectl("member", "promote", line.split(",")[0], endpoints=other.endpoint).status == 0)
    check(check_keys(member) != old_id, "it has kept its ID")


def test_a_removed_member_comes_back_only_when_it_is_added(cluster):
    other, member, _ = cluster.members
    old_id = check_keys(member)
    member.stop()
    cluster.change("remove", f"{old_id:x}")
    member.flags.append("--self-heal=replace")
    member.begin()
    member.process.may_exit(0)
    wait_for("an exit", lambda: not member.running())
    check_equal("voters", len(wait_for("a member list", lambda: voters(cluster))), 2)
    cluster.change("add", member.name, "--learner", f"--peer-urls={member.peer_url}")
    join_and_promote(cluster, member, other, old_id)
    check("db" in set_aside(member.data) and any(name.endswith(".wal") for name in set_aside(member.data)),
          set_aside(member.data))


def test_a_member_that_lost_its_wal_replaces_itself(cluster):
    member, other, _ = cluster.members
    old_id = check_keys(member)
    member.stop()
    os.truncate(segment(member), 0)
    member.flags.append("--self-heal=replace")
    member.begin()
    wait_replaced(cluster, old_id)
    check(check_keys(member) != old_id, "it has kept its ID")
    check_equal("repairs", repairs(member), ["replace"])
    wait_for("no marks", lambda: not glob.glob(f"{member.data}/member/repair-*"))
    put(other, b"later", b"x")
    cluster.same_hash()
