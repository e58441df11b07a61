"""Encryption at rest with a real API server: the tools read what it serves, and the recipe for other providers keeps the Secrets."""

import json
import re
import subprocess
import time
from pathlib import Path

import pytest

from harness import control_plane, programs
from harness.clients.gateway import b64, post
from harness.clients.metrics_page import metric
from harness.cluster import Cluster
from harness.control_plane import KUBECTL, ControlPlane
from harness.member import Member
from harness.tally import equal, expect, wait

CONFIG = Path(programs.ROOT, "tests/data/encrypted/config.yaml")
SHOP = "/api/v1/namespaces/shop"

pytestmark = [pytest.mark.own_suite("it needs Kubernetes, which takes ten minutes to build"),
              pytest.mark.skipif(not control_plane.is_built(), reason="no Kubernetes: tests/interop/build.sh kubernetes")]


def test_get_prints_what_the_api_server_serves(folder):
    cluster = Cluster(1)
    flag = f"--encryption-provider-config={CONFIG}"
    plane = ControlPlane(cluster, flag, "--etcd-prefix=/other")
    cluster.start()
    plane.start_server()
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    plane.post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
        "metadata": {"name": "widgets.example.com"},
        "spec": {"group": "example.com", "scope": "Namespaced", "names": {"kind": "Widget", "plural": "widgets"},
                 "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]}})
    wait("widgets are served", lambda: plane.exists("/apis/example.com/v1/widgets"))
    objects = {
        "namespaces/shop": ("/api/v1/namespaces", {}),
        "secrets/shop/s": (f"{SHOP}/secrets", {"stringData": {"password": "first"}}),
        "configmaps/shop/c": (f"{SHOP}/configmaps", {"data": {"a": "b"}}),
        "serviceaccounts/shop/a": (f"{SHOP}/serviceaccounts", {}),
        "limitranges/shop/l": (f"{SHOP}/limitranges", {}),
        "roles/shop/r": ("/apis/rbac.authorization.k8s.io/v1/namespaces/shop/roles", {}),
        "example.com/widgets/shop/w": ("/apis/example.com/v1/namespaces/shop/widgets",
                                       {"apiVersion": "example.com/v1", "kind": "Widget", "spec": {"size": 1}}),
    }
    member, fixtures = cluster.members[0], []
    for name, (path, body) in objects.items():
        key, served = f"/other/{name}", plane.post(path, body | {"metadata": {"name": name.rpartition("/")[2]}})
        equal(key, json.loads(programs.said(member, "get", key, "-w", "kubernetes", flag)), served)
        stored = post(member, "kv/range", {"key": b64(key.encode())})["kvs"][0]["value"]
        fixtures.append(json.dumps({"key": key, "stored": stored, "served": served}))
    Path(folder, "objects.json").write_text("[\n" + ",\n".join(fixtures) + "\n]\n")
    everything = programs.ctl(member, "get", "/other/", "--prefix", "-w", "kubernetes", flag)
    equal("every value is decoded", (everything.status, everything.errors), (0, ""))


def run_recipe(plane, past, member, backups, moment):
    page = Path(programs.ROOT, "docs/reference/encrypted-objects.md").read_text()
    recipe = re.findall(r"```sh skip\n(.*?)```", page, re.DOTALL)[-1]
    script = f"""
        past() {{ {KUBECTL} --kubeconfig={past.path("kubeconfig")} "$@"; }}
        kubectl() {{ {KUBECTL} --kubeconfig={plane.path("kubeconfig")} "$@"; }}
        kedgectl() {{ {programs.KEDGECTL} --endpoints={member.endpoint} "$@"; }}
    """ + re.sub(r"/backups --at \S+", f"{backups} --at {moment}", recipe) + ". ./restore.sh"
    done = subprocess.run(["bash", "-c", script], capture_output=True, text=True, check=False, cwd=plane.folder,
                          env=programs.environment())
    print(done.stdout, done.stderr)
    expect("undelete names the Secret", "/registry/secrets/shop/password exists again" in done.stderr, done.stderr)


def test_the_recipe_for_secretbox_outlasts_the_garbage_collector(folder):
    backups, config = Path(folder, "backups"), Path(folder, "enc.json")
    backups.mkdir()
    config.write_text(json.dumps({"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration", "resources": [
        {"resources": ["secrets"], "providers": [{"secretbox": {"keys": [{"name": "key1", "secret": b64(b"k" * 32)}]}}]}]}))
    flag = f"--encryption-provider-config={config}"
    cluster = Cluster(1, f"--backup-dir={backups}", "--backup-log=1s")
    member, plane = cluster.members[0], ControlPlane(cluster, flag)
    cluster.start()
    wait("the first backup", lambda: metric(member, "kedge_backup_successes_total") == 1)
    plane.start()
    plane.post("/api/v1/namespaces", {"metadata": {"name": "shop", "labels": {"team": "a"}}})
    owner = plane.post(f"{SHOP}/configmaps", {"metadata": {"name": "owner"}})["metadata"]
    owned = {"ownerReferences": [{"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": owner["uid"], "controller": True}]}
    secret = plane.post(f"{SHOP}/secrets", {"metadata": {"name": "password"} | owned, "stringData": {"password": "first"}})
    second = int(time.time()) + 1
    wait("the archive has the Secret", lambda: metric(member, "kedge_backup_log_timestamp_seconds") > second + 1, 120)
    moment = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(second))
    plane.delete(SHOP)

    opened = Member(program=programs.KEDGEUTL)
    opened.launch("open", str(backups), f"--at={moment}", f"--listen={opened.endpoint}")
    wait("the backup is open", lambda: "until Ctrl-C" in opened.output())
    past = ControlPlane(Cluster(members=[opened]), flag).start_server()
    wait("the namespace is gone", lambda: not plane.exists(SHOP), 120)
    run_recipe(plane, past, member, backups, moment)
    past.stop()
    opened.process.may_exit(0)
    opened.stop()

    # The garbage collector sees this Secret after the restored one. Twice, so that it has also finished with that one.
    for _ in range(2):
        plane.post(f"{SHOP}/secrets", {"metadata": {"name": "garbage"} | owned})
        wait("a Secret of the old owner is collected", lambda: not plane.exists(f"{SHOP}/secrets/garbage"), 120)
    restored, owner = plane.get(f"{SHOP}/secrets/password"), plane.get(f"{SHOP}/configmaps/owner")["metadata"]
    equal("the data and the Namespace's label", (restored["data"], plane.get(SHOP)["metadata"]["labels"]["team"]), (secret["data"], "a"))
    expect("the Secret came before its owner", int(restored["metadata"]["resourceVersion"]) < int(owner["resourceVersion"]))
