"""A stand-in for the scheduler, the kubelet and the cluster's DNS. It runs the pods of a real API server as processes.

Each pod gets a loopback address, and each volume a directory. Mount paths and 0.0.0.0 are replaced in a container's command and
variables. Host names stay as they are, so TLS verifies them. Init containers, restarts and readiness probes work as in a kubelet,
but without backoff. There are no images, cgroups, liveness probes or network policies.

As a program, `python3 -m harness.fakes.kubelet DIRECTORY POD COMMAND...` stands in for `kubectl exec`.
"""

import base64
import json
import os
import re
import sys
import threading
import time
import urllib.request

from harness import processes, scope
from harness.control_plane import Refused
from harness.fakes import dns
from harness.fakes.kubernetes import expand, in_container


def localize(text, places):
    if not places:
        return text
    return re.sub(r"(?<![\w/-])(" + "|".join(map(re.escape, places)) + r")(?![\w-])", lambda m: places[m.group(1)], text)


class Pod:
    def __init__(self, kubelet, pod, address):
        self.kubelet, self.address = kubelet, address
        self.metadata, self.spec = pod["metadata"], pod["spec"]
        self.name = self.metadata["name"]
        self.api = f"/api/v1/namespaces/{self.metadata['namespace']}"
        self.containers = self.spec.get("initContainers", []) + self.spec["containers"]
        self.process, self.reported, self.ready, self.retry_at = None, None, False, 0

    def find(self, kind, name, optional=False):
        try:
            return self.kubelet.plane.get(f"{self.api}/{kind}/{name}")
        except Refused as refused:
            if optional and refused.status == 404:
                return {}
            raise

    def data(self, kind, name, optional):
        data = self.find(kind, name, optional).get("data", {})
        return {k: base64.b64decode(v).decode() for k, v in data.items()} if kind == "secrets" else data

    def volume(self, name):
        (volume,) = [v for v in self.spec["volumes"] if v["name"] == name]
        if "persistentVolumeClaim" in volume:
            claim = self.find("persistentvolumeclaims", volume["persistentVolumeClaim"]["claimName"])
            self.kubelet.plane.patch(f"{self.api}/persistentvolumeclaims/{claim['metadata']['name']}/status", {"status": {"phase": "Bound"}})
            return self.kubelet.directory(claim["metadata"]["uid"])
        directory = self.kubelet.directory(f"{self.metadata['uid']}-{name}")
        for key, value in self.data("secrets", volume["secret"]["secretName"], volume["secret"].get("optional")).items():
            with open(os.path.join(directory, key), "w") as f:
                f.write(value)
        return directory

    def start(self, container):
        places = {m["mountPath"]: self.volume(m["name"]) for m in container.get("volumeMounts", [])}
        env = {}
        for source in container.get("envFrom", []):
            ((kind, reference),) = source.items()
            env |= self.data(kind.removesuffix("Ref").lower() + "s", reference["name"], reference.get("optional"))
        for entry in container.get("env", []):
            source = entry.get("valueFrom", {})
            if reference := source.get("configMapKeyRef") or source.get("secretKeyRef"):
                kind = "secrets" if "secretKeyRef" in source else "configmaps"
                if reference["key"] in (data := self.data(kind, reference["name"], reference.get("optional"))):
                    env[entry["name"]] = data[reference["key"]]
            else:
                field = source.get("fieldRef", {}).get("fieldPath")
                env[entry["name"]] = self.metadata[field.removeprefix("metadata.")] if field else expand(entry["value"], env)
        argv = [expand(a, env).replace("0.0.0.0", self.address) for a in container["command"] + container.get("args", [])]
        argv = [localize(a, places) for a in argv]
        env = {k: localize(v, places) for k, v in env.items()} | {"PATH": self.kubelet.programs + ":/usr/bin:/bin"}
        user = self.spec["securityContext"]["runAsUser"]
        with open(os.path.join(self.kubelet.folder, self.name + ".json"), "w") as f:
            json.dump([env, user, places], f)
        with open(os.path.join(self.kubelet.folder, self.name + ".log"), "ab") as log:
            self.process = processes.Server(argv, log, **in_container(env, user))
        # The chart relies on restarts: its scripts exit with 1 to refuse a start, and so does a member that cannot join yet.
        self.process.may_exit(0, 1)

    def is_ready(self):
        if self.process is None or len(self.containers) != 1:
            return False
        if "readinessProbe" not in self.containers[0]:
            return self.process.poll() is None
        get = self.containers[0]["readinessProbe"]["httpGet"]
        (port,) = [p["containerPort"] for p in self.containers[0]["ports"] if p["name"] == get["port"]]
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{self.address}:{port}{get['path']}", timeout=1):
                return True
        except OSError:
            return False

    def run(self):
        """Starts or restarts the current container, and returns the pod's phase."""
        if self.process is not None and (status := self.process.poll()) is not None:
            if status == 0 and len(self.containers) > 1:
                self.containers.pop(0)
            elif self.spec["restartPolicy"] == "Never":
                return "Failed" if status else "Succeeded"
            else:
                self.retry_at = time.monotonic() + 2
            self.process = None
        if self.process is None and time.monotonic() >= self.retry_at:
            self.start(self.containers[0])
        return "Running" if len(self.containers) == 1 else "Pending"

    def signal(self, number):
        if self.process is not None and self.process.poll() is None:
            self.process.may_exit(-number)
            os.killpg(self.process.pid, number)

    def step(self, pod):
        plane, path = self.kubelet.plane, f"{self.api}/pods/{self.name}"
        if "nodeName" not in pod["spec"]:
            plane.post(path + "/binding", {"metadata": {"name": self.name}, "target": {"name": "node"}})
        if "deletionTimestamp" in pod["metadata"]:
            self.ready = False
            self.signal(15)
            if self.process is not None:
                self.process.wait(60)
            plane.ask("DELETE", path, {"gracePeriodSeconds": 0, "preconditions": {"uid": self.metadata["uid"]}})
            return
        phase = "Pending" if self.name in self.kubelet.held and self.process is None else self.run()
        self.ready = self.is_ready()
        if (phase, self.ready) != self.reported:
            now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
            condition = {"type": "Ready", "status": str(self.ready), "lastTransitionTime": now}
            plane.patch(path + "/status", {"status": {"phase": phase, "conditions": [condition]}})
            self.reported = phase, self.ready


