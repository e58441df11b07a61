"""kedgeutl restore and recover with a second fault, or with an operator's mistake."""

import os
import random
import re
import shutil
import time
from pathlib import Path

import pytest

from harness import versitygw
from harness.fakes import buckets
from harness.init_cluster import InitCluster, done, refused
from harness.ports import free_port
from harness.programs import environment
from harness.subjects.restore import backed_up
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.slow("each scenario starts a cluster, and most wait for promotions")


@pytest.fixture
def cluster():
    return backed_up(InitCluster())


def supervise(cluster, keys):
    """Restarts members that fail, as systemd does, until all are voters of one cluster."""

    def is_whole():
        for host in cluster.members:
            if not host.running():
                host.process.may_exit(1)
                host.begin()
        lists = {cluster.ctl("member", "list", at=host).out for host in cluster.members}
        return len(lists) == 1 and [line.endswith("false") for line in lists.pop().splitlines()] == [True] * len(cluster.members)

    wait_for("one cluster of voters", is_whole, pause=0.5)
    for host in cluster.members:
        check_equal(f"the keys of {host.name}", cluster.keys(host), keys)


def test_a_restore_on_every_host_ends_in_one_cluster(cluster):
    cluster.kill()
    for host in cluster.members:
        done(host, "restore", f"--identity={cluster.key}")
    supervise(cluster, ["a"])


def test_every_disk_is_lost(cluster, m1):
    cluster.said("user", "add", "root", "--no-password")
    cluster.said("user", "grant-role", "root", "root")
    check_equal("auth enable", cluster.ctl("auth", "enable").status, 0)
    cluster.wait_archived(cluster.put("b"))
    cluster.kill()
    for host in cluster.members:
        shutil.rmtree(host.data)
    refused(m1, "run `kedgeutl restore --require-majority`. Omit --require-majority if most hosts are lost", "recover")
    done(m1, "restore", f"--identity={cluster.key}")
    supervise(cluster, ["a", "b"])


def test_the_others_start_first_and_the_restored_database_was_corrupt(cluster, m1, m2, m3):
    cluster.kill()
    with open(f"{m1.data}/member/snap/db", "r+b") as file:
        file.write(random.randbytes(8192))
    done(m1, "restore", f"--identity={cluster.key}")
    cluster.start(m2, m3)
    cluster.put("old")
    m1.begin()
    check_equal("the exit status of the restored member", m1.process.wait(60), 1)
    check("has writes from after the restore" in m1.output(), m1.output())
    check_equal("the old cluster's keys", cluster.keys(m2), ["a", "old"])
    cluster.kill()
    refused(m1, "have moved on without it", "recover")
    done(m1, "restore", m1.data)
    cluster.start(m1)
    supervise(cluster, ["a"])


def test_a_second_restore_with_a_dedicated_wal_directory():
    cluster = backed_up(InitCluster(settings="wal-dir: DATA.wal\n"))
    m1, m2, _ = cluster.members
    revision = cluster.put("b")
    cluster.wait_archived(revision)
    lineage = re.search(r"lineage (\w+)", done(m1, "restore", "--dry-run", f"--identity={cluster.key}"))[1]
    cluster.kill()
    done(m1, "restore", f"--revision={revision - 1}", f"--identity={cluster.key}")
    cluster.start(m1)
    supervise(cluster, ["a"])
    seen = cluster.put("c")
    cluster.kill()
    done(m2, "restore", f"--revision={revision}", f"--lineage={lineage}", f"--identity={cluster.key}")
    check(list(Path(f"{m2.data}.wal/damaged").glob("*-restore/*.wal")), "the old WAL was not kept")
    cluster.start(m2)
    supervise(cluster, ["a", "b"])
    check(cluster.put("d") > seen, "a revision was used twice")


def test_recover_does_not_call_backups_of_two_lineages_unreadable(cluster, m1, m3):
    revision = cluster.put("b")
    cluster.wait_archived(revision)
    cluster.kill()
    done(m1, "restore", f"--revision={revision - 1}", f"--identity={cluster.key}")
    cluster.start(m1)
    cluster.back_up()
    cluster.kill()
    shutil.rmtree(m3.data)
    refused(m3, "`kedgeutl restore --require-majority --lineage`", "recover", "--dry-run")


def test_two_recoveries_both_serve_until_the_operator_chooses(cluster, m1, m2, m3):
    cluster.kill()
    os.rename(cluster.backups, f"{cluster.backups}.unmounted")
    refused(m1, "the backups may have more data", "recover")
    done(m1, "recover", "--force")
    cluster.start(m1)
    seen = cluster.put("abandoned")
    m1.stop()
    second = int(time.time())
    wait_for("the next second", lambda: time.time() >= second + 1)
    done(m2, "recover", "--force")
    cluster.start(m2)
    check(cluster.put("b") > seen, "a revision was used twice")
    m2.stop()
    cluster.start(m1)
    cluster.start(m2)
    check_equal("the keys of the earlier one", cluster.keys(m1), ["a", "abandoned"])
    check_equal("the keys of the later one, started second", cluster.keys(m2), ["a", "b"])
    m1.stop()
    cluster.start(m1)
    check_equal("the keys of the earlier one, started second", cluster.keys(m1), ["a", "abandoned"])
    m1.stop()
    shutil.rmtree(m1.data)
    m3.begin()
    cluster.wait_joined(m2, m3)
    supervise(cluster, ["a", "b"])


