"""Backups in a bucket: whole, found, pruned, restored; each error of a store gives a good backup, or none and its cause."""

import json
import os
import socket
import ssl
import time
import urllib.parse

import pytest

from harness.certificates import Authority
from harness.fakes import buckets
from harness.member import Member
from harness.ports import free_port
from harness.programs import KEDGECTL, begin, ended, kedgectl, kedgeutl, said
from harness.subjects import bucket_errors
from harness.subjects.backup import put_some, refused_start, wait_for_first_backup
from harness.subjects.bucket_errors import FOLDER, whole
from harness.tally import check, check_equal, wait_for


@pytest.fixture
def member(store):
    member = Member(f"--backup-dir={store.url(FOLDER)}", "--backup-keep=all", "--backup-compress=zstd").start()
    put_some(member, count=20)
    return member


@pytest.mark.quick
def test_a_backup_is_whole(member, store):
    out = said(member, "backup", "now")
    note = whole(store)[-1]
    check(note["name"] in out and "-m" in note["name"], out)
    check("good" in said(member, "backup", "list"), "it is listed")
    check(note["name"] in said(member, "backup", "verify"), "it is verified")
    check("s3://" in said(member, "backup", "status"), "its target is told")


def test_errors_at_each_request(member, store):
    bucket_errors.test_errors_that_pass(member, store)
    bucket_errors.test_errors_that_last(member, store)


def test_uploads_that_nobody_ends_go_after_a_day(member, store):
    store.plan({"create": "lost answer"})
    said(member, "backup", "now")
    check_equal("nobody knows of one", len(store.uploads), 1)
    said(member, "backup", "now")
    check_equal("it may be another writer's", len(store.uploads), 1)
    store.begun = {upload: "2026-01-01T00:00:00.000Z" for upload in store.begun}
    said(member, "backup", "now")
    check(not store.uploads, "it is too old to be anybody's")


@pytest.mark.slow("it starts two clusters")
def test_the_uploads_of_another_cluster_stay(store):
    first, second = (Member(f"--backup-dir={store.url('shared')}").start() for _ in range(2))
    store.plan({"create": "lost answer"})
    said(first, "backup", "now")
    store.begun = {upload: "2026-01-01T00:00:00.000Z" for upload in store.begun}
    said(second, "backup", "now")
    check_equal("uploads after the other cluster's backup", len(store.uploads), 1)
    said(first, "backup", "now")
    check_equal("uploads after its own backup", len(store.uploads), 0)


def test_old_ones_go_unless_they_are_kept(store):
    member = Member(f"--backup-dir={store.url('pruned', lock='1d', sse='aws:kms', kms_key='k')}", "--backup-keep=2").start()
    for _ in range(3):
        said(member, "backup", "now")
    wait_for("two stay", lambda: len(whole(store, "pruned")) == 2, 20)
    headers = store.headers["pruned/" + whole(store, "pruned")[-1]["name"]]
    check_equal("locked", headers.get("x-amz-object-lock-mode"), "GOVERNANCE")
    check_equal("encrypted", headers.get("x-amz-server-side-encryption-aws-kms-key-id"), "k")
    store.plan({"remove": "AccessDenied"}, times=1000)
    for _ in range(2):
        said(member, "backup", "now")
    warning = "the destination does not allow the removal of old backups"
    wait_for("the warning", lambda: warning in member.output(1000))
    check_equal("the store keeps them", len(whole(store, "pruned")), 4)
    check_equal("which is said once", member.output(1000).count(warning), 1)
    status = json.loads(said(member, "backup", "status", "-w", "json"))
    check("failures" not in status[0]["Status"], status)


@pytest.mark.quick
def test_tools_take_urls(member, store, folder):
    said(member, "backup", "now")
    name = whole(store)[-1]["name"]
    url = store.url(f"{FOLDER}/{name}", endpoint=store.endpoint)
    for arguments in (["status", url], ["restore", url, "--dry-run"], ["restore", url, f"--data-dir={folder}/data"]):
        result = kedgeutl("snapshot", *arguments)
        check_equal(arguments, result.status, 0)
    check(os.path.exists(f"{folder}/data/member/snap/db"), "it is restored")
    result = kedgeutl("hashkv", url)
    check_equal("hashkv", result.status, 0)
    for wrong, text in ((url.replace(name, "none.db"), "404 NoSuchKey"), (url + "&lock=x", "30d"),
                        (f"{store.endpoint}/backup.db", "https://")):
        result = kedgeutl("snapshot", "status", wrong)
        check(result.status != 0 and text in result.errors, f"{wrong}: {result}")
    nobody = url.replace(urllib.parse.quote(store.endpoint), f"http://127.0.0.1:{free_port()}")
    result = kedgeutl("snapshot", "status", nobody)
    check(result.status != 0 and "connection refused" in result.errors, f"nobody is there: {result}")
    result = kedgeutl("snapshot", "status", url, env=buckets.environment(store))
    check(result.status != 0 and "AWS_ACCESS_KEY_ID" in result.errors, f"no credentials: {result}")


