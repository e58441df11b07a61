"""A real control plane for the tests of undelete, with a shell that has kedgectl, kubectl and helm."""

import base64
import json
import os
import pathlib
import subprocess

from harness import programs
from harness.clients.metrics_page import metric
from harness.cluster import Cluster
from harness.control_plane import KUBECTL, ControlPlane
from harness.subjects.chart import HELM
from harness.tally import check, wait

POD = {"containers": [{"name": "c", "image": "shop:1"}]}
ONCE = POD | {"restartPolicy": "Never"}
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
UNDELETE = "kedgectl undelete --encryption-provider-config enc.yaml"


class Site:
    """A member with backups, and a control plane that encrypts its Secrets."""

    def __init__(self, folder):
        self.folder, self.backups = folder, f"{folder}/backups"
        os.mkdir(self.backups)
        keys = [{"name": "one", "secret": base64.b64encode(os.urandom(32)).decode()}]
        pathlib.Path(folder, "enc.yaml").write_text(json.dumps({
            "apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration",
            "resources": [{"resources": ["secrets"], "providers": [{"aescbc": {"keys": keys}}]}]}))
        cluster = Cluster(1, f"--backup-dir={self.backups}", "--backup-log=1s")
        self.plane = ControlPlane(cluster, f"--encryption-provider-config={folder}/enc.yaml")
        cluster.start()
        self.member = cluster.members[0]
        wait("the first backup", lambda: metric(self.member, "kedge_backup_successes_total") == 1)
        self.start()

    def start(self):
        self.plane.start()

    def shell(self, commands, stdin="", status=0):
        path = ":".join([os.path.dirname(programs.KEDGECTL), os.path.dirname(KUBECTL), os.path.dirname(HELM or KUBECTL),
                         os.environ["PATH"]])
        env = programs.environment() | {"PATH": path, "KUBECONFIG": self.plane.path("kubeconfig"), "HOME": self.folder,
                                        "ETCDCTL_ENDPOINTS": self.member.endpoint}
        done = subprocess.run(["bash", "-eo", "pipefail", "-c", commands], input=stdin, cwd=self.folder, env=env,
                              capture_output=True, text=True, check=False, timeout=300)
        check(done.returncode == status and (status != 0 or "incomplete" not in done.stderr), f"{commands}\n{done.stdout}\n{done.stderr}")
        return done

    def create(self, namespace, *objects):
        self.shell(f"kubectl -n {namespace} create -f -", "\n".join(map(json.dumps, objects)))

    def items(self, namespace, resource, group="api/v1"):
        return self.plane.get(f"/{group}/namespaces/{namespace}/{resource}")["items"]


def thing(version, kind, name, meta=None, **fields):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name} | (meta or {})} | fields


def workload(kind, name, pod=None, **spec):
    template = {"metadata": {"labels": {"app": name}}, "spec": POD | (pod or {})}
    return thing("apps/v1", kind, name, spec={"replicas": 2, "selector": {"matchLabels": {"app": name}}, "template": template} | spec)


def define_databases(site):
    version = {"name": "v1", "served": True, "storage": True, "subresources": {"status": {}},
               "additionalPrinterColumns": [{"name": "Size", "type": "integer", "jsonPath": ".spec.size"}],
               "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}}
    site.create("default", thing("apiextensions.k8s.io/v1", "CustomResourceDefinition", "databases.example.com", spec={
        "group": "example.com", "scope": "Namespaced", "names": {"kind": "Database", "plural": "databases"}, "versions": [version]}))
    site.shell("kubectl wait --for=condition=Established crd/databases.example.com")