class Kubelet(threading.Thread):
    """Call dns.alone() first. programs: the directory that stands in for the image."""

    def __init__(self, plane, folder, programs):
        super().__init__(daemon=True)
        self.plane, self.folder, self.programs = plane, folder, programs
        self.pods, self.addresses, self.names, self.closing = {}, {}, dns.NameServer(), False
        self.held = set()  # the names of the pods that do not start
        scope.active[-1].callback(self.close)
        self.start()

    def directory(self, name):
        path = os.path.join(self.folder, name)
        os.makedirs(path, exist_ok=True)
        os.chmod(path, 0o777)  # what fsGroup does for the pod's user
        return path

    def publish_names(self):
        records = {}
        for service in self.plane.get("/api/v1/services")["items"]:
            metadata, spec = service["metadata"], service["spec"]
            name = f"{metadata['name']}.{metadata['namespace']}.svc"
            for pod in self.pods.values():
                selected = "selector" in spec and spec["selector"].items() <= pod.metadata["labels"].items()
                if selected and pod.metadata["namespace"] == metadata["namespace"] and (pod.ready or spec.get("publishNotReadyAddresses")):
                    records.setdefault((name, dns.A), []).append(pod.address)
                    if pod.spec.get("subdomain") == metadata["name"]:
                        records[f"{pod.name}.{name}", dns.A] = [pod.address]
        # A pod's search domains complete the short names of its namespace.
        self.names.records = records | {(name.removesuffix(".default.svc"), kind): found for (name, kind), found in records.items()}

    def step(self):
        pods = {pod["metadata"]["uid"]: pod for pod in self.plane.get("/api/v1/pods")["items"]}
        for uid in self.pods.keys() - pods.keys():
            self.pods.pop(uid).signal(9)
        for uid in pods.keys() - self.pods.keys():
            # As in Kubernetes, a pod that is created again gets a new address.
            number = self.addresses.setdefault(uid, len(self.addresses))
            self.pods[uid] = Pod(self, pods[uid], f"127.1.{number // 250}.{number % 250 + 1}")
        self.publish_names()
        for uid, pod in pods.items():
            try:
                self.pods[uid].step(pod)
            except Refused as refused:
                if refused.status not in (404, 409):  # The pod is gone, or waits for a Secret or a volume.
                    raise

    def run(self):
        while not self.closing:
            self.step()
            time.sleep(0.3)

    def log(self, name):
        with open(os.path.join(self.folder, name + ".log"), errors="replace") as f:
            return f.read()

    def close(self):
        self.closing = True
        self.join()
        for pod in self.pods.values():
            pod.signal(9)


def main(folder, pod, *argv):
    with open(os.path.join(folder, pod + ".json")) as f:
        env, user, places = json.load(f)
    # The caller's shell must see a crash.
    os.execvpe("setpriv", ["setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups", *(localize(a, places) for a in argv)], env)


if __name__ == "__main__":
    main(*sys.argv[1:])
