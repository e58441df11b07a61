"""A member's files go missing while its background tasks are due. It must keep running, because its open files may be the only copy."""

import glob
import os
import shutil
import signal
import threading
from pathlib import Path

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import programs
from harness.clients.health import page
from harness.cluster import Cluster, Stubs, put
from harness.member import Member
from harness.tally import check, check_equal, wait_for
from harness.writer import Writer

pytestmark = pytest.mark.slow("each case waits for faults to be noticed")

SMALL_SEGMENTS = {"KEDGE_TEST_WAL_SEGMENT_BYTES": "65536"}
TASKS = {
    "segment-cut": ["--snapshot-count=1000000"],
    "checkpoint": ["--snapshot-count=1", "--max-wals=1", "--max-snapshots=1", "--backend-batch-interval=10ms"],
    "etcd-readable": ["--etcd-readable=always", "--snapshot-count=1"],
    "compaction": ["--auto-compaction-retention=1s", "--scrub-interval=1s"],
    "backup": ["--backup-dir={folder}/backups", "--backup-schedule=@every 1s", "--backup-log=1s"],
    "logs": ["--log-outputs={data}/server.log", "--enable-log-rotation", '--log-rotation-config-json={{"maxsize": 1}}',
             "--audit-log={data}/audit.log", "--audit-log-max=1MiB"],
}


def notices(member):
    def failing():
        check(member.running(), f"the member has exited:\n{member.output(5)}")
        return "FILES ARE MISSING" in page(member, "/health")[1]

    wait_for("a failing /health", failing)


def check_saves(member, value):
    file = os.path.join(member.folder, "saved.db")
    programs.said(member, "snapshot", "save", file)
    check(value in Path(file).read_bytes(), "the snapshot lacks an acknowledged write")


def start_writer(s, idle):
    def write(number):
        with idle:
            s.put(b"k", (value := b"write %d;" % number) + bytes(30000), timeout=5)
        return value

    return Writer(write, pause=0.002, tolerate=grpc.RpcError)


@pytest.mark.parametrize("what", ["", "/member/snap"], ids=["data", "snap"])
@pytest.mark.parametrize("task", TASKS)
def test_no_task_ends_the_only_member(task, what):
    member = Member()
    member.environment |= SMALL_SEGMENTS
    member.flags = [flag.format(folder=member.folder, data=member.data) for flag in TASKS[task]]
    os.mkdir(member.data, 0o700)
    idle, moved = threading.Lock(), f"{member.folder}/moved"

    def move():
        with idle:  # not within a segment cut, which has its own test; the next writes come before the member notices
            os.rename(member.data + what, moved)

    with Stubs(member.start()) as s, start_writer(s, idle) as writer:
        writer.wait_for_more(20)
        move()
        notices(member)
        wait_for("refused writes", lambda: len(writer.errors) > 60)  # each task comes due again meanwhile
        for command in ("defrag", "scrub", "backup now"):
            programs.ctl(member, *command.split())
        check_saves(member, writer.acknowledged[max(writer.acknowledged)])
        os.rename(moved, member.data + what)
        writer.wait_for_more(20)
        move()
        shutil.rmtree(moved, ignore_errors=True)
        notices(member)
        writer.stop()
        check_saves(member, writer.acknowledged[max(writer.acknowledged)])
    check_equal("the exit status", member.stop(), -signal.SIGTERM)


def test_a_failed_wal_ends_the_member_only_when_its_files_are_back():
    member = Member()
    member.environment |= SMALL_SEGMENTS
    put(member.start(), b"k", b"precious")
    snap = f"{member.data}/member/snap"
    wait_for("the next segment", lambda: glob.glob(f"{member.data}/member/wal/*.tmp"))
    os.unlink(*glob.glob(f"{member.data}/member/wal/*.tmp"))
    with Stubs(member) as s:
        def cut_fails():
            s.put(b"small")
            os.rename(snap, snap + ".moved")
            if s.kv.Put.future(pb.PutRequest(key=b"big", value=bytes(70000)), timeout=3).code() != grpc.StatusCode.UNAVAILABLE:
                return True
            os.rename(snap + ".moved", snap)  # the member has noticed before the write
            member.wait_ready()
            return False

        wait_for("a write that cuts the segment", cut_fails)
    wait_for("the failure", lambda: "exits when its files are back" in member.output())
    check_saves(member, b"precious")
    os.rename(snap + ".moved", snap)
    check_equal("the exit status", member.process.wait(60), 1)
    check_equal("the key", programs.said(member.start(), "get", "k"), "k\nprecious\n")


def test_a_defragmentation_without_the_database_fails(member):
    put(member, b"k", b"precious")
    os.unlink(f"{member.data}/member/snap/db")
    check_equal("the status of defrag", programs.ctl(member, "defrag").status, 1)
    notices(member)
    check_saves(member, b"precious")


@pytest.mark.parametrize("flags", [["--snapshot-count=1000000"], ["--snapshot-count=1000000", "--self-heal=off"],
                                   ["--snapshot-count=10", "--snapshot-catchup-entries=1", "--max-wals=1"]], ids=["log", "no-repair", "snapshot"])
def test_a_leader_loses_its_files_while_a_follower_catches_up(flags):
    cluster = Cluster(3, "--unsafe-no-fsync", *flags)
    for member in cluster.members:
        member.environment |= SMALL_SEGMENTS
    leader, (behind, other) = cluster.start().leader(), cluster.followers()
    behind.kill()
    for _ in range(40):  # more than the leader keeps in memory
        put(leader, b"k", b"precious" + bytes(1000000))
    leader.process.send_signal(signal.SIGSTOP)
    other.process.send_signal(signal.SIGSTOP)
    behind.begin()
    wait_for("the follower's start", lambda: "serving peer traffic" in behind.output(8))
    os.rename(leader.data, leader.data + ".moved")
    leader.process.send_signal(signal.SIGCONT)
    notices(leader)
    check_saves(leader, b"precious")
    other.process.send_signal(signal.SIGCONT)
    os.rename(leader.data + ".moved", leader.data)
    for member in cluster.members:
        member.wait_ready()
    cluster.same_hash()
    check_equal("repairs of intact files", glob.glob(f"{leader.data}/damaged/*"), [])
