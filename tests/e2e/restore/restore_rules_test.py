"""A restore or a recovery drops only writes from before its command ran, and a restore never stops a quorum."""

import os
import re
import shlex
import shutil
import signal
import socket
import time
from pathlib import Path

import pytest

from harness.init_cluster import InitCluster, done, refused
from harness.ports import free_port
from harness.programs import KEDGEUTL, run
from harness.subjects.restore import (
    MAJORITY,
    check_whole,
    last_advice,
    list_only_itself,
    listen,
    prepare,
    send,
    start_in_order,
    wait_logged,
)
from harness.tally import check, check_equal, wait_for

slow = pytest.mark.slow("each case starts a cluster, so CI runs a sample")


@pytest.fixture
def cluster():
    return prepare(InitCluster())


def replace(cluster, host, at):
    wait_for("the replacement", lambda: cluster.ctl("member", "replace", host.name, "--no-wait", at=at).status == 0, pause=0.5)
    if not host.running():
        host.begin()
    result = cluster.ctl("member", "replace", host.name, "--timeout=50s", at=at)
    check_equal(f"the promotion: {result}", result.status, 0)


def test_a_restore_waits_for_a_majority_and_its_old_copy_does_no_harm(cluster, m1, m2, m3):
    cluster.kill()
    check("drops the writes that revision 2 lacks" in done(m1, "restore", MAJORITY, cluster.snapshot), "the loss is not named")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(f"{cluster.top}/notify")
        manager.settimeout(30)
        m1.environment = {"NOTIFY_SOCKET": manager.getsockname()}
        m1.begin()
        wait_for("READY=1", lambda: manager.recv(100) == b"READY=1")
    m1.environment = {}
    wait_for("the finding", lambda: "m1 was restored to revision 2, and waits" in cluster.ctl("status").out)
    check(cluster.ctl("put", "alone", "x", "--command-timeout=1s").status != 0, "m1 has accepted a write alone")
    shutil.copytree(m1.data, f"{m1.data}.copy", ignore=shutil.ignore_patterns("damaged", "*.tmp"))
    cluster.start(m2)
    cluster.put("c", at=m2)
    m1.kill()
    cluster.start(m3)  # it joins without a quorum, and so completes one
    check_equal("messages about a repair", re.findall(r'"msg":"[^"]*repair[^"]*', m3.output(2000)), [])
    shutil.rmtree(m1.data)
    os.rename(f"{m1.data}.copy", m1.data)
    m1.begin()
    last_advice(m1, "the restore will not take effect")
    check_equal("the keys", cluster.keys(m3), ["a", "c"])


@slow
def test_an_old_copy_and_an_emptied_host_start_another_history(cluster, m1, m2, m3):
    cluster.kill()
    done(m1, "restore", MAJORITY, cluster.snapshot)
    listen(m1)
    shutil.copytree(m1.data, f"{m1.data}.copy", ignore=shutil.ignore_patterns("damaged", "*.tmp"))
    cluster.start(m2, m3)
    cluster.put("c", at=m3)
    cluster.kill()
    for host in (m1, m2):
        shutil.rmtree(host.data)
    os.rename(f"{m1.data}.copy", m1.data)
    listen(m1)
    cluster.start(m2)
    cluster.put("d", at=m2)
    m3.begin()
    wait_logged(m3, "m3 has writes from after the restore")
    check_equal("the keys", cluster.keys(m2), ["a", "d"])


@slow
def test_a_waiting_restore_restarts_after_a_member_has_joined():
    cluster = prepare(InitCluster(5))
    m1, m2, m3, m4, m5 = cluster.members
    cluster.kill()
    done(m1, "restore", MAJORITY, cluster.snapshot)
    listen(m1)
    m2.begin()
    wait_for("m2 to join", lambda: re.search(r"(?s)joining the restored.*serving peer traffic", m2.output(2000)), pause=0.1)
    m1.kill()
    m2.kill()
    result = m2.tool("restore", MAJORITY, m2.data)
    check(result.status != 0 and "has no data" in result.errors, result)
    listen(m1)
    cluster.start(m3, m4)
    m1.kill()
    cluster.start(m2)  # it completes the quorum
    cluster.start(m1, m5)
    check_whole(cluster, ["a"])
    check_equal("the directories that m2 has set aside", len(list(Path(m2.data, "damaged").glob("*Z*"))), 1)


