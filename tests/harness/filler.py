"""A file that takes the space of a file system, of which a test has one of its own."""

import errno
import os
import shutil
import subprocess
import tempfile

import pytest

from harness import programs, scope

MKFS_FLAGS = {"btrfs": [], "ext4": ["-m", "0"]}  # no blocks are reserved for root


def mount(mebibytes, kind="tmpfs", at=None):
    """Returns the directory of a new file system, which lasts as long as the test. The test needs the marker `root`."""
    directory, source = at or tempfile.mkdtemp(), ["-o", f"size={mebibytes}m", "tmpfs"]
    with tempfile.NamedTemporaryFile() as image:
        if kind != "tmpfs":
            source = ["-o", "loop", image.name]
            image.truncate(mebibytes << 20)
            if shutil.which(f"mkfs.{kind}"):
                subprocess.run([f"mkfs.{kind}", "-q", *MKFS_FLAGS[kind], image.name], check=True)
        if programs.run("mount", "-t", kind, *source, directory).status != 0:
            pytest.skip(f"no {'btrfs' if kind == 'btrfs' else 'file system'} can be mounted here")
    # A member that was created before this call is still running then.
    scope.active[-1].callback(subprocess.run, ["umount", "--lazy", directory], check=True)
    return directory


def room(folder):
    status = os.statvfs(folder)
    return status.f_bfree * status.f_frsize


def leave(folder, size):
    """Takes all but so many bytes: folder/filler, which is the caller's to remove."""
    with open(os.path.join(folder, "filler"), "wb", buffering=0) as f:
        while (excess := room(folder) - size) > 0:
            try:
                f.write(bytes(min(1 << 20, excess)))
            except OSError as error:
                # A running member may have taken the last bytes since they were counted.
                if error.errno != errno.ENOSPC or room(folder) > size + (1 << 20):
                    raise
                break
        os.fsync(f.fileno())
