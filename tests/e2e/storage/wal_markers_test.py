"""Sync markers tell a hole in the WAL from a torn write, and etcd reads a WAL that has them or that kedge has rebased."""

import glob
import os

import pytest

from harness import programs
from harness.member import Member
from harness.programs import said
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.quick

FAST = ("--heartbeat-interval=10", "--election-timeout=100")
KEYS = 20


def put_keys(member, prefix):
    for i in range(KEYS):
        said(member, "put", f"{prefix}{i:02}", f"value of {prefix}{i:02}." + "x" * 2000)


def count_keys(member):
    return len(said(member, "get", "", "--prefix", "--keys-only").split())


def only_segment(member):
    [path] = glob.glob(os.path.join(member.data, "member/wal/*.wal"))
    return path


def head_of(path):
    with open(path, "rb") as file:
        return file.read(1 << 20)


def zero_a_sector_of(member, key):
    path = only_segment(member)
    with open(path, "r+b") as file:
        file.seek((head_of(path).index(f"value of {key}.".encode()) // 512 + 1) * 512)
        file.write(bytes(512))


def ends_with_marker(path):
    data, at, last = head_of(path), 0, 0
    while word := int.from_bytes(data[at:at + 8], "little"):
        last, at = at, at + 8 + (word & 0xffffffff) + (word >> 56 & 7)
    return data[last + 8:last + 10] == b"\x08\x04"


def test_a_hole_in_the_last_acknowledged_write_is_not_cut_off():
    member = Member(*FAST, "--self-heal=off", "--backend-batch-interval=1h")
    put_keys(member.start(), "a")
    wait_for("the marker of an idle log", lambda: ends_with_marker(only_segment(member)))
    member.kill()
    zero_a_sector_of(member, f"a{KEYS - 1}")
    before = head_of(only_segment(member))
    member.begin()
    check(member.process.wait(60) != 0, "the member started")
    check("a sync marker follows" in member.output(), "the log does not name the marker")
    check(head_of(only_segment(member)) == before, "the segment was changed")


def test_damage_in_the_last_write_of_an_idle_member_is_repaired():
    member = Member(*FAST)
    put_keys(member.start(), "a")
    said(member, "defrag")  # the database now has every key, and a new commit index waits for the WAL
    wait_for("the marker of an idle log", lambda: ends_with_marker(only_segment(member)))
    member.kill()
    zero_a_sector_of(member, f"a{KEYS - 1}")
    check_equal("keys", count_keys(member.start()), KEYS)


@pytest.mark.etcd
def test_etcd_reads_markers_and_a_rebased_log():
    member = Member(*FAST)
    put_keys(member.start(), "a")
    member.stop()
    zero_a_sector_of(member, "a05")
    member.flags.append("--etcd-readable=always")
    put_keys(member.start(), "b")
    member.stop()
    check(os.path.basename(only_segment(member)).startswith("0000000000000001-"), "the log was not rebased")
    member.program, member.flags = programs.ETCD, list(FAST)
    check_equal("keys that etcd has", count_keys(member.start()), 2 * KEYS)
    said(member, "put", "c", "written by etcd")
    member.stop()
    member.program = programs.KEDGE
    check_equal("keys that kedge has afterwards", count_keys(member.start()), 2 * KEYS + 1)
