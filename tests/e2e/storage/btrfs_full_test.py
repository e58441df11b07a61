"""A full file system that copies on write: a member starts on it and serves reads, and takes writes again when there is space.
Needs root and btrfs, for a small file system of its own."""

import os
import subprocess
import tempfile

from harness import tally
from harness.member import Member
from harness.programs import kedgectl, said
from harness.tally import check_equal, wait_for

folder = tempfile.mkdtemp(prefix="kedge-btrfs.")
image = folder + ".image"
with open(image, "wb") as f:
    f.truncate(400 << 20)
try:
    mounted = [subprocess.run(c, capture_output=True).returncode for c in (["mkfs.btrfs", "-q", image],
                                                                           ["mount", "-o", "loop", image, folder])] == [0, 0]
except FileNotFoundError:
    mounted = False
if not mounted:
    os.unlink(image)
    os.rmdir(folder)
    tally.skip_all("no btrfs can be mounted here")


def test_a_member_starts_on_a_full_btrfs(member):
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


member = Member()
member.data = os.path.join(folder, "data")
try:
    tally.scenario(test_a_member_starts_on_a_full_btrfs, member.start(), state=member.output)
finally:
    member.close()
    subprocess.run(["umount", folder])
    os.rmdir(folder)
    os.unlink(image)
tally.end()
