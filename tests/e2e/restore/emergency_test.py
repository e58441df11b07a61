"""kedgeutl restore and recover on a cluster from kedgeutl init. emergency_faults_test.py adds faults and mistakes."""

import shlex
from pathlib import Path

import pytest

from harness.init_cluster import InitCluster, done, refused
from harness.programs import KEDGEUTL, run
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.exposed


def a_working_cluster_is_left_alone(cluster):
    m1 = cluster.members[0]
    cluster.start()
    cluster.back_up()
    cluster.good = cluster.put("good")
    cluster.last = cluster.put("bad")
    cluster.wait_archived(cluster.last)
    refused(m1, "Stop the member first", "restore", f"--identity={cluster.key}")
    refused(m1, "Stop the member first", "recover")
    refused(m1, "no recovery is needed", "recover", "--dry-run")
    check_equal("the keys", cluster.keys(m1), ["bad", "good"])
    m1.stop()
    refused(m1, "has a quorum without this member (m", "restore", f"--identity={cluster.key}")
    refused(m1, "has a quorum without this member (m", "recover", "--force")


def one_member_restores_and_the_others_join(cluster):
    m1, m2, m3 = cluster.members
    old = cluster.said("member", "list")
    cluster.kill()
    refused(m1, "--identity", "restore")
    out = done(m1, "restore", f"--revision={cluster.good}", "--identity=-", stdin=Path(cluster.key).read_text())
    check("Then start m" in out and "leaves out the later writes" in out, out)
    cluster.undo = shlex.split(out.split("run: kedgeutl ")[1].splitlines()[0])
    cluster.start(m1)
    m1.stop()
    cluster.start(m1)  # few entries have been applied yet, as in a database that was only just restored
    check_equal("the keys, with one member", cluster.keys(m1), ["good"])
    check(cluster.put("new") > 1e9, "the revision was not bumped")
    check("Healthy" not in cluster.ctl("status").out, "the status hides that two members are missing")
    refused(m2, "expects this member", "restore", f"--identity={cluster.key}")
    m2.begin()
    m3.begin()
    cluster.wait_joined(m1, m2, m3, voters=True)
    new = cluster.said("member", "list")
    check_equal("the cluster ID", new["header"]["cluster_id"], old["header"]["cluster_id"])
    check(not {m["ID"] for m in new["members"]} & {m["ID"] for m in old["members"]}, f"an ID was used again: {new}")
    for host in cluster.members:
        check_equal(f"the keys of {host.name}", cluster.keys(host), ["good", "new"])
        check(list(Path(host.data, "damaged").rglob("db")), f"{host.name} has not kept its old database")
    for kind in ("html", "text"):
        page = wait_for("the report", lambda k=kind: "the cluster was restored" in (text := m2.get(f"/status?format={k}")) and text, pause=0.2)
        check("old data is in" in page and "damaged files" not in page and "replace repair" not in page, page)


def a_survivor_recovers_with_all_its_writes(cluster):
    m1, m2, m3 = cluster.members
    cluster.back_up()
    cluster.backed_up = revision = cluster.put("last")
    check_equal("the keys", cluster.keys(m3), ["good", "last", "new"])
    cluster.kill(m1, m2)
    out = done(m3, "recover", "--dry-run")
    check(out.count("no response") == 2 and "backups      Raft index" in out and "has the most data" in out, out)
    m3.kill()
    check(f"Recovered revision {revision} " in done(m3, "recover"), "another revision was recovered")
    cluster.start(m3)
    check_equal("the keys", cluster.keys(m3), ["good", "last", "new"])
    check(cluster.put("after") > revision + 1000, "the revision was not bumped")


def the_printed_command_undoes_a_restore(cluster):
    m1 = cluster.members[0]
    cluster.kill()
    result = run(KEDGEUTL, *cluster.undo)
    check_equal(f"the undo: {result}", result.status, 0)
    cluster.start(m1, cluster.members[1])
    check_equal("the keys", cluster.keys(m1), ["bad", "good"])
    check(cluster.put("again") > cluster.backed_up, "a revision of the backups was used twice")


def test_restore_recover_and_undo():
    cluster = InitCluster()
    a_working_cluster_is_left_alone(cluster)
    one_member_restores_and_the_others_join(cluster)
    a_survivor_recovers_with_all_its_writes(cluster)
    the_printed_command_undoes_a_restore(cluster)
