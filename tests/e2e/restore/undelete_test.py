"""kedgectl undelete: refusals, limits, races, interruptions, authentication, times and backups."""

import os
import shutil
import signal
import time

import pytest

from harness import programs
from harness.clients.gateway import b64, post, put
from harness.programs import said
from harness.subjects import archive
from harness.subjects.backup import wait_for_first_backup
from harness.subjects.undeleting import compact, contents, delete, refused, report, server, span, undelete
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.slow("it is slow in those builds, and undelete_model_test.py runs the command there", sanitizer="any")


def put_many(member, prefix, count, lease=0, each=100):
    for first in range(0, count, each):
        puts = [{"request_put": {"key": b64(b"%s%06d" % (prefix, i)), "value": b64(b"%d" % i), "lease": lease}}
                for i in range(first, first + each)]
        post(member, "kv/txn", {"success": puts})


@pytest.mark.quick
def test_refusals():
    m = server()
    put(m, b"/registry/pods/a", b"pod")
    deleted = delete(m, b"/registry/pods/a")
    for args in (["/registry/pods/a"], ["/registry/", "--prefix"], ["/reg", "--prefix"], ["", "--prefix"]):
        refused(m, args, "API server", "docs/", "--force")
    refused(m, ["/reg"], "no deletion", "--prefix")
    refused(m, [], "one key")
    refused(m, ["a", "b"], "one key")
    refused(m, [""], "--prefix")
    refused(m, ["a", "--revision=2", "--at=2020-01-01T00:00:00Z"], "not both")
    refused(m, ["a", "--revision=-1"], "negative")
    refused(m, ["a", "--revision=99"], "future")
    refused(m, ["a", "--at=yesterday"], "with its zone")
    refused(m, ["a", "--at=2999-01-01T00:00:00Z"], "future")
    refused(m, ["a", "--from="], "--from is empty")
    refused(m, ["a", f"--from={m.folder}/none.db"], "none.db")
    refused(m, ["a", "--identity=key"], "needs --from")
    refused(m, ["a", "-w", "table"], "simple and json")
    refused(m, ["/registry/pods/a", "--force", f"--revision={deleted}"], "before the deletion")
    check_equal("the refusals wrote nothing", archive.revision_of(m), deleted)
    check_equal("forced", report(m, "", "--prefix", "--force")["restored"], [b"/registry/pods/a"])

    put(m, b"a", b"1")
    deleted = delete(m, b"a")
    compact(m, deleted)
    refused(m, ["a"], "compacted", "--from")
    compact(m, put(m, b"b", b"1"))
    refused(m, ["a"], "compacted", "--from")
    refused(m, ["a", f"--revision={deleted - 1}"], "compacted", "--from")


@pytest.mark.quick
def test_report():
    m = server()
    for lease in (0x11, 0x22):
        post(m, "lease/grant", {"ID": lease, "TTL": 3600})
    for key, lease in ((b"r/old", 0), (b"r/a\n", 0), (b"r/b", 0x11), (b"r/c", 0x22), (b"r/d", 0)):
        put(m, key, b"old", lease)
    delete(m, b"r/old")
    delete(m, b"r/", prefix=True)
    post(m, "lease/revoke", {"ID": 0x22})
    put(m, b"r/d", b"new")
    check_equal("the output", undelete(m, "r/", "--prefix").out.splitlines(), [
        'restored "r/a\\n"',
        "restored r/b (with lease 0000000000000011)",
        "restored r/c (lost its lease 0000000000000022)",
        "skipped r/d (exists now)",
        "Restored 3 keys from revision 7 (deleted at revision 8).",
        "Skipped 1 key that exists now.",
        "1 key will not expire, because the lease no longer exists.",
        "An earlier deletion in this range (revision 7) was not undone. To undo several deletions, pass --revision or --at."])


@pytest.mark.slow("it takes too much CPU time for CI")
def test_a_deletion_far_back():
    m = server()
    put(m, b"far", b"value")
    delete(m, b"far")
    for _ in range(2100):
        put(m, b"other", b"")
    check_equal("restored", report(m, "far")["restored"], [b"far"])


def test_size_limits():
    m = server("--max-txn-ops=10", "--max-request-bytes=2500000")
    put_many(m, b"s/", 300, each=10)
    for i, size in enumerate((2400000, 700000, 700000, 700000)):
        put(m, b"s/large%d" % i, os.urandom(size))
    before = contents(m, b"s/")
    delete(m, b"s/", prefix=True)
    refused(m, ["s/", "--prefix", "--max-request-bytes=800000", "--max-recv-bytes=2450000"], "1 key did not fit")
    check_equal("only the largest is left", report(m, "s/", "--prefix")["restored"], [b"s/large0"])
    check(contents(m, b"s/") == before, "the keys differ")


