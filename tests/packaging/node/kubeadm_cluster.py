"""Three control plane nodes that the real kubeadm sets up, and the guide whose commands run on them.

Each node runs its kubelet and the etcd pod. An emulated CPU is too slow for the other control plane pods, so their images are
missing. One kube-apiserver and one kube-controller-manager run on the host instead, from the manifests and certificates that
kubeadm wrote on the first node. Each node forwards its own port 6443 there.
"""

import json
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import yaml
from node import HOST, PROGRAMS, QUIET_KUBELET, ROOT, Node, run

from harness import control_plane, versitygw
from harness.fakes import buckets
from harness.tally import check, wait_for

CONFIG_MAP = "/api/v1/namespaces/kube-system/configmaps/kubeadm-config"
WRITES = "/api/v1/namespaces/default/configmaps"
KUBEADM = {"apiVersion": "kubeadm.k8s.io/v1beta4"}
# The nodes are small and slow, and lack the kernel's configuration file and the control plane's images.
NODE = {"nodeRegistration": {"ignorePreflightErrors": ["NumCPU", "Mem", "SystemVerification"], "imagePullPolicy": "Never"},
        "timeouts": dict.fromkeys(("kubernetesAPICall", "etcdAPICall", "tlsBootstrap", "kubeletHealthCheck"), "10m"),
        "patches": {"directory": "/patches"}}
# kubeadm probes etcd every second, which takes much of an emulated CPU.
PROBES = {"spec": {"containers": [{"name": "etcd", "readinessProbe": {"periodSeconds": 30}, "livenessProbe": {"periodSeconds": 60}}]}}


def merged(base, change):
    if isinstance(base, dict) and isinstance(change, dict):
        return base | {key: merged(base.get(key), value) for key, value in change.items()}
    return base + change if isinstance(base, list) else change


class Guide:
    """The blocks of the page by name, and which of them have not been used."""

    def __init__(self):
        text = (ROOT / "docs/guides/kubeadm.md").read_text()
        self.blocks = dict(re.findall(r"^```(?:sh|yaml) kubeadm (\S+)\n(.*?)^```$", text, re.MULTILINE | re.DOTALL))
        check(len(self.blocks) == len(re.findall(r"^```\w", text, re.MULTILINE)), "a block of the guide has no name of its own")
        self.unused = set(self.blocks)

    def __getitem__(self, name):
        self.unused.discard(name)
        return self.blocks[name]

    def settings(self, name):
        return yaml.safe_load(self[name])


class HostPlane(control_plane.ControlPlane):
    def __init__(self, nodes):
        super().__init__(SimpleNamespace(members=[], identity=()))
        self.nodes, self.port = nodes, 6443

    def run_pod(self, name, *flags):
        with open(self.path(f"kubernetes/manifests/{name}.yaml"), encoding="utf-8") as file:
            command = yaml.safe_load(file)["spec"]["containers"][0]["command"]
        own = [word.replace("/etc/kubernetes", self.path("kubernetes")) for word in command[1:]
               if not word.startswith(("--etcd-servers", "--controllers", "--auth" if name != "kube-apiserver" else "--bind"))]
        self.run(str(PROGRAMS / name), *own, *flags)

    def start(self, wait=600):
        self.nodes[0].fetch("/etc", "kubernetes", self.folder)
        self.run_pod("kube-apiserver", "--bind-address=0.0.0.0", f"--token-auth-file={self.path('tokens.csv')}",
                     "--etcd-healthcheck-timeout=60s", "--etcd-readycheck-timeout=60s", "--etcd-count-metric-poll-period=0",
                     "--etcd-db-metric-poll-interval=0", "--feature-gates=SizeBasedListCostEstimate=false",
                     "--etcd-servers=" + ",".join(f"https://{node.address}:2379" for node in self.nodes))
        server = self.processes["kube-apiserver"]
        wait_for("kube-apiserver", lambda: server.poll() is not None or self.ready(), wait, 2)
        check(server.poll() is None, self.last_words())
        self.run_pod("kube-controller-manager", "--master=https://127.0.0.1:6443", "--leader-elect=false", "--secure-port=0",
                     "--controllers=csrapproving,csrsigning,bootstrapsigner")


class Writer(threading.Thread):
    """Creates a ConfigMap every two seconds through kube-apiserver, and remembers those that were acknowledged."""

    def __init__(self, plane):
        super().__init__(daemon=True)
        self.plane, self.acknowledged, self.longest_wait, self.error = plane, set(), 0, None
        self.lock, self.stopping = threading.Lock(), threading.Event()  # holding the lock pauses the writer
        self.start()

    def run(self):
        while not self.stopping.wait(2):
            with self.lock:
                name, begun = f"write-{len(self.acknowledged)}", time.monotonic()
                try:
                    self.plane.ask("POST", WRITES, {"metadata": {"name": name}, "data": {"name": name}}, wait=120)
                except (AssertionError, control_plane.Refused) as error:
                    self.error = error
                    return
                self.acknowledged.add(name)
                self.longest_wait = max(self.longest_wait, time.monotonic() - begun)

    def verify(self):
        count = len(self.acknowledged)
        wait_for("another write", lambda: self.error or len(self.acknowledged) > count, 180, 0.5)
        check(self.error is None, f"the writer failed: {self.error}")
        with self.lock:
            stored = {item.get("data", {}).get("name") for item in self.plane.get(WRITES)["items"]}
            check(self.acknowledged <= stored, f"lost: {sorted(self.acknowledged - stored)}")
            print(f"{len(self.acknowledged)} writes, none lost; the slowest took {self.longest_wait:.1f} s", flush=True)
            self.longest_wait = 0


