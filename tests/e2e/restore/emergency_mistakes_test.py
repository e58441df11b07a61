"""An operator works from outdated files, or on the wrong member. No such mistake may cost the data of a cluster."""

import json
import re
import shlex
import shutil
import signal
import socket
from pathlib import Path

import pytest

from harness.init_cluster import InitCluster, done, refused
from harness.ports import free_port
from harness.programs import KEDGEUTL, run
from harness.subjects.restore import MAJORITY, backed_up, list_only_itself, lose_disk, pending, send, start_in_order, wait_logged
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.slow("each scenario starts a cluster")


@pytest.fixture
def cluster():
    return backed_up(InitCluster())


def test_a_restore_finds_the_members_that_initial_cluster_lacks(cluster, m1, m2):
    lose_disk(m1)
    list_only_itself(m1)
    refused(m1, "has a quorum without this member", "restore", f"--identity={cluster.key}")
    m1.begin()
    wait_logged(m1, "no other member is known")
    wait_logged(m1, "list the current ones in --initial-cluster")
    m1.kill()
    check_equal("the keys", cluster.keys(m2), ["a"])
    cluster.kill()
    done(m1, "restore", f"--identity={cluster.key}")


def test_a_refused_certificate_is_not_a_member_that_is_down(cluster, m1, m3):
    m1.stop()
    check_equal("init", run(KEDGEUTL, "init", "other", "m1=127.0.0.1", cwd=cluster.top).status, 0)
    for name in ("member.crt", "member.key"):
        shutil.copy(Path(cluster.top, "other/members/m1", name), m1.config.parent)
    refused(m1, "refused a certificate", "restore", f"--identity={cluster.key}")
    shutil.copy(Path(cluster.top, "other/members/m1/ca.crt"), m1.config.parent)
    refused(m1, "refused a certificate", "restore", f"--identity={cluster.key}")
    refused(m1, "refused a certificate", "recover", "--force")
    m3.kill()
    refused(m1, "m2 is running, but", "recover")
    shutil.rmtree(m1.data)
    m1.begin()
    wait_logged(m1, "certificate signed by unknown authority")
    m1.kill()
    done(m1, "restore", f"--identity={cluster.key}")


def test_a_learner_does_not_hide_a_paused_quorum(cluster, m1, m2, m3):
    cluster.said("member", "add", "m4", "--learner", f"--peer-urls=https://127.0.0.1:{free_port()}", at=m1)
    m1.stop()
    send(signal.SIGSTOP, m2, m3)
    said = done(m1, "restore", f"--identity={cluster.key}")
    m2.kill()
    m3.kill()
    assert re.search("connections to m[23], m[23] timed out", said)


def test_a_restore_warns_of_members_that_are_only_paused(cluster, m1, m2, m3):
    m1.kill()
    send(signal.SIGSTOP, m2, m3)
    said = done(m1, "restore", f"--identity={cluster.key}")
    check(re.search("connections to m[23], m[23] timed out", said), said)
    m3.kill()
    said = done(m1, "recover", "--force")
    check("timed out" not in said.partition("\n\n")[2], said)
    m2.kill()


def test_a_bucket_that_hangs_does_not_prevent_a_recovery(cluster, m1):
    cluster.kill()
    with socket.create_server(("127.0.0.1", 0)) as silent:
        bucket = f"s3://bucket/prod?endpoint=http://127.0.0.1:{silent.getsockname()[1]}"
        settings = m1.config.read_text()
        m1.config.write_text(settings.replace(cluster.backups, bucket))
        m1.config.with_name("kedge.env").write_text("AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=secret\n")
        result = m1.tool("recover", "--force", timeout=150)
    check(result.status == 0 and "Listing the backups" in result.errors and re.search("backups +unknown", result.out), result)
    m1.config.write_text(settings)
    cluster.start(m1)
    check_equal("the keys", cluster.keys(m1), ["a"])


def test_a_member_that_has_met_its_cluster_never_bootstraps(cluster):
    m1, *others = cluster.members
    for host in others:
        lose_disk(host)
    for host in others:
        pending(host).touch()
        host.begin()
        check_equal(f"the exit status of {host.name}", host.process.wait(60), 1)
        check(not pending(host).exists(), f"{host.name} has kept its bootstrap file")
    m1.stop()
    for host in others:
        host.begin()
        wait_logged(host, "the member waits for its cluster")
    done(m1, "recover", "--force")
    cluster.start(m1)
    cluster.wait_joined(m1, *others)
    check_equal("the keys", cluster.keys(m1), ["a"])


