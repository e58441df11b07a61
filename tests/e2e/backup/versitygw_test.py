"""Backups in a store of objects that others have made: versitygw, on loopback. It checks signatures and hashes by its own code, and
has versions and locks. `tests/prove object-storage` builds it, and runs this with more data (BUCKET_MB)."""

import json
import os
import re

import pytest

from harness import versitygw
from harness.fakes import buckets
from harness.member import Member
from harness.programs import KEDGECTL, begin, has_sanitizer, kedgectl, kedgeutl, said
from harness.subjects import bucket_errors
from harness.subjects.backup import put_some
from harness.tally import check, check_equal, wait_for

MB = int(os.environ.get("BUCKET_MB", 40))
MEMORY_KB = 64 << 10


@pytest.fixture
def store(folder, stack):
    if not versitygw.is_built():
        pytest.skip("versitygw is not built (tests/interop/build.sh versitygw)")
    gateway = versitygw.Gateway(folder)
    stack.callback(gateway.close)
    buckets.keep_to(gateway, **buckets.keys())
    return gateway


def backing_up(store, target, *flags):
    member = Member(f"--backup-dir={target}", "--quota-backend-bytes=64000000000", *flags)
    member.environment = buckets.environment(store, **buckets.keys())
    return member.start()


@pytest.mark.slow("it takes too much CPU time for CI")
@pytest.mark.timeout(600 + MB)
def test_a_large_backup_takes_little_memory(store):
    store.make("large")
    member = backing_up(store, "s3://large/folder")
    put_some(member, MB, 1000000)
    said(member, "compact", str(MB // 2))  # and a commit of all of it
    with open(f"/proc/{member.process.pid}/clear_refs", "w") as refs:
        refs.write("5")  # the peak is counted anew
    before = member.anonymous_kb()
    taken = [0]

    def took():
        taken[0] = max(taken[0], member.anonymous_kb() - before)
        return running.poll() is not None

    running = begin(KEDGECTL, f"--endpoints={member.endpoint}", "backup", "now", stderr=None)
    wait_for("the backup", took, 3600)
    check_equal("the backup", running.returncode, 0)
    print(f"{MB} MB: {taken[0] >> 10} MiB of memory more than before", flush=True)
    check(has_sanitizer() or taken[0] < MEMORY_KB, f"{taken[0]} KB more than before")
    note = json.loads(said(member, "backup", "list", "-w", "json"))["backups"][0]
    url = f"s3://large/folder/{note['name']}"
    result = kedgeutl("snapshot", "status", url, "-w", "json", env=member.environment, timeout=3600)
    check(result.status == 0 and json.loads(result.out)["revision"] == note["revision"], result)
    check_equal("verify", kedgectl("backup", "verify", endpoints=member.endpoint, timeout=3600).status, 0)


def test_errors_at_each_request(store, stack):
    store.make(buckets.BUCKET)
    between = buckets.Between(store.endpoint)
    stack.callback(between.close)
    member = backing_up(between, between.url(bucket_errors.FOLDER), "--backup-keep=all", "--backup-compress=zstd")
    put_some(member, count=20)
    bucket_errors.test_errors_that_pass(member, between)
    bucket_errors.test_errors_that_last(member, between)


def test_versions_and_locks(store):
    store.make("locked", x_amz_bucket_object_lock_enabled="true")
    member = backing_up(store, "s3://locked/folder?lock=1d", "--backup-keep=1")
    for _ in range(3):
        said(member, "backup", "now")
    listed = json.loads(said(member, "backup", "list", "-w", "json"))["backups"]
    check_equal("listed", len(listed), 1)
    check_equal("kept as versions", len(store.versions("locked")), 3)
    check("the backup bucket has versioning enabled" in member.output(1000), "it is said")


def test_a_locked_backup_returns_when_its_delete_markers_are_deleted(store):
    """object-storage.md "Recover a locked backup"."""

    def listed(element):
        text = buckets.ask(store.endpoint, "GET", "/hidden?versions=")[1]
        entries = re.findall(f"<{element}>(.*?)</{element}>", text, re.DOTALL)
        return [(re.search("<Key>([^<]+)", one)[1], re.search("<VersionId>([^<]+)", one)[1]) for one in entries]

    def delete(target):
        return buckets.ask(store.endpoint, "DELETE", f"/hidden/{target}")[0]

    def restores():
        return kedgeutl("snapshot", "restore", "s3://hidden/folder", "--dry-run").status == 0

    store.make("hidden", x_amz_bucket_object_lock_enabled="true")
    member = backing_up(store, "s3://hidden/folder?lock=1d")
    said(member, "backup", "now")
    member.close()
    for key, _ in listed("Version"):
        check_equal(f"a plain DELETE of {key}", delete(key), 204)
    check(not restores(), "the backup is hidden")
    for key, version in listed("DeleteMarker"):
        check_equal(f"the DELETE of the marker of {key}", delete(f"{key}?versionId={version}"), 204)
    check(restores(), "the backup is back")


def test_what_is_refused_is_told(store):
    member = backing_up(store, "s3://missing/folder")
    result = kedgectl("backup", "now", endpoints=member.endpoint)
    check(result.status == 1 and "NoSuchBucket" in result.errors, result)
