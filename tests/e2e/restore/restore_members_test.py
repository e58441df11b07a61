"""Members that were restored from different data never serve as one cluster. The printed commands give them the same data."""

import json
import os
import shlex
import shutil

import pytest

from harness import programs
from harness.cluster import Cluster
from harness.programs import kedgectl, kedgeutl, said
from harness.subjects.lineages import ARCHIVE, archived, put, start_archiving, state_of
from harness.tally import check, check_equal, wait_for

REFUSED = "restored from different data"


def check_excluded(cluster, color):
    """The first two members have the same data and form the cluster. The third serves nothing."""
    *pair, odd = cluster.members
    for member in cluster.members:
        member.begin()
    for member in pair:
        member.wait_ready()
    said(pair[0], "put", "after", "1")
    wait_for("the reason in the third member's log", lambda: REFUSED in odd.output(1000))
    for member in pair:
        check_equal(member.name, said(member, "get", "color", "--print-value-only"), color + "\n")
    read = kedgectl("get", "color", "--command-timeout=500ms", "--dial-timeout=500ms", endpoints=odd.endpoint)
    check(read.status != 0, f"the third member serves: {read}")


def save(site, member, color):
    path = os.path.join(site.scratch, f"{color}.db")
    said(member, "put", "color", color)
    said(member, "snapshot", "save", path)
    return path


def test_the_archive_grows_between_the_restores(site):
    source, cluster = site.member(ARCHIVE), Cluster(3)
    start_archiving(source)
    for color, members in (("red", cluster.members[:2]), ("blue", cluster.members[2:])):
        said(source, "put", "color", color)
        archived(source)
        for member in members:
            site.restore(member, "--bump-revision=auto")
    check_excluded(cluster, "red")


def test_two_snapshot_files_with_the_same_revision(site):
    red, blue = (save(site, site.member().start(), color) for color in ("red", "blue"))
    cluster = Cluster(3)
    for member, path in zip(cluster.members, (red, red, blue), strict=True):
        site.restore(member, source=path)
    check_excluded(cluster, "red")


def test_a_member_that_was_not_restored(site):
    red, cluster = save(site, site.member().start(), "red"), Cluster(3)
    for member in cluster.members[:2]:
        site.restore(member, source=red)
    check_excluded(cluster, "red")


def test_the_printed_commands_give_one_cluster(site):
    source, cluster = site.member(ARCHIVE), Cluster(3)
    lineage = start_archiving(source)
    put(source, "before", 3)
    revision = archived(source)[1]
    first, *others = cluster.members
    result = kedgeutl("snapshot", "restore", site.backups, "--data-dir=data", "--bump-revision=auto", f"--name={first.name}",
                      f"--initial-cluster={first.initial}", f"--initial-advertise-peer-urls={first.peer_url}",
                      "--initial-cluster-token=it's new", cwd=first.folder)
    check(f"Restored revision {revision} (" in result.errors and f"lineage {lineage}, from backup" in result.errors, result)
    commands = [line for line in result.errors.splitlines() if line.startswith("  kedgeutl ")]
    check_equal(f"commands in {result}", len(commands), 2)
    for member in others:
        put(source, f"later-{member.name}")
        archived(source)
        said(source, "backup", "now")
        command, = (line for line in commands if member.peer_url == shlex.split(line)[-1])
        done = programs.run("/bin/sh", "-c", command, cwd=member.folder, env=programs.environment(PATH=programs.BIN))
        check_equal(f"{command}: {done}", done.status, 0)
    cluster.start()
    put(first, "after")
    check_equal("different states", len({state_of(member) for member in cluster.members}), 1)
    for member in cluster.members:
        check_equal(member.name, said(member, "get", "", "--prefix", "--keys-only").split(), ["after0", "before0", "before1", "before2"])


@pytest.mark.etcd
def test_a_restore_from_a_file_has_the_ids_of_etcdutl(site):
    red, member = save(site, site.member().start(), "red"), site.member()
    ids = []
    for tool in (programs.KEDGEUTL, programs.ETCDUTL):
        done = programs.run(tool, "snapshot", "restore", red, f"--data-dir={member.data}", f"--name={member.name}",
                            f"--initial-cluster={member.initial}", f"--initial-advertise-peer-urls={member.peer_url}")
        check_equal(f"{tool}: {done}", done.status, 0)
        header = json.loads(said(member.start(), "get", "color", "-w", "json"))["header"]
        ids.append((header["cluster_id"], header["member_id"]))
        member.stop()
        shutil.rmtree(member.data)
    check_equal("cluster id and member id", ids[0], ids[1])
