"""A recovery stands when the failed members come back."""

import os
import shutil
import signal
import time
from pathlib import Path

import pytest

from harness.cluster import Cluster
from harness.init_cluster import InitCluster, done, refused
from harness.programs import kedgeutl, said
from harness.subjects.restore import FAST, check_whole, last_advice, pending, prepare, send, wait_logged
from harness.tally import check, check_equal, wait_for

slow = pytest.mark.slow("each case starts a cluster, so CI runs a sample")
ETCD = "build/interop/bin/etcd"
WAITS = "the member waits for its cluster"


@pytest.fixture
def cluster():
    cluster = prepare(InitCluster())
    check_equal("the keys", cluster.keys(cluster.members[0]), ["a", "b"])
    return cluster


def recover(cluster, host):
    cluster.kill()
    done(host, "recover", "--force")
    cluster.start(host)
    cluster.put("recovered", at=host)


def serve_without(cluster, survivor, *others):
    """The others elect a leader while they cannot reach the survivor."""
    send(signal.SIGSTOP, survivor)
    cluster.start(*others)


def set_aside(host):
    return list(Path(host.data, "damaged").glob("*Z"))


def wait_dismissed(*hosts):
    for host in hosts:
        wait_logged(host, WAITS)
        check(Path(host.data, "member/repair-dismissed").exists(), f"{host.name} has no mark")
        check_equal(f"what {host.name} has set aside", set_aside(host), [])


def test_an_old_majority_without_later_writes_joins(cluster, m1, m2, m3):
    recover(cluster, m1)
    serve_without(cluster, m1, m2, m3)
    send(signal.SIGCONT, m1)
    check_whole(cluster, ["a", "b", "recovered"])


@slow
def test_members_with_later_writes_wait_whoever_is_down_and_can_be_recovered(cluster, m1, m2, m3):
    recover(cluster, m1)
    serve_without(cluster, m1, m2, m3)
    cluster.put("old", at=m2)
    send(signal.SIGCONT, m1)
    wait_dismissed(m2, m3)
    check_equal("the keys", cluster.keys(m1), ["a", "b", "recovered"])
    cluster.kill()
    for host in (m2, m3):
        before = host.output(100000).count(WAITS)
        host.begin()
        wait_for(f"{host.name} to wait", lambda host=host, before=before: host.output(100000).count(WAITS) > before)
    m2.kill()
    done(m2, "recover", "--force")
    cluster.start(m2)
    m3.wait_ready()
    cluster.start(m1)
    check_whole(cluster, ["a", "b", "old"])


@slow
@pytest.mark.parametrize("self_heal", ["repair", "off"])
def test_removed_members_stay_out_while_the_survivor_is_down(cluster, m1, m2, m3, self_heal):
    recover(cluster, m1)
    for host in (m2, m3):
        host.config.write_text(host.config.read_text() + f'self-heal: "{self_heal}"\n')
        cluster.said("member", "remove", host.name)
        host.begin()
        last_advice(host, "has dismissed this member")
    m1.stop()
    for host in (m2, m3):
        host.begin()
        if self_heal == "off":
            last_advice(host, "has dismissed this member")
        else:
            wait_dismissed(host)
    cluster.start(m1)
    for host in (m2, m3):
        last_advice(host, "has dismissed this member")


@slow
def test_status_names_removed_members_with_later_writes_and_self_heal_off(cluster, m1, m2, m3):
    recover(cluster, m1)
    settings = {host: host.config.read_text() for host in (m2, m3)}
    for host in (m2, m3):
        host.config.write_text(settings[host] + 'self-heal: "off"\n')
        cluster.said("member", "remove", host.name)
    serve_without(cluster, m1, m2, m3)
    cluster.put("old", at=m2)
    for host in (m2, m3):
        host.process.may_exit(1)
    send(signal.SIGCONT, m1)
    wait_for("the finding", lambda: "without the writes that m2 and m3" in cluster.ctl("status", at=m1).out, pause=0.3)

    cluster.kill()
    refused(m2, "Set it to repair on every member", "recover", "--force")
    for host in (m2, m3):
        host.config.write_text(settings[host])
    done(m2, "recover", "--force")
    cluster.start(m2)
    cluster.start(m1, m3)
    check_whole(cluster, ["a", "b", "old"])