def test_the_only_copy_is_not_given_up_for_an_empty_cluster(cluster):
    m1, *others = cluster.members
    m1.stop()
    for host in others:
        lose_disk(host)
        pending(host).touch()
    cluster.start(*others)
    check_equal("the keys of the second bootstrap", cluster.keys(others[0]), [])
    errors = refused(m1, "another cluster history", "recover").errors
    check("member replace" not in errors, errors)
    cluster.kill()
    done(m1, "recover", "--force")
    cluster.start(m1)
    check_equal("the keys", cluster.keys(m1), ["a"])


def test_the_undo_on_a_member_that_was_behind_keeps_the_later_writes(cluster, m1):
    early = cluster.put("b", at=m1)
    m1.stop()
    cluster.wait_archived(cluster.put("c"))
    cluster.kill()
    out = done(m1, "restore", f"--revision={early}", f"--identity={cluster.key}")
    check("ends before the backups" in out, out)
    command = shlex.split(out.split("To undo the restore, stop all members and run: kedgeutl ")[1].splitlines()[0].replace("KEY_FILE", cluster.key))
    result = run(KEDGEUTL, *command)
    check_equal(f"the undo: {result}", result.status, 0)
    cluster.start(m1, cluster.members[1])
    check_equal("the keys", cluster.keys(m1), ["a", "b", "c"])


def test_a_restore_of_a_restore_that_never_served_keeps_its_ancestry(cluster, m1, m2, m3):
    def lineages():
        return json.loads(run(KEDGEUTL, "backup", "list", cluster.backups, "-w", "json").out)["lineages"]

    early = cluster.put("b")
    cluster.wait_archived(cluster.put("c"))
    cluster.kill()
    [parent] = lineages()
    done(m1, "restore", MAJORITY, f"--revision={early}", f"--identity={cluster.key}")
    out = done(m1, "restore", MAJORITY, m1.data)
    check("an earlier restore that never served" in out and "To undo the restore" not in out, out)
    check(f"Restored revision {early} " in out and "own data reaches" not in out, out)
    start_in_order(cluster, m1, ["a", "b"])
    cluster.back_up()
    [child] = [one for one in lineages() if one["id"] != parent["id"]]
    check_equal("the origin", (child["parent"], child["forkRevision"]), (parent["id"], early))
    errors = refused(m1, "ambiguous", "restore", "--dry-run", f"--identity={cluster.key}").errors
    check(f"Lineage {child['id']} is recommended" in errors, errors)
    cluster.kill()
    done(m2, "restore", MAJORITY, max(Path(m2.data, "damaged").glob("*Z*")))  # the printed way to undo both
    start_in_order(cluster, m2, ["a", "b", "c"])


def test_a_restore_during_a_replacement_keeps_the_member(cluster, m1, m2, m3):
    lose_disk(m3)
    wait_for("the replacement", lambda: cluster.ctl("member", "replace", "m3", "--no-wait", at=m1).status == 0, pause=0.5)
    m1.stop()
    m2.kill()
    check("Then start m2, m3" in done(m1, "recover", "--force").replace("m3, m2", "m2, m3"), "m3 is not expected")
    cluster.start(m1)
    m3.begin()
    cluster.wait_joined(m1, m3)


def test_a_restore_names_the_learner_that_it_leaves_out(cluster, m1):
    url = f"https://127.0.0.1:{free_port()}"
    cluster.said("member", "add", "m4", "--learner", f"--peer-urls={url}", at=m1)
    m1.stop()
    cluster.kill()
    out = done(m1, "recover", "--force")
    check(f"had not finished joining: {url}." in out, out)


def test_a_certificate_replaces_a_member_through_a_follower(cluster):
    cluster.said("user", "add", "root", "--no-password")
    cluster.said("user", "grant-role", "root", "root")
    check_equal("auth enable", cluster.ctl("auth", "enable").status, 0)
    states = {host: cluster.said("endpoint", "status", at=host)[0]["Status"] for host in cluster.members}
    follower, lost = [host for host, state in states.items() if state["leader"] != state["header"]["member_id"]][:2]
    lose_disk(lost)
    replace = "member", "replace", lost.name, "--timeout=45s"
    wait_for("the replacement", lambda: cluster.ctl(*replace, "--no-wait", at=follower).status == 0, pause=0.5)
    # A learner that joins by its flags does not promote itself.
    lost.config.write_text(lost.config.read_text().replace('state: "new"', 'state: "existing"') + "self-heal: \"off\"\n")
    lost.begin()
    result = cluster.ctl(*replace, f"--peer-urls=https://127.0.0.1:{lost.peer_port}", at=follower)
    check_equal(f"the promotion: {result}", result.status, 0)
    check(not cluster.member_list(follower)[lost.name].get("isLearner"), "it is still a learner")
