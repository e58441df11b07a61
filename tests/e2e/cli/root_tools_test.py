"""A member runs as its own user. After root has run kedgeutl on its data directory, it still starts."""

import os
import shutil

import pytest

from harness.clients.gateway import b64, post
from harness.member import Member
from harness.programs import KEDGEUTL, run
from harness.tally import check_equal

USER = 65534


def as_root(*arguments):
    result = run(KEDGEUTL, *arguments)
    check_equal(f"{arguments}: {result.errors}", result.status, 0)
    return result


def check_starts(member, after):
    paths = [os.path.join(folder, name) for folder, folders, files in os.walk(member.data) for name in folders + files]
    check_equal(f"root's files after {after}", [path for path in paths if os.lstat(path).st_uid != USER], [])
    check_equal(f"the key after {after}", post(member.start(), "kv/range", {"key": b64("k")})["count"], "1")
    member.stop()


def empty_data_dir(member):
    os.mkdir(member.data, 0o700)
    os.chown(member.data, USER, USER)


@pytest.mark.root
def test_the_member_starts_after_each_tool():
    member = Member()
    member.under = ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups"]
    member.program = shutil.copy(member.program, member.folder)
    os.chmod(member.folder, 0o755)
    empty_data_dir(member)
    post(member.start(), "kv/put", {"key": b64("k")})
    member.stop()
    db = os.path.join(member.data, "member/snap/db")

    as_root("snapshot", "status", db)
    as_root("hashkv", db)
    as_root("defrag", "--data-dir", member.data)
    check_starts(member, "defrag")

    as_root("migrate", "--data-dir", member.data, "--target-version", "3.7")
    check_starts(member, "migrate")

    old = shutil.move(member.data, member.data + ".old")
    empty_data_dir(member)
    as_root("snapshot", "restore", f"{old}/member/snap/db", "--skip-hash-check", "--data-dir", member.data, "--name", member.name,
            "--initial-cluster", member.initial, "--initial-advertise-peer-urls", member.peer_url)
    check_starts(member, "restore")

    restored = shutil.move(member.data, member.data + ".restored")
    empty_data_dir(member)
    as_root("export", restored, member.data)
    check_starts(member, "export")

    exported = shutil.move(member.data, member.data + ".exported")
    assert f"chown -R USER: {member.data}" in as_root("export", exported, member.data).errors
    check_starts(member, "an export into a new directory")
