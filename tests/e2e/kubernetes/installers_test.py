"""The command lines, variables and files with which installers start etcd, short of where things lie: each starts a member, with
certificates and without, that passes the installer's probe, keeps a key over a restart and ends when it is told to."""

import os
import subprocess
import tempfile
import urllib.request

import pytest
from harness import programs
from harness.certificates import Authority
from harness.member import Member
from harness.ports import free_port
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.quick

GCM = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"


class Place:
    """Of one member: data, ports, certificates if any."""

    def __init__(self, folder, authority):
        self.folder, self.data, self.authority = folder, os.path.join(folder, "data"), authority
        self.scheme = "https" if authority else "http"
        self.client, self.peer, self.http = (f"{self.scheme}://127.0.0.1:{free_port()}" for _ in range(3))
        self.metrics = f"http://127.0.0.1:{free_port()}"
        self.again = False

    def tls(self, form, *names):
        """Flags, variables or keys about certificates: only where there are some."""
        if not self.authority:
            return []
        values = {"cert-file": self.authority.path("server.crt"), "key-file": self.authority.path("server.key"),
                  "trusted-ca-file": self.authority.certificate, "client-cert-auth": "true"}
        return [form(name, values.get(name.removeprefix("peer-"))) for name in names or (*values, *("peer-" + v for v in values))]

    def trust(self):
        if not self.authority:
            return []
        cert, key = self.authority.pair("server")
        return [f"--cacert={self.authority.certificate}", f"--cert={cert}", f"--key={key}"]


def flag(name, value):
    return f"--{name}={value}"


def variable(name, value):
    return f"ETCD_{name.upper().replace('-', '_')}", value


def kubeadm(p):
    return {}, [f"--advertise-client-urls={p.client}", f"--data-dir={p.data}", "--feature-gates=InitialCorruptCheck=true",
                f"--initial-advertise-peer-urls={p.peer}", f"--initial-cluster=node1={p.peer}", f"--listen-client-urls={p.client}",
                f"--listen-metrics-urls={p.metrics}", f"--listen-peer-urls={p.peer}", "--name=node1", "--snapshot-count=10000",
                "--watch-progress-notify-interval=5s", *p.tls(flag)]


def rke2(p):
    os.makedirs(p.data, mode=0o700, exist_ok=True)
    path = os.path.join(p.data, "config")
    lines = [f"advertise-client-urls: {p.client}", f"data-dir: {p.data}", "election-timeout: 5000", "heartbeat-interval: 500",
             f"initial-advertise-peer-urls: {p.peer}", f"initial-cluster: node1={p.peer}", "initial-cluster-state: new",
             f"listen-client-http-urls: {p.http}", f"listen-client-urls: {p.client}", f"listen-metrics-urls: {p.metrics}",
             f"listen-peer-urls: {p.peer}", "log-outputs:", "- stderr", "logger: zap", "name: node1", "snapshot-count: 10000"]
    for section in ("client", "peer") if p.authority else ():
        lines += [f"{section}-transport-security:", *p.tls(lambda name, value: f"  {name}: {value}", "cert-file", "key-file",
                                                           "trusted-ca-file", "client-cert-auth")]
    with open(path, "w", encoding="utf-8") as file:
        file.write("\n".join(lines) + "\n")
    return {"NO_PROXY": "127.0.0.0/8", "FILE_HASH": "0"}, [f"--config-file={path}"]


def talos(p):
    first = ["--initial-cluster-state=existing"] if p.again else [f"--initial-cluster=talos={p.peer}", "--initial-cluster-state=new"]
    return {}, ["--auto-tls=false", "--peer-auto-tls=false", f"--data-dir={p.data}", "--feature-gates=CompactHashCheck=true",
                "--feature-gates=InitialCorruptCheck=true", f"--initial-advertise-peer-urls={p.peer}", f"--listen-client-urls={p.client}",
                f"--advertise-client-urls={p.client}", f"--listen-client-http-urls={p.http}", f"--listen-peer-urls={p.peer}",
                "--name=talos", "--watch-progress-notify-interval=5s", *first, *p.tls(flag), *p.tls(lambda *_: "--tls-min-version=TLS1.3", "")]


def k0s(p):
    keys = [os.path.join(p.folder, name) for name in ("jwt.key", "jwt.pub")]
    if not p.again:
        subprocess.run(["openssl", "genrsa", "-out", keys[0], "2048"], check=True, capture_output=True)
        subprocess.run(["openssl", "rsa", "-in", keys[0], "-pubout", "-out", keys[1]], check=True, capture_output=True)
    return {}, [f"--data-dir={p.data}", f"--listen-client-urls={p.client}", f"--advertise-client-urls={p.client}",
                f"--listen-peer-urls={p.peer}", f"--initial-advertise-peer-urls={p.peer}", "--name=controller1", "--log-level=info",
                "--enable-pprof=false", f"--auth-token=jwt,pub-key={keys[1]},priv-key={keys[0]},sign-method=RS512,ttl=10m",
                *p.tls(flag), *p.tls(lambda *_: f"--cipher-suites={GCM}", ""), *p.tls(lambda *_: "--tls-min-version=TLS1.2", "")]