def test_an_abandoned_restore_stays_overtaken(cluster, m1, m2, m3):
    cluster.kill()
    done(m1, "restore", cluster.snapshot)
    cluster.start(m2, m3)
    cluster.put("c")
    m3.kill()
    m2.kill()
    listen(m2)  # it has no leader, and the write is only in its WAL
    m1.begin()
    last_advice(m1, "the restore will not take effect")
    check("m2 has writes from after the restore" in m1.output(1), m1.output(1))
    check(not Path(m1.data, "member/restore-overtaken").exists(), "a clock has ended the restore for good")
    cluster.start(m3)
    cluster.keys(m2)
    m1.begin()
    last_advice(m1, "the restore will not take effect")
    cluster.kill()
    m1.begin()
    advice = last_advice(m1, "the restore will not take effect")
    cluster.start(m2, m3)
    m1.begin()
    m1.process.may_exit(1)
    wait_for("the finding", lambda: "The restore on m1 will not take effect" in cluster.ctl("status", at=m2).out, pause=0.2)
    check_equal("the keys", cluster.keys(m3), ["a", "b", "c"])
    cluster.kill()
    result = run(KEDGEUTL, *shlex.split(re.search(r"`kedgeutl (restore --require-majority .*?)`", advice)[1]))
    check_equal(f"the printed command: {result}", result.status, 0)
    start_in_order(cluster, m1, ["a"])


def serve_beside_the_old_cluster(cluster, m1, m2, m3):
    cluster.kill()
    check("This assumes" in done(m1, "restore", cluster.snapshot), "the command does not state its assumption")
    cluster.start(m1)
    cluster.put("lone")
    send(signal.SIGSTOP, m1)
    cluster.start(m2, m3)


def test_a_member_that_was_only_cut_off_serves_and_both_sides_keep_their_writes(cluster, m1, m2, m3):
    serve_beside_the_old_cluster(cluster, m1, m2, m3)
    cluster.put("c", at=m2)
    send(signal.SIGCONT, m1)
    finding = r"(?s)2 different cluster histories.*Severity: critical"
    status = wait_for("the finding", lambda: re.search(finding, cluster.ctl("status").out), pause=0.2).string
    check_equal("the key count of the restore", re.findall(r"runs on m1,.*?(\d+) keys", " ".join(status.split()))[:1], ["2"])
    wait_for("m1 to meet the leader", Path(m1.data, "member/restore-warned").exists)
    check(all("restarting the member" not in host.output(2000) for host in cluster.members), "a member was disturbed")
    check_equal("the keys of the restore", cluster.keys(m1), ["a", "lone"])
    m1.stop()
    replace(cluster, m1, at=m2)
    check_equal("the keys", cluster.keys(m1), ["a", "b", "c"])
    aside = max(Path(m1.data, "damaged").glob("*Z"))
    check("lone" in run(KEDGEUTL, "diff", cluster.snapshot, aside).out, "the write of m1 was not kept")


@slow
def test_member_replace_does_not_drop_the_writes_that_follow_it(cluster, m1, m2, m3):
    serve_beside_the_old_cluster(cluster, m1, m2, m3)
    send(signal.SIGCONT, m1)
    warned = Path(m1.data, "member/restore-warned")
    wait_for("m1 to meet the leader", warned.exists)
    wait_for("the replacement", lambda: cluster.ctl("member", "replace", "m1", "--no-wait", "--force", at=m2).status == 0, pause=0.5)
    wait_for("m1 to see its learner", lambda: not warned.exists())
    cluster.put("later", at=m1)
    m1.stop()
    cluster.start(m1)
    check_equal("the keys", cluster.keys(m1), ["a", "later", "lone"])


