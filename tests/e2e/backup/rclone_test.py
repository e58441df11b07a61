"""Backups, the WAL archive and `snapshot save` on an rclone mount, which has no hard links and streams its writes."""

import os
import shutil
from pathlib import Path

import pytest

from harness import programs
from harness.programs import ctl, said
from harness.subjects.archive import restored
from harness.subjects.lineages import ARCHIVE, archived, back_up, put, start_archiving
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.own_suite("it needs rclone and FUSE")


def mount(site, stack, cache_mode, *under):
    """Mounts a local directory at the site's backup directory, and returns the local one."""
    if not shutil.which("rclone") or not os.access("/dev/fuse", os.W_OK):
        pytest.skip("no rclone, or no access to /dev/fuse")
    remote = os.path.join(site.scratch, "remote")
    os.mkdir(remote)
    rclone = programs.begin(*under, "rclone", "mount", remote, site.backups, "--config=/dev/null", f"--vfs-cache-mode={cache_mode}",
                            f"--cache-dir={site.scratch}/cache", "--vfs-write-back=1s", "--log-file=/dev/null")
    stack.callback(programs.ended, rclone)
    stack.callback(rclone.terminate)
    wait_for("the mount", lambda: os.path.ismount(site.backups), 20)
    return remote


@pytest.mark.parametrize("cache_mode", ["off", "writes"])
def test_back_up_and_restore(site, stack, cache_mode):
    remote = mount(site, stack, cache_mode)
    member = site.member(ARCHIVE, "--backup-keep=1")
    start_archiving(member)
    for i in range(3):
        for _ in range(5):  # large files are written and removed in steps
            said(member, "put", "large", stdin="x" * 1000000)
        put(member, f"before{i}")
        back_up(member)
    put(member, "after")
    state = archived(member)
    check_equal("a restore from the mount", site.restored(), state)
    wait_for("a restore from the uploaded files", lambda: restored(remote, site.scratch) == state)
    wait_for("retention", lambda: sum(".db" in name for name in os.listdir(remote)) == 1, 20)
    for _ in range(2):
        said(member, "snapshot", "save", f"{site.backups}/saved.db")
    check_equal("a restore of the snapshot", restored(f"{site.backups}/saved.db", site.scratch), state)


def test_a_failed_upload_is_reported(site, stack):
    mount(site, stack, "off", "prlimit", "--fsize=4096")
    member = site.member().start()
    saved = Path(site.backups, "saved.db")
    saved.write_text("earlier")
    for command in (["backup", "now"], ["snapshot", "save", saved]):
        result = ctl(member, *command)
        check(result.status != 0 and "could not" in result.errors, f"expected {command} to fail: {result}")
    check_equal("the earlier file", saved.read_text(), "earlier")
