"""The commands of docs/guides/deleted-objects.md, against a real API server with encrypted Secrets and its controllers."""

import json
import os
import pathlib
import re
import time

import pytest

from harness import control_plane
from harness.clients.metrics_page import metric
from harness.subjects import archive
from harness.subjects.kubernetes_site import CLAIM, ONCE, POD, Site, define_databases, thing, workload
from harness.tally import check, check_equal, wait

pytestmark = [pytest.mark.own_suite("it needs Kubernetes, which takes ten minutes to build"),
              pytest.mark.skipif(not control_plane.is_built(), reason="no Kubernetes: tests/interop/build.sh kubernetes")]

GUIDE = pathlib.Path(__file__).parents[3] / "docs/guides/deleted-objects.md"
FROM_HISTORY, FROM_BACKUP, RUN, SELECT = re.findall(r"```sh skip\n(.*?)```", GUIDE.read_text(), re.DOTALL)[:4]
KINDS = "secrets,cm,pvc,sa,svc,ep,roles,rolebindings,quota,sts,controllerrevisions,deploy,rs,cronjobs,jobs,databases"
RBAC = "rbac.authorization.k8s.io"


class Shop(Site):
    def state(self, namespace):
        items = json.loads(self.shell(f"kubectl -n {namespace} get {KINDS} -o json").stdout)["items"]
        return {f"{o['kind']}/{o['metadata']['name']}": essence(o) for o in items}

    def pods(self, namespace):
        return sorted(pod["metadata"]["name"].split("-")[0] for pod in self.items(namespace, "pods"))

    def is_bound(self, namespace):
        return [claim["status"]["phase"] for claim in self.items(namespace, "persistentvolumeclaims")] == ["Bound"] * 3


def essence(o):
    """What must be equal after a restore. A Job's selector has its UID."""
    meta = o["metadata"]
    if o.get("type") == "kubernetes.io/service-account-token":
        return sorted(o.get("data", {}))
    kept = {name: value for name, value in o.items() if name not in ("metadata", "status")}
    kept |= {"labels": meta.get("labels"), "owners": [(r["name"], r.get("controller")) for r in meta.get("ownerReferences", [])]}
    return json.dumps(kept, sort_keys=True).replace(meta["uid"], "UID")


def fill(site, ns):
    volume = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "persistentVolumeReclaimPolicy": "Retain"}
    # The spare volumes would take a claim that has forgotten its own.
    site.create(ns, thing("v1", "Namespace", ns), thing("example.com/v1", "Database", "pg", spec={"size": 1}),
                *(thing("v1", "PersistentVolume", f"{ns}-{i}", spec=volume | {"hostPath": {"path": f"/{ns}/{i}"}}) for i in range(6)))
    wait("the default ServiceAccount", lambda: site.items(ns, "serviceaccounts"), 120)
    site.plane.patch(f"/api/v1/namespaces/{ns}/serviceaccounts/default", {"imagePullSecrets": [{"name": "pull"}]})
    pg = site.plane.patch(f"/apis/example.com/v1/namespaces/{ns}/databases/pg/status", {"status": {"ready": True}})
    owned = {"ownerReferences": [
        {"apiVersion": "example.com/v1", "kind": "Database", "name": "pg", "uid": pg["metadata"]["uid"], "controller": True}]}
    job, ports = {"template": {"spec": ONCE}}, [{"port": 80}]
    site.create(
        ns, thing("v1", "Secret", "password", owned, stringData={"password": os.urandom(8).hex()}),
        thing("v1", "PersistentVolumeClaim", "pg", owned, spec=CLAIM),
        thing("v1", "Secret", "pull", type="kubernetes.io/dockerconfigjson", stringData={".dockerconfigjson": "{}"}),
        thing("v1", "Secret", "token", {"annotations": {"kubernetes.io/service-account.name": "default"}},
              type="kubernetes.io/service-account-token"),
        thing("v1", "ConfigMap", "large", data={"text": "x" * 300_000, "shell": "'\"$HOME `date` \\n\nEND\n\u00e9\u0141"}),
        workload("StatefulSet", "db", serviceName="db", podManagementPolicy="Parallel",
                 volumeClaimTemplates=[{"metadata": {"name": "data"}, "spec": CLAIM}]),
        workload("Deployment", "web"), thing("v1", "Pod", "import", spec=ONCE), thing("v1", "Pod", "bare", spec=POD),
        thing("batch/v1", "Job", "finished", spec=job), thing("batch/v1", "Job", "unfinished", spec=job),
        thing("batch/v1", "CronJob", "leap", spec={"schedule": "0 0 29 2 *", "jobTemplate": {"spec": job}}),
        thing("v1", "Service", "db", spec={"clusterIP": "None", "ports": ports, "selector": {"app": "db"}}),
        thing("v1", "Service", "web", spec={"type": "NodePort", "ports": ports, "selector": {"app": "web"}}),
        thing("v1", "Service", "outside", spec={"ports": ports}),
        thing("v1", "Endpoints", "outside", subsets=[{"addresses": [{"ip": "192.0.2.1"}], "ports": ports}]),
        thing(f"{RBAC}/v1", "Role", "reader", rules=[{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}]),
        thing(f"{RBAC}/v1", "RoleBinding", "reader", roleRef={"apiGroup": RBAC, "kind": "Role", "name": "reader"},
              subjects=[{"kind": "ServiceAccount", "name": "default", "namespace": ns}]),
        thing("v1", "ResourceQuota", "limit", spec={"hard": {"secrets": "10"}}))
    wait("all Pods and volumes", lambda: len(site.pods(ns)) == 8 and site.is_bound(ns), 120)
    for name in (pod["metadata"]["name"] for pod in site.items(ns, "pods")):
        if name.startswith(("import", "finished")):
            site.plane.patch(f"/api/v1/namespaces/{ns}/pods/{name}/status", {"status": {"phase": "Succeeded"}})
    site.shell(f"kubectl -n {ns} wait --for=condition=Complete job/finished")
    return site.state(ns)


