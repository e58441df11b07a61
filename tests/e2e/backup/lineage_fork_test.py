"""Histories that fork without a restore: --force-new-cluster, a lost volume, and a data directory that was rolled back."""

import os
import shutil

import pytest

from harness.clients.metrics_page import metric
from harness.cluster import Cluster
from harness.programs import kedgectl
from harness.subjects.lineages import ARCHIVE, archived, back_up, check_fails, put, start_archiving
from harness.tally import check, check_equal, wait_for


def test_a_lagging_member_forces_a_new_cluster(site):
    cluster = Cluster(3, f"--backup-dir={site.backups}", ARCHIVE).start()
    leader, survivor = cluster.leader(), cluster.followers()[0]
    wait_for("the first backup", lambda: site.files(".json"))
    kept = put(survivor, "kept")
    survivor.stop()
    put(leader, "lost", 20)
    lost = archived(leader)
    old = site.listing()["default"]
    cluster.kill()
    survivor.flags.append("--force-new-cluster")
    new = start_archiving(survivor)
    put(survivor, "new", 3)
    state = archived(survivor)
    check_equal("the latest state", site.restored(), state)
    check_equal("the writes that were given up", site.restored(f"--lineage={old}"), lost)
    child = site.lineage(new)
    check_equal("the ancestry", (child["origin"], child["parent"], child["forkRevision"]), ("force-new-cluster", old, kept[1]))
    check_fails(site.restored(f"--revision={state[1]}"), f"--lineage {old}", f"--lineage {new}")


def test_a_rolled_back_data_directory_starts_a_lineage(site):
    member, copy = site.member(ARCHIVE), os.path.join(site.scratch, "copy")
    first = start_archiving(member)
    put(member, "shared")
    member.stop()
    shutil.copytree(member.data, copy)
    put(member.start(), "undone", 10)
    undone = archived(member)
    member.stop()
    shutil.rmtree(member.data)
    shutil.move(copy, member.data)
    put(member.start(), "other", 20)
    wait_for("a backup of the copy", lambda: metric(member, "kedge_backup_successes_total") >= 1)
    put(member, "more")
    other = archived(member)
    second, = (lineage["id"] for lineage in site.listing()["lineages"] if lineage["id"] != first)
    check_fails(site.restored(), f"--lineage {first}", f"--lineage {second}")
    check_equal("the history that was undone", site.restored(f"--lineage={first}"), undone)
    check_equal("the history of the copy", site.restored(f"--lineage={second}"), other)


@pytest.mark.quick
def test_an_empty_cluster_with_the_same_id_prunes_only_its_own_backups(site):
    member = site.member("--backup-keep=1").start()
    precious = put(member, "precious", 5)
    old = back_up(member)
    member.kill()
    shutil.rmtree(member.data)
    member.start()
    first, last = back_up(member), back_up(member)
    check_equal("the cluster id", last["cluster_id"], old["cluster_id"])
    wait_for("retention", lambda: not site.files(first["name"]))
    check_fails(site.restored(), f"--lineage {old['lineage']}", f"--lineage {last['lineage']}")
    check_equal("the lost data", site.restored(f"--lineage={old['lineage']}"), precious)
    listed = kedgectl("backup", "list", endpoints=member.endpoint)
    check("1 backup in the destination" in listed.errors and "kedgeutl backup prune" in listed.errors, listed)
