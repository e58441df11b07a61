"""A Kubernetes cluster whose only worker is an emulated node.

Emulation is slow, so the node runs only the kubelet, kube-proxy and the pods. The control plane and CoreDNS run next to the test,
which can reach pods and Services by their DNS names.
"""

import json
from pathlib import Path

from node import HOST, PROGRAMS, QUIET_KUBELET, Node, run, spawn

from harness.cluster import Cluster
from harness.control_plane import ControlPlane
from harness.tally import wait_for

PODS, SERVICES = "10.244.0.0/24", "10.96.0.0/24"
CONTROLLERS = ("statefulset,job,cronjob,disruption,endpointslice,serviceaccount,namespace,garbagecollector,persistentvolume-binder,"
               "pvc-protection")
KUBELET = QUIET_KUBELET | {
    "clusterDNS": [HOST], "clusterDomain": "cluster.local",
    # Only the test's own network namespace can reach the kubelet.
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}}, "authorization": {"mode": "AlwaysAllow"},
}
NETWORK = {
    "cniVersion": "1.0.0", "name": "pods", "type": "bridge", "isDefaultGateway": True, "hairpinMode": True,
    "ipam": {"type": "host-local", "subnet": PODS},
}


class WorkerCluster(ControlPlane):
    def __init__(self):
        self.members = Cluster(1)
        # Without the node lifecycle controller, nothing would remove the taint of a new node.
        super().__init__(self.members, "--bind-address=0.0.0.0", f"--advertise-address={HOST}", "--allow-privileged",
                         f"--service-cluster-ip-range={SERVICES}", "--kubelet-preferred-address-types=InternalIP",
                         "--disable-admission-plugins=TaintNodesByCondition")
        self.kubeconfig = self.path("kubeconfig")
        self.node = Node("worker", 1, cpus=2, memory_mb=4096)
        self.volumes = 0

    def run(self, program, *flags):
        """Runs the kubelet's release of the program."""
        super().run(PROGRAMS / Path(program).name, *flags)

    def start(self):
        self.node.power_on()
        self.members.start()
        self.start_server(600)
        client = (f"--kubeconfig={self.kubeconfig}", "--secure-port=0", "--leader-elect=false")
        self.run("kube-controller-manager", *client, f"--controllers={CONTROLLERS}")
        self.run("kube-scheduler", *client)
        self.start_dns()
        self.node.wait()
        self.start_kubelet()

    def start_dns(self):
        corefile, resolver = Path(self.path("Corefile")), Path(self.path("resolv.conf"))
        # Without the template, a name outside the cluster's domain would get SERVFAIL instead of NXDOMAIN.
        corefile.write_text(f"cluster.local {{\n bind {HOST}\n kubernetes {{\n kubeconfig {self.kubeconfig}\n }}\n}}\n"
                            f". {{\n bind {HOST}\n template ANY ANY {{\n rcode NXDOMAIN\n }}\n}}\n")
        with open(self.path("coredns.log"), "ab") as log:
            self.processes["coredns"] = spawn(PROGRAMS / "coredns", "-conf", corefile, stdout=log, stderr=log)
        resolver.write_text(f"nameserver {HOST}\nsearch cluster.local\noptions ndots:5\n")
        run("mount", "--bind", resolver, "/etc/resolv.conf")

    def start_kubelet(self):
        node, kubeconfig = self.node, "/etc/kubernetes/kubelet.conf"
        for network in (PODS, SERVICES):
            run("ip", "route", "add", network, "via", node.address)
        node.write(kubeconfig, Path(self.kubeconfig).read_text().replace("127.0.0.1", HOST))
        node.write("/var/lib/kubelet/kubeadm-flags.env", "KUBELET_KUBEADM_ARGS=--bootstrap-kubeconfig=\n")
        node.write("/etc/cni/net.d/pods.conf", json.dumps(NETWORK))
        node.write("/var/lib/kubelet/config.yaml", json.dumps(KUBELET))
        node.run("systemctl start kubelet")

        def ready():
            conditions = [c for item in self.get("/api/v1/nodes")["items"] for c in item["status"]["conditions"]]
            return any(c["type"] == "Ready" and c["status"] == "True" for c in conditions)

        wait_for("a ready node", ready, 900, 3)
        node.run("modprobe nf_conntrack\n"
                 f"systemd-run --unit kube-proxy kube-proxy --kubeconfig={kubeconfig} --iptables-sync-period=1h")

    def add_volumes(self, count, size, access_mode):
        """Creates local PersistentVolumes. Each requires a node label with its own name, for set_reachable()."""
        names = [f"volume-{self.volumes + i}" for i in range(count)]
        self.volumes += count
        self.node.run("mkdir -p " + " ".join(f"/volumes/{name}" for name in names))
        for name in names:
            self.set_reachable(name, True)
            affinity = {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": name, "operator": "Exists"}]}]}}
            self.post("/api/v1/persistentvolumes", {
                "metadata": {"name": name},
                "spec": {"capacity": {"storage": size}, "accessModes": [access_mode], "local": {"path": f"/volumes/{name}"},
                         "nodeAffinity": affinity}})

    def set_reachable(self, volume, reachable):
        """A new pod with an unreachable volume stays Pending, as it does when the volume's node is down."""
        self.patch(f"/api/v1/nodes/{self.node.name}", {"metadata": {"labels": {volume: "" if reachable else None}}})

    def close(self):
        self.node.close()
        super().close()
        self.members.close()
