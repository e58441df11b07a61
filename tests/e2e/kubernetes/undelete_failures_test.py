"""undelete beside objects that a real API server refuses, and with objects that an old one has stored.

OLD_KUBERNETES is a directory with kube-apiserver 1.17."""

import json
import os
import re

import pytest

from harness import control_plane
from harness.ports import free_port
from harness.subjects.kubernetes_site import CLAIM, ONCE, UNDELETE, Site, define_databases, thing, workload
from harness.tally import check, check_equal, wait

pytestmark = [pytest.mark.own_suite("it needs Kubernetes, which takes ten minutes to build"),
              pytest.mark.skipif(not control_plane.is_built(), reason="no Kubernetes: tests/interop/build.sh kubernetes")]

OLD = os.environ.get("OLD_KUBERNETES")
ADMISSION = "admissionregistration.k8s.io/v1"
DEFINITION = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"


def names(site, kinds):
    return set(site.shell(f"kubectl -n shop get {kinds} -o name").stdout.split())


def refuse(site, *refused):
    """A policy refuses these names, and a webhook that is down refuses every Ingress."""
    rule = {"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["CREATE"], "resources": ["*"]}
    hook = {"name": "down.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None", "timeoutSeconds": 1,
            "clientConfig": {"url": f"https://127.0.0.1:{free_port()}"}, "rules": [rule | {"resources": ["ingresses"]}]}
    site.create("default", thing(ADMISSION, "ValidatingWebhookConfiguration", "rule", webhooks=[hook]),
                thing(ADMISSION, "ValidatingAdmissionPolicy", "rule", spec={
                    "matchConstraints": {"resourceRules": [rule]},
                    "validations": [{"expression": f"!(object.metadata.name in {json.dumps(refused)})"}]}),
                thing(ADMISSION, "ValidatingAdmissionPolicyBinding", "rule", spec={"policyName": "rule", "validationActions": ["Deny"]}))
    wait("the policy", lambda: is_refused(site, refused[0]))


def is_refused(site, name):
    return "denied" in site.shell(f"kubectl create configmap {name} --dry-run=server 2>&1 || true").stdout


def relent(site, name):
    site.shell("kubectl delete validatingwebhookconfiguration/rule validatingadmissionpolicybinding/rule")
    wait("the end of the policy", lambda: not is_refused(site, name))


def remaining(errors):
    return dict(re.findall(r"^  (\S+) --namespace shop (.*)", errors.split("these objects remain")[1], re.MULTILINE))


def test_everything_else_returns_and_a_second_run_finishes(folder):
    site = Site(folder)
    define_databases(site)
    backend = {"service": {"name": "web", "port": {"number": 80}}}
    objects = [thing("v1", "Namespace", "shop"), thing("v1", "ServiceAccount", "bad-account"), thing("v1", "ServiceAccount", "plain"),
               thing("v1", "ConfigMap", "bad-settings"), thing("v1", "Secret", "password", stringData={"p": "old"}),
               thing("networking.k8s.io/v1", "Ingress", "web", spec={"defaultBackend": backend}), workload("Deployment", "bad-worker"),
               workload("Deployment", "web", pod={"volumes": [{"name": "v", "configMap": {"name": "bad-settings"}}]}),
               thing("example.com/v1", "Database", "pg"), thing("v1", "ResourceQuota", "limit", spec={"hard": {"secrets": "9"}})]
    site.shell("kubectl -n shop apply -f -", "\n".join(map(json.dumps, objects)))
    wait("the default ServiceAccount", lambda: "serviceaccount/default" in names(site, "sa"))
    kinds = "sa,cm,secrets,ing,deploy,databases,quota"
    applied = f"kubectl -n shop get {kinds} -o 'jsonpath={{..annotations.kubectl\\.kubernetes\\.io/last-applied-configuration}}'"
    before, annotations = names(site, kinds), site.shell(applied).stdout
    site.shell(f"kubectl delete namespace shop; {UNDELETE} --namespace shop --script >restore.sh")
    refuse(site, "bad-account", "bad-settings", "bad-worker")
    for _ in range(2):
        check_equal("what the script lists", remaining(site.shell("sh restore.sh", status=1).stderr), dict.fromkeys(
            ["serviceaccounts/bad-account", "configmaps/bad-settings", "ingresses.networking.k8s.io/web", "deployments.apps/bad-worker"],
            "was not created"))
        check_equal("what is missing", before - names(site, kinds),
                    {"serviceaccount/bad-account", "configmap/bad-settings", "ingress.networking.k8s.io/web", "deployment.apps/bad-worker"})
    relent(site, "bad-account")
    site.shell("sh restore.sh")
    check_equal("the objects and what was applied", (names(site, kinds), site.shell(applied).stdout), (before, annotations))
    check("kedge-undelete" not in site.shell(f"kubectl -n shop get {kinds} --show-managed-fields -o json").stdout, "a trace remains")


def test_nothing_generates_a_refused_secret_or_claim_anew(folder):
    site = Site(folder)
    define_databases(site)
    site.create("shop", thing("v1", "Namespace", "shop"), thing("example.com/v1", "Database", "pg"), workload("Deployment", "web"),
                workload("StatefulSet", "my-db", replicas=1, volumeClaimTemplates=[{"metadata": {"name": "data"}, "spec": CLAIM}]))
    uid = site.plane.get("/apis/example.com/v1/namespaces/shop/databases/pg")["metadata"]["uid"]
    owner = {"apiVersion": "example.com/v1", "kind": "Database", "name": "pg", "uid": uid}
    site.create("shop", thing("v1", "Secret", "password", {"ownerReferences": [owner]}))
    wait("the claim", lambda: names(site, "pvc"))
    site.shell(f"kubectl delete namespace shop; {UNDELETE} --namespace shop --script >restore.sh")
    refuse(site, "password", "data-my-db-0")
    waiting = [name for name, why in remaining(site.shell("sh restore.sh", status=1).stderr).items() if "waits" in why]
    check_equal("what waits, and what runs", (waiting, names(site, "sts,deploy,databases")),
                (["statefulsets.apps/my-db", "databases.example.com/pg"], {"deployment.apps/web"}))
    relent(site, "password")
    site.shell("sh restore.sh")
    check_equal("the Secret's owner", site.items("shop", "secrets")[0]["metadata"]["ownerReferences"][0]["uid"],
                site.plane.get("/apis/example.com/v1/namespaces/shop/databases/pg")["metadata"]["uid"])


def test_an_interrupted_script_leaves_later_changes_and_namesakes_alone(folder):
    def apply(how, **labels):
        service = thing("v1", "Service", how, {"labels": labels}, spec={"ports": [{"port": 80}]})
        site.shell(f"kubectl -n shop apply --server-side={how == 'server'} -f -", json.dumps(service))

    site = Site(folder)
    site.shell("kubectl create namespace shop; kubectl -n shop create role view --verb=get --resource=pods\n"
               "kubectl -n shop create role 'view all' --verb=get --resource=pods")
    for how in "client", "server":
        apply(how, a="1")
    site.shell(f"kubectl delete namespace shop; {UNDELETE} --namespace shop --script >restore.sh\n"
               "kubectl create namespace shop; kubectl -n shop create role view --verb=list --resource=pods --field-manager=theirs")
    site.shell("""{ echo 'kubectl() { [ $1 != patch ] || kill -9 $$; [ $1 = patch ] || command kubectl "$@"; }'; cat restore.sh; } >cut.sh
               ! sh cut.sh""")
    for how in "client", "server":
        apply(how, a="1", later="1")
    site.shell("sh restore.sh")
    for how in "client", "server":
        apply(how, a="2")
    check_equal("the labels", [service["metadata"]["labels"] for service in site.items("shop", "services")], [{"a": "2"}] * 2)
    roles = site.items("shop", "roles", "apis/rbac.authorization.k8s.io/v1")
    check_equal("the managers", [[m["manager"] for m in role["metadata"]["managedFields"]] for role in roles], [["theirs"], ["kubectl-create"]])


def test_a_crd_has_dropped_a_field_and_a_version(folder):
    def version(name, served, *fields):
        spec = {"type": "object", "properties": {field: {"type": "integer"} for field in fields}}
        return {"name": name, "served": served, "storage": served, "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}}

    site = Site(folder)
    site.create("default", thing("apiextensions.k8s.io/v1", "CustomResourceDefinition", "apps.example.com", spec={
        "group": "example.com", "scope": "Namespaced", "names": {"kind": "App", "plural": "apps"}, "versions": [version("v1", True, "a", "b")]}))
    site.shell("kubectl wait --for=condition=Established crd/apps.example.com")
    site.create("default", thing("example.com/v1", "App", "old", spec={"a": 1, "b": 2}))
    site.plane.patch(f"{DEFINITION}/apps.example.com", {"spec": {"versions": [version("v1", False, "a"), version("v2", True, "a")]}})
    path = "/apis/example.com/v2/namespaces/default/apps/old"
    wait("the new version", lambda: site.plane.exists(path))
    site.plane.delete(path)
    site.shell(f"{UNDELETE} --resource apps.example.com/old --script | sh")
    check_equal("the object", site.plane.get(path)["spec"], {"a": 1})


class OldSite(Site):
    def start(self):
        current, control_plane.APISERVER = control_plane.APISERVER, f"{OLD}/kube-apiserver"
        flags = self.plane.flags
        self.plane.flags += ("--insecure-port=0",)
        try:
            self.plane.start_server()
        finally:
            control_plane.APISERVER, self.plane.flags = current, flags


def old_objects():
    """By the path of each one's collection."""
    backend, job = {"serviceName": "web", "servicePort": 80}, {"template": {"spec": ONCE}}
    rules = [{"host": "example.com", "http": {"paths": [{"path": "/", "backend": backend | {"servicePort": "http"}}]}}]
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    return {
        "secrets": thing("v1", "Secret", "web", stringData={"password": "old"}),
        "configmaps": thing("v1", "ConfigMap", "web", data={"a": "b"}),
        "serviceaccounts": thing("v1", "ServiceAccount", "web"),
        "services": thing("v1", "Service", "web", spec={"ports": [{"port": 80}], "selector": {"app": "web"}}),
        "persistentvolumeclaims": thing("v1", "PersistentVolumeClaim", "web", spec=CLAIM),
        "deployments": workload("Deployment", "web"), "statefulsets": workload("StatefulSet", "web", serviceName="web"),
        "roles": thing("rbac.authorization.k8s.io/v1", "Role", "web", rules=[{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}]),
        "networkpolicies": thing("networking.k8s.io/v1", "NetworkPolicy", "web", spec={"podSelector": {}}),
        "ingresses": thing("networking.k8s.io/v1beta1", "Ingress", "web", spec={"backend": backend, "rules": rules}),
        "cronjobs": thing("batch/v1beta1", "CronJob", "web", spec={"schedule": "0 0 29 2 *", "jobTemplate": {"spec": job}}),
        "poddisruptionbudgets": thing("policy/v1beta1", "PodDisruptionBudget", "web", spec={"minAvailable": 1, "selector": {"matchLabels": {"a": "b"}}}),
        "horizontalpodautoscalers": thing("autoscaling/v1", "HorizontalPodAutoscaler", "web", spec={"maxReplicas": 3, "scaleTargetRef": target}),
        "widgets": thing("example.com/v1", "Widget", "web", spec={"size": 1, "more": {"a": 1}}, extra=1),
    }


@pytest.mark.skipif(not OLD, reason="OLD_KUBERNETES is not set: tests/suites undelete")
def test_the_objects_of_an_old_api_server_come_back_under_a_new_one(folder):
    site = OldSite(folder)
    schema = {"type": "object", "properties": {"spec": {"type": "object", "properties": {"size": {"type": "integer"}}}}}
    site.plane.post("/api/v1/namespaces", thing("v1", "Namespace", "shop"))
    site.plane.post(DEFINITION.replace("v1", "v1beta1"), thing("apiextensions.k8s.io/v1beta1", "CustomResourceDefinition", "widgets.example.com", spec={
        "group": "example.com", "version": "v1", "scope": "Namespaced", "names": {"kind": "Widget", "plural": "widgets"},
        "validation": {"openAPIV3Schema": schema}}))
    wait("the CRD", lambda: site.plane.exists("/apis/example.com/v1/widgets"))
    for resource, o in old_objects().items():
        site.plane.post(f"/{'apis' if '/' in o['apiVersion'] else 'api'}/{o['apiVersion']}/namespaces/shop/{resource}", o)
    site.plane.stop()
    site.plane.start_server()

    def contents():
        listing = site.shell(f"kubectl -n shop get {','.join(old_objects())} -o json").stdout
        return {o["kind"]: {name: value for name, value in o.items() if name not in ("metadata", "status")} for o in json.loads(listing)["items"]}

    before = contents()
    check_equal("the objects under the new API server", len(before), len(old_objects()))
    revision = json.loads(site.shell("kedgectl get k -w json").stdout)["header"]["revision"]
    check_equal("what get cannot read", site.shell("kedgectl get /registry/ --prefix -w kubernetes --encryption-provider-config enc.yaml").stderr, "")
    site.shell("kubectl patch pvc/web -n shop -p '{\"metadata\":{\"finalizers\":null}}'; kubectl delete crd/widgets.example.com\n"
               f"kubectl -n shop delete {','.join(old_objects()).removesuffix(',widgets')} web\n"
               f"{UNDELETE} --namespace shop --revision {revision} --script | sh")
    after = contents()
    for kind, wanted in before.items():
        check_equal(kind, after.get(kind), wanted)
