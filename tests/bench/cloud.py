"""The cloud profile of the benchmarks: the disks, networks and memory limits that people rent. It needs root."""

import contextlib
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from production import ProductionCluster

from server import WORKLOADS, fail

IOPS, BYTES_PER_SECOND, ROUND_TRIP_MS = 3000, 125_000_000, 2
CGROUPS = Path("/sys/fs/cgroup")
UNIFIED = (CGROUPS / "cgroup.controllers").exists()


def enter_network_namespace() -> None:
    """Runs this program again in a namespace of its own, because delay() changes the routes of loopback."""
    if os.geteuid() != 0:
        fail("run as root: the cloud profile needs a network namespace and cgroups")
    if os.environ.get("KEDGE_BENCH_ISOLATED") != str(os.getpid()):
        os.environ["KEDGE_BENCH_ISOLATED"] = str(os.getpid())
        os.execvp("unshare", ["unshare", "--net", sys.executable, *sys.argv])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


@contextlib.contextmanager
def delay(ports: list[int], round_trip_ms: int) -> Iterator[None]:
    command = [WORKLOADS, f"--round-trip={round_trip_ms}ms", "delay", *(f"127.0.0.1:{port}" for port in ports)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        if not process.stdout or not process.stdout.readline():
            fail("cannot delay packets")
        yield


def disk_of(directory: str) -> str:
    """MAJOR:MINOR of the whole disk, because the kernel does not throttle a partition."""
    number = os.stat(directory).st_dev
    device = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
    if not device.exists():
        fail(f"{directory} is not on a block device: set TMPDIR to a directory that is")
    return ((device.parent if (device / "partition").exists() else device) / "dev").read_text().strip()


def own_cgroup(controller: str) -> Path:
    """In cgroup v1."""
    lines = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
    return CGROUPS / controller / next(path for _, names, path in lines if controller in names.split(",")).lstrip("/")


class Host:
    """The cgroups of one member. It has no limits at first, so that preparing its data is quick."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        parents = [CGROUPS] if UNIFIED else [own_cgroup("blkio"), own_cgroup("memory")]
        groups = [Path(tempfile.mkdtemp(prefix="kedge-bench.", dir=parent)) for parent in parents]
        for group in groups:
            stack.callback(group.rmdir)
        self.io, self.memory = groups[0], groups[-1]
        if UNIFIED and not ((self.io / "io.max").exists() and (self.memory / "memory.max").exists()):
            fail(f"enable the controllers first: echo +io +memory >{CGROUPS}/cgroup.subtree_control")
        self.launcher = ["sh", "-ec", "".join(f"echo 0 >{group}/cgroup.procs; " for group in groups) + 'exec "$@"', "sh"]

    def adopt(self, pid: int) -> None:
        for group in (self.io, self.memory):
            (group / "cgroup.procs").write_text(str(pid))

    def limit_disk(self, disk: str, iops: int, bytes_per_second: int = BYTES_PER_SECOND) -> None:
        """Reads and writes each get the whole limit."""
        for way in ("read", "write"):
            for unit, limit in (("iops", iops), ("bps", bytes_per_second)):
                if UNIFIED:
                    (self.io / "io.max").write_text(f"{disk} {way[0]}{unit}={limit}")
                else:
                    (self.io / f"blkio.throttle.{way}_{unit}_device").write_text(f"{disk} {limit}")

    def limit_memory(self, size: int) -> None:
        """The page cache counts too, as it does in a container."""
        (self.memory / ("memory.max" if UNIFIED else "memory.limit_in_bytes")).write_text(str(size))


class Cloud(contextlib.ExitStack):
    """Gives each member of a new cluster a Host. It kills the members when it closes, because only an empty cgroup can be removed."""

    def __init__(self, cluster: ProductionCluster) -> None:
        super().__init__()
        self.cluster, self.disk = cluster, disk_of(cluster.folder)
        self.hosts = {member: Host(self) for member in cluster.members}
        self.callback(cluster.kill)
        for member, host in self.hosts.items():
            host.adopt(member.process.pid)
            member.under += host.launcher

    def slow_down(self, iops: int = IOPS) -> None:
        os.sync()
        for host in self.hosts.values():
            host.limit_disk(self.disk, iops)
        members = sorted(self.hosts, key=lambda member: not member.running())  # the delay is checked at the first port
        self.enter_context(delay([member.peer_port for member in members], ROUND_TRIP_MS))
