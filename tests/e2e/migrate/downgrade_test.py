"""After `downgrade enable 3.6`, a stop or an export leaves a data directory that etcd 3.6 can start on: a bbolt file with
storage version 3.6, and a checkpoint after the entry that set version 3.7. tests/interop/migrate starts etcd 3.6 itself."""

import glob
import json
import os

import pytest

from harness.programs import kedgeutl, said
from harness.tally import check, check_equal, wait_for


def status(member):
    return json.loads(said(member, "endpoint", "status", "-w", "json"))[0]["Status"]


def downgrade(member):
    """Returns the index of an entry after the one that lowered the version."""
    wait_for("version 3.7", lambda: status(member).get("storageVersion") == "3.7.0")
    said(member, "downgrade", "enable", "3.6")
    member.stop()
    member.start()  # a new leader checks the versions at once, and otherwise every four seconds
    wait_for("version 3.6", lambda: status(member).get("storageVersion") == "3.6.0")
    said(member, "put", "key", "value")
    return status(member)["raftAppliedIndex"]


def check_written_for_36(data, index):
    result = kedgeutl("snapshot", "status", data + "/member/snap/db", "-w", "json")
    check('"totalKey":1,' in result.out and '"version":"3.6.0"' in result.out, f"{result}")
    newest = max(glob.glob(data + "/member/snap/*.snap"))
    check(int(newest[-21:-5], 16) >= index, f"{newest} is before entry {index}")
    with open(newest, "rb") as file:
        content = file.read()
    check(b'"Value":"3.6.0"' in content and b"/raftAttributes" in content, "no version or no members in the v2 JSON")


@pytest.mark.quick
@pytest.mark.flags("--heartbeat-interval=10", "--election-timeout=100")
def test_a_stop_converts_the_directory_until_the_downgrade_is_cancelled(member):
    index = downgrade(member)
    member.stop()
    check_written_for_36(member.data, index)
    out = os.path.join(member.folder, "out")
    result = kedgeutl("export", member.data, out)
    check(result.status == 0 and result.out.endswith("\nWritten for etcd 3.6.\n"), f"{result}")
    check_written_for_36(out, index)

    check_equal("after a restart", said(member.start(), "get", "key", "--print-value-only").strip(), "value")
    said(member, "downgrade", "cancel")
    member.stop()
    with open(member.data + "/member/snap/db", "rb") as file:
        check(file.read(20)[16:] != b"\xed\xda\x0c\xed", "the database was converted without a downgrade")
