"""Two namespaces get the same history. One is deleted and brought back before each next step, and both must end up equal."""

import json
import re
import time
from pathlib import Path

import pytest

from harness import control_plane
from harness.subjects.chart import HELM
from harness.subjects.kubernetes_site import CLAIM, ONCE, UNDELETE, Site, define_databases, thing, workload
from harness.tally import check, check_equal, until, wait

pytestmark = [pytest.mark.own_suite("it needs Kubernetes, which takes ten minutes to build"), pytest.mark.timeout(1200),
              pytest.mark.skipif(not control_plane.is_built() or not HELM, reason="no Kubernetes or no Helm: tests/suites undelete")]

KEPT, LOST = TWINS = ("twin-kept", "twin-lost")
KINDS = "secrets,cm,pvc,sa,svc,deploy,rs,hpa,jobs,databases"
TIMES = ("creationTimestamp", "time", "startTime", "completionTime", "lastTransitionTime", "lastProbeTime", "modifiedAt", "createdAt")


def manifest(namespace, version):
    """Version 2 changes a field, removes another, and drops an object."""
    web = workload("Deployment", "web", pod={"containers": [{"name": "c", "image": f"shop:{version}"}]})
    del web["spec"]["replicas"]
    objects = [
        thing("v1", "Secret", "generated"), thing("v1", "ServiceAccount", "web"), web,
        thing("v1", "ConfigMap", "settings", data={"version": str(version)} | ({"retired": "it's $HOME"} if version == 1 else {})),
        thing("v1", "PersistentVolumeClaim", "data", spec=CLAIM | {"selector": {"matchLabels": {"of": namespace}}}),
        thing("v1", "Service", "web", spec={"ports": [{"port": 80}], "selector": {"app": "web"}}),
        thing("autoscaling/v2", "HorizontalPodAutoscaler", "web", spec={
            "minReplicas": 6, "maxReplicas": 9, "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}}),
        thing("batch/v1", "Job", "migrate", spec={"template": {"spec": ONCE}}),
        thing("example.com/v1", "Database", "pg", spec={"size": version}),
    ]
    return objects + ([thing("v1", "ConfigMap", "first")] if version == 1 else [])


def without(value, names):
    if isinstance(value, dict):
        return {name: without(inner, names) for name, inner in value.items() if name not in names}
    return [without(inner, names) for inner in value] if isinstance(value, list) else value


def essence(o, namespace):
    """Leaves out UIDs, times and counters, the addresses that twins cannot share, and each status that is only observed."""
    o = without(o, (*TIMES, "resourceVersion", "generation", "clusterIP", "clusterIPs"))
    if o["kind"] not in ("Job", "PersistentVolumeClaim"):
        o.pop("status", None)
    if o.get("type") == "helm.sh/release.v1":
        del o["data"]  # it has times, and is compressed
    managers = [m for m in o["metadata"].get("managedFields", []) if m.get("subresource") != "status"]
    o["metadata"]["managedFields"] = sorted(managers, key=lambda m: (m["manager"], m["operation"], m.get("subresource", "")))
    text = re.sub(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "UID", json.dumps(o, sort_keys=True)).replace(namespace, "NAMESPACE")
    return json.loads(text)


class Twins(Site):
    def state(self, namespace):
        items = json.loads(self.shell(f"kubectl -n {namespace} get {KINDS} --show-managed-fields -o json").stdout)["items"]
        return {f"{o['kind']}/{o['metadata']['name']}": essence(o, namespace) for o in items}

    def both(self, command, version=1):
        """Runs it in each namespace, with the manifest and a chart of it. Returns the exit status and the conflicts, which must agree."""
        results = []
        for namespace in TWINS:
            templates = Path(self.folder, "chart/templates")
            templates.mkdir(parents=True, exist_ok=True)
            (templates.parent / "Chart.yaml").write_text("{apiVersion: v2, name: shop, version: 1.0.0}")
            # kubectl 1.34 reads a file as JSON if it starts with a brace.
            (templates / "all.yaml").write_text("".join(f"---\n{json.dumps(one)}\n" for one in manifest(namespace, version)))
            output = self.shell(f"{command.replace('NS', namespace)} 2>&1 && echo worked || echo failed").stdout
            results.append((output.split()[-1], sorted(re.findall(r'conflicts? with "[^"]*"', output))))
        print(f"{command}: {output}")
        check_equal(command, results[1], results[0])
        return results[0][0]

    def check_equal_twins(self, when):
        until(lambda: self.state(LOST) == self.state(KEPT), 60, 1)
        lost, kept = self.state(LOST), self.state(KEPT)
        check_equal(f"the objects {when}", sorted(lost), sorted(kept))
        for name, wanted in kept.items():
            check(lost[name] == wanted, f"{name} {when}:\n{json.dumps(lost[name])}\n{json.dumps(wanted)}")

    def lose(self, how="--script | sh"):
        self.shell(f"kubectl delete namespace {LOST}")
        return self.shell(f"{UNDELETE} --namespace {LOST} {how}", status=0)

    def begin(self, deploy):
        """Deploys version 1. Other managers then fill in the Secret, scale the Deployment and finish the Job."""
        define_databases(self)
        for ns in TWINS:
            volume = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "persistentVolumeReclaimPolicy": "Retain"}
            self.create("default", thing("v1", "Namespace", ns),
                        thing("v1", "PersistentVolume", ns, {"labels": {"of": ns}}, spec=volume | {"hostPath": {"path": f"/{ns}"}}))
        check_equal(deploy, self.both(deploy), "worked")
        for ns in TWINS:
            self.shell(f"kubectl -n {ns} patch secret generated --field-manager=generator -p '{{\"stringData\":{{\"password\":\"once\"}}}}'")
            self.shell(f"kubectl -n {ns} apply --server-side --field-manager=tuner -f -",
                       json.dumps(thing("example.com/v1", "Database", "pg", spec={"tuned": True})))
            wait("the Pods", lambda ns=ns: len(self.items(ns, "pods")) == 7, 120)
            pod = next(pod["metadata"]["name"] for pod in self.items(ns, "pods") if pod["metadata"]["name"].startswith("migrate"))
            self.plane.patch(f"/api/v1/namespaces/{ns}/pods/{pod}/status", {"status": {"phase": "Succeeded"}})
            self.shell(f"kubectl -n {ns} wait --for=condition=Complete job/migrate")
        self.check_equal_twins("before any deletion")

    def check_nothing_is_undone(self):
        state = self.state(LOST)
        check_equal("the password and the replicas", (state["Secret/generated"].get("data"), state["Deployment/web"]["spec"]["replicas"]),
                    ({"password": "b25jZQ=="}, 6))
        check_equal("the finished Job's Pods", [pod for pod in self.items(LOST, "pods") if "migrate" in pod["metadata"]["name"]], [])


FILE = "-f chart/templates/all.yaml"
CLIENT_SIDE = f"kubectl -n NS apply {FILE}"
SERVER_SIDE = f"kubectl -n NS apply --server-side --field-manager=gitops {FILE}"
RIVAL = SERVER_SIDE.replace("gitops", "rival")
UPGRADE = "helm -n NS upgrade --install shop chart"
# The first deployment, and the next steps with their manifest's version and their result.
HISTORIES = {
    "client-side": (CLIENT_SIDE, [(CLIENT_SIDE, 1, "worked"), (CLIENT_SIDE, 2, "worked")]),
    "server-side": (SERVER_SIDE, [(SERVER_SIDE, 1, "worked"), (SERVER_SIDE, 2, "worked"), (RIVAL, 1, "failed")]),
    "helm": (UPGRADE, [(UPGRADE, 1, "worked"), (UPGRADE, 2, "worked"), ("helm -n NS rollback shop", 2, "worked"),
                       ("helm -n NS uninstall shop --wait", 2, "worked")]),
}


@pytest.mark.parametrize("history", HISTORIES)
def test_the_next_deployment_does_the_same_in_both(folder, history):
    site = Twins(folder)
    deploy, steps = HISTORIES[history]
    site.begin(deploy)
    for command, version, result in steps:
        site.lose()
        site.check_equal_twins(f"before {command} of version {version}")
        site.check_nothing_is_undone()
        check_equal(command, site.both(command, version), result)
        site.check_equal_twins(f"after {command} of version {version}")


def test_the_pipeline_without_a_script_loses_nothing_at_the_next_apply(folder):
    site = Twins(folder)
    site.begin(CLIENT_SIDE)
    warnings = site.lose("| { kubectl create -f - || true; }").stderr  # Kubernetes may create the default ServiceAccount first
    check("lose their field managers" in warnings and "migrate had finished" in warnings, warnings)
    for version in 1, 2:
        check_equal("kubectl apply", site.both(CLIENT_SIDE, version), "worked")
        site.check_nothing_is_undone()


def test_a_repeated_script_leaves_a_later_deployment_alone(folder):
    site = Twins(folder)
    site.begin(CLIENT_SIDE)
    site.lose("--script >restore.sh && sh restore.sh")
    site.both(CLIENT_SIDE, 2)
    site.check_equal_twins("after the deployment")
    errors = site.shell("sh restore.sh", status=1).stderr
    check("configmaps/settings --namespace twin-lost exists with other data" in errors, errors)
    time.sleep(2)  # no event shows that the controllers will do nothing more
    site.check_equal_twins("after the second run")