def paused_while_writing(member, *args):
    """A run that is stopped after its first transaction and before its last."""
    process = programs.begin(programs.KEDGECTL, f"--endpoints={member.endpoint}", "undelete", *args, "--command-timeout=60s")
    while True:
        process.send_signal(signal.SIGSTOP)
        if int(post(member, "kv/range", span(b"m/") | {"count_only": True}).get("count", 0)) > 0:
            return process
        check(process.poll() is None, "the command ended early")
        process.send_signal(signal.SIGCONT)
        time.sleep(0.001)


@pytest.mark.slow("it takes too much CPU time for CI")
def test_many_keys_with_an_interruption_and_races():
    count, last = 12000, b"m/011999"
    m = server()
    put_many(m, b"m/", count)
    post(m, "lease/grant", {"ID": 7, "TTL": 3600})
    put(m, b"m/leased", b"value", 7)
    wanted = contents(m, b"m/")
    second = archive.next_second()
    delete(m, b"m/", prefix=True)
    check_equal("--at with more changes than one History call returns",
                len(report(m, "m/", "--prefix", f"--at={second}", "--dry-run")["restored"]), count + 1)

    m.stop()
    m.flags.append("--max-txn-ops=4")  # thousands of transactions leave time to step in
    m.start()
    process = paused_while_writing(m, "m/", "--prefix")
    process.send_signal(signal.SIGTERM)
    process.send_signal(signal.SIGCONT)
    result = programs.ended(process)
    check(result.status == 5 and "run the command again" in result.errors, result.errors)
    done = len(contents(m, b"m/"))
    check_equal("the report lists what was written", result.out.count("restored m/"), done)
    got = report(m, "m/", "--prefix")
    check_equal("the second run", (len(got["skipped"]), len(got["restored"])), (done, count + 1 - done))
    check(contents(m, b"m/") == wanted, "the keys differ")

    delete(m, b"m/", prefix=True)
    process = paused_while_writing(m, "m/", "--prefix")
    put(m, last, b"written meanwhile")
    post(m, "lease/revoke", {"ID": 7})
    process.send_signal(signal.SIGCONT)
    result = programs.ended(process)
    check(result.status == 0 and "skipped m/011999" in result.out and "m/leased (lost its lease" in result.out, result.out[-300:])
    check(contents(m, b"m/") == wanted | {last: (b"written meanwhile", 0), b"m/leased": (b"value", 0)}, "the keys differ")


def test_authentication():
    m = server("--bcrypt-cost=4")
    lease = post(m, "lease/grant", {"TTL": 3600})["ID"]
    put(m, b"app/a", b"1", int(lease))
    delete(m, b"app/a")
    said(m, "user", "add", "root:pw")
    said(m, "user", "grant-role", "root", "root")
    for name, access in (("writer", "readwrite"), ("reader", "read")):
        said(m, "user", "add", f"{name}:pw")
        said(m, "role", "add", name)
        said(m, "role", "grant-permission", name, access, "app/", "--prefix")
        said(m, "user", "grant-role", name, name)
    said(m, "auth", "enable")
    refused(m, ["app/", "--prefix"], "user name is empty")
    refused(m, ["app/", "--prefix", "--user=reader:pw"], "permission denied")
    refused(m, ["app", "--prefix", "--user=writer:pw"], "permission denied")
    check_equal("restored", report(m, "app/", "--prefix", "--user=writer:pw")["restored"], [b"app/a"])


def test_at_a_time():
    m = server()
    put(m, b"t/a", b"then")
    early = put(m, b"t/b", b"then")
    second = archive.next_second()
    put(m, b"t/a", b"later")
    put(m, b"t/c", b"later")
    delete(m, b"t/a")
    deleted = delete(m, b"t/b")
    delete(m, b"t/c")
    compact(m, early)
    report(m, "t/", "--prefix", f"--at={second}")
    check_equal("the keys", contents(m, b"t/"), {b"t/a": (b"then", 0), b"t/b": (b"then", 0)})
    for revision in (deleted, put(m, b"other", b"")):
        compact(m, revision)
        delete(m, b"t/a")
        refused(m, ["t/", "--prefix", f"--at={second}"], "compacted", "--from")


@pytest.mark.etcd
def test_at_a_time_on_etcd():
    m = server(program=programs.ETCD)
    refused(m, ["a", "--at=2020-01-01T00:00:00Z"], "etcd does not", "--revision")
    put(m, b"a", b"1")
    compact(m, delete(m, b"a"))
    refused(m, ["a"], "compacted", "--from")


