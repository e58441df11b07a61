"""Runs workloads on a cluster, and measures the time and the CPU of each row."""

import json
import resource
import subprocess
import time
from collections.abc import Callable
from typing import NamedTuple

from production import ProductionCluster

from server import WORKLOADS, end_with_parent, fail

# isort: split
from harness import cold

REST_SECONDS, REST_CORES = 0.04, 0.2


class Cost(NamedTuple):
    seconds: float  # 0 if the row has no time
    cpu: float


def children_cpu() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


class Meter:
    """CPU is that of all members, and of the command-line tools that a row runs. The load generators' CPU does not count."""

    def __init__(self, cluster: ProductionCluster, scale: float) -> None:
        self.cluster, self.scale = cluster, scale
        self.costs: dict[str, Cost] = {}
        self.row, self.cpu_before, self.tools_cpu = "", 0.0, 0.0

    def rest(self) -> None:
        """Waits until the members have finished the work that follows a response."""
        cpu, written = self.cluster.used()
        while True:
            time.sleep(REST_SECONDS)
            (cpu, written), before = self.cluster.used(), (cpu, written)
            if cpu - before[0] < REST_SECONDS * REST_CORES and written == before[1] and not self.cluster.waits_for_disk():
                return

    def evict(self) -> None:
        for member in self.cluster.running():
            cold.cool(member.process.pid, f"{member.data}/member/snap/db")

    def begin(self, row: str) -> None:
        self.rest()
        self.row, self.cpu_before, self.tools_cpu = row, self.cluster.cpu_s(), 0.0

    def end(self, seconds: float, repeats: int = 1) -> None:
        self.costs[self.row] = Cost(seconds / repeats, (self.cluster.cpu_s() - self.cpu_before + self.tools_cpu) / repeats)

    def measure(self, row: str, work: Callable[[], object]) -> None:
        self.begin(row)
        started = time.monotonic()
        work()
        seconds = time.monotonic() - started
        self.rest()
        self.end(seconds)

    def command(self, *command: str) -> None:
        before = children_cpu()
        result = subprocess.run(command, capture_output=True, text=True, check=False, preexec_fn=end_with_parent)
        self.tools_cpu += children_cpu() - before
        if result.returncode != 0:
            fail(f"{' '.join(command)}: {result.stderr[-1000:]}")

    def workload(self, name: str, *flags: str) -> None:
        """Runs a workload of tests/interop/workloads. Each line of its output calls a method of this class."""
        addresses = [member.endpoint for member in (self.cluster.leader(), *self.cluster.followers())]
        command = ["setpriv", "--pdeathsig=KILL", WORKLOADS, *self.cluster.identity, f"--scale={self.scale}", *flags, name, *addresses]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            for method, *arguments in map(json.loads, process.stdout or ()):
                getattr(self, method)(*arguments)
                print(file=process.stdin, flush=True)
        if process.returncode != 0:
            fail(f"{self.cluster.kind}: the workload {name} failed in or after the row '{self.row}'\n{self.cluster.last_words()}")
