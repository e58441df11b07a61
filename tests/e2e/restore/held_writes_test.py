"""`kedgectl status` names the members that hold writes which the cluster lacks, and the commands that it prints work."""

import contextlib
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from harness import programs
from harness.cluster import Cluster
from harness.init_cluster import InitCluster, done
from harness.programs import KEDGEUTL, kedgectl, run, said
from harness.subjects.restore import FAST, check_result, check_whole, list_only_itself, prepare
from harness.tally import check, check_equal, wait_for

slow = pytest.mark.slow("each case starts a cluster, so CI runs a sample")


@pytest.fixture
def cluster():
    return prepare(InitCluster())


def findings(cluster, at):
    return json.loads(cluster.ctl("status", "-w", "json", "--command-timeout=1s", at=at).out or "{}").get("findings", [])


def finding(cluster, at, text):
    found = wait_for(f"a finding with {text!r}", lambda: [f for f in findings(cluster, at) if text in f["sentence"]], pause=0.2)[0]
    check_equal("the finding", (found["kind"], found["severity"]), ("history-conflict", "critical"))
    return found


def held_by(cluster, at, names):
    """The steps to keep the writes, and those to drop them."""
    return finding(cluster, at, f"without the writes that {names} accepted")["next"].split("To drop them")


def commands(steps):
    return re.findall("`([^`]*)`", steps)