class Cluster:
    def __init__(self, guide):
        self.guide, self.writer = guide, None
        self.nodes = [Node(f"cp{number}", number) for number in (1, 2, 3)]
        self.plane = HostPlane(self.nodes)
        self.bucket = versitygw.Gateway(self.plane.folder, host=HOST)
        self.bucket.make("my-bucket")

    def close(self):
        if self.writer:
            self.writer.stopping.set()
            self.writer.join()
        self.bucket.close()
        self.plane.close()
        for node in self.nodes:
            node.close()

    def everywhere(self, action):
        with ThreadPoolExecutor() as pool:
            return list(pool.map(action, self.nodes))

    def boot(self, *images):
        def start(node):
            node.power_on()
            node.wait()
            node.run(f"iptables -t nat -A OUTPUT -d {node.address} -p tcp --dport 6443 -j DNAT --to-destination {HOST}")

        first, *others = self.nodes
        start(first)
        for image in images:
            first.load_image(image)
        for name in ("kedgectl", "kedgeutl"):
            first.write(f"/usr/local/bin/{name}", (ROOT / "build/static" / name).read_bytes(), "755")
        first.write("/patches/etcd.json", json.dumps(PROBES))
        first.copy_disk_to(*others)
        self.everywhere(start)

    def shell(self, node, script):
        """As the guide's reader, who also has the keys of the bucket."""
        variables = buckets.keys() | {"AWS_ENDPOINT_URL": self.bucket.endpoint, "ETCDCTL_COMMAND_TIMEOUT": "60s",
                                      "ETCDCTL_DIAL_TIMEOUT": "30s"}
        exports = "".join(f"export {name}={value}\n" for name, value in variables.items())
        patched = 'kubeadm() { [ "$1" != upgrade ] || set -- "$@" --patches /patches; command kubeadm "$@"; }\n'
        return node.run(f"{exports}{patched}{self.guide['variables']}exec 2>&1\n{script}", timeout=1200)

    def follow(self, node, block):
        return self.shell(node, self.guide[block])

    def refusal(self, node, block):
        """Returns the output of a block that must fail."""
        output = self.shell(node, f"({self.guide[block]}) || echo refused")
        check(output.endswith("refused\n"), f"the block {block} succeeded:\n{output}")
        return output

    def init(self, settings):
        first = self.nodes[0]
        # Emulated members stall for longer than the default election timeout. etcd would log nearly every request as slow.
        flags = {"heartbeat-interval": "1500", "election-timeout": "15000", "warning-apply-duration": "10s",
                 "warning-unary-request-duration": "10s"}
        timing = [{"name": name, "value": value} for name, value in flags.items()]
        cluster = KUBEADM | {"kind": "ClusterConfiguration", "controlPlaneEndpoint": f"{HOST}:6443", "encryptionAlgorithm": "ECDSA-P256",
                             "kubernetesVersion": run(PROGRAMS / "kubeadm", "version", "-o", "short").strip(),
                             "imageRepository": "missing.example.org", "etcd": {"local": {"extraArgs": timing}},
                             "apiServer": {"certSANs": ["127.0.0.1", *(node.address for node in self.nodes)]}}
        first.write("kubeadm.yaml", yaml.safe_dump_all([
            merged(cluster, settings),
            KUBEADM | NODE | {"kind": "InitConfiguration", "skipPhases": ["wait-control-plane", "addon"]},
            QUIET_KUBELET]))
        with ThreadPoolExecutor() as pool:
            init = pool.submit(self.follow, first, "init")
            wait_for("the first member", lambda: init.done() or "ok" in first.run("curl -s 127.0.0.1:2381/readyz || :"), 900, 5)
            if not init.done():
                self.plane.start()
            init.result()
        self.writer = Writer(self.plane)

    def join(self, *nodes):
        """Takes the values of the printed command into a file, because timeouts have no flags."""
        command = self.follow(self.nodes[0], "print-join").strip().splitlines()[-1]
        words = command.split()
        check(words[:2] == ["kubeadm", "join"] and "--control-plane" in words, command)
        token, ca, key = (words[words.index(flag) + 1] for flag in ("--token", "--discovery-token-ca-cert-hash", "--certificate-key"))
        settings = KUBEADM | NODE | {"kind": "JoinConfiguration", "skipPhases": ["wait-control-plane"],
                                     "controlPlane": {"certificateKey": key},
                                     "discovery": {"bootstrapToken": {"apiServerEndpoint": words[2], "token": token, "caCertHashes": [ca]}}}
        for node in nodes:
            node.write("join.yaml", yaml.safe_dump(settings))
            node.run("kubeadm join --config join.yaml", timeout=1200)

    def configure(self, *changes):
        """As `kubectl edit configmap kubeadm-config`."""
        settings = yaml.safe_load(self.plane.get(CONFIG_MAP)["data"]["ClusterConfiguration"])
        for change in changes:
            settings = merged(settings, change)
        self.plane.patch(CONFIG_MAP, {"data": {"ClusterConfiguration": yaml.safe_dump(settings)}})

    def members(self):
        return json.loads(self.shell(self.nodes[0], "kedgectl member list -w json"))["members"]

    def last_words(self):
        logs = "journalctl -u kubelet -n 5 | cut -c 1-300; tail -q -n 8 /var/log/pods/kube-system_etcd-*/etcd/*.log | cut -c 1-500 || :"
        return self.plane.last_words() + "".join(f"--- {node.name}\n{node.run(logs)}" for node in self.nodes if node.connection)
