"""Follows docs/guides/kubeadm.md on three emulated nodes, while a client writes through kube-apiserver."""

import contextlib
import json
import re
import subprocess
import time

import pytest
from kubeadm_cluster import WRITES, Cluster, Guide
from node import marks, run

from harness import tally
from harness.tally import check, check_equal, wait_for

pytestmark = marks("kedge-etcd.tar", "upstream-etcd.tar")

UPSTREAM = {"etcd": {"local": {"imageRepository": "upstream.example.org", "imageTag": "3.6.18-0"}}}
METRICS = "curl -s http://127.0.0.1:2381/metrics"


def verify(cluster, *programs):
    """The three members vote, run these programs and have the same data, which includes every acknowledged write."""
    members = sorted((member["name"], member.get("isLearner", False)) for member in cluster.members())
    check_equal("the members", members, [(node.name, False) for node in cluster.nodes])
    running = cluster.everywhere(lambda node: node.run(f"{METRICS} | grep -oE '^(kedge|go_goroutines)' | sort -u").split())
    check_equal("the programs", ["kedge" if "kedge" in found else "etcd" if found else None for found in running], list(programs))
    cluster.writer.verify()

    def same_hash():
        output = cluster.shell(cluster.nodes[0], "kedgectl endpoint hashkv --cluster -w json")
        hashes = [answer["HashKV"] for answer in json.loads(output)]
        states = {(one["header"]["revision"], one["compact_revision"]) for one in hashes}
        check(len(hashes) == 3 and (len(states) > 1 or len({one["hash"] for one in hashes}) == 1), hashes)
        return len(states) == 1

    with cluster.writer.lock:
        wait_for("hashes at the same revision", same_hash, 120, 1)


def create_on_etcd(cluster):
    cluster.boot("upstream-etcd.tar", "kedge-etcd.tar")
    cluster.init(UPSTREAM)
    cluster.join(*cluster.nodes[1:])
    verify(cluster, "etcd", "etcd", "etcd")


def move_to_kedge(cluster):
    for node in cluster.nodes:  # three at once overload the emulated etcd members
        cluster.follow(node, "check")
    cluster.configure(cluster.guide.settings("image"), cluster.guide.settings("existing"))
    for moved, node in enumerate(cluster.nodes, 1):
        cluster.follow(node, "move")
        verify(cluster, *["kedge"] * moved, *["etcd"] * (3 - moved))


def upgrade_and_schedule_backups(cluster):
    backups = cluster.guide.settings("backups")
    variables = backups["etcd"]["local"]["extraEnvs"]
    next(variable for variable in variables if variable["name"] == "KEDGE_BACKUP_SCHEDULE")["value"] = "2m"
    variables.append({"name": "AWS_ENDPOINT_URL", "value": cluster.bucket.endpoint})
    cluster.configure(backups, cluster.guide.settings("tag"))
    cluster.everywhere(lambda node: node.run("ctr -n k8s.io images tag --force registry.example.org/etcd:3.7.5-0 "
                                             "registry.example.org/etcd:3.7.5-1"))
    for node in cluster.nodes:
        cluster.follow(node, "credentials")
        output = cluster.follow(node, "apply")
        check('Component "etcd" upgraded successfully' in output, output)
        pod = cluster.plane.get(f"/api/v1/namespaces/kube-system/pods/etcd-{node.name}")
        check_equal("the image", pod["spec"]["containers"][0]["image"], "registry.example.org/etcd:3.7.5-1")
    verify(cluster, "kedge", "kedge", "kedge")
    cluster.follow(cluster.nodes[0], "verify")

    def good_backups():
        return {line.split()[0] for line in cluster.shell(cluster.nodes[0], "kedgectl backup list").splitlines() if "good" in line}

    first = good_backups()
    wait_for("the next scheduled backup", lambda: good_backups() - first, 300, 10)


def lose_a_disk_then_reset_and_join(cluster):
    first, _, node = cluster.nodes
    old = {member["ID"] for member in cluster.members()}
    node.run("pid=$(pgrep -x etcd); kill -STOP $pid; rm -rf /var/lib/etcd/*; kill -KILL $pid")
    wait_for("the refusal", lambda: node.run("grep -ls '\"level\":\"fatal\"' /var/log/pods/kube-system_etcd-*/etcd/*.log || :"), 300, 5)
    check_equal("the member's data", node.run("find /var/lib/etcd -name '*.wal'"), "")
    refusal = cluster.shell(first, cluster.guide["apply"].replace("--wait", "").strip() + " || echo refused")
    check("not safe to stop" in refusal and refusal.endswith("refused\n"), refusal)
    manifest = first.run("cat /etc/kubernetes/manifests/etcd.yaml")
    for block in ("move", "roll-back"):
        check("unhealthy" in cluster.refusal(first, block), f"the block {block} failed for another reason")
    check_equal("the manifest", first.run("cat /etc/kubernetes/manifests/etcd.yaml"), manifest)
    cluster.follow(node, "reset")
    check_equal("members after the reset", len(cluster.members()), 2)
    cluster.shell(first, f"kubectl delete node {node.name}")
    cluster.writer.verify()
    cluster.join(node)
    cluster.follow(node, "credentials")
    check_equal("new member IDs", len({member["ID"] for member in cluster.members()} - old), 1)
    verify(cluster, "kedge", "kedge", "kedge")