def test_a_folder_is_as_late_as_its_log(store):
    member = Member(f"--backup-dir={store.url('logged')}", "--backup-log=1s").start()
    said(member, "put", "a", "1")
    wait_for_first_backup(member)
    said(member, "backup", "now")
    for i in range(3):
        said(member, "put", "a", str(i))

    def revision():
        result = kedgeutl("snapshot", "restore", store.url("logged"), "--dry-run", "-w", "json")
        check_equal(result, result.status, 0)
        return json.loads(result.out)["revision"]

    wait_for("the log is there", lambda: revision() == 5, 20)


def test_a_store_that_hangs_does_not_hold_up_a_stop(store):
    member = Member(f"--backup-dir={store.url('hung')}").start()
    store.plan({"part": "hang"})
    running = begin(KEDGECTL, f"--endpoints={member.endpoint}", "backup", "now")
    wait_for("a part is on its way", lambda: store.faults == 1, 20)
    begun = time.monotonic()
    member.stop()
    check(time.monotonic() - begun < 10, f"after {time.monotonic() - begun} s")
    check(ended(running).status == 1, "the command fails")
    check(not store.uploads and not store.names("hung"), "nothing stays")


@pytest.mark.slow("it uploads for 40 seconds")
def test_a_slow_line_is_no_silence(store):
    """One part takes longer than the 30 s after which a target that takes nothing is given up."""
    # A buffer that the kernel sizes can take the whole part at once, and the store then really is silent.
    store.server.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 256 << 10)
    member = Member(f"--backup-dir={store.url('slow')}").start()
    put_some(member, 17, 1000000)
    store.mib_s = 2.5
    begun = time.monotonic()
    said(member, "backup", "now", timeout=200)
    check(time.monotonic() - begun > 35, "it was slow")


def test_a_snapshot_is_saved_to_a_bucket(member, store):
    url = store.url("saved/new.db")
    result = kedgectl("snapshot", "save", url, endpoints=member.endpoint)
    check(result.status == 0 and url in result.out, result)
    check_equal("it is whole", kedgeutl("snapshot", "status", url).status, 0)
    store.plan({"part": "AccessDenied"}, times=1000)
    result = kedgectl("snapshot", "save", store.url("saved/other.db"), endpoints=member.endpoint)
    store.fault = lambda kind: None
    check(result.status != 0 and "AccessDenied" in result.errors, result)
    check(store.names("saved") == ["new.db"] and not store.uploads, "nothing is left of the other")
    result = kedgectl("snapshot", "save", "s3://backups", endpoints=member.endpoint)
    check(result.status != 0 and "s3://BUCKET/PREFIX/NAME" in result.errors, result)


@pytest.mark.quick
def test_https_with_an_authority_of_its_own(member, store, folder, stack):
    said(member, "backup", "now")
    authority = Authority(folder)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*authority.sign("store"))
    secure = buckets.Store(tls=context)
    stack.callback(secure.close)
    secure.objects = dict(store.objects)
    name = whole(store)[-1]["name"]
    trust = buckets.environment(secure, AWS_CA_BUNDLE=authority.certificate, **buckets.keys())
    for url in (f"{secure.endpoint}/public/{FOLDER}/{name}", secure.url(f"{FOLDER}/{name}")):
        result = kedgeutl("snapshot", "status", url, env=trust)
        check_equal(f"{url}: {result}", result.status, 0)
    result = kedgeutl("snapshot", "status", url, env=trust | {"AWS_CA_BUNDLE": ""}, timeout=100)
    check(result.status != 0 and "unknown authority" in result.errors, f"a stranger: {result}")


@pytest.mark.quick
def test_settings(store):
    for flags, text in ((["--backup-dir=s3://x"], "not a valid bucket name"),
                        ([f"--backup-dir=https://127.0.0.1:{store.port}/x"], "s3://BUCKET/PREFIX"),
                        (["--backup-dir=s3://backups/x", "--backup-credentials=magic"], "web-identity")):
        result = refused_start(*flags)
        check(result.status != 0 and text in result.errors, f"{flags}: {result}")