@slow
def test_an_idle_cluster_that_has_served_beside_a_restore_is_not_rolled_back(cluster, m1, m2, m3):
    serve_beside_the_old_cluster(cluster, m1, m2, m3)

    def status():
        return cluster.said("endpoint", "status", at=m2)[0]["Status"]

    before = status()
    send(signal.SIGCONT, m1)
    for host in (m2, m3):
        wait_logged(host, "not joining a restored cluster")
    wait_for("the empty transaction", lambda: status()["raftAppliedIndex"] > before["raftAppliedIndex"])
    cluster.keys(m3)
    cluster.kill(m2, m3)
    cluster.start(m2, m3)
    for host in (m2, m3):
        check_equal(f"the keys of {host.name}", cluster.keys(host), ["a", "b"])
    check_equal("the revision", status()["header"]["revision"], before["header"]["revision"])


@slow
def test_elections_and_lease_expiry_do_not_overtake_a_restore(cluster, m1, m2, m3):
    lease = cluster.said("lease", "grant", "3")["ID"]
    cluster.said("put", "leased", "x", f"--lease={lease:x}")
    for host in (m2, m3):
        check_equal("the keys", cluster.keys(host), ["a", "b", "leased"])
    cluster.kill()
    done(m1, "restore", MAJORITY, cluster.snapshot)
    cluster.start(m2, m3)
    wait_for("the expiry", lambda: cluster.keys(m2) == ["a", "b"], pause=0.2)
    cluster.kill()
    start_in_order(cluster, m1, ["a"])


@slow
def test_repeated_restores_on_an_emptied_host_replace_each_other_and_are_no_repairs(cluster, m1, m2):
    before = cluster.said("get", "a")["header"]
    for flags in ([], [MAJORITY], []):
        cluster.kill()
        shutil.rmtree(m1.data)
        done(m1, "restore", *flags, cluster.snapshot)
        start_in_order(cluster, m1, ["a"])
        now = cluster.said("put", "c", "x")["header"]
        check(now["raft_term"] > before["raft_term"] and now["revision"] > before["revision"], f"{before}, and then {now}")
        before = now
    m2.stop()
    with open(f"{m2.data}/member/snap/db", "r+b") as file:
        file.write(b"\xff" * 8192)
    cluster.start(m2)
    check_equal("the keys", cluster.keys(m2), ["a", "c"])


@slow
def test_a_restore_on_every_host_acknowledges_nothing_before_they_meet(cluster):
    cluster.kill()
    for host in cluster.members:
        done(host, "restore", MAJORITY, cluster.snapshot)
    for host in cluster.members[:2]:
        listen(host)
        check(cluster.ctl("put", "alone", "x", "--command-timeout=2s").status != 0, f"{host.name} has accepted a write alone")
        host.stop()
    cluster.start()
    check_whole(cluster, ["a"])


@slow
def test_restores_of_different_data_wait_for_the_operator(cluster, m1, m2, m3):
    check_equal("the keys", cluster.keys(m2), ["a", "b"])
    cluster.kill()
    done(m1, "restore", MAJORITY, cluster.snapshot)
    done(m2, "restore", MAJORITY, m2.data)
    shutil.rmtree(m3.data)
    listen(m1)
    listen(m2)
    m3.begin()
    wait_logged(m3, "has another restore")
    m1.kill()
    m3.wait_ready()
    cluster.start(m1)
    check_whole(cluster, ["a", "b"])


@slow
def test_member_replace_overrides_a_later_write(cluster, m1, m2, m3):
    cluster.kill()
    done(m1, "restore", cluster.snapshot)
    cluster.start(m2, m3)
    cluster.put("c")
    cluster.kill()
    shutil.rmtree(m2.data)
    cluster.start(m1, m2)
    cluster.wait_joined(m1, m2, voters=True)
    m3.begin()
    wait_logged(m3, "m3 has writes from after the restore")
    wait_for("m3 to meet the leader", Path(m3.data, "member/restore-warned").exists)
    replace(cluster, m3, at=m1)
    check_equal("the keys", cluster.keys(m3), ["a"])


