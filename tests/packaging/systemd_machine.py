"""Machines with a real systemd. Each runs as process 1 of new namespaces, on a temporary overlay of the root file system, in a cgroup of
its own, and knows only the units that a test installs. They share one private network, which has only a loopback interface.

Needs root, overlayfs and cgroup v2.
"""

import contextlib
import ctypes
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from harness import tally
from harness.programs import run
from harness.tally import check, check_equal, wait_for

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
# $1 is the work directory. Kernel settings are read-only, and generators and units are hidden, so systemd cannot touch the host.
BOOT = """
cd "$1"
mount -t overlay overlay -o lowerdir=/,upperdir=files,workdir=work root
mount --bind units root/usr/lib/systemd/system
mount --bind local-units root/etc/systemd/system
cd root
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
for dir in dev run tmp usr/lib/systemd/system-generators; do mount -t tmpfs -o mode=755 tmpfs $dir; done
for device in null zero full random urandom tty; do cp -a /dev/$device dev/; done
mknod -m 666 dev/ptmx c 5 2
pivot_root . mnt
umount -l mnt
exec env -i container=kedge-test SYSTEMD_UNIT_PATH=/etc/systemd/system:/lib/systemd/system \\
    /lib/systemd/systemd --unit=multi-user.target --log-target=null
"""


class Machine:
    """Before the first power_on, put its files into `files`, and its units into `units`."""

    def __init__(self, work: Path) -> None:
        self.work, self.files, self.units = work, work / "files", work / "units"
        self.process, self.cgroup = None, None
        for name in ("work", "root", "units", "local-units", "files/usr/local/bin"):
            (work / name).mkdir(parents=True)
        for name in ("sysinit", "basic", "multi-user"):
            (self.units / f"{name}.target").write_text("[Unit]\nDefaultDependencies=no\n")

    def power_on(self) -> None:
        self.cgroup = tempfile.mkdtemp(prefix="kedge-test.", dir=cgroup_root())
        os.chmod(self.cgroup, 0o755)
        namespaces = ["unshare", "--mount", "--pid", "--uts", "--ipc", "--cgroup", "--fork", "--kill-child", "--propagation=private"]
        command = ["sh", "-ec", 'echo $$ >"$0/cgroup.procs"; exec "$@"', self.cgroup, *namespaces, "sh", "-ec", BOOT, "sh", self.work]
        self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL)
        wait_for("systemd", self.is_up)

    def power_off(self) -> None:
        """Kills every process. The files remain."""
        if self.process is None:
            return
        self.process.kill()
        self.process.wait()
        self.process = None
        wait_for("the end of all processes", lambda: run("grep", "-q", "populated 0", f"{self.cgroup}/cgroup.events").status == 0)
        for path, _, _ in os.walk(self.cgroup, topdown=False):
            os.rmdir(path)

    def first_process(self) -> str:
        with open(f"/proc/{self.process.pid}/task/{self.process.pid}/children", encoding="utf-8") as file:
            return file.read().strip()

    def is_up(self) -> bool:
        check(self.process.poll() is None, "systemd has exited")
        first = self.first_process()
        if not first or os.path.basename(os.path.realpath(f"/proc/{first}/exe")) != "systemd":
            return False
        return self.sh("systemctl is-active multi-user.target || true") == "active"

    def sh(self, script: str) -> str:
        done = run("nsenter", "--target", self.first_process(), "--mount", "--pid", "--net", "--root", "--wd", "sh", "-ec", script, timeout=120)
        check(done.status == 0, f"{script}: {done}")
        return done.out.strip()

    def show(self, name: str) -> str:
        return self.sh(f"systemctl show kedge --value -p {name}")

    def status(self, field: str) -> str:
        return self.sh(f"awk '/^{field}:/ {{ print $2 }}' /proc/{self.show('MainPID')}/status")

    def stop(self) -> None:
        self.sh("systemctl stop kedge")
        check_equal("the stop", (self.show("ActiveState"), self.show("Result"), self.show("NRestarts")), ("inactive", "success", "0"))


def cgroup_root() -> str:
    with open("/proc/self/cgroup", encoding="utf-8") as file:
        own = [line.strip()[3:] for line in file if line.startswith("0::")]
    mounted = run("findmnt", "-n", "-t", "cgroup2", "-o", "TARGET").out.split()
    if not own or not mounted or not os.access(mounted[0] + own[0], os.W_OK):
        tally.skip("no writable cgroup v2 hierarchy")
        sys.exit(77)
    return mounted[0] + own[0]


@contextlib.contextmanager
def machines(count: int) -> Iterator[list[Machine]]:
    """Also moves this process into the machines' network."""
    if os.getuid() != 0 or not os.path.exists("/lib/systemd/systemd") or run("unshare", "--mount", "--cgroup", "true").status != 0:
        tally.skip("needs root, systemd and namespaces")
        sys.exit(77)
    os.umask(0o022)
    check(ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWNET) == 0, "cannot create namespaces")
    with tempfile.TemporaryDirectory(prefix="kedge-systemd.") as work, contextlib.ExitStack() as stack:
        subprocess.run(["sh", "-ec", 'mount --make-rprivate /; mount -t tmpfs tmpfs "$0"; ip link set lo up', work], check=True)
        stack.callback(run, "umount", "--lazy", work)
        made = [Machine(Path(work, str(number))) for number in range(count)]
        for machine in made:
            stack.callback(machine.power_off)
        yield made