@contextlib.contextmanager
def typed(cluster, command, at=None):
    """A shell runs the command during the block, with the connection settings in its environment."""
    settings = {"ETCDCTL_" + name[2:].upper(): value for name, value in (flag.split("=", 1) for flag in cluster.identity)}
    settings |= {"ETCDCTL_ENDPOINTS": f"https://{at.endpoint}"} if at else {}
    path = f"{os.path.dirname(KEDGEUTL)}:{os.environ['PATH']}"
    with subprocess.Popen(["sh", "-c", command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          env=programs.environment(PATH=path, **settings)) as process:
        try:
            yield process
            check_equal(f"{command}: {process.communicate(timeout=90)[0]}", process.returncode, 0)
        finally:
            process.kill()


def shell(cluster, command):
    with typed(cluster, command):
        pass


def replace(cluster, command, host, at):
    """The member may exit when it learns of its removal. A supervisor would start it again."""
    host.process.may_exit(1)
    with typed(cluster, command, at=at) as process:
        def is_done():
            if not host.running():
                host.begin()
                host.process.may_exit(1)
            return process.poll() is not None

        wait_for("the replacement", is_done, pause=0.5)


def keep(cluster, steps):
    cluster.kill()
    command, = commands(steps)
    shell(cluster, command)
    first, = (host for host in cluster.members if f"on the host of {host.name}," in steps)
    cluster.start(first)
    cluster.start(*(host for host in cluster.members if host is not first))


def split(cluster, *command):
    """m1 serves the key `new` after the command. The others have accepted `old` since, and are stopped."""
    m1, m2, m3 = cluster.members
    cluster.keys(m1)
    cluster.kill()
    done(m1, *command)
    cluster.start(m2, m3)
    cluster.put("old", at=m2)
    cluster.keys(m3)
    cluster.kill(m2, m3)
    cluster.start(m1)
    cluster.put("new", at=m1)


def dismiss(cluster, *hosts):
    split(cluster, "recover", "--force")
    for host in hosts:
        host.begin()


def wait_for_paths(cluster, at):
    """A member runs until it is dismissed, and tells its paths only afterward."""
    wait_for("the paths", lambda: len(commands(held_by(cluster, at, "m2 and m3")[1])) == 2, pause=0.2)


# --- dismissed members ---


def test_the_writes_of_dismissed_members_are_kept(cluster, m1, m2, m3):
    dismiss(cluster, m2, m3)
    wait_for_paths(cluster, m1)
    cluster.kill(m2, m3)
    result = cluster.ctl("status", "--wait", "--wait-timeout=4s", at=m1)
    check(result.status != 0 and "without the writes that m2 and m3" in result.out + result.errors, result)
    keep(cluster, held_by(cluster, m1, "m2 and m3")[0])
    check_whole(cluster, ["a", "b", "old"])


@slow
def test_the_writes_of_dismissed_members_are_dropped(cluster, m1, m2, m3):
    dismiss(cluster, m2, m3)
    wait_for_paths(cluster, m1)
    move, _ = commands(held_by(cluster, m1, "m2 and m3")[1])
    m2.stop()
    shell(cluster, move)
    cluster.start(m2)
    cluster.wait_joined(m1, m2, voters=True)
    command, = commands(held_by(cluster, m1, "m3")[1])
    check_equal("the command for the last learner", command, "kedgectl member replace m3")
    replace(cluster, command, m3, at=m1)
    check_whole(cluster, ["a", "b", "new"])
    aside, = Path(m2.data).glob("dropped-*")
    check("old" in run(KEDGEUTL, "diff", cluster.snapshot, aside).out, "the write was not kept aside")


@slow
def test_removed_members_are_named_and_do_not_hold_the_gate(cluster, m1, m2, m3):
    dismiss(cluster)
    for host in (m2, m3):
        cluster.said("member", "remove", host.name)
    for host in (m2, m3):
        host.begin()
        check_equal(f"the exit status of {host.name}", host.process.wait(60), 1)
    finding(cluster, m1, "m2 is no longer a member. m3 is no longer a member.")
    check_equal("status --wait", cluster.ctl("status", "--wait", "--wait-timeout=20s").status, 0)
    keep(cluster, held_by(cluster, m1, "m2 and m3")[0])
    check_whole(cluster, ["a", "b", "old"])


@slow
def test_members_that_join_unaided_hold_no_writes(cluster, m1, m2, m3):
    cluster.kill()
    done(m1, "recover", "--force")
    cluster.start(m1)
    cluster.put("new")
    m2.begin()
    m3.begin()

    def have_joined():
        current = findings(cluster, m1)
        check(all("without the writes" not in f["sentence"] for f in current), current)
        return m2.is_ready() and m3.is_ready()

    wait_for("the members", have_joined)
    check_whole(cluster, ["a", "b", "new"])


# --- a restore beside the old cluster ---


def choices(cluster):
    m1, m2, m3 = cluster.members
    split(cluster, "restore", cluster.snapshot)
    cluster.start(m2, m3)
    cluster.put("old", at=m2)
    advice = wait_for("both old members", lambda: re.search("(?s).*data on m[23] and m[23].*", finding(cluster, m1, "2 different")["next"]))[0]
    return re.split(r"To keep history \d", advice)[1:]


@slow
def test_the_old_cluster_is_kept_beside_a_restore(cluster, m1, m2):
    steps = choices(cluster)[0]
    check("data on m1: stop m1, run" in steps, steps)
    wait_for("m1 to meet the leader", Path(m1.data, "member/restore-warned").exists)  # the next test has the other order
    m1.stop()
    with typed(cluster, commands(steps)[0]) as process:
        next(line for line in process.stdout if line.startswith("Now start the member"))
        m1.begin()
    check_whole(cluster, ["a", "b", "old"])


@slow
def test_a_restore_that_has_not_met_the_old_leader_keeps_its_writes_until_they_are_moved(cluster, m1, m2, m3):
    split(cluster, "restore", cluster.snapshot)
    m2.begin()
    wait_for("m1 to meet m2", Path(m1.data, "member/repair-conflict").exists)
    m1.stop()
    cluster.start(m3)
    cluster.put("old", at=m3)
    wait_for("the replacement", lambda: cluster.ctl("member", "replace", "m1", "--no-wait", at=m3).status == 0, pause=0.5)
    cluster.start(m1)
    check_equal("the keys of m1", cluster.keys(m1), ["a", "new"])
    step = "data on m1: stop m1, move the data directory of m1 aside, and start it"
    wait_for("the next step", lambda: any(step in f["next"] for f in findings(cluster, m1)), pause=0.2)
    m1.stop()
    shutil.move(m1.data, f"{m1.data}.aside")
    m1.begin()
    check_result(cluster.ctl("member", "replace", "m1", "--timeout=50s", at=m3), 0)
    check_whole(cluster, ["a", "b", "old"])


@slow
def test_a_restore_is_kept_beside_the_old_cluster(cluster, m1, m2, m3):
    steps = choices(cluster)[1]
    check(re.search(r": stop m[23] and m[23]; move the data directory of m[23] aside, and start it", steps), steps)
    cluster.kill(m2, m3)
    held_by(cluster, m1, "m2 and m3")
    for host in (m2, m3):
        shutil.move(host.data, f"{host.data}.aside")
        cluster.start(host)
    check_whole(cluster, ["a", "new"])


@slow
def test_a_stopped_restore_is_kept_beside_the_old_cluster(cluster, m1, m2):
    choices(cluster)
    finding(cluster, m2, "2 different")
    m1.kill()
    steps = held_by(cluster, m2, "m1")[0]
    keep(cluster, steps.replace("--force", f"--force --config-file={m1.config}"))  # a running member does not tell its paths
    check_whole(cluster, ["a", "new"])


# --- a second bootstrap ---


def meet_second_bootstrap(cluster, *keys, others=None):
    """m1 founded the cluster alone, as with kubeadm. So its second bootstrap has the same IDs."""
    m1, m2, m3 = cluster.members
    cluster.kill()
    shutil.rmtree(m1.data)
    cluster.start(m1)
    for key in keys:
        cluster.put(key, at=m1)
    m1.process.may_exit(1)
    for host in others or (m2, m3):
        host.begin()
    check_equal("the exit status of m1", m1.process.wait(60), 1)
    if others is None:
        cluster.keys(m2)
        cluster.keys(m3)


@pytest.fixture
def grown():
    cluster = InitCluster()
    m1, m2, m3 = cluster.members
    list_only_itself(m1)
    m1.config.write_text(re.sub(r"(?m)^bootstrap-file.*\n", "", m1.config.read_text()))
    m2.config.write_text(re.sub(r',m3=[^"]*', "", m2.config.read_text()))
    cluster.start(m1)
    for host in (m2, m3):
        host.config.write_text(host.config.read_text() + "initial-cluster-state: existing\n")
        cluster.said("member", "add", host.name, f"--peer-urls=https://127.0.0.1:{host.peer_port}", at=m1)
        cluster.start(host)
    cluster.put("a")
    for host in cluster.members:
        cluster.keys(host)
    return cluster


@slow
def test_the_writes_of_a_second_bootstrap_are_dropped(grown):
    m1, m2, _ = grown.members
    meet_second_bootstrap(grown, "lone")
    m1.begin()  # now it meets a leader
    check_equal("the exit status of m1", m1.process.wait(60), 1)
    command, = commands(held_by(grown, m2, "m1")[1])
    replace(grown, command, m1, at=m2)
    check_whole(grown, ["a"])


@slow
def test_the_writes_of_a_second_bootstrap_that_has_met_no_leader_are_dropped(grown):
    m1, m2, m3 = grown.members
    meet_second_bootstrap(grown, "lone", others=[m2])
    grown.start(m3)
    steps = held_by(grown, m2, "m1")[1]
    move, command = commands(steps)
    check("start m1 with every member in --initial-cluster" in steps, steps)
    shell(grown, move)
    everyone = re.search(r"(?m)^initial-cluster:.*", m3.config.read_text())[0]
    m1.config.write_text(re.sub(r"(?m)^initial-cluster:.*", everyone, m1.config.read_text()))
    replace(grown, command, m1, at=m2)
    check_whole(grown, ["a"])


@slow
def test_the_writes_of_a_second_bootstrap_are_kept(grown):
    m1, m2, _ = grown.members
    meet_second_bootstrap(grown, "lone")
    steps = held_by(grown, m2, "m1")[0]
    check("add the others to it" in steps, steps)
    grown.kill()
    shell(grown, commands(steps)[0])
    grown.start(m1)
    shutil.move(m2.data, f"{m2.data}.aside")
    grown.said("member", "add", "m2", f"--peer-urls=https://127.0.0.1:{m2.peer_port}", at=m1)
    grown.start(m2)
    check_equal("the keys", grown.keys(m2), ["lone"])


@slow
def test_a_second_bootstrap_without_writes_holds_none(grown):
    meet_second_bootstrap(grown)
    wait_for("only a warning", lambda: [f["kind"] for f in findings(grown, grown.members[1]) if "backup" not in f["kind"]] == ["member-down"], pause=0.2)


# --- etcd ---


@slow
@pytest.mark.etcd
def test_etcd_members_beside_a_restore_are_not_joining():
    cluster = Cluster(3, *FAST)
    m1, m2, m3 = cluster.members
    m2.program = m3.program = programs.ETCD
    cluster.start()
    said(m1, "put", "a", "1")
    said(m1, "snapshot", "save", f"{m1.folder}/snapshot.db")
    cluster.kill()
    result = run(KEDGEUTL, "restore", m1.config_flag(), f"{m1.folder}/snapshot.db")
    check_equal(f"the restore: {result}", result.status, 0)
    m1.start()
    said(m1, "put", "new", "1")
    cluster.start(m2, m3)
    said(m2, "put", "old", "1")

    def status():
        return kedgectl("status", endpoints=m1.endpoint).out

    text = wait_for("the finding", lambda: "etcd has run on m2 and m3 with the data from before" in (out := status()) and out, pause=0.2)
    check("Severity: critical" in text and "joining" not in text, text)
    cluster.kill(m2, m3)
    for member in (m2, m3):
        shutil.move(member.data, f"{member.data}.aside")
        member.program = programs.KEDGE
        member.start()
    check_equal("status --wait", kedgectl("status", "--wait", "--wait-timeout=50s", endpoints=m1.endpoint).status, 0)
    check_equal("the keys", said(m3, "get", "", "--prefix", "--keys-only").split(), ["a", "new"])
