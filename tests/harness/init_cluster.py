"""A cluster from `kedgeutl init` on loopback: mutual TLS, encrypted backups and the WAL archive."""

import json
import os
import tempfile
from pathlib import Path

from harness.cluster import Cluster
from harness.member import Member
from harness.ports import free_port
from harness.programs import KEDGECTL, KEDGEUTL, run
from harness.tally import check, check_equal, wait_for


class Host(Member):
    """A member that starts from its configuration file."""

    def __init__(self, top, name):
        super().__init__(name=name, data=f"{top}/{name}")
        self.config = Path(top, "prod/members", name, "kedge.yaml")
        self.pages = f"http://127.0.0.1:{free_port()}"

    def begin(self):
        self.launch("--config-file", self.config, cwd=self.config.parent)

    def tool(self, *arguments, **how):
        return run(KEDGEUTL, *arguments, f"--config-file={self.config}", **how)

    def files(self):
        return {path: path.stat().st_mtime_ns for path in Path(self.data).rglob("*") if path.is_file() and path.name != "db-lock"}


class InitCluster(Cluster):
    def __init__(self, size=3, settings="", backups=None):
        """settings: more lines for each kedge.yaml, in which DATA stands for the member's data directory."""
        self.top = tempfile.mkdtemp()
        admin = f"{self.top}/prod/admin"
        super().__init__(members=[Host(self.top, f"m{i + 1}") for i in range(size)],
                         identity=[f"--cacert={admin}/ca.crt", f"--cert={admin}/client.crt", f"--key={admin}/client.key"])
        self.backups, self.key = backups or f"{self.top}/backups", f"{self.top}/prod/backup-key.txt"
        os.mkdir(f"{self.top}/backups")
        addresses = [f"{host.name}=127.0.0.1:{host.port}:{host.peer_port}" for host in self.members]
        result = run(KEDGEUTL, "init", "prod", *addresses, f"--backup-dir={self.backups}", "--config-dir=/CONFIG", "--data-dir=/DATA", cwd=self.top)
        check_equal(f"init: {result}", result.status, 0)
        for host in self.members:
            text = host.config.read_text().replace("/CONFIG", str(host.config.parent)).replace("/DATA", host.data).replace('"30s"', '"1s"')
            more = f"heartbeat-interval: 50\nelection-timeout: 500\nlisten-metrics-urls: {host.pages}\n{settings.replace('DATA', host.data)}"
            host.config.write_text(text + more)

    def ctl(self, *arguments, at=None):
        endpoints = ",".join(f"https://{host.endpoint}" for host in ([at] if at else self.members) if host.running())
        return run(KEDGECTL, f"--endpoints={endpoints}", *self.identity, *arguments)

    def said(self, *arguments, at=None):
        """The JSON output of a command, which is repeated while the cluster elects a leader."""
        return json.loads(wait_for(arguments, lambda: (result := self.ctl(*arguments, "-w", "json", at=at)).status == 0 and result.out, pause=0.2))

    def put(self, key, at=None):
        return self.said("put", key, "value", at=at)["header"]["revision"]

    def keys(self, at):
        return wait_for("a read", lambda: (result := self.ctl("get", "", "--prefix", "--keys-only", at=at)).status == 0 and [result.out.split()], pause=0.2)[0]

    def back_up(self):
        wait_for("a backup", lambda: self.ctl("backup", "now", "--wait").status == 0, pause=0.2)

    def wait_archived(self, revision):
        arguments = "restore", "--dry-run", f"--revision={revision}", f"--identity={self.key}"
        wait_for(f"revision {revision} in the archive", lambda: self.members[0].tool(*arguments).status == 0, pause=0.3)

    def member_list(self, at):
        return {member.get("name"): member for member in self.said("member", "list", at=at)["members"]}

    def wait_joined(self, at, *hosts, voters=False):
        def have_joined():
            members = self.member_list(at)
            return all("clientURLs" in members[host.name] and not (voters and members[host.name].get("isLearner")) for host in hosts)

        wait_for(f"{[host.name for host in hosts]} in the cluster", have_joined, pause=0.3)


def refused(host, cause, *arguments):
    before = host.files()
    result = host.tool(*arguments)
    check(result.status == 1 and cause in result.errors, f"{arguments}: expected {cause!r}, got {result}")
    check(host.running() or host.files() == before, f"{arguments} changed the data directory")
    return result


def done(host, *arguments, **how):
    result = host.tool(*arguments, **how)
    check_equal(f"{arguments}: {result}", result.status, 0)
    return result.out
