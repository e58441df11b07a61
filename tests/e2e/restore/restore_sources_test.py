"""The sources of restore, snapshot restore, open and diff: data that was set aside, selecting flags, and a drill."""

import contextlib
import datetime
import hashlib
import os
import re
import select
import shutil
import socket
import time
from pathlib import Path

import pytest

from harness.cluster import Cluster
from harness.init_cluster import InitCluster
from harness.member import Member
from harness.ports import free_port
from harness.programs import BIN, KEDGEUTL, ROOT, begin, ctl, ended, environment, kedgectl, kedgeutl, run, said
from harness.subjects.repair import corrupt, segment, store
from harness.subjects.restore import FAST, check_result, variables
from harness.tally import check, check_equal, wait_for

SMALL_WAL = {"KEDGE_TEST_WAL_SEGMENT_BYTES": str(1 << 20)}


def contents(top):
    """Every name, and every file's bytes."""
    return {path: path.is_file() and hashlib.sha256(path.read_bytes()).hexdigest() for path in Path(top).rglob("*")}


@contextlib.contextmanager
def opened(*arguments):
    endpoint = f"127.0.0.1:{free_port()}"
    tool = begin(KEDGEUTL, "open", f"--listen={endpoint}", *arguments)
    try:
        if "until Ctrl-C" not in tool.stdout.readline():
            raise AssertionError(f"open {arguments}: {ended(tool)}")
        yield endpoint
    finally:
        tool.terminate()
    ended(tool)


def keys_at(endpoint):
    return check_result(kedgectl("get", "", "--prefix", "--keys-only", endpoints=endpoint), 0).out.split()


# --- data that was set aside ---


@pytest.fixture(params=[False, True], ids=["default", "wal-dir"])
def own_wal(request):
    return request.param


def prepare(member, own_wal):
    member.wal = f"{member.folder}/wal" if own_wal else ""
    member.flags += [f"--wal-dir={member.wal}"]
    member.environment = SMALL_WAL
    member.empty = f"{member.folder}/empty.db"
    return member


def restore(member, source):
    return kedgeutl("restore", "--from-env", source, env=environment(**variables(member) | {"ETCD_WAL_DIR": member.wal, "KEDGE_BACKUP_DIR": ""}))


def crash_with_a_write_in_the_wal(member):
    said(member, "snapshot", "save", member.empty)
    said(member, "put", "first", "the first value")
    member.stop()
    database = Path(store(member)).read_bytes()
    said(member.start(), "put", "last", "the last value")
    member.kill()
    Path(store(member)).write_bytes(database)


def check_is_a_source(member, keys, top=None):
    (source,) = (path for path in Path(top or member.data, "damaged").iterdir() if path.is_dir())
    flags = [f"--source-wal-dir={member.wal}"] if member.wal else []
    check_result(kedgeutl("diff", member.empty, f"{source}/", *flags), 0, *keys, f"{len(keys)} created")
    with opened(source, *flags) as endpoint:
        check_equal("the keys that open serves", keys_at(endpoint), keys)
    check_result(kedgeutl("snapshot", "restore", source, *flags, f"--data-dir={member.folder}/copy"), 0)
    check_result(restore(member, source), 0)
    for result, more in ((f"{member.folder}/copy", []), (member.data, flags)):
        check_result(kedgeutl("diff", member.empty, result, *more), 0, *keys, f"{len(keys)} created")
    check_equal("the keys after the restore", keys_at(member.start().endpoint), keys)
    return source


def test_set_aside_by_a_restore(own_wal):
    member = prepare(Member(*FAST), own_wal)
    crash_with_a_write_in_the_wal(member.start())
    check_result(restore(member, member.empty), 0)
    check_is_a_source(member, ["first", "last"])


def test_set_aside_by_a_join(own_wal):
    cluster = Cluster(2, *FAST)
    restored, joining = (prepare(member, own_wal) for member in cluster.members)
    cluster.start()
    crash_with_a_write_in_the_wal(joining)
    restored.kill()
    check_result(restore(restored, joining.empty), 0)
    restored.start()
    joining.begin()
    wait_for("the join", lambda: ctl(joining, "get", "first", "--consistency=s")[:2] == (0, ""), pause=0.1)
    joining.kill()
    restored.kill()
    source = check_is_a_source(joining, ["first", "last"])
    if own_wal:
        check_result(kedgeutl("diff", joining.empty, source), 1, "pass --source-wal-dir")


def test_set_aside_by_a_repair_of_the_database(own_wal):
    member = prepare(Member(*FAST, "--snapshot-count=2"), own_wal)
    crash_with_a_write_in_the_wal(member.start())
    corrupt(store(member), b"the first value")
    member.start().stop()
    check_is_a_source(member, ["first", "last"])