@pytest.mark.quick
def test_from_a_snapshot_file():
    m = server()
    file = os.path.join(m.folder, "snapshot.db")
    args = ["f/", "--prefix", f"--from={file}"]
    for key in (b"f/a", b"f/b", b"f/c"):
        put(m, key, key + b"\0\n")
    said(m, "snapshot", "save", file)
    refused(m, args, "found no deletion")
    refused(m, [*args, "--revision=99"], "no revision 99")
    compact(m, delete(m, b"f/a"))
    check_equal("deleted after the snapshot", report(m, *args)["restored"], [b"f/a"])
    check_equal("a second run", report(m, *args)["skipped"], [b"f/a"])

    deleted = delete(m, b"f/b")
    said(m, "snapshot", "save", file)
    refused(m, [*args, "--revision=2"], "compacted")
    check_equal("deleted before the snapshot", report(m, *args, "--dry-run")["restored"], [b"f/b"])
    delete(m, b"f/c")
    refused(m, args, f"--revision {deleted} ", f"--revision {deleted - 1} ")
    report(m, *args, f"--revision={deleted - 1}")
    check_equal("the keys", contents(m, b"f/"), {key: (key + b"\0\n", 0) for key in (b"f/a", b"f/b", b"f/c")})


def test_a_backup_does_not_hide_a_later_deletion():
    m = server()
    file = os.path.join(m.folder, "snapshot.db")
    args = ["f/", "--prefix", f"--from={file}"]
    old = put(m, b"f/a", b"old")
    delete(m, b"f/a")
    said(m, "snapshot", "save", file)
    put(m, b"g", b"")
    delete(m, b"g")
    check_equal("beside a deletion outside the range", report(m, *args, "--dry-run")["restored"], [b"f/a"])
    put(m, b"f/other", b"")
    delete(m, b"f/other")
    refused(m, args, "another deletion", "omit --from", f"--revision {old}")
    put(m, b"f/a", b"new")
    delete(m, b"f/a")
    refused(m, args, "another deletion", "omit --from", f"--revision {old}")
    check_equal("the keys", contents(m, b"f/"), {})
    repeated = server()  # uses the backup's revisions again, as a restore without a bump does
    put(repeated, b"f/a", b"newest")
    delete(repeated, b"f/a")
    said(m, "snapshot", "save", file)
    refused(repeated, args, "another deletion", "omit --from")


@pytest.mark.parametrize("compacted", [False, True])
def test_a_backup_does_not_hide_a_later_value(compacted):
    m = server()
    file = os.path.join(m.folder, "snapshot.db")
    args = ["f/", "--prefix", f"--from={file}"]
    put(m, b"f/a", b"earlier life")
    delete(m, b"f/a")
    put(m, b"f/a", b"same")
    put(m, b"f/created-again", b"old")
    saved = put(m, b"f/b", b"old")
    compact(m, saved)
    said(m, "snapshot", "save", file)
    put(m, b"f/a", b"same")
    delete(m, b"f/a")
    put(m, b"f/created-again", b"new")
    delete(m, b"f/created-again")
    put(m, b"f/created-again", b"newest")
    check_equal("with an equal value", report(m, *args, "--dry-run")["restored"], [b"f/a"])
    changed = put(m, b"f/b", b"new")
    deleted = delete(m, b"f/b")
    if compacted:
        compact(m, changed)
    for output in ("--write-out=simple", "--write-out=json"):
        refused(m, [*args, output], "f/b", f"revision {deleted}", "omit --from", f"--revision {saved}")
    check_equal("the keys", contents(m, b"f/"), {b"f/created-again": (b"newest", 0)})
    report(m, "f/b")
    report(m, *args)
    check_equal("the keys", contents(m, b"f/"), {b"f/a": (b"same", 0), b"f/b": (b"new", 0), b"f/created-again": (b"newest", 0)})


def test_from_backups_that_compacted_the_deletion(directory):
    m = server(f"--backup-dir={directory}", "--backup-keep=all")
    args = ["d/", "--prefix", f"--from={directory}"]
    put(m, b"d/kept", b"kept")
    put(m, b"d/a", b"value")
    said(m, "backup", "now")
    delete(m, b"d/a")
    for _ in range(2):
        put(m, b"other", b"")
        compact(m, put(m, b"other", b""))
        said(m, "backup", "now")
    for output in ("--write-out=simple", "--write-out=json"):
        result = undelete(m, *args, output, "--dry-run")
        check(result.status == 0 and "Any later changes are not included" in result.errors, result)
        check("has a gap between revisions 3 and" in result.errors, result)
    report(m, *args)
    check_equal("the keys", contents(m, b"d/"), {b"d/a": (b"value", 0), b"d/kept": (b"kept", 0)})
    check_equal("a second run", report(m, *args)["skipped"], [b"d/a"])
    refused(m, ["d/typo", f"--from={directory}"], "found no deletion", "revisions 1 to", "with gaps")


