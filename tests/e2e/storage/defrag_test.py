"""Defragment: the file gets smaller while clients read and write, a store at its quota is written to again afterwards, and
a SIGKILL at any moment of it leaves a store with the same content."""

import json
import os
import random
import subprocess
import time

import pytest

from harness.programs import KEDGECTL, begin, kedgectl, said
from harness.tally import check
from harness.writer import Writer

UNHEARD = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
VALUE = "v" * 20000
KEYS = 400


def ctl(member, *arguments):
    return said(member, "--command-timeout=30s", *arguments)


def status(member):
    return json.loads(ctl(member, "endpoint", "status", "-w", "json"))[0]["Status"]


def hash_at(member, revision):
    answer = json.loads(ctl(member, "endpoint", "hashkv", "--rev", str(revision), "-w", "json"))
    return answer[0]["HashKV"]["hash"]


def fill(member, keys=KEYS, value=VALUE):
    """Puts of many keys in few transactions. How the last one ended."""
    result = None
    for first in range(0, keys, 40):
        lines = "".join(f"put k{n:05} {value}\n" for n in range(first, min(first + 40, keys)))
        result = kedgectl("txn", endpoints=member.endpoint, stdin=f"\n{lines}\n\n")
        if result.status != 0:
            break
    return result


def compact(member):
    revision = status(member)["header"]["revision"]
    ctl(member, "compaction", "--physical", str(revision))
    return revision


@pytest.mark.quick
def test_the_file_gets_smaller_while_clients_read_and_write(member):
    fill(member)
    ctl(member, "put", "stays", "here")
    ctl(member, "del", "k", "--prefix", "--range")
    compact(member)  # the hash at the very revision of a compaction is another one after a restart, with etcd too
    ctl(member, "put", "behind", "it")
    before = status(member)
    revision = before["header"]["revision"]
    content = hash_at(member, revision)

    def work(n, count):
        ctl(member, "put", f"w{n}", str(count))
        got = ctl(member, "get", f"w{n}", "--print-value-only").strip()
        check(got == str(count), f"read {got} after {count} was written")

    with Writer(lambda count: work(0, count), pause=0), Writer(lambda count: work(1, count), pause=0):
        for _ in range(3):
            ctl(member, "defrag")
    after = status(member)
    check(int(after["dbSize"]) * 4 <= int(before["dbSize"]), f"{before['dbSize']} bytes before, {after['dbSize']} after")
    size = os.path.getsize(os.path.join(member.data, "member/snap/db"))
    check(size <= int(before["dbSize"]) // 4, "the file is as large as it was")
    check(hash_at(member, revision) == content, "the history's hash has changed")
    member.stop()
    member.start()
    again, stays = hash_at(member, revision), ctl(member, "get", "stays", "--print-value-only")
    check(again == content and stays.strip() == "here", f"after a restart: hash {again}, was {content}; {stays}")


@pytest.mark.flags("--quota-backend-bytes=16777216")
def test_a_store_at_its_quota_is_written_to_again(member):
    refused = fill(member, keys=2000)
    reached = refused.status != 0 and "database space exceeded" in refused.errors
    check(reached, f"the quota was not reached: {refused.errors[:300]}")
    ctl(member, "del", "k", "--prefix", "--range")
    compact(member)
    ctl(member, "defrag")
    ctl(member, "alarm", "disarm")
    ctl(member, "put", "a", "b")
    again = fill(member, keys=100)
    check(again.status == 0, f"still no room: {again.errors[:300]}, {status(member)}")


@pytest.mark.slow("it takes too much CPU time for CI")
@pytest.mark.flags("--backend-map-bytes=33554432", "--quota-backend-bytes=-1")
def test_a_store_at_the_end_of_its_address_space_is_written_to_again(member):
    test_a_store_at_its_quota_is_written_to_again(member)


def test_a_kill_at_any_moment_leaves_the_store_as_it_was(member):
    fill(member)
    ctl(member, "del", "k001", "k003")
    compact(member)
    for attempt in range(4):
        fill(member, keys=120)
        ctl(member, "del", "k00000", "k00100")
        ctl(member, "put", "behind", "it")
        last = status(member)["header"]["revision"]
        ctl(member, "compaction", str(last - 1))
        content = hash_at(member, last)
        asked = begin(KEDGECTL, f"--endpoints={member.endpoint}", "defrag", **UNHEARD)
        time.sleep(random.uniform(0, 0.12))
        member.kill()
        asked.kill()  # it would wait for the member until its timeout
        member.start()
        check(hash_at(member, last) == content, f"attempt {attempt}: the history's hash has changed")
        left = [name for name in os.listdir(os.path.join(member.data, "member/snap")) if "tmp" in name]
        check(not left, f"attempt {attempt}: {left} are left")


@pytest.mark.failpoints
def test_a_crash_at_each_step_leaves_the_store_as_it_was(member):
    """etcd#14685: the revision and the hash are those of before, whatever was applied meanwhile."""
    # After a failed rename the member must exit too, because the next start removes the copy as a leftover.
    for step in ("defragBeforeCopy=panic", "defragBeforeRename=panic", 'defragBeforeRename=return("")', "defragAfterRename=panic"):
        member.stop()
        member.environment = {"GOFAIL_FAILPOINTS": step}
        member.start()
        fill(member, keys=120)
        ctl(member, "del", "k00000", "k00100")
        ctl(member, "put", "behind", "it")
        last = status(member)["header"]["revision"]
        ctl(member, "compaction", "--physical", str(last - 1))
        content = hash_at(member, last)
        writer = begin(KEDGECTL, f"--endpoints={member.endpoint}", "put", "meanwhile", step, **UNHEARD)
        kedgectl("--command-timeout=30s", "defrag", endpoints=member.endpoint)
        writer.kill()
        writer.wait()
        member.process.wait(30)  # of the crash
        member.environment = {}
        member.start()
        check(hash_at(member, last) == content and status(member)["header"]["revision"] >= last, f"{step}: another content")