@slow
def test_members_that_were_removed_after_a_recovery_stay_out(cluster, m1, m2, m3):
    cluster.kill()
    done(m1, "recover", "--force")
    cluster.start(m1)
    for host in (m2, m3):
        cluster.said("member", "remove", host.name)
    m2.begin()
    advice = last_advice(m2, "another member was restored")
    check(advice.startswith("if this member was removed") and "member add" in advice, m2.output(1))
    cluster.put("c", at=m1)


@slow
def test_a_restore_names_the_writes_of_a_running_survivor(cluster, m1, m2, m3):
    check_equal("the keys", cluster.keys(m2), ["a", "b"])
    cluster.kill(m1, m3)
    shutil.rmtree(m1.data)
    out = done(m1, "restore", MAJORITY, cluster.snapshot)
    check("m2 is running, and has later writes, up to revision 3" in out, out)


@slow
def test_recover_compares_no_indexes_across_histories(cluster, m1, m2, m3):
    for i in range(30):
        cluster.put(f"bad{i}", at=m3)
    cluster.kill()
    done(m1, "restore", MAJORITY, cluster.snapshot)
    listen(m1)
    cluster.start(m2)
    cluster.back_up()
    cluster.keys(m2)
    cluster.kill()
    listen(m3)
    out = done(m2, "recover", "--dry-run")
    check("running with another cluster history" in out and "This member has the most data" in out, out)


@slow
def test_recover_before_the_first_backup(cluster, m1):
    cluster.kill()
    shutil.rmtree(cluster.backups)
    os.mkdir(cluster.backups)
    check("backup-dir is empty" in done(m1, "recover", "--dry-run"), "the empty destination is not named")


@slow
def test_a_restore_follows_hosts_to_new_addresses(cluster, m1):
    cluster.kill()
    for old, new in [(host.peer_port, free_port()) for host in cluster.members]:
        for host in cluster.members:
            host.config.write_text(host.config.read_text().replace(f":{old}", f":{new}"))
    done(m1, "restore", MAJORITY, cluster.snapshot)
    start_in_order(cluster, m1, ["a"])


@slow
def test_a_voter_that_never_started_does_not_block_a_restore(cluster, m1):
    url = f"--peer-urls=https://127.0.0.1:{free_port()}"
    wait_for("the new member", lambda: cluster.ctl("member", "add", "m4", url).status == 0, pause=0.5)
    for host in cluster.members:
        cluster.keys(host)
    for host in cluster.members:
        host.stop()
    check("is left out" in done(m1, "restore", MAJORITY, cluster.snapshot), "m4 is expected")
    start_in_order(cluster, m1, ["a"])


@slow
def test_the_snapshot_completes_the_members_and_the_cluster_id_may_be_unknown(cluster, m1):
    cluster.kill()
    shutil.rmtree(m1.data)
    list_only_itself(m1)
    check("once 2 of the 3 members run" in done(m1, "restore", MAJORITY, cluster.snapshot), "m1 would serve alone")
    start_in_order(cluster, m1, ["a"])


@slow
def test_a_majority_of_too_few_members_is_refused(cluster, m1):
    cluster.back_up()
    cluster.kill()
    shutil.rmtree(m1.data)
    settings = m1.config.read_text()
    list_only_itself(m1)
    done(m1, "restore", cluster.snapshot)
    alone = f"{cluster.top}/alone"
    os.rename(m1.data, alone)
    refused(m1, "could serve as a second cluster", "restore", MAJORITY, alone)  # only the backups know the others
    shutil.rmtree(m1.data)
    os.rename(alone, m1.data)
    m1.config.write_text(settings)
    refused(m1, "could serve as a second cluster", "restore", MAJORITY, cluster.snapshot)  # the data is outdated


