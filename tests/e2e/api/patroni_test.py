"""Patroni keeps two PostgreSQL servers with three members as its store, and does the same with three of etcd's where that is built: one
leads while it renews its lease, also over the death of the members' leader; when it dies the other one leads. Left running, it accepts writes
again after `kedgeutl restore` and `recover`. `tests/prove patroni-and-apisix` installs Patroni."""

import glob
import json
import os
import pwd
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request

import pytest
import yaml

from harness.clients import findings
from harness import programs
from harness.cluster import Cluster
from harness.ports import free_port
from harness.programs import ROOT, kedgectl
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.own_suite("it needs Patroni and PostgreSQL, and takes minutes")

PATRONI = os.path.join(ROOT, "build/interop/patroni")
POSTGRES = sorted(glob.glob("/usr/lib/postgresql/*/bin/postgres"))
TTL = 20  # seconds: Patroni takes no less
LOCK = "/service/test/leader"


class Node:
    """A Patroni with its PostgreSQL, in a group of processes that is killed as a machine would be lost."""

    def __init__(self, cluster, name, folder, owner):
        self.name, self.folder, self.owner = name, os.path.join(folder, name), owner
        self.port, self.rest, self.process = free_port(), free_port(), None
        os.mkdir(self.folder, 0o700)
        self.config = os.path.join(self.folder, "patroni.yaml")
        with open(self.config, "w", encoding="utf-8") as file:
            yaml.safe_dump(self.settings(cluster), file)
        for path in (self.folder, self.config):
            os.chown(path, owner.pw_uid, owner.pw_gid)

    def settings(self, cluster):
        users = {"superuser": {"username": "admin", "password": "a"}, "replication": {"username": "copier", "password": "c"}}
        return {
            "scope": "test", "name": self.name,
            "restapi": {"listen": f"127.0.0.1:{self.rest}", "connect_address": f"127.0.0.1:{self.rest}"},
            "etcd3": {"hosts": [member.endpoint for member in cluster.members]},
            "bootstrap": {"dcs": {"ttl": TTL, "loop_wait": 1, "retry_timeout": 5}, "initdb": [{"encoding": "UTF8"}]},
            "postgresql": {
                "listen": f"127.0.0.1:{self.port}", "connect_address": f"127.0.0.1:{self.port}", "authentication": users,
                "data_dir": os.path.join(self.folder, "data"), "bin_dir": os.path.dirname(POSTGRES[-1]),
                "pg_hba": ["local all all trust", "host all all 127.0.0.1/32 trust", "host replication all 127.0.0.1/32 trust"],
                "parameters": {"unix_socket_directories": self.folder, "fsync": False, "shared_buffers": "16MB"}}}  # fmt: skip

    def python(self, *arguments):
        return dict(args=[sys.executable, *arguments], cwd=self.folder, user=self.owner.pw_uid, group=self.owner.pw_gid, extra_groups=[],
                    env={"PYTHONPATH": PATRONI, "PATH": "/usr/bin:/bin", "HOME": self.folder, "LC_ALL": "C.UTF-8"})

    def start(self):
        with open(os.path.join(self.folder, "log"), "ab") as log:
            self.process = subprocess.Popen(**self.python("-m", "patroni", self.config), stdout=log, stderr=log, start_new_session=True)

    def list(self):
        """Each node's role and state, as patronictl tells them."""
        done = subprocess.run(**self.python(f"{PATRONI}/bin/patronictl", "-c", self.config, "list", "-f", "json"), capture_output=True,
                              text=True, timeout=60, check=False)
        return {row["Member"]: (row["Role"], row["State"]) for row in json.loads(done.stdout or "[]")}

    def store_last_seen(self):
        """When it last had a response from the cluster, in seconds since 1970."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.rest}/patroni", timeout=60) as response:
            return json.load(response)["dcs_last_seen"]

    def sql(self, text):
        return programs.run("/usr/bin/psql", "-XAtc", text, f"host=127.0.0.1 port={self.port} user=admin dbname=postgres").out.strip()

    def kill(self):
        """PostgreSQL's own processes have sessions of their own; they end when theirs is gone."""
        if self.process is None or self.process.poll() is not None:
            return
        try:
            with open(os.path.join(self.folder, "data/postmaster.pid"), encoding="utf-8") as file:
                os.kill(int(file.readline()), signal.SIGKILL)
        except (OSError, ValueError):
            pass
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


