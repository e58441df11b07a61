"""A real API server and controllers for the Helm chart. fakes/kubelet.py runs the pods."""

import json
import os
import re
import shutil
import sys
import tempfile

import pytest

from harness import control_plane, programs
from harness.cluster import Cluster
from harness.control_plane import CONTROLLERS, KUBECTL, ControlPlane
from harness.fakes import buckets, kubelet
from harness.programs import ROOT
from harness.subjects.chart import CHART, HELM
from harness.tally import check, check_equal, wait_for

MARKS = [pytest.mark.own_suite("it needs Helm and Kubernetes, and takes minutes"), pytest.mark.timeout(3600),
         pytest.mark.root, pytest.mark.isolated, pytest.mark.skipif(not HELM, reason="no helm: ./bootstrap helm"),
         pytest.mark.skipif(not control_plane.is_built(), reason="no Kubernetes: tests/interop/build.sh kubernetes")]

CONTROLLERS_USED = "statefulset,job,serviceaccount,garbagecollector,pvc-protection,disruption"
KUBECTL_SCRIPT = """#!/bin/sh
[ "$1" = exec ] || exec {kubectl} "$@"
[ "$2" != -i ] || shift
pod=$2
shift 3
PYTHONPATH={root}/tests exec {python} -m harness.fakes.kubelet {folder} "$pod" "$@"
"""


class Site:
    """A control plane on kedge, and a shell whose helm and kubectl use its restricted namespace."""

    def __init__(self):
        self.folder = tempfile.mkdtemp(prefix="kedge-e2e.")
        os.chmod(self.folder, 0o755)
        self.store, self.bucket, self.kubelet = Cluster(1), buckets.Store(), None
        self.plane = ControlPlane(self.store, "--advertise-address=127.0.0.1", "--allow-privileged")
        self.cwd = ROOT
        self.api = "/api/v1/namespaces/default"
        self.running = self.small_and_stopped = None  # revisions that later scenarios roll back to
        tools = os.path.join(self.folder, "tools")
        self.env = programs.environment(PATH=f"{tools}:{os.environ['PATH']}", HOME=self.folder, KUBECONFIG=self.plane.path("kubeconfig"))
        self.env = {k: v for k, v in self.env.items() if not k.startswith("HELM_") and not k.lower().endswith("_proxy")}
        os.mkdir(tools)
        os.symlink(HELM, os.path.join(tools, "helm"))
        with open(os.path.join(tools, "kubectl"), "w") as f:
            f.write(KUBECTL_SCRIPT.format(kubectl=KUBECTL, root=ROOT, python=sys.executable, folder=self.folder))
        os.chmod(f.name, 0o755)

    def start(self):
        image = os.path.join(self.folder, "image")
        os.mkdir(image)
        for program in (programs.KEDGE, programs.KEDGECTL, programs.KEDGEUTL):
            shutil.copy(program, image)
        self.store.start()
        self.plane.start_server(300)
        self.plane.run(CONTROLLERS, f"--kubeconfig={self.env['KUBECONFIG']}", "--secure-port=0", "--leader-elect=false",
                       f"--controllers={CONTROLLERS_USED}")
        self.sh("kubectl wait --for=create namespace/default serviceaccount/default --timeout=2m\n"
                "kubectl label namespace default pod-security.kubernetes.io/enforce=restricted")
        self.kubelet = kubelet.Kubelet(self.plane, self.folder, image)

    def sh(self, script, good=True):
        done = programs.run("sh", "-ec", script, cwd=self.cwd, env=self.env, timeout=300)
        check((done.status == 0) == good, f"status {done.status} of\n{script}\n{done.out}{done.errors}")
        return done.out if good else done.out + done.errors

    def page(self, tag, page="guides/helm.md"):
        script = programs.run(f"{ROOT}/tests/docs/run", "--show", tag, f"{ROOT}/docs/{page}").out
        check(script.strip(), f"{page} has no block {tag}")
        return self.sh(script)

    def upgrade(self, values, good=True):
        return self.sh(f"helm upgrade kedge {CHART} --reuse-values --set {values}", good)

    def ctl(self, member, words):
        return self.sh(f"kubectl exec kedge-{member} -- kedgectl {words}")

    def voters(self):
        """Member IDs by name."""
        rows = [line.split(", ") for line in self.ctl(0, "member list").splitlines()]
        return {row[2]: row[0] for row in rows if row[1] == "started" and row[5] == "false"}

    def check_data(self, members, **data):
        check_equal("voters", sorted(self.voters()), [f"kedge-{i}" for i in range(members)])
        for member in range(members):
            lines = self.ctl(member, "get --prefix ''").splitlines()
            check_equal(f"the data of kedge-{member}", dict(zip(lines[::2], lines[1::2], strict=True)), data)

    def objects(self, kind):
        return {item["metadata"]["name"]: item for item in self.plane.get(f"{self.api}/{kind}")["items"]}

    def certificates(self):
        return {name: secret["data"] for name, secret in self.objects("secrets").items() if secret["type"] == "kubernetes.io/tls"}

    def stop_members(self):
        self.upgrade("stopped=true")
        self.sh("kubectl wait --for=jsonpath={.status.replicas}=0 statefulset/kedge --timeout=2m")

    def revision(self):
        return json.loads(self.sh("helm status kedge -o json"))["version"]

    def await_refusal(self, pod, words, action):
        seen = len(self.kubelet.log(pod))
        action()
        wait_for(f"the refusal of {pod}", lambda: words in self.kubelet.log(pod)[seen:])

    def replace_the_first_volume(self):
        old = self.voters()["kedge-0"]
        self.sh("kubectl delete pvc data-kedge-0 --wait=false; kubectl delete pod kedge-0")
        voter = re.compile(r"^(\w+), started, kedge-0, .*false$", re.MULTILINE)
        wait_for("a new voter", lambda: set(voter.findall(self.ctl(1, "member list"))) - {old}, 240)

    def restore_the_first_member_only(self, values):
        self.stop_members()
        self.kubelet.held = {"kedge-1", "kedge-2"}
        self.upgrade(f"stopped=false,{values} --timeout 5s", good=False)
        self.sh("kubectl wait --for=condition=Ready pod/kedge-0 --timeout=2m")
        self.stop_members()
        self.kubelet.held = set()
