"""A namespace is deleted by mistake, and comes back while the control plane runs: from a second API server on `kedgeutl open`,
and through `kedgectl undelete --namespace`. Every stored object must also decode to what the API server responds."""

import datetime
import os
import subprocess
import time

import pytest
from harness import control_plane, programs
from harness.cluster import Cluster
from harness.control_plane import KUBECTL, ControlPlane, Refused, name
from harness.clients.metrics_page import metric
from harness.member import Member
from harness.subjects.stored_objects import documents
from harness.tally import equal, expect, wait
from harness.writer import Writer

SHOP = "/api/v1/namespaces/shop"
KINDS = {"configmaps": 20, "secrets": 20, "services": 10}
APPS, WIDGETS = "/apis/apps/v1/namespaces/shop", "/apis/example.com/v1/namespaces/shop/widgets"
TENANTS = "/apis/example.com/v1/tenants"

pytestmark = [pytest.mark.own_suite("it needs Kubernetes, which takes ten minutes to build"),
              pytest.mark.skipif(not control_plane.is_built(), reason="no Kubernetes: tests/interop/build.sh kubernetes")]


def make(plane):
    plane.post("/api/v1/namespaces", {"metadata": {"name": "shop"}})
    for i in range(20):
        plane.post(f"{SHOP}/configmaps", {"metadata": {"name": f"map-{i}", "labels": {"of": "shop"}}, "data": {"n": str(i)}})
        plane.post(f"{SHOP}/secrets", {"metadata": {"name": f"secret-{i}", "labels": {"of": "shop"}}, "stringData": {"n": str(i)}})
    for i in range(10):
        plane.post(f"{SHOP}/services", {"metadata": {"name": f"service-{i}", "labels": {"of": "shop"}},
                                        "spec": {"ports": [{"port": 80 + i}], "selector": {"app": str(i)}}})


def content(plane):
    """What people have written into the objects, by kind and name."""
    return {(kind, name(o)): o.get("data", {}) or o.get("spec", {})
            for kind in KINDS for o in plane.get(f"{SHOP}/{kind}?labelSelector=of=shop")["items"]}


def is_gone(plane):
    try:
        plane.once("GET", SHOP)
        return False
    except Refused as refused:
        return refused.status == 404


def kubectl(plane, command):
    return f"{KUBECTL} --kubeconfig={plane.path('kubeconfig')} {command}"


def bring_back(plane, place, moment):
    """Through a second API server, as in docs/reference/encrypted-objects.md."""
    opened = Member(program=programs.KEDGEUTL)
    opened.launch("open", place, f"--at={moment}", f"--listen={opened.endpoint}")
    past = ControlPlane(Cluster(members=[opened]))
    wait("the past is on a port", lambda: "until Ctrl-C" in opened.output())
    past.start_server()
    plane.post("/api/v1/namespaces", {"metadata": {"name": "shop"}})
    objects = kubectl(past, f"-n shop get {','.join(KINDS)} -l of=shop -o yaml")
    done = subprocess.run(f"{objects} | {kubectl(plane, 'create -f -')}", shell=True, capture_output=True, text=True, check=False)
    equal("created again", (done.returncode, done.stdout.count(" created")), (0, 50))
    past.stop()
    opened.process.may_exit(0)
    opened.stop()


def define(plane, kind, scope):
    plural = f"{kind.lower()}s"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    plane.post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
        "metadata": {"name": f"{plural}.example.com"},
        "spec": {"group": "example.com", "scope": scope, "names": {"kind": kind, "plural": plural},
                 "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]}})
    wait(f"{plural} are served", lambda: plane.exists(f"/apis/example.com/v1/{plural}"))


def owned(name, owner, controller=False):
    reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": owner["metadata"]["name"],
                 "uid": owner["metadata"]["uid"], "controller": controller}
    return {"metadata": {"name": name, "labels": {"of": "shop"}, "ownerReferences": [reference]}, "data": {"n": name}}


