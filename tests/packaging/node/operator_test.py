"""The official etcd-operator, unmodified, scales a kedge cluster on a real kubelet and switches it to etcd and back.

ETCD_OPERATOR names the operator's program, and ETCD_OPERATOR_CRD the file that defines EtcdCluster. The operator runs beside the test.
"""

import contextlib
import json
import os
import re

import node
import pytest
import yaml
from tenant import Tenant
from worker_node import WorkerCluster

from harness import tally
from harness.tally import check_equal

pytestmark = node.marks("kedge-etcd.tar", "current-etcd.tar")

EMULATION = ["--heartbeat-interval=1000", "--election-timeout=10000"]
KEDGE = {"imageRegistry": "registry.example.org/etcd", "etcdOptions": [*EMULATION, "--etcd-readable=always"]}
ETCD = {"imageRegistry": "upstream.example.org/etcd", "etcdOptions": EMULATION}


class OperatorTenant(Tenant):
    LEVEL = "baseline"  # the operator's pods have no security context
    PEER_SERVICE = "kedge"

    def __init__(self, cluster):
        super().__init__(cluster, "operator")
        # The pods mount a service account token, which needs this. Its controller does not run.
        self.sh("kubectl create configmap kube-root-ca.crt --from-literal=ca.crt=")
        page = (node.ROOT / "docs/guides/installers.md").read_text()
        self.manifest = yaml.safe_load(re.search(r"^apiVersion: operator\.etcd\.io.*?(?=^```)", page, re.MULTILINE | re.DOTALL)[0])

    def change(self, program, **fields):
        """Edits the EtcdCluster, and waits until all members run the program and have every acknowledged write."""
        spec = self.manifest["spec"]
        spec |= {"kedge": KEDGE, "etcd": ETCD}[program] | fields
        self.sh("kubectl apply -f -", json.dumps(self.manifest))
        names = [f"kedge-{i}" for i in range(spec["size"])]
        images = dict.fromkeys(names, f"{spec['imageRegistry']}:{spec['version']}")
        self.wait("the new pods", lambda: {name: pod["spec"]["containers"][0]["image"] for name, pod in self.members().items()} == images)
        self.wait_for_rollout()
        self.wait("the promotions", lambda: sorted(self.voters()) == names)
        self.check_cluster(spec["size"])
        for name in names:
            metrics = self.sh(f"curl -fsS http://{self.endpoint(name)}/metrics")
            check_equal(f"the program of {name}", "kedge" if "\nkedge_" in metrics else "etcd", program)


def create(t):
    t.start_writer()
    t.change("kedge", size=1)


def grow_to_three(t):
    t.change("kedge", size=3)


def grow_to_five(t):
    t.change("kedge", size=5)


def upgrade_and_shrink_to_three(t):
    t.change("kedge", size=3, version="3.7.5-1")


def shrink_to_one(t):
    t.change("kedge", size=1)
    t.sh("kubectl delete pvc " + " ".join(name for name in t.objects("persistentvolumeclaims") if not name.endswith("-0")))


def switch_to_etcd(t):
    t.change("etcd", size=2)


def switch_to_kedge(t):
    t.change("kedge", size=3)
    print(f"{len(t.writer.acknowledged)} writes, none lost", flush=True)


def test_the_operator_scales_and_switches_a_cluster():
    operator, definition = os.environ.get("ETCD_OPERATOR"), os.environ.get("ETCD_OPERATOR_CRD")
    if not operator or not definition:
        pytest.skip("needs ETCD_OPERATOR and ETCD_OPERATOR_CRD")
    with contextlib.closing(WorkerCluster()) as cluster:
        cluster.start()
        for archive in ("kedge-etcd.tar", "current-etcd.tar"):
            cluster.node.load_image(archive)
        for name in (KEDGE["imageRegistry"], ETCD["imageRegistry"]):
            cluster.node.run(f"ctr -n k8s.io images tag {name}:3.7.5-0 {name}:3.7.5-1")
        cluster.add_volumes(8, "8Gi", "ReadWriteOnce")
        with contextlib.closing(OperatorTenant(cluster)) as t:
            t.sh(f"kubectl create -f {definition} && kubectl wait --for=condition=Established -f {definition}")
            with open(cluster.path("etcd-operator.log"), "ab") as log:
                cluster.processes["etcd-operator"] = node.spawn(operator, f"--kubeconfig={cluster.kubeconfig}",
                                                                "--health-probe-bind-address=0", stdout=log, stderr=log)
            tally.run_steps([create, grow_to_three, grow_to_five, upgrade_and_shrink_to_three, shrink_to_one, switch_to_etcd, switch_to_kedge],
                            t, state=t.state)
