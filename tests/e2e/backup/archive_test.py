"""The log between backups: any revision and any second comes back from the folder alone, as the live member had it."""

import datetime
import glob
import json
import os
import random
import shutil
import signal
import subprocess
import time

import pytest

from harness.clients.metrics_page import metric
from harness.member import Member
from harness.programs import KEDGEUTL, ROOT, begin, environment, kedgeutl, said
from harness.subjects.archive import PUBLIC, live_hash, restored, revision_of, with_key, write
from harness.tally import equal, expect, wait


def test_each_revision_and_second(folder):
    place, identity = os.path.join(folder, "backups"), with_key(folder)
    os.mkdir(place)
    order, seconds = random.Random(7), []
    member = Member(f"--backup-dir={place}", "--backup-log=1s", f"--backup-encrypt={PUBLIC}").start()
    wait("a backup for the log to follow", lambda: metric(member, "kedge_backup_successes_total") == 1)
    first = revision_of(member)
    for _ in range(3):
        write(member, order, 12)
        time.sleep(1.05)
        seconds.append((datetime.datetime.now(datetime.timezone.utc).replace(microsecond=0), revision_of(member)))
        time.sleep(1.05)
    said(member, "compact", str(first + 3))
    write(member, order, 5)
    last = revision_of(member)
    wait("the log is in the target", lambda: metric(member, "kedge_backup_log_revision") >= last)
    hashes = {r: live_hash(member, r) for r in order.sample(range(first + 10, last), 4) + [last]}
    equal("no hole", metric(member, "kedge_backup_log_holes_total"), 0)
    listed = json.loads(said(member, "backup", "list", "-w", "json"))["spans"]
    expect("any second can be had", len(listed) == 1 and listed[0]["until"] >= seconds[-1][0].timestamp() >= listed[0]["from"], listed)
    member.kill()
    equal("one full backup is enough", len([n for n in os.listdir(place) if n.endswith(".json")]), 1)
    for revision, wanted in hashes.items():
        found = restored(place, folder, f"--revision={revision}", f"--identity={identity}")
        # what was compacted later was not yet: the hash is of all, so of the last one alone it must be the same
        expect(f"revision {revision}", found[1] == revision and (found[0] == wanted or revision < last), (found, wanted))
    found = restored(place, folder, f"--identity={identity}")
    equal("the latest", found, (hashes[last], last))
    for at, revision in seconds:
        found = restored(place, folder, f"--at={at.isoformat()}", f"--identity={identity}")
        equal(f"as it was at {at}", found[1], revision)
    (early, since), (late, until) = seconds[0], seconds[-1]
    told = [kedgeutl("diff", f"{place}@{a}", f"{place}@{b}", f"--identity={identity}", env=environment() | {"TMPDIR": folder})
            for a, b in ((early.isoformat(), late.isoformat()), (since, until), (until, until))]
    expect("diff takes a folder's seconds as its revisions", [t.status for t in told] == [0] * 3 and told[0].out == told[1].out != told[2].out, told)
    result = kedgeutl("snapshot", "restore", place, f"--revision={last + 100}", f"--identity={identity}", "--dry-run")
    expect("behind its end", result.status != 0 and f"nearest earlier point is revision {last}" in result.errors, result)
    equal("nothing is left of it", sorted(os.listdir(folder)), ["backups", "key.txt"])
    official(place, identity, folder)


def official(place, identity, folder):
    """A piece is a segment of etcd's log."""
    piece = max((n for n in os.listdir(place) if "-log-" in n), key=lambda n: os.path.getsize(os.path.join(place, n)))
    segment = os.path.join(folder, "0000000000000000-0000000000000000.wal")
    unpack = "zstd -q -d" if ".zst" in piece else "cat"  # what comes fast is not packed
    done = subprocess.run(f"age -d -i {identity} {place}/{piece} | {unpack} >{segment}", shell=True, check=False)
    with open(segment, "rb") as file:
        expect("age and zstd give the segment", done.returncode == 0 and b"/registry/" in file.read())


def interrupted(store, place, identity, folder):
    """The store that a tool makes of a backup and its log is not encrypted."""
    def made():
        return glob.glob(f"{folder}/kedge-open.*/db")

    for ending, *command in ((signal.SIGINT, "diff", place, place),
                             (signal.SIGTERM, "snapshot", "restore", place, f"--data-dir={folder}/ended"),
                             (signal.SIGHUP, "snapshot", "restore", place, "--dry-run")):
        faults = []
        store.fault = lambda kind: faults.append(kind) or "hang" if kind == "read" and made() else None
        tool = begin("env", "--default-signal", KEDGEUTL, *command, f"--identity={identity}", env=environment(TMPDIR=folder))
        wait("a tool waits for the log", lambda: faults)
        tool.send_signal(ending)
        equal(f"{command[0]} ends by {ending.name}, and nothing is left", (tool.wait(), glob.glob(f"{folder}/kedge-open.*")), (-ending, []))


@pytest.mark.quick
def test_from_a_bucket(store, folder):
    place, identity = store.url("log"), with_key(folder)
    member = Member(f"--backup-dir={place}", "--backup-log=1s", f"--backup-encrypt={PUBLIC}").start()
    wait("a backup in the bucket", lambda: metric(member, "kedge_backup_successes_total") == 1)
    write(member, random.Random(9), 15)
    last = revision_of(member)
    wanted = live_hash(member, last)
    wait("the log is in the bucket", lambda: metric(member, "kedge_backup_log_revision") >= last)
    equal("the latest, out of a bucket", restored(place, folder, f"--identity={identity}"), (wanted, last))
    equal("an earlier one", restored(place, folder, f"--identity={identity}", f"--revision={last - 3}")[1], last - 3)
    by_hand = store.url("by-hand/friday")
    said(member, "snapshot", "save", by_hand)
    equal("a backup whose name could be a folder's", restored(by_hand, folder), (wanted, last))
    result = kedgeutl("diff", by_hand, place, f"--identity={identity}")
    expect("diff takes both", "0 created, 0 changed, 0 deleted" in result.out, result)
    for nothing in (store.url("by-hand/monday"), store.url().rstrip("/")):
        result = kedgeutl("diff", nothing, place)
        expect("what is neither", "has no good backup" in result.errors, result)
    bumped = kedgeutl("snapshot", "restore", by_hand, f"--data-dir={folder}/bumped", "--bump-revision=auto", "--mark-compacted")
    result = kedgeutl("diff", by_hand, f"{folder}/bumped/member/snap/db")
    expect("a raised revision is no key", "0 created, 0 changed, 0 deleted" in result.out, (bumped, result))
    shutil.rmtree(f"{folder}/bumped")
    interrupted(store, place, identity, folder)


@pytest.mark.quick
def test_what_older_versions_wrote(folder):
    """tests/data/archive: a backup and two pieces of the log."""
    place = os.path.join(ROOT, "tests/data/archive")
    equal("an older folder", restored(place, folder), (944818630, 17))
    equal("an earlier revision of it", restored(place, folder, "--revision=9")[1], 9)
    equal("a second of it", restored(place, folder, "--at=2026-12-24T19:06:37Z")[1], 9)
