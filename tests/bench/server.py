"""Servers of the benchmarks, kedge and etcd alike, and the load program on them. Programs: $KEDGE_BIN (build/) and
build/interop/bin/etcd."""

import collections
import ctypes
import http.client
import json
import math
import os
import signal
import subprocess
import sys
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "tests"))
from harness import certificates
from harness.cluster import Cluster
from harness.member import Member

BIN = os.path.join(ROOT, os.environ.get("KEDGE_BIN", "build"))
LOAD = os.path.join(BIN, "bench", "load")
PROGRAMS = {"kedge": os.path.join(BIN, "kedge"), "etcd": os.path.join(ROOT, "build/interop/bin/etcd")}
WORKLOADS = os.path.join(ROOT, "build/interop/bin/workloads")
MEMBERS = ("m0", "m1", "m2")  # of a cluster; each has a directory with its name


LIBC, PR_SET_PDEATHSIG = ctypes.CDLL(None), 1


def end_with_parent():
    """In a child: however the benchmark ends, its servers do so too."""
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


def fail(text):
    sys.exit("bench: " + text)


def tool(kind, name):
    """The path of a server's kedgectl or etcdctl, kedgeutl or etcdutl."""
    return os.path.join(os.path.dirname(PROGRAMS[kind]), kind + name)


class Server(Member):
    """A member on loopback. It serves when constructed, unless it is not `alone`: then its cluster starts it."""

    def __init__(self, kind, folder, name="m", ports=None, alone=True, flags=(), authority=None, program=None):
        """program: the path of another server than the one in PROGRAMS.
        authority: it speaks TLS, with certificates of it on both sides."""
        super().__init__("--log-level=" + ("info" if kind == "kedge" else "warn"), *flags,
                         *(certificates.server_flags(authority) if authority else ()),
                         program=program or PROGRAMS[kind], name=name, scheme="https" if authority else "http", data=folder, ports=ports)
        self.kind, self.authority = kind, authority
        self.under = ["setpriv", "--pdeathsig=KILL"]  # as end_with_parent
        if alone:
            self.start(math.inf)

    @property
    def members(self):
        return [self]

    def begin(self):
        self.begun = time.monotonic()
        super().begin()

    def wait_ready(self, wait):
        super().wait_ready(wait, pause=0.002)
        self.start_s = time.monotonic() - self.begun

    def post(self, path, body):
        connection = http.client.HTTPConnection((self.pages or self.endpoint).removeprefix("http://"), timeout=600)
        connection.request("POST", path, json.dumps(body))
        return json.loads(connection.getresponse().read())

    def cpu_s(self):
        """Of all threads, as the scheduler counts it, in nanoseconds."""
        total, tasks = 0, "/proc/%d/task" % self.process.pid
        for task in os.listdir(tasks):
            with open("%s/%s/schedstat" % (tasks, task)) as f:
                total += int(f.read().split()[0])
        return total / 1e9

    def memory_mb(self):
        sizes = {}
        with open("/proc/%d/smaps_rollup" % self.process.pid) as f:
            for line in f.readlines()[1:]:
                sizes[line.split(":")[0]] = int(line.split()[1]) / 1000
        return sizes["Rss"], sizes["Anonymous"]

    def stop(self):
        super().stop(wait=None)  # a large member takes long to save its index cache


class MeasuredCluster(Cluster):
    """Three Servers, which serve when constructed. CPU is that of all."""

    def __init__(self, kind, folder, authority=None, flags=(), program=None, ports=(None,) * 3):
        self.kind, self.folder, self.authority = kind, folder, authority
        os.makedirs(folder, exist_ok=True)
        super().__init__(identity=certificates.client_flags(authority) if authority else (), members=[
            Server(kind, os.path.join(folder, name), name, pair, False, [f.replace("{name}", name) for f in flags], authority,
                   program) for name, pair in zip(MEMBERS, ports)])
        self.start(wait=math.inf)

    def post(self, path, body):
        return self.members[0].post(path, body)

    def cpu_s(self):
        return sum(member.cpu_s() for member in self.members)


def endpoints(server, members):
    """Flags of the load program."""
    if server.authority is None:
        return ["--endpoint=" + member.endpoint for member in members]
    return certificates.client_flags(server.authority) + ["--endpoint=https://" + member.endpoint for member in members]


Load = collections.namedtuple("Load", "server kind cpu_s process")


def load(server, kind, **options):
    """Runs the load program on all members of a server or cluster, or through one (`at`); its result with their CPU
    time, of all members, in microseconds for each call."""
    return load_end(load_begin(server, kind, **options))


def load_begin(server, kind, **options):
    through = [options.pop("at")] if "at" in options else server.members
    arguments = endpoints(server, through)
    arguments += ["--%s=%s" % (k.replace("_", "-"), v) for k, v in options.items()]
    return Load(server, kind, server.cpu_s(),
                subprocess.Popen([LOAD, kind] + arguments, stdout=subprocess.PIPE, preexec_fn=end_with_parent))


def load_end(begun):
    server, kind, before, process = begun
    result = json.loads(process.communicate()[0])
    spent = server.cpu_s() - before
    if result["errors"] > 0:
        fail("%s %s: %s" % (server.kind, kind, result["error"]))
    result["cpu_us"] = spent * 1e6 / max(result["calls"], 1)
    return result
