"""The Helm chart as a dependency with a root password, on a real kubelet, while a client writes.

tests/e2e/kubernetes/helm_password_test.py covers the other variants and the operator's mistakes.
"""

import base64
import contextlib
from types import SimpleNamespace

import grpc
import node
import pytest
from tenant import EMULATION, Tenant, Writer, blocks
from worker_node import WorkerCluster

from harness import programs, tally
from harness.subjects.chart import DEPENDENCY_PAGE, HELM, write_parent
from harness.tally import check, check_equal

pytestmark = [*node.marks("kedge.tar"), pytest.mark.skipif(not HELM, reason="no helm: ./bootstrap helm")]

WAIT = "--wait --wait-for-jobs --timeout 20m"


class Shop(Tenant):
    """The release of a parent chart. Its client has the password, and no certificate."""

    def log_in(self):
        self.identity = [f"--user=root:{(self.directory / 'root-password').read_text()}"]
        if secret := self.objects("secrets").get("kedge-client"):
            (self.directory / "ca.crt").write_bytes(base64.b64decode(secret["data"]["ca.crt"]))
            self.identity.append(f"--cacert={self.directory}/ca.crt")

    def connect(self):
        def put(key, timeout):
            if programs.kedgectl(*self.identity, f"--command-timeout={timeout}s", "put", key.decode(), "v", endpoints=self.endpoint()).status:
                raise grpc.RpcError

        return contextlib.nullcontext(SimpleNamespace(put=put))

    def upgrade(self, values):
        return self.sh(f"helm upgrade shop ./shop --reuse-values {WAIT} --set {values}")

    def check_protected_cluster(self, size):
        self.check_cluster(size)
        anonymous = programs.kedgectl(*self.identity[1:], "--dial-timeout=20s", "--command-timeout=30s", "get", "a", endpoints=self.endpoint())
        check("user name is empty" in anonymous.errors, anonymous)


def install(t, values):
    write_parent(t.directory)
    t.sh(blocks(DEPENDENCY_PAGE, "helm-password"))
    # The writer logs in for each write, and an emulated CPU is slow to hash a password.
    t.sh(f"helm install shop ./shop {WAIT} --set etcd.flags.bcrypt-cost=4 --values {t.write('values.json', {'etcd': EMULATION | values})}")
    t.log_in()
    t.writer = Writer(t.connect)
    t.size = values["replicas"]
    t.check_protected_cluster(t.size)
    check_equal("the application's key", t.sh("kubectl exec kedge-0 -- kedgectl get application").split(), ["application", "ready"])


def install_three_members_without_tls(t):
    install(t, {"replicas": 3})


def install_one_member_with_tls(t):
    install(t, {"replicas": 1, "tls": {"source": "helm", "requireClientCertificates": False}})


def upgrade(t):
    containers = t.containers()
    t.upgrade("etcd.flags.quota-backend-bytes=3221225472")
    check_equal("the members that did not restart", dict(containers.items() & t.containers().items()), {})
    t.check_protected_cluster(t.size)


def a_member_replaces_its_lost_volume(t):
    old = t.voters()["kedge-2"]
    t.sh(blocks("guides/helm.md", "helm-replace"))
    t.wait("a new voter", lambda: t.voters().get("kedge-2", old) != old)
    t.wait_for_rollout()
    t.check_protected_cluster(t.size)


def restore(t):
    t.upgrade("etcd.stopped=true")
    t.wait("the end of all members", lambda: not t.members())
    t.upgrade("etcd.stopped=false,etcd.restore.id=first")


def restore_a_backup(t):
    with t.writer.paused():
        t.sh(blocks("guides/helm.md", "helm-backup"))
        restore(t)
    t.check_protected_cluster(t.size)
    check("data.before-first-" in t.sh("kubectl exec kedge-0 -- ls /var/lib/kedge"), "nothing was restored")


def the_only_member_waits_for_a_restore_after_losing_its_volume(t):
    with t.writer.paused():
        t.sh(blocks("guides/helm.md", "helm-backup"))
        t.sh("kubectl delete pvc data-kedge-0 --wait=false; kubectl delete pod kedge-0")
        t.wait("the refusal", lambda: "has no data" in t.log("kedge-0"))
        restore(t)
    t.check_protected_cluster(t.size)


GROUPS = {
    "three": [install_three_members_without_tls, upgrade, a_member_replaces_its_lost_volume, restore_a_backup],
    "one": [install_one_member_with_tls, upgrade, the_only_member_waits_for_a_restore_after_losing_its_volume],
}


@pytest.fixture(scope="module")
def cluster():
    with contextlib.closing(WorkerCluster()) as cluster:
        cluster.start()
        cluster.node.load_image("kedge.tar")
        cluster.node.run("ctr -n k8s.io images tag registry.example.org/kedge:test registry.example.com/kedge:latest")
        cluster.add_volumes(6, "12Gi", "ReadWriteOnce")
        cluster.add_volumes(2, "50Gi", "ReadWriteMany")
        yield cluster


@pytest.mark.parametrize("group", GROUPS)
def test_a_dependency_on_a_kubelet(cluster, group):
    with contextlib.closing(Shop(cluster, group)) as t:
        tally.run_steps(GROUPS[group], t, state=t.state)