def test_set_aside_by_a_repair_of_the_wal(own_wal):
    member = prepare(Member(*FAST), own_wal)
    crash_with_a_write_in_the_wal(member.start())
    member.start().stop()
    corrupt(segment(member, member.wal), b"the last value")
    member.start().stop()
    source = check_is_a_source(member, ["first"], member.wal)
    check_result(kedgeutl("diff", member.empty, source), 0, "the WAL is corrupt", "are left out")


def test_the_wal_of_a_restored_member_does_not_replace_its_database():
    member = prepare(Member(*FAST), False)
    crash_with_a_write_in_the_wal(member.start())
    check_result(restore(member, member.data), 0)
    member.start().stop()
    source = shutil.copytree(f"{member.data}/member/wal", f"{member.data}/damaged/20261123T031405Z")
    check_result(kedgeutl("diff", member.empty, source), 1, "no database was set aside")


# --- selecting flags ---


def test_selecting_flags_are_understood_or_refused():
    member = Member(*FAST)
    backups, env = f"{member.folder}/backups", environment(**variables(member))
    os.mkdir(backups)
    member.flags.append(f"--backup-dir={backups}")
    said(member.start(), "put", "key", "value")
    second = int(time.time()) + 1
    wait_for("the next second", lambda: time.time() > second + 0.1)
    said(member, "del", "key")
    said(member, "backup", "now", "--wait")
    local = datetime.datetime.fromtimestamp(second, datetime.timezone(datetime.timedelta(hours=1)))
    for text in (local.strftime("%FT%T.%f%z"), str(local), time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(second))):
        check_result(kedgeutl("snapshot", "restore", backups, "--dry-run", "--at", text), 0, "revision 2 ")
        check_result(kedgeutl("diff", f"{backups}@{text}", backups), 0, "1 deleted")
    for suffix in ("", "2026-02-30T00:00:00Z"):
        check_result(kedgeutl("diff", f"{backups}@{suffix}", backups), 1, "@ takes a revision or a valid time")
    secret = "AGE-SECRET-KEY-1HUNTER2"
    for flag, value in [*((flag, "") for flag in ("--at", "--revision", "--lineage", "--backup")), ("--at", "2026-02-30T00:00:00Z"),
                        ("--identity", secret), ("--identity", f"# created: today\n{secret.lower()}")]:
        for result in (kedgeutl("snapshot", "restore", backups, "--dry-run", flag, value),
                       kedgeutl("restore", "--from-env", "--dry-run", flag, value, env=env),
                       kedgeutl("open", backups, f"--listen=127.0.0.1:{free_port()}", flag, value),
                       ctl(member, "undelete", "key", "--dry-run", "--from", backups, flag, value)):
            check(result.status != 0 and flag in result.errors and "HUNTER2" not in result.errors.upper(), f"{flag} {value!r}: {result}")
    check_result(kedgeutl("restore", "--from-env", "--dry-run", "", env=env), 1, "the source is empty")


# --- a drill ---


def test_the_documented_drill_disturbs_neither_production_nor_its_backups(directory, stack):
    """Production is stopped so that its files can be compared. Sockets on its ports record any attempt to reach it."""
    section = Path(ROOT, "docs/guides/restore.md").read_text().split("\n## Run a restore drill\n")[1]
    cluster = InitCluster()
    for host in cluster.members:
        host.environment = SMALL_WAL
    cluster.start()
    cluster.back_up()
    cluster.wait_archived(cluster.put("config/a"))
    cluster.kill()
    listeners = [stack.enter_context(socket.create_server(("127.0.0.1", port))) for host in cluster.members for port in (host.port, host.peer_port)]
    before = contents(cluster.top)
    script = re.search(r"```sh\n(.*?)```", section, re.DOTALL)[1]
    script = script.replace("/mnt/backups", str(cluster.backups)).replace("prod/backup-key.txt", str(cluster.key))
    address = f"127.0.0.1:{free_port()}"
    script += f"""
        kedgeutl open drill.kedge --listen {address} >drill.log &
        until grep -s 'until Ctrl-C' drill.log; do kill -0 $! || break; sleep 0.1; done
        ETCDCTL_ENDPOINTS={address} kedgectl get "" --prefix --keys-only --limit 10
        ETCDCTL_ENDPOINTS={address} kedgectl put drill passed
        kill $! && wait
        rm -r drill.kedge drill.log"""
    # The worst place for a drill is a shell with a member's settings.
    env = environment(PATH=f"{BIN}:{os.environ['PATH']}", ETCD_CONFIG_FILE=str(cluster.members[0].config), KEDGE_BACKUP_DIR=cluster.backups,
                      KEDGE_BACKUP_LOG="1s", ETCDCTL_ENDPOINTS=cluster.members[0].endpoint)
    check_result(run("timeout", "50", "sh", "-ec", script, cwd=directory, env=env), 0, "config/a")
    check_equal("connections to production", select.select(listeners, [], [], 0)[0], [])
    check_equal("changed files", contents(cluster.top).items() ^ before.items(), set())
    for listener in listeners:
        listener.close()
    cluster.start()
    check_equal("production's keys", cluster.keys(cluster.members[0]), ["config/a"])
