"""A namespace of a WorkerCluster, as its user sees it: a shell with helm and kubectl, and a client of the kedge in it."""

import itertools
import json
import os
import shutil
import threading
from pathlib import Path
from types import SimpleNamespace

import grpc
from node import PROGRAMS, ROOT, run

from harness import programs
from harness.cluster import Stubs
from harness.subjects.chart import HELM
from harness.tally import check, check_equal, wait_for

PATIENCE_SECONDS = 1200
PROBES = {"startup": {"periodSeconds": 10, "timeoutSeconds": 30}, "liveness": {"periodSeconds": 60, "timeoutSeconds": 30},
          "readiness": {"periodSeconds": 10, "timeoutSeconds": 30}}
# All members share one slow 
EMULATION = {
    "antiAffinity": "preferred", "probes": PROBES, "flags": {"heartbeat-interval": 1000, "election-timeout": 10000},
    "env": [{"name": "ETCDCTL_DIAL_TIMEOUT", "value": "20s"}, {"name": "ETCDCTL_COMMAND_TIMEOUT", "value": "30s"}],
}


def blocks(page, tag):
    script = run(ROOT / "tests/docs/run", "--show", tag, ROOT / "docs" / page)
    check(script.strip(), f"{page} has no block {tag}")
    return script


class Writer(threading.Thread):
    """Writes a new key every second, and remembers those that were acknowledged."""

    def __init__(self, connect):
        super().__init__(daemon=True)
        self.connect, self.acknowledged, self.stopping = connect, [], threading.Event()
        self.keys = (f"/writes/{number}" for number in itertools.count())
        self.lock = threading.Lock()
        self.start()

    def run(self):
        while not self.stopping.wait(1):
            try:
                with self.connect() as stubs:
                    while not self.stopping.wait(1):
                        with self.lock:
                            key = next(self.keys)
                            stubs.put(key.encode(), timeout=20)
                            self.acknowledged.append(key)
            except grpc.RpcError:
                self.stopping.wait(2)

    def paused(self):
        """For `with`, from a backup until its restore, which drops later writes by design."""
        return self.lock

    def check_progress(self, writes=3):
        wanted = len(self.acknowledged) + writes
        wait_for(f"{writes} more writes", lambda: len(self.acknowledged) >= wanted, 300 + writes, 1)


class Tenant:
    LEVEL = "restricted"
    PEER_SERVICE = "kedge-peers"

    def __init__(self, cluster, namespace):
        self.cluster, self.namespace, self.api = cluster, namespace, f"/api/v1/namespaces/{namespace}"
        self.directory = Path(cluster.path(namespace))
        shutil.copytree(ROOT / "deploy", self.directory / "deploy")
        self.identity, self.writer = (), None
        kubeconfig = json.loads(Path(cluster.kubeconfig).read_text())
        kubeconfig["contexts"][0]["context"]["namespace"] = namespace
        self.env = {"PATH": f"{PROGRAMS}:{Path(HELM).parent}:{os.environ['PATH']}", "HOME": str(self.directory),
                    "KUBECONFIG": self.write("kubeconfig", kubeconfig)}
        labels = {"pod-security.kubernetes.io/enforce": self.LEVEL}
        cluster.post("/api/v1/namespaces", {"metadata": {"name": namespace, "labels": labels}})
        self.wait("the service account", lambda: self.objects("serviceaccounts"))

    def write(self, name, value):
        """Saves the value as JSON, and returns the file's path."""
        (self.directory / name).write_text(json.dumps(value))
        return str(self.directory / name)

    def sh(self, script, stdin=""):
        return run("sh", "-ec", script, stdin=stdin.encode(), cwd=self.directory, env=self.env, timeout=2 * PATIENCE_SECONDS)

    def refusal(self, command):
        """Returns all output of a command that must fail."""
        done = programs.run("sh", "-ec", command, cwd=self.directory, env=self.env, timeout=2 * PATIENCE_SECONDS)
        check(done.status != 0, f"{command} succeeded:\n{done.out}{done.errors}")
        return done.out + done.errors

    def wait(self, what, condition):
        return wait_for(what, condition, PATIENCE_SECONDS, 3)

    def objects(self, kind):
        return {item["metadata"]["name"]: item for item in self.cluster.get(f"{self.api}/{kind}")["items"]}

    def members(self):
        return {name: pod for name, pod in self.objects("pods").items() if name.removeprefix("kedge-").isdigit()}

    def containers(self):
        """The ID of each running member's container, which changes with every restart."""
        return {name: status["containerID"] for name, pod in self.members().items()
                for status in pod["status"].get("containerStatuses", []) if "running" in status["state"]}

    def log(self, pod, flags=""):
        """It is empty until the container has started."""
        return self.sh(f"kubectl logs {pod} {flags} || true")

    def wait_for_rollout(self):
        self.sh(f"kubectl rollout status statefulset/kedge --timeout={PATIENCE_SECONDS}s")

    def endpoint(self, member=None):
        """A member's endpoint, or else the Service's."""
        return f"{f'{member}.{self.PEER_SERVICE}' if member else 'kedge'}.{self.namespace}.svc:2379"

    def start_writer(self, certificates=None):
        """certificates: the paths of the CA, the client's certificate and its key."""
        if certificates:
            self.identity = [f"--{flag}={path}" for flag, path in zip(("cacert", "cert", "key"), certificates, strict=True)]
        self.writer = Writer(lambda: Stubs(SimpleNamespace(endpoint=self.endpoint()), self.identity))

    def ctl(self, words, member=None):
        """Runs kedgectl outside the node, which is much faster than kubectl exec, until it succeeds."""
        def attempt():
            done = programs.kedgectl(*self.identity, "--dial-timeout=20s", "--command-timeout=30s", *words.split(),
                                     endpoints=self.endpoint(member))
            return done.status == 0 and done

        return self.wait(f"kedgectl {words} at {self.endpoint(member)}", attempt).out

    def voters(self):
        """Member IDs by name."""
        rows = [line.split(", ") for line in self.ctl("member list").splitlines()]
        return {row[2]: row[0] for row in rows if row[5] == "false"}

    def stored_keys(self, member=None):
        return set(self.ctl("get --prefix / --keys-only", member).split())

    def check_cluster(self, size=3):
        """The cluster has this many voters and takes writes. Each member has every acknowledged write."""
        self.writer.check_progress()
        names = [f"kedge-{i}" for i in range(size)]
        check_equal("the voters", sorted(self.voters()), names)
        for name in names:
            check_equal(f"the writes that {name} lost", set(self.writer.acknowledged) - self.stored_keys(name), set())

    def state(self):
        """What to show after a failure."""
        return self.sh("kubectl get pods,jobs,pvc; kubectl get events --sort-by=lastTimestamp | tail -n 20\n"
                       "for pod in $(kubectl get pods -o name); do kubectl logs $pod --all-containers --prefix --tail=8 || true; done")

    def close(self):
        if self.writer:
            self.writer.stopping.set()
            self.writer.join()
        self.cluster.delete(self.api)
        self.wait("the deletion of all pods", lambda: not self.objects("pods"))