def test_a_member_that_was_joining_an_abandoned_recovery_joins_the_later_one(cluster, m1, m2, m3):
    cluster.kill()
    os.rename(cluster.backups, f"{cluster.backups}.unmounted")
    done(m1, "recover", "--force")
    cluster.start(m1)
    settings = m3.config.read_text()
    m3.config.write_text(re.sub(r"(listen-peer-urls: .*:)\d+", rf"\g<1>{free_port()}", settings))  # so that no snapshot reaches it
    m3.begin()
    wait_for("m3 to join m1", lambda: "starting local member" in m3.output(1000).partition("joining the cluster as a learner")[2])
    cluster.kill()
    m3.config.write_text(settings)
    m3.begin()
    done(m2, "recover", "--force")
    cluster.start(m2)
    m3.wait_ready()
    check_equal("the keys of m3", cluster.keys(m3), ["a"])


def test_a_removed_member_restores_nothing(cluster, m1, m3):
    wait_for("the removal", lambda: cluster.ctl("member", "remove", "m3", at=m1).status == 0, pause=0.5)
    check_equal("the exit status of the removed member", m3.process.wait(60), 0)
    refused(m3, "has removed this member", "restore", f"--identity={cluster.key}")
    refused(m3, "has removed this member", "recover")


def test_a_restore_reports_writes_that_are_only_in_the_wal(cluster, m1):
    cluster.put("b")
    cluster.keys(m1)
    cluster.kill()
    for segment in Path(cluster.backups).rglob("*.wal*"):
        segment.unlink()
    check("leaves out the later writes" in done(m1, "restore", "--dry-run", f"--identity={cluster.key}"), "no warning")
    check("--at is empty" in m1.tool("restore", "--at=", f"--identity={cluster.key}").errors, "an empty time was accepted")
    check("corrupt" not in refused(m1, "--identity", "restore").errors, "a missing key is blamed on the backup")


def test_recover_names_the_better_choice():
    cluster = backed_up(InitCluster(size=5))
    m1, m2, *others = cluster.members
    m1.kill()
    cluster.wait_archived(cluster.put("b"))
    check_equal("the keys", cluster.keys(m2), ["a", "b"])
    cluster.kill(*others)
    refused(m1, "m2 has the most data", "recover")
    m2.kill()
    refused(m1, "the backups have more data", "recover")
    m1.begin()
    mark = Path(m2.data, "member/repair-hash")
    mark.touch()
    refused(m2, "differed from the majority's", "recover")
    mark.unlink()
    done(m2, "recover")
    cluster.start(m2)
    # Three old members that start together elect a leader within a few heartbeats. They would overtake a slow m2.
    cluster.wait_joined(m2, m1)
    for host in others:
        host.begin()
        cluster.wait_joined(m2, host)
    supervise(cluster, ["a", "b"])


def test_a_late_survivor_does_not_recover_again(cluster, m1, m2, m3):
    cluster.kill()
    m2.begin()
    wait_for("a refusal", lambda: "no recovery is needed" in m1.tool("recover", "--dry-run").errors)
    m2.kill()
    done(m1, "recover", "--force")
    cluster.start(m1)
    refused(m3, "expects this member", "recover")
    cluster.back_up()
    m1.kill()
    refused(m3, "restored or recovered without this member", "recover")


@pytest.mark.failpoints
def test_an_interrupted_recovery_loses_nothing(cluster, m1):
    cluster.put("b")
    check_equal("the keys", cluster.keys(m1), ["a", "b"])
    cluster.kill()
    for name in ("restoreBeforePlace", "restoreAfterSetAside"):
        result = m1.tool("recover", "--force", env=environment(GOFAIL_FAILPOINTS=f"{name}=panic"))
        check(result.status not in (0, 1), f"{name} was not reached: {result}")
    refused(m1, "an earlier run was interrupted", "recover", "--force")
    refused(m1, "an earlier run was interrupted", "restore", f"--identity={cluster.key}")
    done(m1, "restore", next(Path(m1.data, "damaged").glob("*-restore")))
    cluster.start(m1)
    supervise(cluster, ["a", "b"])


def test_the_credentials_of_a_bucket_come_from_the_environment_file(directory, stack):
    if not versitygw.is_built():
        pytest.skip("the S3 server is not built")
    cluster = InitCluster(size=1, backups="s3://bucket/prod")
    (m1,) = cluster.members
    server = versitygw.Gateway(directory)
    stack.callback(server.close)
    server.make("bucket")
    m1.environment = buckets.keys() | {"AWS_ENDPOINT_URL": server.endpoint}
    with open(m1.config.with_name("kedge.env"), "a") as file:
        file.writelines(f'{name}="{value}"\r\n' for name, value in m1.environment.items())
    backed_up(cluster).kill()
    # The endpoint is given twice, so that no request leaves the machine if the file is not read.
    without_keys = {name: value for name, value in environment().items() if not name.startswith("AWS_")}
    done(m1, "restore", f"--identity={cluster.key}", env=without_keys | {"AWS_ENDPOINT_URL": server.endpoint})
    cluster.start()
    check_equal("the keys", cluster.keys(m1), ["a"])
