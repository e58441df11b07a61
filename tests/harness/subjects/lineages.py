"""What the tests of lineages share: a backup directory, the members that write to it, and restores from it."""

import json
import os
import shutil
import tempfile
from typing import Any

from harness.clients.metrics_page import metric
from harness.member import Member
from harness.programs import Result, kedgeutl, said
from harness.subjects.archive import live_hash, restored, revision_of
from harness.subjects.backup import wait_for_first_backup
from harness.tally import check, wait_for

State = tuple[int, int]  # the hash of the keys, and the revision
ARCHIVE = "--backup-log=1s"


class Site:
    """A backup directory, inside a scratch directory."""

    def __init__(self) -> None:
        self.scratch = tempfile.mkdtemp(prefix="kedge-lineage.")
        self.backups = os.path.join(self.scratch, "backups")
        os.mkdir(self.backups)

    def member(self, *flags: str) -> Member:
        """A member that backs up to this site. It is not started."""
        return Member(f"--backup-dir={self.backups}", *flags)

    def restore(self, member: Member, *flags: str, source: str = "") -> Result:
        """Replaces the member's data directory."""
        member.stop()
        shutil.rmtree(member.data, ignore_errors=True)
        result = kedgeutl("snapshot", "restore", source or self.backups, f"--data-dir={member.data}", f"--name={member.name}",
                          f"--initial-cluster={member.initial}", f"--initial-advertise-peer-urls={member.peer_url}", *flags)
        check(result.status == 0, f"the restore failed: {result}")
        return result

    def restored(self, *flags: str) -> State | Result:
        """The state that a restore gives, or its failure."""
        return restored(self.backups, self.scratch, *flags)

    def listing(self, *flags: str) -> dict[str, Any]:
        return json.loads(kedgeutl("backup", "list", self.backups, "-w", "json", *flags).out)

    def lineage(self, lineage_id: str) -> dict[str, Any]:
        return self.listing(f"--lineage={lineage_id}")["lineages"][0]

    def files(self, part: str = "") -> list[str]:
        """The paths of the finished files whose names contain `part`, in the order of their names."""
        return [os.path.join(self.backups, name) for name in sorted(os.listdir(self.backups))
                if name.startswith("kedge-") and part in name and not name.endswith(".part")]


def state_of(member: Member) -> State:
    revision = revision_of(member)
    return live_hash(member, revision), revision


def put(member: Member, prefix: str, count: int = 1) -> State:
    for i in range(count):
        said(member, "put", f"{prefix}{i}", prefix)
    return state_of(member)


def back_up(member: Member) -> dict[str, Any]:
    """Takes a backup and returns its manifest."""
    return json.loads(said(member, "backup", "now", "-w", "json"))["backup"]


def start_archiving(member: Member) -> str:
    """Starts a member in a new lineage and waits for its first backup. Returns the lineage."""
    member.start()
    wait_for_first_backup(member)
    return str(json.loads(said(member, "backup", "status", "-w", "json"))[0]["Status"]["last"]["lineage"])


def archived(member: Member) -> State:
    """Waits until the archive has the member's current state, and returns that state."""
    state = state_of(member)
    wait_for("the WAL archive", lambda: metric(member, "kedge_backup_log_revision") >= state[1])
    return state


def check_fails(result: State | Result, *texts: str, status: int = 1) -> None:
    if not isinstance(result, Result) or result.status != status:
        raise AssertionError(f"expected exit status {status}, got {result}")
    for text in texts:
        check(text in result.errors, f"expected {text!r} in {result}")


def corrupt(path: str) -> None:
    with open(path, "r+b") as file:
        file.seek(os.path.getsize(path) // 2)
        byte = file.read(1)[0]
        file.seek(-1, os.SEEK_CUR)
        file.write(bytes([byte ^ 0xFF]))