def check_restored(site, ns, before):
    after = site.state(ns)
    check_equal(f"the objects of {ns}", sorted(after), sorted(before))
    for name, value in before.items():
        check_equal(f"{name} in {ns}", after[name], value)
    check(site.is_bound(ns), site.items(ns, "persistentvolumeclaims"))
    check_equal("the Pods", site.pods(ns), ["bare", "db", "db", "unfinished", "web", "web"])
    check_equal("their pull secrets", [pod["spec"].get("imagePullSecrets") for pod in site.items(ns, "pods")], [[{"name": "pull"}]] * 6)


def test_deleted_objects_come_back_whole(folder):
    site = Shop(folder)
    define_databases(site)
    before = {ns: fill(site, ns) for ns in ("shop", "depot")}
    moment = archive.next_second()
    site.shell("kubectl delete namespace shop depot --wait=false")
    warnings = site.shell(FROM_HISTORY + "sh restore.sh\n" + RUN).stderr  # while the namespace terminates, and then once more
    for resume in re.findall(r"has a Pod that still exists.*\n(.*)", warnings):
        site.shell(resume)
    site.shell("kubectl wait --for=delete namespace/depot --timeout=2m")
    gone = time.time()
    wait("the archive has the deletion", lambda: metric(site.member, "kedge_backup_log_timestamp_seconds") >= gone)
    commands = re.sub(r"--from \S+ --identity \S+", f"--from {site.backups} --at {moment}", FROM_BACKUP) + RUN
    warnings = site.shell(commands.replace(" shop ", " depot ")).stderr
    print(warnings)
    check_equal("the warnings", sorted(re.findall(r"^Warning: /registry/\S+/(\S+)", warnings, re.MULTILINE)), ["pg", "token", "unfinished"])
    site.shell(re.search(r"^  (kubectl patch jobs.*)", warnings, re.MULTILINE)[1])
    time.sleep(60)  # no event shows that the controllers will do nothing more
    for ns, objects in before.items():
        check_restored(site, ns, objects)
    again = site.shell(FROM_HISTORY + RUN).stderr
    check(again.startswith("Printed 0 objects"), again)

    definition = "kubectl get crd/databases.example.com -o 'jsonpath={.spec}'"
    spec = site.shell(definition).stdout
    site.shell("kubectl delete crd/databases.example.com")
    for ns in before:
        site.shell(f"kubectl -n {ns} wait --for=delete secret/password pvc/pg --timeout=2m")
    site.shell("kubectl -n shop delete deployment/web --cascade=foreground")
    print(site.shell(SELECT).stderr)
    check_equal("the CRD", site.shell(definition).stdout, spec)
    wait("the Pods and volumes are back", lambda: all(site.is_bound(ns) and len(site.pods(ns)) == 6 for ns in before), 120)
    for ns, objects in before.items():
        check_restored(site, ns, objects)


def test_a_late_script_holds_back_what_uses_other_data(folder):
    site = Shop(folder)
    site.create("default", thing("v1", "ConfigMap", "parent"))
    uid = site.plane.get("/api/v1/namespaces/default/configmaps/parent")["metadata"]["uid"]
    owned = {"ownerReferences": [{"apiVersion": "v1", "kind": "ConfigMap", "name": "parent", "uid": uid}]}
    site.create("default", thing("v1", "Secret", "theirs", owned, stringData={"p": "old"}), thing("v1", "Secret", "ours", owned),
                workload("Deployment", "web", pod={"imagePullSecrets": [{"name": "theirs"}]}) | {"metadata": {"name": "web"} | owned})
    write = "kedgectl undelete --resource cm/parent --encryption-provider-config enc.yaml --script >restore.sh\n"
    site.shell("kubectl delete cm/parent --cascade=foreground; kubectl wait --for=delete secret/theirs secret/ours deploy/web\n" + write)
    stopped = site.shell("kubectl create secret generic theirs --from-literal p=new; ! sh restore.sh 2>&1").stdout
    check("secrets/theirs --namespace default exists with other data" in stopped, stopped)
    check_equal("the workloads", site.items("default", "deployments", "apis/apps/v1"), [])
    site.shell(write + RUN)
    secrets = [s["metadata"] for s in site.items("default", "secrets")]
    check_equal("the owned Secrets", [(s["name"], s.get("annotations")) for s in secrets if "ownerReferences" in s], [("ours", None)])