@slow
def test_a_learner_from_before_the_writes_does_not_drop_them(cluster, m1, m2, m3):
    recover(cluster, m1)
    for host in (m2, m3):
        cluster.said("member", "remove", host.name)
    cluster.said("member", "add", "m2", "--learner", f"--peer-urls=https://127.0.0.1:{m2.peer_port}")
    serve_without(cluster, m1, m2, m3)
    cluster.put("old", at=m2)
    m3.process.may_exit(1)
    send(signal.SIGCONT, m1)
    wait_dismissed(m2)
    check("move" in m2.output(1) and "only copy" in m2.output(1), m2.output(1))


@slow
@pytest.mark.parametrize("recoveries", [1, 2])
def test_an_empty_cluster_does_not_overtake_a_recovery(cluster, m1, m2, m3, recoveries):
    for _ in range(recoveries - 1):  # so that no member has a founder's ID
        recover(cluster, m1)
    cluster.kill()
    done(m1, "recover", "--force")
    os.rename(cluster.backups, f"{cluster.backups}.unmounted")
    for host in (m2, m3):
        shutil.rmtree(host.data)
        pending(host).touch()
    cluster.start(m2, m3)
    cluster.put("empty", at=m2)
    cluster.start(m1)
    wait_dismissed(m2, m3)
    check_equal("the keys", cluster.keys(m1)[:2], ["a", "b"])


@slow
def test_a_recovery_that_never_started_does_not_stop_a_serving_cluster(cluster, m1, m2, m3):
    cluster.kill()
    done(m1, "recover", "--force")
    cluster.start(m2, m3)
    m1.begin()
    last_advice(m1, "the restore will not take effect")
    cluster.put("c", at=m2)


@slow
def test_a_recovery_on_a_stale_host_does_not_take_the_writes_of_another(cluster, m1, m2, m3):
    recover(cluster, m1)
    m3.begin()
    cluster.wait_joined(m1, m3)
    recover(cluster, m2)
    m3.begin()
    cluster.wait_joined(m2, m3)
    cluster.put("later", at=m2)
    cluster.start(m1)
    check_equal("the keys of the earlier recovery", cluster.keys(m1), ["a", "b", "recovered"])
    check_equal("what m1 has set aside", set_aside(m1), [])


@slow
def test_the_members_of_a_recovery_join_the_next_one(cluster, m1, m2, m3):
    recover(cluster, m1)
    cluster.start(m2, m3)
    check_whole(cluster, ["a", "b", "recovered"])
    recover(cluster, m2)
    cluster.start(m1, m3)
    check_whole(cluster, ["a", "b", "recovered"])


@slow
def test_a_later_forced_start_is_not_dismissed(cluster, m1, m2):
    recover(cluster, m1)
    m1.stop()
    m2.config.write_text(m2.config.read_text() + "force-new-cluster: true\n")
    cluster.start(m2)
    cluster.put("forced", at=m2)
    cluster.said("member", "add", "m1", "--learner", f"--peer-urls=https://127.0.0.1:{m1.peer_port}", at=m2)
    send(signal.SIGSTOP, m2)
    cluster.start(m1)
    cluster.put("later", at=m1)
    send(signal.SIGCONT, m2)
    wait_logged(m1, "a different cluster history")
    wait_logged(m2, "not joining a restored cluster")
    check_equal("the keys of m1", cluster.keys(m1), ["a", "b", "later", "recovered"])
    check_equal("the keys of m2", cluster.keys(m2), ["a", "b", "forced"])


@slow
def test_a_host_that_returns_briefly_does_not_take_the_quorum_with_it(cluster, m1, m2):
    recover(cluster, m1)
    m2.begin()
    cluster.wait_joined(m1, m2)
    time.sleep(5)  # ten election timeouts, in which nothing may happen
    m2.kill()
    cluster.put("c", at=m1)
    m2.begin()
    cluster.wait_joined(m1, m2, voters=True)


@slow
@pytest.mark.skipif(not os.path.exists(ETCD), reason="etcd is not built")
def test_etcd_members_exit(tmp_path):
    cluster = Cluster(3, *FAST)
    m1, *others = cluster.members
    for member in others:
        member.program = ETCD
    cluster.start()
    said(m1, "put", "a", "v")
    cluster.kill()
    config = tmp_path / "kedge.yaml"
    config.write_text(f"name: m1\ndata-dir: {m1.data}\ninitial-advertise-peer-urls: {m1.peer_url}\ninitial-cluster: {m1.initial}\n")
    check_equal("recover", kedgeutl("recover", "--force", f"--config-file={config}").status, 0)
    m1.start()
    said(m1, "put", "recovered", "v")
    for member in others:
        member.begin()
    for member in others:
        member.process.wait(60)
        check("permanently removed" in member.output(200), member.output())
    check_equal("the key", said(m1, "get", "recovered", "--print-value-only"), "v\n")