def served_certificates(cluster):
    """The serial numbers on the client and peer ports."""
    def serial(address):
        shown = subprocess.run(["openssl", "s_client", "-connect", address], input=b"", capture_output=True, timeout=60, check=False)
        return run("openssl", "x509", "-noout", "-serial", stdin=shown.stdout)

    return {serial(f"{node.address}:{port}") for node in cluster.nodes for port in (2379, 2380)}


def renew_the_certificates(cluster):
    def processes():
        return cluster.everywhere(lambda node: node.run("pgrep -x etcd"))

    old, before = served_certificates(cluster), processes()
    cluster.everywhere(lambda node: cluster.follow(node, "renew"))
    wait_for("the new certificates", lambda: not old & served_certificates(cluster), 120, 5)
    check_equal("the members' processes", processes(), before)
    with cluster.writer.lock:
        cluster.plane.stop()
        cluster.plane.start()
    verify(cluster, "kedge", "kedge", "kedge")


def restore_after_a_mistake(cluster):
    with cluster.writer.lock:
        time.sleep(10)  # the nodes' clocks differ a little
        moment = cluster.nodes[0].run("date -u +%FT%TZ").strip()
        time.sleep(10)
        for name in sorted(cluster.writer.acknowledged)[:20]:
            cluster.plane.delete(f"{WRITES}/{name}")
        archived = f"kedgeutl snapshot restore s3://my-bucket/prod --at {moment} --dry-run && echo restorable || :"
        wait_for("the WAL archive", lambda: cluster.shell(cluster.nodes[0], archived).endswith("restorable\n"), 300, 10)
        cluster.plane.stop()
        restore = re.sub(r"--at \S+", f"--at {moment}", cluster.guide["restore"])
        check("stopped/etcd.yaml" in cluster.refusal(cluster.nodes[0], "restore"), "the restore did not ask for a stopped member")
        cluster.everywhere(lambda node: cluster.follow(node, "stop-all"))
        # The operator repeats the steps, on a node that has lost its data.
        restored = cluster.nodes[1]
        cluster.follow(restored, "stop-all")
        restored.run("rm -r /var/lib/etcd")
        cluster.shell(restored, restore)
        cluster.shell(restored, restore)
        cluster.follow(restored, "start-all")
        cluster.everywhere(lambda node: cluster.follow(node, "start-all"))
        cluster.follow(cluster.nodes[0], "wait")
        cluster.plane.start()
    verify(cluster, "kedge", "kedge", "kedge")
    check(int(cluster.plane.get(f"{WRITES}?limit=1")["metadata"]["resourceVersion"]) > 10**9, "the revision was not bumped")


def roll_back_to_etcd(cluster):
    cluster.configure(UPSTREAM)
    for done, node in enumerate(cluster.nodes, 1):
        cluster.follow(node, "roll-back")
        check("does not run kedge" in cluster.refusal(node, "roll-back"), "a repeated rollback failed for another reason")
        verify(cluster, *["etcd"] * done, *["kedge"] * (3 - done))


def create_on_kedge(cluster):
    cluster.boot("kedge-etcd.tar")
    cluster.init(cluster.guide.settings("image"))
    cluster.configure(cluster.guide.settings("existing"))
    cluster.join(*cluster.nodes[1:])
    verify(cluster, "kedge", "kedge", "kedge")


@pytest.fixture
def cluster():
    with contextlib.closing(Cluster(Guide())) as cluster:
        yield cluster


def test_a_cluster_that_starts_on_etcd(cluster):
    tally.run_steps([create_on_etcd, move_to_kedge, upgrade_and_schedule_backups, lose_a_disk_then_reset_and_join,
                     renew_the_certificates, restore_after_a_mistake, roll_back_to_etcd], cluster, state=cluster.last_words)
    tally.equal("blocks of the guide that did not run", cluster.guide.unused, set())


def test_a_new_cluster(cluster):
    tally.run_steps([create_on_kedge], cluster, state=cluster.last_words)
