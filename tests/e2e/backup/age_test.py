"""Backups for a public key: the server encrypts them, every tool reads them with the identity, and so does the official age."""

import json
import os
import shutil
import subprocess
import tempfile

import pytest

from harness.clients.metrics_page import metric
from harness.member import Member
from harness.programs import kedgeutl, said
from harness.subjects.archive import KEY, PUBLIC
from harness.subjects.backup import backups, refused_start, wait_for_first_backup
from harness.tally import equal, expect, wait
from harness.writer import Writer

pytestmark = pytest.mark.quick

OTHER = "AGE-SECRET-KEY-1KE8JEJL02X8QG46HAZK6AK20E0XLMFDKHM0RGLTFP8L8A2C2Z2ZSZZF8Z3"
MARK = "a value that nobody may read"


def files_with(folder, text):
    found = []
    for place, _, names in os.walk(folder):
        for name in names:
            with open(os.path.join(place, name), "rb") as file:
                found += [name] * (text.encode() in file.read())
    return found


class Eye:
    """Looks into folders all the while: whatever stands there, if only for a moment, is sealed, or a note."""

    def __init__(self, *folders):
        self.folders, self.seen, self.open = folders, set(), set()
        self.thread = Writer(lambda _: self.look_around(), pause=0.005)

    def look_around(self):
        for folder in self.folders:
            for place, _, names in os.walk(folder):
                for name in names:
                    self.look(os.path.join(place, name), name)

    def look(self, path, name):
        try:
            with open(path, "rb") as file:
                content = file.read()
        except FileNotFoundError:
            return
        self.seen.add(name)
        sealed = content == b"" or content.startswith(b"age-encryption.org/v1\n"[:len(content)])
        if MARK.encode() in content or not (sealed or ".json" in name):
            self.open.add(name)

    def end(self):
        self.thread.stop()
        self.look_around()  # at what stays


def taken(folder, target, stack):
    """An encrypted backup, and a plain one of the same content."""
    member = Member(f"--backup-dir={target}", f"--backup-encrypt={PUBLIC}", "--backup-compress=zstd", "--backup-log=1s")
    temporary = os.path.join(folder, "temporary")
    os.mkdir(temporary)
    member.environment = {"TMPDIR": temporary}
    eye = Eye(target, temporary)
    stack.enter_context(eye.thread)
    member.start()
    for i in range(30):
        said(member, "put", f"/registry/secrets/{i % 7}", f"{MARK} {i}")
    wait_for_first_backup(member)
    out = said(member, "backup", "now")
    note = backups(target)[-1]
    expect("it is named for what it is", note["name"].endswith(".db.zst.age") and note["name"] in out, note)
    expect("the list says for whom", PUBLIC[:16] in said(member, "backup", "list"))
    out = said(member, "backup", "verify")
    expect("verified as far as that goes without a key", "Only the stored bytes were verified" in out, out)
    plain = os.path.join(folder, "plain.db")
    said(member, "snapshot", "save", plain)
    wait("a change that no backup has reached", lambda: said(member, "put", "/registry/secrets/later", f"{MARK} later") and
         any("-log-" in name for name in eye.seen.copy()))
    last = json.loads(said(member, "get", "x", "-w", "json"))["header"]["revision"]
    wait("the log is there too", lambda: metric(member, "kedge_backup_log_revision") >= last)
    eye.end()
    equal("nothing can be read of what was in the target or a temporary file", eye.open, set())
    expect("which were backups and pieces of the log", any("-log-" in n for n in eye.seen) and note["name"] in eye.seen, eye.seen)
    expect("nor in the log", MARK not in member.output(100000))
    return os.path.join(target, note["name"]), plain, note


def read_with_identity(folder, path, note):
    identity, other = os.path.join(folder, "key.txt"), os.path.join(folder, "other.txt")
    for place, key in ((identity, KEY), (other, OTHER)):
        with open(place, "w", encoding="utf-8") as file:
            file.write(f"# created: today\n{key}\n")
    long = os.path.join(folder, "long.txt")
    with open(long, "w", encoding="utf-8") as file:
        file.write("# a comment\n" * 6000 + KEY)
    status = kedgeutl("snapshot", "status", path, f"--identity={identity}", "-w", "json")
    expect("status", status.status == 0 and json.loads(status.out)["hash"] == note["hash"], status)
    for flags, why in (([], "--identity=FILE"), ([f"--identity={other}"], "none of the given identities"),
                       ([f"--identity={path}"], "not an age identity"), (["--identity=/none"], "No such file"),
                       ([f"--identity={long}"], "too large")):
        result = kedgeutl("snapshot", "status", path, *flags)
        expect(f"refused: {why}", result.status != 0 and why in result.errors, result)
    data = os.path.join(folder, "data")
    result = kedgeutl("snapshot", "restore", path, f"--identity={identity}", f"--data-dir={data}")
    equal("restored", result.status, 0)
    expect("its values are there", files_with(data, MARK) != [])
    expect("hashkv", kedgeutl("hashkv", path, f"--identity={identity}").status == 0)
    damaged = os.path.join(folder, "damaged.age")
    shutil.copy(path, damaged)
    with open(damaged, "r+b") as file:
        file.seek(-100, os.SEEK_END)
        byte = file.read(1)
        file.seek(-100, os.SEEK_END)
        file.write(bytes([byte[0] ^ 1]))
    result = kedgeutl("snapshot", "restore", damaged, f"--identity={identity}", "--dry-run")
    expect("damage is told with its place", result.status != 0 and "offset " in result.errors, result)
    return identity


def official(folder, path, plain, identity, note):
    opened = os.path.join(folder, "opened.zst")
    equal("age opens ours", subprocess.run(["age", "-d", "-i", identity, "-o", opened, path], check=False).returncode, 0)
    status = kedgeutl("snapshot", "status", opened, "-w", "json")
    expect("and has the same in it", status.status == 0 and json.loads(status.out)["hash"] == note["hash"], status)
    theirs = os.path.join(folder, "theirs.age")
    equal("age encrypts", subprocess.run(["age", "-r", PUBLIC, "-o", theirs, plain], check=False).returncode, 0)
    ours, wanted = (kedgeutl("snapshot", "status", *args, "-w", "json") for args in ((theirs, f"--identity={identity}"), (plain,)))
    expect("and kedgeutl reads that", ours.status == 0 and ours.out == wanted.out, ours)


def test_an_encrypted_backup_is_read_only_with_its_identity(folder, stack):
    encrypted, plain, note = taken(folder, tempfile.mkdtemp(), stack)
    official(folder, encrypted, plain, read_with_identity(folder, encrypted, note), note)


def test_a_bad_key_is_refused(folder):
    status, _, errors = refused_start("--backup-encrypt=age1wrong", f"--backup-dir={folder}")
    expect("what is no key is refused at the start", status != 0 and "--backup-encrypt" in errors and "not an age public key" in errors, errors)
