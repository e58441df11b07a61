"""The offline tools on the data directory of a crashed member, whose last writes are only in its WAL."""

import json
import re
import shutil
from pathlib import Path

import pytest

from harness import programs
from harness.clients.gateway import b64, post, put
from harness.member import Member
from harness.programs import kedgeutl
from harness.subjects.repair import refusal
from harness.tally import check, check_equal

pytestmark = [pytest.mark.quick, pytest.mark.slow("it tests the offline tools", sanitizer="thread")]

WRITES = 20
LAGS = "but the member's WAL continues to index"


@pytest.fixture
def member() -> Member:
    """The key `first` is in the database, and the others are only in the WAL."""
    member = Member("--backend-batch-interval=1h")
    put(member.start(), "first")
    member.stop()
    result = kedgeutl("hashkv", f"{member.data}/member/snap/db")
    check_equal("hashkv after a clean stop", (result.status, result.errors), (0, ""))
    member.start()
    for i in range(WRITES):
        put(member, f"k{i}", f"value-{i}-end")
    refused("is in use", member.data)
    member.kill()
    return member


def copy(member: Member, name: str) -> str:
    path = f"{member.folder}/{name}"
    check_equal("cp", programs.run("cp", "-a", "--sparse=always", member.data, path).status, 0)
    return path


def corrupt(data: str, write: int) -> None:
    with next(Path(data, "member/wal").glob("*.wal")).open("r+b") as file:
        file.seek(file.read(1 << 20).index(f"value-{write}-end".encode()))
        file.write(b"X")


def dry_run(*arguments: str) -> tuple[int, str]:
    """The number of keys, and the messages."""
    result = kedgeutl("snapshot", "restore", "--dry-run", "-w", "json", *arguments)
    check_equal(f"the status of {result}", result.status, 0)
    return json.loads(result.out)["totalKey"], result.errors


def refused(cause: str, *arguments: str) -> None:
    result = kedgeutl("snapshot", "restore", "--dry-run", *arguments)
    check(result.status != 0 and cause in result.errors, f"expected {cause!r}, got {result}")


def checksums(data: str) -> str:
    return programs.run("find", data, "-type", "f", "!", "-name", "db-lock", "-exec", "cksum", "{}", "+").out


def test_the_database_alone_comes_with_a_warning(member: Member) -> None:
    db = f"{member.data}/member/snap/db"
    for command in (["hashkv", db], ["snapshot", "status", db], ["diff", db, db], ["snapshot", "restore", "--dry-run", db]):
        result = kedgeutl(*command)
        check(result.status == 0 and LAGS in result.errors and f"snapshot restore {member.data}," in result.errors, result)
    check_equal("the keys in the database", dry_run(db)[0], 1)


def test_the_directory_has_every_write_and_is_not_changed(member: Member) -> None:
    before = checksums(member.data)
    keys, errors = dry_run(member.data)
    check(keys == WRITES + 1 and "Applied 2" in errors and "Warning" not in errors, (keys, errors))
    check_equal("the keys in member/", dry_run(f"{member.data}/member")[0], WRITES + 1)
    check_equal("the keys at revision 5", dry_run(member.data, "--revision=5")[0], 4)
    check_equal("the source", checksums(member.data), before)


def test_a_gap_ends_the_restore(member: Member) -> None:
    data = copy(member, "gap")
    corrupt(data, 7)
    keys, errors = dry_run(data)
    check(keys == 8 and "the WAL is corrupt" in errors and "is missing or unreadable" in errors, (keys, errors))


def test_the_wal_of_another_history_is_refused(member: Member) -> None:
    data = f"{member.folder}/other"
    flags = [f"--name={member.name}", f"--initial-cluster={member.initial}", f"--initial-advertise-peer-urls={member.peer_url}"]
    wal = f"--source-wal-dir={member.data}/member/wal"
    for token, cause in (("etcd-cluster", "different Raft logs"), ("other", "another member")):
        restored = kedgeutl("snapshot", "restore", member.data, f"--data-dir={data}", f"--initial-cluster-token={token}", *flags)
        check_equal(f"the status of {restored}", restored.status, 0)
        refused(cause, data, wal)
        shutil.rmtree(data)
    refused("needs a member's data directory", f"{member.data}/member/snap/db", wal)
    refused("need backups", member.data, "--at=2026-11-23T03:14:05Z")


def test_a_member_whose_data_is_known_to_be_wrong_is_not_exported(member: Member) -> None:
    for mark in ("lost", "diverged", "hash"):
        data = copy(member, mark)
        Path(data, f"member/repair-{mark}").touch()
        result = kedgeutl("export", data, f"{data}.etcd")
        check(result.status == 1 and "kedgectl member replace" in result.errors and not Path(f"{data}.etcd").exists(), result)


def test_the_advice_for_a_corrupt_end_keeps_the_intact_writes(member: Member) -> None:
    member.data = copy(member, "end")
    corrupt(member.data, WRITES - 1)
    wal = shutil.move(f"{member.data}/member/wal", f"{member.folder}/own wal")
    refused("pass --source-wal-dir", member.data)
    with next(Path(wal).glob("*.wal")).open("r+b") as file:  # without a later sync marker, nothing tells how far the WAL went
        end = file.read(1 << 20).index(f"alue-{WRITES - 1}-end".encode())
        file.seek(end)
        file.write(b"X" * 512)
    member.flags = [f"--wal-dir={wal}"]
    command = re.search("`kedgeutl ([^`]*)`", refusal(member)["advice"])[1]
    result = programs.run("sh", "-c", f'"$0" {command}', programs.KEDGEUTL)
    check(result.status == 0 and "are left out" in result.errors, result)
    member.data, member.flags = f"{member.data}.restored", []
    found = post(member.start(), "kv/range", {"key": b64("k"), "range_end": b64("l"), "count_only": True})
    check_equal("the intact writes", int(found["count"]), WRITES - 1)
