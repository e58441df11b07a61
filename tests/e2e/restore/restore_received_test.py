"""The offline tools on the last survivor of a cluster, which crashed while it installed a snapshot from its leader."""

import json
from pathlib import Path

import pytest

from harness.clients.gateway import b64, post, put
from harness.cluster import Cluster
from harness.member import Member
from harness.programs import kedgeutl
from harness.subjects.repair import FAST
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.failpoints

WRITES = 20


def survivor(step: str, *flags: str) -> tuple[Member, Path]:
    """Returns the member, and the snapshot that has its only copy of the keys."""
    cluster = Cluster(3, *FAST, "--snapshot-count=10", "--max-wals=1", "--snapshot-catchup-entries=1")
    for member in cluster.members:
        member.environment["KEDGE_TEST_WAL_SEGMENT_BYTES"] = "64KiB"
    late, leader = cluster.start().followers()[0], cluster.leader()
    late.stop()
    for i in range(WRITES):
        put(leader, f"k{i}", f"value-{i}-end" + "x" * 8000)

    def released() -> bool:
        put(leader, "k0", "x" * 8000)
        return not any(Path(member.data, f"member/wal/{0:016x}-{0:016x}.wal").exists() for member in cluster.running())

    wait_for("the release of the first segment", released)
    late.flags += flags
    late.environment["GOFAIL_FAILPOINTS"] = f"{step}=panic"
    late.begin()
    check_equal("the status of the panic", late.process.wait(60), 2)
    del late.environment["GOFAIL_FAILPOINTS"]
    cluster.kill()
    return late, next(Path(late.data, "member/snap").glob("0*.snap.db"))


def dry_run(*arguments: str) -> tuple[int, str]:
    result = kedgeutl("snapshot", "restore", "--dry-run", "-w", "json", *arguments)
    check_equal(f"the status of {result}", result.status, 0)
    return json.loads(result.out)["totalKey"], result.errors


@pytest.mark.parametrize("flags", [(), ("--etcd-readable=always",)], ids=["converted", "bbolt"])
def test_a_snapshot_that_the_wal_records_is_used(flags: tuple[str, ...]) -> None:
    member, snapshot = survivor("raftBeforeApplySnap", *flags)
    keys, errors = dry_run(member.data)
    check(keys == WRITES and "Warning" not in errors, (keys, errors))

    intact = snapshot.read_bytes()
    snapshot.write_bytes(intact[:len(intact) // 2])
    result = kedgeutl("recover", member.config_flag())
    check(result.status != 0 and f"move {snapshot} elsewhere" in result.errors, result)
    snapshot.write_bytes(intact)

    result = kedgeutl("recover", member.config_flag())
    check(result.status == 0 and f"stopped, Raft index {int(snapshot.name[:16], 16)} " in result.out, result)
    found = post(member.start(), "kv/range", {"key": b64("k"), "range_end": b64("l"), "count_only": True})
    check_equal("the recovered keys", int(found["count"]), WRITES)
    check_equal("the keys that were set aside", dry_run(str(next(Path(member.data).glob("damaged/*-restore"))))[0], WRITES)


def test_a_snapshot_that_the_member_had_not_accepted_is_named() -> None:
    member, snapshot = survivor("applyBeforeOpenSnapshot")
    keys, errors = dry_run(member.data)
    check(keys == 0 and f"Warning: {snapshot}" in errors, (keys, errors))
    check_equal("its keys", dry_run(str(snapshot), "--skip-hash-check")[0], WRITES)
