"""What the production profile adds to a benchmark: the backups that `kedgeutl init` configures, and a look at the host."""

import json
import os
import subprocess
import tempfile
import threading
import time
from pathlib import Path
from typing import Any

from server import Server, certificates, tool


def backup_flags(directory: str) -> list[str]:
    """The backup settings of a new cluster, without the schedule: the benchmark decides when the backup runs."""
    with tempfile.TemporaryDirectory() as top:
        command = [tool("kedge", "utl"), "init", f"{top}/bench", "m=127.0.0.1", f"--backup-dir={directory}"]
        subprocess.run(command, capture_output=True, check=True)
        lines = Path(top, "bench/members/m/kedge.yaml").read_text().splitlines()
    settings = dict(line.split(": ", 1) for line in lines if line.startswith("backup-"))
    return [f"--{name}={json.loads(value)}" for name, value in settings.items() if name != "backup-schedule"]


def stolen_seconds() -> float:
    """The CPU time of all cores that the hypervisor has given to others."""
    with open("/proc/stat") as file:
        return int(file.readline().split()[8]) / os.sysconf("SC_CLK_TCK")


class Backup:
    """One backup of a member, which runs in the background."""

    def __init__(self, member: Server, directory: str) -> None:
        verb = ["backup", "now", "--wait"] if member.kind == "kedge" else ["snapshot", "save", f"{directory}/snapshot.db"]
        command = [tool(member.kind, "ctl"), f"--endpoints=https://{member.endpoint}", *certificates.client_flags(member.authority), *verb]
        self.begun, self.cpu_seconds = time.monotonic(), 0.0
        self.figures: dict[str, Any] = {"backup_error": "the backup had not finished when the load ended"}
        self.process = subprocess.Popen(["setpriv", "--pdeathsig=KILL", *command], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        threading.Thread(target=self.wait, daemon=True).start()

    def wait(self) -> None:
        errors = self.process.stderr.read() if self.process.stderr else ""
        _, status, usage = os.wait4(self.process.pid, 0)
        self.cpu_seconds = usage.ru_utime + usage.ru_stime
        failure = {"backup_error": f"the backup failed: {errors.strip()[-200:]}"}
        self.figures = failure if status != 0 else {"backup_seconds": time.monotonic() - self.begun}

    def result(self) -> dict[str, Any]:
        return self.figures
