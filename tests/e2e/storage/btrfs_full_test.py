"""A full file system that copies on write: a member starts on it and serves reads, and takes writes again when there is space.
Needs root and btrfs, for a small file system of its own."""

import os

import pytest

from harness import filler
from harness.member import Member
from harness.programs import kedgectl, said
from harness.tally import check_equal, wait_for


@pytest.mark.root
@pytest.mark.own_suite("it needs a kernel with btrfs")
def test_a_member_starts_on_a_full_btrfs():
    folder, member = filler.mount(400, "btrfs"), Member()
    member.data = os.path.join(folder, "data")
    member.start()
    said(member, "put", "a", "b")
    member.stop()
    for name in ("filler", "filler2"):
        try:
            with open(os.path.join(folder, name), "wb", buffering=0) as f:
                while f.write(bytes(4096 if name == "filler2" else 65536)):
                    pass
        except OSError:
            pass
        os.sync()
    member.start()
    check_equal("what was written before", said(member, "get", "a", "--print-value-only"), "b\n")
    for name in ("filler", "filler2"):
        os.unlink(os.path.join(folder, name))
    os.sync()
    wait_for("a write", lambda: kedgectl("put", "a", "c", endpoints=member.endpoint).status == 0)