def lock(cluster):
    """Who has it, and since which revision."""
    told = json.loads(kedgectl("get", LOCK, "-w", "json", endpoints=cluster.endpoints).out)
    check(told.get("kvs"), "the lock is there")
    return programs.run(programs.KEDGECTL, f"--endpoints={cluster.endpoints}", "get", LOCK, "--print-value-only").out.strip(), \
        told["kvs"][0]["create_revision"]


def leads(nodes, one):
    """It does, with the other one behind it."""
    other = nodes[1 - nodes.index(one)]
    told = one.list()
    return told.get(one.name) == ("Leader", "running") and told.get(other.name) == ("Replica", "streaming")


def stays(cluster, nodes):
    """The members' leader dies: the lease is renewed at the others, and nobody steps down."""
    first, held = nodes[0], lock(cluster)
    check_equal("who leads", held[0], first.name)
    lost = cluster.leader()
    lost.kill()
    timeline = first.sql("SELECT timeline_id FROM pg_control_checkpoint()")
    with_lease = "SELECT pg_sleep(1), pg_is_in_recovery()"
    for _ in range(TTL + 5):
        check_equal("it takes writes", first.sql(with_lease), "|f")
    check_equal("the lock", lock(cluster), held)
    check_equal("the timeline", first.sql("SELECT timeline_id FROM pg_control_checkpoint()"), timeline)
    lost.start()


def fails_over(cluster, nodes):
    first, second = nodes
    check_equal("a row", first.sql("CREATE TABLE t (a int); INSERT INTO t VALUES (7)"), "CREATE TABLE\nINSERT 0 1")
    wait_for("the row is there", lambda: second.sql("SELECT a FROM t") == "7", 20)
    _, since = lock(cluster)
    first.kill()
    wait_for("the other one leads", lambda: second.sql("SELECT pg_is_in_recovery()") == "f", TTL + 40)
    now, revision = lock(cluster)
    check(now == second.name and revision > since, f"{now} {revision} {since}")
    check_equal("the row", second.sql("SELECT a FROM t"), "7")
    first.start()
    wait_for("the first one follows", lambda: leads(nodes, second), 60)


def running(stack, program=None):
    """A cluster, a primary and a replica."""
    if not os.path.isdir(PATRONI) or not POSTGRES:
        pytest.skip("needs Patroni and PostgreSQL (tests/prove patroni-and-apisix)")
    cluster = Cluster(program=program)
    folder = tempfile.mkdtemp()
    owner = pwd.getpwnam("postgres") if os.geteuid() == 0 else pwd.getpwuid(os.geteuid())
    os.chmod(folder, 0o755)
    nodes = [Node(cluster, name, folder, owner) for name in ("pg1", "pg2")]
    for node in nodes:
        stack.callback(node.kill)
    cluster.start()
    nodes[0].start()
    wait_for("one leads", lambda: nodes[0].list().get("pg1") == ("Leader", "running"), 60)
    nodes[1].start()
    wait_for("the other one follows", lambda: leads(nodes, nodes[0]), 60)
    return cluster, nodes


def test_failover(program, stack):
    cluster, nodes = running(stack, program)
    stays(cluster, nodes)
    fails_over(cluster, nodes)


@pytest.mark.parametrize("command", ["restore", "recover"])
def test_writes_resume(command, stack):
    """Since 4.0.6, Patroni rejects a member whose Raft term is lower than one that it has seen under the same cluster ID."""
    cluster, nodes = running(stack)
    first = cluster.members[0]
    snapshot = os.path.join(first.folder, "snapshot.db")
    check_equal("a table", nodes[0].sql("CREATE TABLE t (a int)"), "CREATE TABLE")
    programs.said(first, "snapshot", "save", snapshot)
    cluster.raise_term()
    raised = time.time()
    wait_for("Patroni in the new term", lambda: all(node.store_last_seen() > raised + 2 for node in nodes), pause=0.2)
    cluster.kill()
    wait_for("a read-only PostgreSQL", lambda: nodes[0].sql("SELECT pg_is_in_recovery()") == "t", pause=0.2)

    arguments = [snapshot, "--require-majority"] if command == "restore" else []
    result = programs.kedgeutl(command, *arguments, first.config_flag())
    check_equal(f"{command}: {result}", result.status, 0)
    if command == "restore":
        first.begin()
        wait_for("the restored member", lambda: findings.overview(first), pause=0.1)
        for member in cluster.members[1:]:
            member.begin()
    else:
        first.start()
    wait_for("a write", lambda: any(node.sql("INSERT INTO t VALUES (1)") == "INSERT 0 1" for node in nodes), TTL + 70, pause=0.5)
