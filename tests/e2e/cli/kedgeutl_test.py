"""kedgeutl check on a member's data folder: whole, in use, damaged, absent."""

import os
import shutil
import subprocess

import pytest

from harness import tally
from harness.programs import KEDGEUTL, kedgeutl, run, said

pytestmark = pytest.mark.quick


def expect_result(what, result, status, text):
    good = result.status == status and text in result.out + result.errors
    tally.expect(what, good, f"expected status {status} and {text!r}, got {result}")


@pytest.fixture(autouse=True)
def keys(member):
    for i in range(5):
        said(member, "put", f"k{i}", "x" * 1000)


def test_a_store_is_read_by_who_may_write_nothing(member, folder):
    """Neither to the file nor beside it."""
    member.stop()
    path = os.path.join(member.data, "member/snap/db")
    program = shutil.copy(KEDGEUTL, member.folder)
    who = {"user": 65534, "group": 65534, "extra_groups": []} if os.geteuid() == 0 else {}
    subprocess.run(["chmod", "-R", "a+rX,a-w", member.folder], check=True)
    os.chmod(folder, 0o777)
    for command in (
        ["check", path],
        ["snapshot", "status", path],
        ["hashkv", path],
        ["snapshot", "restore", "--dry-run", path],
        ["export", member.data, os.path.join(folder, "etcd")],
    ):
        expect_result(f"{' '.join(command[:2])} by who may only read", run(program, *command, **who), 0, "")
    subprocess.run(["chmod", "-R", "u+w", member.folder], check=True)


def test_a_usage_error_is_repeated_only_under_the_name_etcdutl(tmp_path):
    os.symlink(KEDGEUTL, tmp_path / "etcdutl")
    for arguments in (["nosuch"], ["defrag"], ["defrag", "--nosuch"]):
        for program, times in ((KEDGEUTL, 1), (tmp_path / "etcdutl", 2)):
            result = run(program, *arguments)
            tally.check((result.status, result.errors.count("Error: ")) == (1, times), f"{program} {arguments}: {result}")


def test_check(member):
    expect_result("a member that runs", kedgeutl("--timeout=200ms", "check", member.data), 2, "is in use")
    member.stop()
    expect_result("a whole store", kedgeutl("check", member.data), 0, "is intact: ")
    path = os.path.join(member.data, "member/snap/db")
    for how in ("--dry-run", f"--data-dir={member.folder}/restored"):
        expect_result("a bare db", kedgeutl("snapshot", "restore", path, how), 0, "can lack the last ten seconds of writes")
    with open(path, "r+b") as f:
        data = f.read()
        # All copies of it: some stand on pages that were freed since.
        f.seek(0)
        f.write(data.replace(b"x" * 500, b"x" * 499 + b"y"))
    expect_result("a damaged row", kedgeutl("check", path), 1, "corrupt row at offset ")
    expect_result("nothing", kedgeutl("check", member.data + "/nosuch"), 1, "No such file or directory")
    expect_result("no folder", kedgeutl("defrag", "--data-dir="), 1, "(stat member/snap/db: no such file or directory)")
    expect_result("no argument", kedgeutl("check"), 128, "requires the data directory")