def openshift(p):
    variables = {
        "ETCD_DATA_DIR": p.data, "ETCD_NAME": "master", "ETCD_QUOTA_BACKEND_BYTES": "8589934592", "ETCD_MAX_LEARNERS": "3",
        "ETCD_ENABLE_PPROF": "true", "ETCD_SOCKET_REUSE_ADDRESS": "true", "ETCD_WARNING_APPLY_DURATION": "200ms",
        "ETCD_WATCH_PROGRESS_NOTIFY_INTERVAL": "5s", "ETCD_HEARTBEAT_INTERVAL": "100", "ETCD_ELECTION_TIMEOUT": "1000",
        "ETCD_STATIC_POD_VERSION": "7", "ETCD_IMAGE": "x", "ETCD_INITIAL_CLUSTER_STATE": "existing" if p.again else "new",
        "ETCD_INITIAL_CLUSTER": "" if p.again else f"master={p.peer}",
        "ETCD_CIPHER_SUITES": GCM, "ETCD_TLS_MIN_VERSION": "TLS1.2"}  # fmt: skip
    return variables, ["--logger=zap", "--log-level=info", "--feature-gates=InitialCorruptCheck=true", "--metrics=extensive",
                       f"--initial-advertise-peer-urls={p.peer}", f"--advertise-client-urls={p.client}", f"--listen-client-urls={p.client}",
                       f"--listen-client-http-urls={p.http}", f"--listen-peer-urls={p.peer}", f"--listen-metrics-urls={p.metrics}",
                       *p.tls(flag)]


def operator(p):
    """etcd-io's own for Kubernetes."""
    return {"ETCD_INITIAL_CLUSTER_STATE": "new", "ETCD_INITIAL_CLUSTER": f"etcd-1={p.peer}", "ETCD_DATA_DIR": p.data}, [
        "--name=etcd-1", f"--listen-peer-urls={p.peer}", f"--listen-client-urls={p.client}", f"--initial-advertise-peer-urls={p.peer}",
        f"--advertise-client-urls={p.client}", *p.tls(flag)]  # fmt: skip


def kubespray(p):
    return dict([
        variable("data-dir", p.data), variable("advertise-client-urls", p.client), variable("initial-advertise-peer-urls", p.peer),
        variable("initial-cluster-state", "new"), variable("metrics", "basic"), variable("listen-metrics-urls", p.metrics),
        variable("listen-client-urls", p.client), variable("election-timeout", "5000"), variable("heartbeat-interval", "250"),
        variable("initial-cluster-token", "k8s_etcd"), variable("listen-peer-urls", p.peer), variable("name", "etcd1"),
        variable("proxy", "off"), variable("initial-cluster", f"etcd1={p.peer}"), variable("auto-compaction-retention", "8"),
        variable("snapshot-count", "10000"), variable("quota-backend-bytes", "2147483648"), variable("max-snapshots", "5"),
        variable("experimental-initial-corrupt-check", "true"), variable("experimental-watch-progress-notify-interval", "5s"),
        ("ETCDCTL_ENDPOINTS", p.client), *p.tls(variable)]), []  # fmt: skip


def debian(p):
    return dict([variable("name", "host"), variable("data-dir", p.data), variable("listen-client-urls", p.client),
                 variable("advertise-client-urls", p.client), variable("listen-peer-urls", p.peer),
                 *([variable("initial-advertise-peer-urls", p.peer)] if p.authority else []),  # a plain one advertises the default
                 *p.tls(variable)]), []  # fmt: skip


def by_hand(p):
    """kubernetes-the-hard-way, Milvus, compose files: one dash or two, a value with "=" or after a blank."""
    return {}, ["--name", "controller", "--initial-advertise-peer-urls", p.peer, "-listen-peer-urls", p.peer, f"-listen-client-urls={p.client}",
                "--advertise-client-urls", p.client, "--initial-cluster-token", "etcd-cluster-0", "--initial-cluster",
                f"controller={p.peer}", "--initial-cluster-state", "new", f"--data-dir={p.data}", "--auto-compaction-mode=periodic",
                "--auto-compaction-retention=5m", *p.tls(flag)]


def probe(place, process):
    """As the installer asks: its metrics port if it has one, else the client's."""
    log = os.path.join(place.folder, "log")
    check(process.poll() is None, open(log, encoding="utf-8").read()[-3000:])
    try:
        with urllib.request.urlopen(place.metrics + "/readyz", timeout=1) as answer:
            return answer.status == 200
    except OSError:
        return programs.run(programs.KEDGECTL, f"--endpoints={place.client}", *place.trust(), "endpoint", "health").status == 0


@pytest.fixture(scope="module")
def signer():
    authority = Authority(tempfile.mkdtemp())
    authority.sign("server")
    return authority


@pytest.mark.parametrize("scheme", ["http", "https"])
@pytest.mark.parametrize("installer", [kubeadm, rke2, talos, k0s, openshift, operator, kubespray, debian, by_hand])
def test_a_member_starts_restarts_and_stops(installer, scheme, signer):
    member = Member()
    place = Place(member.folder, signer if scheme == "https" else None)
    ctl = (programs.KEDGECTL, f"--endpoints={place.client}", *place.trust())
    for place.again in (False, True):
        variables, arguments = installer(place)
        member.launch(*arguments, env=programs.environment(**variables), cwd=place.folder)
        process = member.process
        wait_for("ready", lambda: probe(place, process), 30)
        if not place.again:
            check_equal("put", programs.run(*ctl, "put", "a", "1").out, "OK\n")
        check_equal("get", programs.run(*ctl, "get", "a", "--print-value-only").out, "1\n")
        process.terminate()
        check_equal("it ends", process.wait(30), -15)
    check_equal("etcd can read it", os.path.exists(os.path.join(place.data, "member/snap/tmp.store")), installer is rke2)
