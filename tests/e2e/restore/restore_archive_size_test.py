"""Space that the WAL archive frees does not end up in the restored database, where it would count toward the quota."""

import os

from harness.clients import gateway
from harness.clients.metrics_page import metric
from harness.member import Member
from harness.programs import kedgeutl, said
from harness.subjects.archive import live_hash
from harness.subjects.backup import wait_for_first_backup
from harness.tally import check, equal, expect, wait_for

VALUE_BYTES, VALUES = 500_000, 4


def restored_bytes(member, backups, data):
    """Restores all that the member has written, and returns the size of the new database."""
    revision = gateway.put(member, "last")
    wait_for("the WAL is archived", lambda: metric(member, "kedge_backup_log_revision") >= revision)
    result = kedgeutl("snapshot", "restore", backups, f"--data-dir={data}")
    check(result.status == 0, result.errors)
    database = os.path.join(data, "member/snap/db")
    equal("the hash", int(kedgeutl("hashkv", database).out.split(",")[0]), live_hash(member, revision))
    return os.path.getsize(database)


def test_compacted_values_take_no_space(directory):
    destination = os.path.join(directory, "backups")
    os.mkdir(destination)
    source = Member().start()
    for number in range(VALUES):
        gateway.put(source, f"large/{number}", "x" * VALUE_BYTES)
    source.stop()
    source.flags += [f"--backup-dir={destination}", "--backup-log=1s"]
    wait_for_first_backup(source.start())
    size = restored_bytes(source, destination, os.path.join(directory, "full"))
    expect("the values are restored", size > VALUES * VALUE_BYTES, size)
    said(source, "del", "large/", "--prefix")
    said(source, "compact", "--physical", str(gateway.put(source, "deleted")))
    size = restored_bytes(source, destination, os.path.join(directory, "compacted"))
    expect("the compacted values take no space", size < VALUE_BYTES, size)
    equal("no temporary files are left", sorted(os.listdir(directory)), ["backups", "compacted", "full"])
