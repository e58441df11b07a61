"""An operator who changes a cluster with `kedgeutl init --update`, on hosts in network namespaces."""

import os
import subprocess
import tempfile
from pathlib import Path

import pytest

from harness import hosts, processes, programs
from harness.tally import check, check_equal


class Site:
    def __init__(self, stack):
        if not hosts.available():
            pytest.skip("no network namespaces here")
        self.top = Path(tempfile.mkdtemp())
        self.log = self.top / "log"
        self.log.touch()
        stack.callback(lambda: processes.find_bugs(self.log, self.log.read_text(errors="replace").splitlines()))
        self.hosts = hosts.Hosts(str(self.top), os.path.dirname(programs.KEDGE))
        stack.callback(self.hosts.close)
        for i in range(1, 6):
            self.hosts.add(f"10.0.0.{i}")

    def sh(self, text, fails=False):
        result = subprocess.run([*self.hosts.enter, "sh", "-e"], input=f"[ ! -e prod/admin/env ] || . ./prod/admin/env\n{text}", text=True,
                                env=programs.environment() | {"PATH": f"{self.hosts.programs}:{os.environ['PATH']}"},
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=150, check=False)
        check((result.returncode != 0) == fails, f"exit status {result.returncode} of:\n{text}\n{result.stdout}")
        return result.stdout

    def on(self, i, command):
        return self.sh(f"ssh -n root@10.0.0.{i} '{command}'")

    def start(self, flags="", program="kedgeutl"):
        printed = self.sh(f"{program} init prod m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3 {flags}")
        self.first_start(printed)

    def first_start(self, printed):
        self.sh("\n".join([line for line in printed.splitlines() if "tar -cC" in line] + ["kedgectl status --wait"]))

    def edit(self, old, new):
        path = self.top / "prod/cluster.yaml"
        check(old in path.read_text(), path.read_text())
        path.write_text(path.read_text().replace(old, new))

    def set(self, line):
        self.edit("\nsettings:\n", f"\nsettings:\n  {line}\n")

    def script(self, flags=""):
        self.sh(f"kedgeutl init prod --update {flags} >script")
        return (self.top / "script").read_text()

    def update(self, flags=""):
        self.sh(script := self.script(flags))
        check_equal("what is left", self.script(), "")
        return script

    def files(self, directory="prod"):
        return {path: (path.stat().st_mode, path.is_file() and path.read_bytes()) for path in (self.top / directory).rglob("*")}

    def refused(self, cause, arguments="prod --update"):
        before = self.files(arguments.split()[0])
        printed = self.sh(f"kedgeutl init {arguments} | sh", fails=True)
        check(cause in printed and "commands remain" not in printed, printed)
        check(self.files(arguments.split()[0]) == before, f"a refused run changed files: {printed}")
        return printed

    def ids(self):
        return {line.split(", ")[2]: line.split(", ")[0] for line in self.sh("kedgectl member list").splitlines()}

    def pids(self, *numbers):
        return [self.on(i, "cat /etc/kedge.run/pid") for i in numbers]
