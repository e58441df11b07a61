"""Where the server's log goes: several outputs, files, and files that are full."""

import glob
import gzip
import json
import os

import pytest

from harness.member import Member
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.quick


def lines_of(path):
    with (gzip.open if path.endswith(".gz") else open)(path, "rt", encoding="utf-8") as file:
        return [json.loads(line) for line in file]


def test_rotation_leaves_stderr_alone():
    member = Member()
    path = os.path.join(member.folder, "e.log")
    with open(path, "w", encoding="utf-8") as file:
        file.write("{}\n" * 400000)
    member.flags += [f"--log-outputs=stderr,{path}", "--enable-log-rotation", '--log-rotation-config-json={"maxsize": 1}']
    member.start()
    wait_for("a rotated file", lambda: glob.glob(path.replace(".log", "-2*.log")))
    wait_for("a line on stderr", lambda: "ready to serve client requests" in member.output(1000))


def test_every_output_has_every_line():
    member = Member()
    path = os.path.join(member.folder, "e.log")
    member.flags.append(f"--log-outputs={path},stderr")
    member.start()
    check_equal("it ends", member.stop(), -15)
    there, here = lines_of(path), [json.loads(line) for line in member.output(10000).splitlines()]
    check(len(there) > 10 and there[-1]["msg"] == "closed etcd server", there[-1:])
    check_equal("stderr", here[-len(there):], there)


def test_the_last_words_of_a_bad_start_are_there():
    member = Member()
    path = os.path.join(member.folder, "e.log")
    member.flags += [f"--log-outputs={path}", "--max-txn-ops=1", "--election-timeout=60000"]
    member.begin()
    check_equal("status", member.process.wait(20), 1)
    check("failed to verify flags" in lines_of(path)[-1]["msg"], lines_of(path)[-1])


def test_a_full_file_gets_another_name():
    member = Member()
    path = os.path.join(member.folder, "e.log")
    with open(path, "w", encoding="utf-8") as file:
        file.write('{"old":1}\n' * 110000)  # 1.1 MB
    for day in range(3):
        with open(os.path.join(member.folder, f"e-2020-01-0{day + 1}T00-00-00.000.log"), "w", encoding="utf-8") as file:
            file.write("{}\n")
    other = os.path.join(member.folder, "e-other.log")
    with open(other, "w", encoding="utf-8") as file:
        file.write("{}\n")
    member.flags += [f"--log-outputs={path}", "--enable-log-rotation",
                     '--log-rotation-config-json={"maxsize": 1, "maxbackups": 2, "compress": true}']
    member.start()
    wait_for("two older files", lambda: len(glob.glob(path.replace(".log", "-2*.log*"))) == 2)
    packed = glob.glob(path.replace(".log", "-*.gz"))
    check_equal("what was there", len(lines_of(packed[0])), 110000)
    check("msg" in lines_of(path)[0] and os.path.exists(other), "the new file begins with a line of its own")
    check_equal("rights", os.stat(packed[0]).st_mode & 0o777, 0o600)
