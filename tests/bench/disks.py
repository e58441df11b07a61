"""The disks of the benchmarks: what a block device has done, and new file systems on loop devices, which need root."""

import contextlib
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from server import fail

IMAGE_BYTES = 32 << 30  # sparse
# ext4 would otherwise initialize its tables in the background, and those bytes would count as the store's.
MKFS = {"ext4": ["mkfs.ext4", "-q", "-j", "-T", "largefile", "-E", "lazy_itable_init=0,lazy_journal_init=0"], "xfs": ["mkfs.xfs", "-q"]}


def written(directories: list[str]) -> tuple[int, int]:
    """The bytes and the flushes that all processes have sent to the block devices of these directories. Zeroes if they have none."""
    size, flushes = 0, 0
    for device in {os.stat(directory).st_dev for directory in directories}:
        path = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}").resolve()
        if path.exists():
            disk = path.parent if (path / "partition").exists() else path  # the kernel counts flushes only for a whole disk
            size += int((path / "stat").read_text().split()[6]) * 512
            flushes += int((disk / "stat").read_text().split()[15])
    return size, flushes


def enter_mount_namespace(file_system: str) -> None:
    """Runs this program again in a namespace of its own, so that its mounts end with it."""
    if os.geteuid() != 0:
        fail("run as root: --file-system needs loop devices and a mount namespace")
    if shutil.which(MKFS[file_system][0]) is None:
        fail(f"{MKFS[file_system][0]} is missing: run ./bootstrap prove")
    if os.environ.get("KEDGE_BENCH_MOUNTS") != str(os.getpid()):
        os.environ["KEDGE_BENCH_MOUNTS"] = str(os.getpid())
        os.execvp("unshare", ["unshare", "--mount", sys.executable, *sys.argv])


@contextlib.contextmanager
def mounted(file_system: str, directory: str) -> Iterator[None]:
    """Creates the directory, with a new file system on it. The image is beside it, and has no name once it is in use."""
    image = Path(directory + ".image")
    with image.open("wb") as file:
        file.truncate(IMAGE_BYTES)
    os.mkdir(directory)
    subprocess.run([*MKFS[file_system], image], check=True)
    subprocess.run(["mount", "-o", "loop", image, directory], check=True)  # the device is released with the mount
    try:
        image.unlink()
        device = subprocess.check_output(["findmnt", "--noheadings", "--output=SOURCE", directory], text=True).strip()
        # Without direct I/O, a write would end in the page cache below the device.
        if subprocess.run(["losetup", "--direct-io=on", device], check=False).returncode != 0:
            fail(f"{image.parent} does not support direct I/O: set --dir to a directory on a disk")
        yield
    finally:
        subprocess.run(["umount", "--lazy", directory], check=True)
