#!/usr/bin/python3
# Only in make prove: it needs Kubernetes, which takes ten minutes to build.
"""A namespace was deleted by mistake: an API server on `kedgeutl open` gives its objects back, while the real one goes on."""

import datetime
import os
import subprocess
import tempfile
import threading
import time
import types

import control_plane
import programs
import tally
from cluster import Cluster
from control_plane import KUBECTL, ControlPlane, Refused, name
from metrics_page import metric
from ports import free_port
from tally import equal, expect, wait

SHOP = "/api/v1/namespaces/shop"
KINDS = {"configmaps": 20, "secrets": 20, "services": 10}

if not control_plane.is_built() or not programs.is_there(KUBECTL):
    tally.skip_all("no kube-apiserver or kubectl: tests/interop/build.sh kubernetes")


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


class Life:
    """Somebody who writes into the real one all the while."""

    def __init__(self, plane):
        self.plane, self.over, self.count, self.longest = plane, False, 0, 0
        plane.post("/api/v1/namespaces/default/configmaps", {"metadata": {"name": "life"}, "data": {"n": "0"}})
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        while not self.over:
            begun = time.monotonic()
            self.plane.patch("/api/v1/namespaces/default/configmaps/life", {"data": {"n": str(self.count + 1)}})
            self.count += 1
            self.longest = max(self.longest, time.monotonic() - begun)
            time.sleep(0.01)

    def end(self):
        self.over = True
        self.thread.join()


def is_gone(plane):
    try:
        plane.once("GET", SHOP)
        return False
    except Refused as refused:
        return refused.status == 404


def kubectl(plane, command):
    return f"{KUBECTL} --kubeconfig={plane.path('kubeconfig')} {command}"


def bring_back(plane, place, moment):
    """As docs/guides/restore.md has it."""
    port = free_port()
    store = types.SimpleNamespace(scheme="http", identity=(), members=[types.SimpleNamespace(endpoint=f"127.0.0.1:{port}")])
    opened = programs.begin(programs.KEDGEUTL, "open", place, f"--at={moment}", f"--listen=127.0.0.1:{port}")
    past = ControlPlane(store)
    try:
        expect("the past is on a port", "until Ctrl-C" in opened.stdout.readline(), "")
        past.start_server()
        plane.post("/api/v1/namespaces", {"metadata": {"name": "shop"}})
        objects = kubectl(past, f"-n shop get {','.join(KINDS)} -l of=shop -o yaml")
        done = subprocess.run(f"{objects} | {kubectl(plane, 'create -f -')}", shell=True, capture_output=True, text=True, check=False)
        equal("created again", (done.returncode, done.stdout.count(" created")), (0, 50))
    finally:
        past.close()
        opened.terminate()
        opened.wait(30)


def main(place):
    cluster = Cluster(1, f"--backup-dir={place}", "--backup-log=1s")
    plane = ControlPlane(cluster)
    try:
        cluster.start()
        wait("a backup for the log to follow", lambda: metric(cluster.members[0], "kedge_backup_successes_total") == 1)
        plane.start()
        life = Life(plane)
        make(plane)
        before = content(plane)
        equal("objects", len(before), 50)
        time.sleep(1)
        moment = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")
        time.sleep(1)
        plane.delete(SHOP)
        wait("the namespace is gone", lambda: is_gone(plane), 60)
        wait("the log has that moment", lambda: metric(cluster.members[0], "kedge_backup_log_timestamp_seconds") >= time.time() - 2)
        so_far = life.count
        bring_back(plane, place, moment)
        equal("they are as they were", content(plane), before)
        life.end()
        expect("the real one went on", life.count > so_far, life.count)
        print(f"{life.count} writes beside it, the longest took {life.longest * 1000:.0f} ms")
    except Exception as error:
        raise AssertionError(plane.last_words() + cluster.last_words()) from error
    finally:
        plane.close()
        cluster.close()


with tempfile.TemporaryDirectory(prefix="kedge-e2e.") as folder:
    os.mkdir(os.path.join(folder, "backups"))
    main(os.path.join(folder, "backups"))
tally.end()