@slow
def test_a_restore_of_three_out_of_five_members_is_refused():
    cluster = prepare(InitCluster(5))
    cluster.back_up()
    cluster.kill()
    m1 = cluster.members[0]
    shutil.rmtree(m1.data)
    settings = m1.config.read_text()
    m1.config.write_text(re.sub(r',m4=[^"]*', "", settings))
    done(m1, "restore", cluster.snapshot)
    refused(m1, "could serve as a second cluster", "restore", MAJORITY, cluster.snapshot)  # the backup lists five
    m1.config.write_text(settings)
    shutil.rmtree(cluster.backups)
    refused(m1, "could serve as a second cluster", "restore", MAJORITY, cluster.snapshot)  # the flags do
    shutil.rmtree(m1.data)
    check("once 3 of the 5 members run" in done(m1, "restore", MAJORITY, cluster.snapshot), "the advice does not work")


@slow
def test_members_that_only_the_archive_lists_are_not_left_out(cluster, m1, m2, m3):
    for host in (m3, m2):
        host.process.may_exit(0)
        wait_for("the removal", lambda host=host: cluster.ctl("member", "remove", host.name, at=m1).status == 0, pause=0.5)
        host.kill()
        shutil.rmtree(host.data)
    cluster.back_up()
    check_equal("snapshot save", cluster.ctl("snapshot", "save", cluster.snapshot, at=m1).status, 0)
    cluster.said("member", "add", "m2", f"--peer-urls=https://127.0.0.1:{m2.peer_port}", at=m1)
    m2.config.write_text(re.sub(r',m3=[^"]*', "", m2.config.read_text()) + "initial-cluster-state: existing\n")
    cluster.start(m2)
    cluster.wait_archived(cluster.said("put", "c", "x", at=m1)["header"]["revision"])
    cluster.kill()
    shutil.rmtree(m1.data)
    list_only_itself(m1)
    refused(m1, "could serve as a second cluster", "restore", MAJORITY, cluster.snapshot)
    check("once 2 of the 2 members run" in done(m1, "restore", MAJORITY, f"--identity={cluster.key}"), "m1 would serve alone")


@slow
def test_a_drill_is_not_told_to_stop_production(cluster, m1, m2):
    m1.stop()
    m1.config.write_text(m1.config.read_text().replace(f":{m1.peer_port}", f":{free_port()}"))
    check("stop" not in refused(m1, "For a drill, use", "restore", MAJORITY, cluster.snapshot).errors, "it says to stop production")
    check_equal("the keys", cluster.keys(m2), ["a", "b"])


@slow
def test_a_new_address_needs_one_named_step(cluster, m1, m2):
    cluster.kill()
    shutil.rmtree(m2.data)
    old, m2.peer_port = m2.peer_port, free_port()
    for host in cluster.members:
        host.config.write_text(host.config.read_text().replace(f":{old}", f":{m2.peer_port}"))
    check(f"m2 is expected at https://127.0.0.1:{old}" in done(m1, "recover", "--force"), "the old address is not named")
    cluster.start(m1)
    m2.begin()
    check_equal("the exit status of m2", m2.process.wait(60), 1)
    check("member add" not in m2.output(1), m2.output(1))
    cluster.said(*shlex.split(re.search(r"`kedgectl (member update .*?)`", m2.output(1))[1]))
    m2.begin()
    cluster.wait_joined(m1, m2)


@slow
def test_an_idle_cluster_between_two_leaders_does_not_join_a_restore_that_was_cut_off(cluster, m1, m2, m3):
    m1.kill()
    send(signal.SIGSTOP, m2, m3)
    done(m1, "restore", MAJORITY, cluster.snapshot)
    send(signal.SIGCONT, m2, m3)
    until = time.monotonic() + 3  # for longer than a description may take to arrive
    wait_for("reads", lambda: cluster.keys(m2) and cluster.keys(m3) and time.monotonic() > until, pause=0.2)
    m2.kill()
    wait_for("m3 to lose its leader", lambda: not cluster.said("endpoint", "status", at=m3)[0]["Status"].get("leader"), pause=0.2)
    listen(m1)
    wait_logged(m3, "not joining a restored cluster")
    cluster.start(m2)
    last_advice(m1, "the restore will not take effect")
    check_equal("the keys", cluster.keys(m2), ["a", "b"])