def test_a_gap_may_hide_a_later_deletion(directory):
    m = server(f"--backup-dir={directory}", "--backup-keep=all")
    args = ["k", f"--from={directory}", "--dry-run"]
    put(m, b"k", b"old")
    deleted = delete(m, b"k")
    said(m, "backup", "now")
    result = undelete(m, *args)
    check(result.status == 0 and "Warning" not in result.errors, result)
    put(m, b"k", b"new")
    delete(m, b"k")
    compact(m, put(m, b"other", b""))
    for where in ("between the backup and the server", "between two backups"):
        result = undelete(m, *args)
        check(result.status == 0 and f"gap between revisions {deleted} and" in result.errors, f"{where}: {result}")
        said(m, "backup", "now")


def test_a_deletion_in_another_lineage_is_not_taken_for_the_clusters(directory):
    other, m = server(f"--backup-dir={directory}"), server()
    args = ["k", f"--from={directory}", "--dry-run"]
    for member, value in ((other, b"other"), (m, b"own")):  # both use the same revisions
        put(member, b"k", value)
        deleted = delete(member, b"k")
        last = put(member, b"later", b"")
    said(other, "backup", "now", "--wait")
    refused(m, args, "another value", f"revision {deleted}", "omit --from")
    for member in (other, m):
        compact(member, last)
    for output in ("--write-out=simple", "--write-out=json"):
        result = undelete(m, *args, output)
        check(result.status == 0 and "another lineage" in result.errors, result)
    result = undelete(other, *args)
    check(result.status == 0 and "Warning" not in result.errors, f"its own lineage: {result}")


def test_a_deletion_from_before_a_rollback_is_not_taken_for_the_clusters(directory):
    m = server()
    put(m, b"other", b"")
    m.stop()
    copy = shutil.copytree(m.data, os.path.join(m.folder, "copy"))
    m.flags.append(f"--backup-dir={directory}")
    m.start()
    for _ in range(3):
        put(m, b"k", b"abandoned")
        delete(m, b"k")
    said(m, "backup", "now", "--wait")
    m.stop()
    shutil.rmtree(m.data)
    os.rename(copy, m.data)
    m.flags.pop()  # or the member would notice the other writes, and start a new lineage
    m.start()
    put(m, b"k", b"own")
    delete(m, b"k")
    compact(m, put(m, b"other", b""))
    result = undelete(m, "k", f"--from={directory}", "--dry-run")
    check(result.status == 0 and "is ahead of the cluster" in result.errors, result)


def test_a_compacted_deletion_in_a_snapshot_file_is_not_confirmed():
    m = server()
    file = os.path.join(m.folder, "snapshot.db")
    put(m, b"k", b"v")
    delete(m, b"k")
    last = put(m, b"later", b"")
    said(m, "snapshot", "save", file)
    result = undelete(m, "k", f"--from={file}", "--dry-run")
    check(result.status == 0 and "Warning" not in result.errors, f"the server has the deletion too: {result}")
    compact(m, last)
    result = undelete(m, "k", f"--from={file}", "--dry-run")
    check(result.status == 0 and "may be from another lineage" in result.errors, result)


def test_from_an_encrypted_wal_archive_in_s3(store):
    url = store.url("prod")
    m = server(f"--backup-dir={url}", "--backup-log=1s", f"--backup-encrypt={archive.PUBLIC}")
    args = ["w/", "--prefix", f"--from={url}", f"--identity={archive.with_key(m.folder)}"]
    put(m, b"w/a", b"in the backup")
    wait_for_first_backup(m)
    said(m, "backup", "now")
    put(m, b"w/a", b"only in the WAL")
    put(m, b"w/b", b"\0\xff\n")
    wanted = contents(m, b"w/")
    second = archive.next_second()
    deleted = delete(m, b"w/", prefix=True)
    put(m, b"other", b"")
    last = put(m, b"other", b"")
    compact(m, last)
    wait_for("the WAL archive", lambda: undelete(m, *args, f"--revision={last}").errors.count("nothing to restore"))
    said(m, "backup", "now")
    refused(m, args[:-1], "encrypted")
    check_equal("--at", report(m, *args, f"--at={second}", "--dry-run")["revision"], deleted - 1)
    check_equal("the deletion", report(m, *args)["deleted_at"], deleted)
    check_equal("the keys", contents(m, b"w/"), wanted)
