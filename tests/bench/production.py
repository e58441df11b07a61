"""The production profile of the benchmarks: three members with mutual TLS, and the backups that `kedgeutl init` configures."""

import contextlib
import ctypes
import json
import os
import subprocess
import tempfile
import threading
import time
from pathlib import Path
from typing import Any

from server import LIBC, MeasuredCluster, Server, certificates, fail, tool


def authority_in(directory: str) -> certificates.Authority:
    authority = certificates.Authority(directory, key=("rsa:2048",))
    for name in ("server", "client"):
        authority.sign(name)
    return authority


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


def usage(member: Server) -> tuple[float, int]:
    """CPU seconds and bytes sent to the disk since the member started."""
    with open(f"/proc/{member.process.pid}/io") as file:
        io = {name: int(value) for name, value in (line.split(":") for line in file)}
    clock = ctypes.c_int()  # unlike /proc/PID/task, this clock includes the threads that have ended
    if LIBC.clock_getcpuclockid(member.process.pid, ctypes.byref(clock)) != 0:
        fail(f"cannot read the CPU time of {member.kind}")
    return time.clock_gettime(clock.value), io["write_bytes"] - io["cancelled_write_bytes"]


def metric(member: Server, *names: str) -> float:
    """The sum of all series of these metrics."""
    lines = member.get("/metrics").splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.partition(" ")[0].partition("{")[0] in names)


class ProductionCluster(MeasuredCluster):
    """Also counts what threads that have exited, and members that were killed, have used."""

    used_by_dead = (0.0, 0)

    def cpu_s(self) -> float:
        return self.used()[0]

    def kedgectl(self, *only: Server) -> list[str]:
        endpoints = ",".join(f"https://{member.endpoint}" for member in only or self.members)
        return [tool("kedge", "ctl"), f"--endpoints={endpoints}", *self.identity, "-w", "json"]

    def leader_index(self) -> int | None:
        """Unlike leader(), this does not wait, and sends no request that an overloaded member would queue."""
        return next((self.members.index(member) for member in self.running() if metric(member, "etcd_server_is_leader")), None)

    def used(self) -> tuple[float, int]:
        parts = [self.used_by_dead, *map(usage, self.running())]
        return sum(cpu for cpu, _ in parts), sum(disk for _, disk in parts)

    def waits_for_disk(self) -> bool:
        for member in self.running():
            for task in os.scandir(f"/proc/{member.process.pid}/task"):
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                    if Path(task, "stat").read_text().rpartition(") ")[2].startswith("D"):
                        return True
        return False

    def kill(self, *members: Server) -> None:
        for cpu, disk in map(usage, members or self.running()):
            self.used_by_dead = (self.used_by_dead[0] + cpu, self.used_by_dead[1] + disk)
        super().kill(*members)


class Backup:
    """One backup of a member, which runs in the background."""

    def __init__(self, member: Server, directory: str) -> None:
        verb = ["backup", "now", "--wait"] if member.kind == "kedge" else ["snapshot", "save", f"{directory}/snapshot.db"]
        command = [tool(member.kind, "ctl"), f"--endpoints=https://{member.endpoint}", *certificates.client_flags(member.authority), *verb]
        self.begun, self.cpu_seconds = time.monotonic(), 0.0
        self.figures: dict[str, Any] = {"backup_error": "the backup had not finished when the load ended"}
        self.process = subprocess.Popen(["setpriv", "--pdeathsig=KILL", *command], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        self.waiter = threading.Thread(target=self.wait, daemon=True)
        self.waiter.start()

    def wait(self) -> None:
        errors = self.process.stderr.read() if self.process.stderr else ""
        _, status, usage = os.wait4(self.process.pid, 0)
        self.process.returncode = os.waitstatus_to_exitcode(status)  # for the crash check
        self.cpu_seconds = usage.ru_utime + usage.ru_stime
        failure = {"backup_error": f"the backup failed: {errors.strip()[-200:]}"}
        self.figures = failure if status != 0 else {"backup_seconds": time.monotonic() - self.begun}

    def result(self, wait_seconds: float = 0) -> dict[str, Any]:
        self.waiter.join(wait_seconds)
        return self.figures
