"""What kedgeutl restore and recover tell the operator, and whether their advice works."""

import shutil
import subprocess
from pathlib import Path

import pytest

from harness.cluster import Cluster, put
from harness.programs import KEDGEUTL, run, said
from harness.subjects.restore import FAST, MAJORITY, check_result, wait_logged
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.slow("each case starts a cluster")


def stopped_cluster(*, wal_dir=False):
    """The snapshot has the key a, and the members also have b."""
    cluster = Cluster(3, *FAST)
    first = cluster.members[0]
    first.flags += [f"--wal-dir={first.folder}/wal"] if wal_dir else []
    cluster.start()
    put(first, b"a")
    cluster.snapshot = f"{first.folder}/snapshot.db"
    said(first, "snapshot", "save", cluster.snapshot)
    put(first, b"b")
    cluster.same_hash()
    cluster.listed = said(first, "member", "list")
    for member in cluster.members:
        member.stop()
    return cluster


def edit_settings(member, old, new):
    flag = member.config_flag()
    path = Path(flag.split("=")[1])
    path.write_text(path.read_text().replace(old, new, 1))
    return flag


def check_lines(out, *starts):
    lines = [line for line in out.splitlines() if line]
    check(len(lines) == len(starts) and all(map(str.startswith, lines, starts)), f"expected lines that start with {starts}, got:\n{out}")


def test_a_restore_prints_warnings_then_the_loss_then_the_next_steps():
    cluster = stopped_cluster()
    first, second, _ = cluster.members
    second.begin()
    wait_for("the peer port", lambda: second.output(2000).count("serving peer traffic") == 2)
    out = check_result(run(KEDGEUTL, "restore", MAJORITY, cluster.snapshot, first.config_flag()), 0).out
    check_lines(out, "Warning: m2 is running, and has later writes", "Restored revision 2", "This drops the writes", "Revisions continue at",
                "Next, start m1", "Then start m", "Each member keeps its old data", "To undo")


@pytest.mark.parametrize("wal_dir", [False, True], ids=["one_directory", "wal_dir"])
def test_the_printed_command_undoes_a_recovery_that_has_not_started(wal_dir):
    cluster = stopped_cluster(wal_dir=wal_dir)
    first = cluster.members[0]
    settings = edit_settings(first, "name:", f"wal-dir: {first.folder}/wal\nname:" if wal_dir else "name:")
    out = check_result(run(KEDGEUTL, "recover", settings), 0, "they stop when they meet this member", "even weeks from now").out
    subprocess.run(out.split("run: ")[-1], shell=True, check=True)
    cluster.start(first, cluster.members[1])
    check_equal("the members", said(first, "member", "list"), cluster.listed)
    check_equal("the revision of the next write", put(first, b"c"), 4)


def test_recover_on_a_dismissed_member_keeps_its_side_once_the_recovered_member_has_stopped():
    cluster = stopped_cluster()
    first, second, third = cluster.members
    check_result(run(KEDGEUTL, "recover", first.config_flag()), 0)
    cluster.start(second, third)
    put(second, b"old")
    second.stop()
    third.stop()
    put(first.start(), b"new")
    second.begin()
    wait_logged(second, "has dismissed this member")
    wait_for("the refusal", lambda: "and it waits. Stop it" in run(KEDGEUTL, "recover", "--dry-run", second.config_flag()).errors)
    second.stop()
    check_result(run(KEDGEUTL, "recover", "--force", second.config_flag()), 1, "a cluster is running on m1", "stop all its members")
    first.stop()
    out = check_result(run(KEDGEUTL, "recover", second.config_flag()), 0, "Warning: a recovery had dismissed this member").out
    check("they stop" not in out, out)
    second.start()
    for member in cluster.start(first, third).members:
        check_equal(f"the keys of {member.name}", said(member, "get", "", "--prefix", "--keys-only").split(), ["a", "b", "old"])


def test_settings_without_a_name_get_a_warning_and_still_work():
    cluster = stopped_cluster()
    first = cluster.members[0]
    out = check_result(run(KEDGEUTL, "restore", MAJORITY, cluster.snapshot, edit_settings(first, "name: m1\n", "")), 0).out
    check(out.startswith("Warning: ") and 'named "default"' in out.splitlines()[0], out)
    check_equal("the keys", said(cluster.start().members[0], "get", "", "--prefix", "--keys-only").split(), ["a"])


def test_a_restore_that_would_leave_out_namesakes_is_refused_and_its_advice_works():
    cluster = stopped_cluster()
    first = cluster.members[0]
    for member in cluster.members:
        member.flags.append("--name=default")
    cluster.start()
    wait_for("the new names", lambda: said(first, "member", "list").count(", default,") == 3)
    for member in cluster.members:
        member.stop()
        member.flags.pop()
    check_result(run(KEDGEUTL, "restore", MAJORITY, cluster.snapshot, edit_settings(first, "name: m1\n", "")), 1, "3 members have")
    check(not Path(first.data, "damaged").exists(), "the data was moved")
    shutil.move(first.data, f"{first.data}.old")
    check_result(run(KEDGEUTL, "restore", MAJORITY, cluster.snapshot, first.config_flag()), 0, "2 of the 3 members")
    check_equal("the keys", said(cluster.start().members[0], "get", "", "--prefix", "--keys-only").split(), ["a"])