def make_workloads(plane):
    """Objects with controllers, owners and dependencies, and custom resources."""
    define(plane, "Widget", "Namespaced")
    define(plane, "Tenant", "Cluster")
    custom = {"apiVersion": "example.com/v1", "spec": {"sizes": [1, 2.5], "text": "\u00e9\x1b"}}
    tenant = plane.post(TENANTS, custom | {"kind": "Tenant", "metadata": {"name": "tenant"}})
    plane.post(WIDGETS, custom | {"kind": "Widget", "metadata": {"name": "widget"}})
    plane.post(f"{SHOP}/serviceaccounts", {"metadata": {"name": "web"}})
    pod = {"serviceAccountName": "web", "hostUsers": True, "containers": [{
        "name": "web", "image": "shop:1", "resources": {"limits": {"cpu": "500m"}}, "readinessProbe": {"tcpSocket": {"port": 80}}}]}
    plane.post(f"{SHOP}/pods", {"metadata": {"name": "bare"}, "spec": pod})
    labels = {"app": "web"}
    web = plane.post(f"{APPS}/deployments", {"metadata": {"name": "web"}, "spec": {
        "replicas": 2, "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}})
    plane.post(f"{SHOP}/configmaps", owned("of-web", web))
    plane.post(f"{SHOP}/configmaps", owned("of-tenant", tenant, controller=True))
    wait("the Deployment has its Pods", lambda: len(plane.get(f"{SHOP}/pods")["items"]) == 3)
    return web


def workloads(plane):
    paths = (f"{APPS}/deployments/web", f"{WIDGETS}/widget", f"{SHOP}/pods/bare", f"{SHOP}/configmaps/of-tenant")
    return [(o.get("spec"), o["metadata"].get("ownerReferences")) for o in map(plane.get, paths)]


def resource_paths(plane):
    """The path of each API group's preferred version, and the resource, for each kind."""
    versions = ["v1"] + [group["preferredVersion"]["groupVersion"] for group in plane.get("/apis")["groups"]]
    prefixes = {version: "/api/v1" if version == "v1" else f"/apis/{version}" for version in versions}
    return {(version.rpartition("/")[0], r["kind"]): (prefix, r["name"])
            for version, prefix in prefixes.items() for r in plane.get(prefix)["resources"] if "/" not in r["name"]}


def compare_once(plane, member):
    """Returns the kinds of the objects that did not change during the comparison."""
    result = programs.ctl(member, "get", "/registry/", "--prefix", "-w", "kubernetes")
    equal("every stored value is decoded", (result.status, result.errors), (0, ""))
    paths, compared, converted = resource_paths(plane), [], []
    for stored in documents(result.out):
        meta, kind = stored["metadata"], stored["kind"]
        if kind == "RangeAllocation" or "name" not in meta:  # the API server's own records, which it does not serve
            continue
        prefix, resource = paths[stored["apiVersion"].rpartition("/")[0], kind]
        path = "/".join([prefix, *(["namespaces", meta["namespace"]] if "namespace" in meta else []), resource, meta["name"]])
        served = plane.get(path) if plane.exists(path) else None
        if served is None or served["metadata"]["resourceVersion"] != meta["resourceVersion"]:
            newer = served is None or int(served["metadata"]["resourceVersion"]) > int(meta["resourceVersion"])
            expect(f"{path} has changed since", newer)
        elif served["apiVersion"] != stored["apiVersion"]:  # stored in a version that is not served
            equal(f"the metadata of {path}", meta, served["metadata"])
            converted.append(kind)
        else:
            equal(path, stored, served)
            compared.append(kind)
    print(f"{len(compared)} objects of {len(set(compared))} kinds are equal; converted: {sorted(set(converted))}")
    return set(compared + converted)


def compare_with_api_server(plane, member):
    """The controllers may still be updating the status of an object, so this repeats until each kind has been compared."""
    wanted = {"Pod", "Deployment", "Secret", "Service", "ClusterRole", "Widget", "Tenant", "APIService", "CustomResourceDefinition"}
    wait("every kind has been compared", lambda: wanted.difference_update(compare_once(plane, member)) or not wanted, 120)


def lose_and_undelete(plane, member, old_owner, *source):
    before = content(plane), workloads(plane)
    plane.delete(SHOP)
    wait("the namespace is gone", lambda: is_gone(plane), 120)
    if source:
        gone = time.time()
        wait("the archive has the deletion", lambda: metric(member, "kedge_backup_log_timestamp_seconds") >= gone)
    undelete = f"{programs.KEDGECTL} --endpoints={member.endpoint} undelete --namespace shop {' '.join(source)}"
    done = subprocess.run(["bash", "-c", f"{undelete} | {kubectl(plane, 'create -f -')}; exit ${{PIPESTATUS[0]}}"],
                          capture_output=True, text=True, check=False, env=programs.environment())
    equal(f"the exit status of undelete: {done.stderr}", done.returncode, 0)
    # Controllers give a new namespace some objects at once, such as its default ServiceAccount.
    equal("what kubectl refuses", [line for line in done.stderr.splitlines() if "rror" in line and "(AlreadyExists)" not in line], [])

    # The garbage collector sees this object after the restored ones. Twice, so that it has also finished with those.
    for _ in range(2):
        plane.post(f"{SHOP}/configmaps", owned("garbage", old_owner))
        wait("an object of the old Deployment is collected", lambda: not plane.exists(f"{SHOP}/configmaps/garbage"), 120)
    equal("the objects are as they were", (content(plane), workloads(plane)), before)
    wait("the Deployment has its Pods again", lambda: len(plane.get(f"{SHOP}/pods")["items"]) == 3)
    equal("ReplicaSets", len(plane.get(f"{APPS}/replicasets")["items"]), 1)


def test_a_deleted_namespace_comes_back(folder, stack):
    place = os.path.join(folder, "backups")
    os.mkdir(place)
    cluster = Cluster(1, f"--backup-dir={place}", "--backup-log=1s")
    plane = ControlPlane(cluster)
    cluster.start()
    wait("a backup for the log to follow", lambda: metric(cluster.members[0], "kedge_backup_successes_total") == 1)
    plane.start()
    plane.post("/api/v1/namespaces/default/configmaps", {"metadata": {"name": "life"}})
    life = stack.enter_context(Writer(lambda n: plane.patch("/api/v1/namespaces/default/configmaps/life", {"data": {"n": str(n)}})))
    make(plane)
    before = content(plane)
    equal("objects", len(before), 50)
    time.sleep(1)
    moment = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")
    time.sleep(1)
    plane.delete(SHOP)
    wait("the namespace is gone", lambda: is_gone(plane), 60)
    wait("the log has that moment", lambda: metric(cluster.members[0], "kedge_backup_log_timestamp_seconds") >= time.time() - 2)
    so_far = len(life.acknowledged)
    bring_back(plane, place, moment)
    equal("they are as they were", content(plane), before)
    life.stop()
    expect("the real one went on", len(life.acknowledged) > so_far, len(life.acknowledged))
    member, web = cluster.members[0], make_workloads(plane)
    compare_with_api_server(plane, member)
    lose_and_undelete(plane, member, web)
    web = plane.get(f"{APPS}/deployments/web")
    plane.patch(f"{SHOP}/configmaps/of-web", owned("of-web", web))
    lose_and_undelete(plane, member, web, f"--from={place}")
