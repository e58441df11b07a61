"""Virtual machines with systemd, containerd and a kubelet, from what tests/packaging/node/build has built.

QEMU emulates the CPU, so a test needs no hardware virtualization, and no kubelet touches the host. The machines and the test
share a bridge in a network namespace without a route out. The test has the address HOST there.
"""

import base64
import functools
import os
import shlex
import shutil
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from harness import programs, tally

ROOT = Path(programs.ROOT)
BUILT = ROOT / "build/node"
PROGRAMS = BUILT / "kubernetes/bin"
HOST = "10.0.0.254"
SPAWNER = ThreadPoolExecutor(1)  # a parent death signal comes when the parent's thread ends
# These settings turn off periodic work, which would take the CPU from the pods.
QUIET_KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "cgroupDriver": "cgroupfs", "cgroupsPerQOS": False,
    "syncFrequency": "10m", "nodeStatusUpdateFrequency": "1m", "nodeLeaseDurationSeconds": 600, "volumeStatsAggPeriod": "-1s",
    "cpuManagerReconcilePeriod": "10m", "containerLogMonitorInterval": "10m", "localStorageCapacityIsolation": False,
    "evictionHard": {}, "enforceNodeAllocatable": ["none"], "makeIPTablesUtilChains": False, "runtimeRequestTimeout": "10m",
}


def run(*argv, stdin=b"", timeout=600, **how):
    """Returns the standard output. A failure shows all output."""
    done = subprocess.run(argv, input=stdin, capture_output=True, timeout=timeout, check=False, **how)
    output, errors = done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace")
    tally.check(done.returncode == 0, f"{shlex.join(map(str, argv))}: status {done.returncode}\n{output[-4000:]}{errors[-4000:]}")
    return output


def spawn(*argv, **how):
    """Starts a process that cannot outlive the test."""
    return SPAWNER.submit(subprocess.Popen, ["setpriv", "--pdeathsig", "KILL", *argv], stdin=subprocess.DEVNULL, **how).result()


def marks(*files):
    """The markers of a test that needs these files from tests/packaging/node/build."""
    missing = [name for name in ("disk", *files) if not (BUILT / name).exists()]
    return [pytest.mark.own_suite("it emulates machines"), pytest.mark.root, pytest.mark.isolated, pytest.mark.timeout(3 * 3600),
            pytest.mark.skipif(bool(missing), reason=f"tests/packaging/node/build has not built {', '.join(missing)}")]


@functools.cache
def create_bridge():
    tally.check(os.environ.get("KEDGE_TEST_ISOLATED"), "the test lacks the marker isolated")
    run("ip", "-batch", "-", stdin=f"link add lan type bridge\naddress add {HOST}/24 dev lan\nlink set lan up\n".encode())


class Node:
    """A machine at 10.0.0.NUMBER. Its disk is a copy that lasts until close()."""

    def __init__(self, name, number, cpus=1, memory_mb=2048):
        create_bridge()
        self.name, self.number, self.address = name, number, f"10.0.0.{number}"
        self.cpus, self.memory_mb = cpus, memory_mb
        self.directory = Path(tempfile.mkdtemp(prefix="kedge-node.", dir="/var/tmp"))
        self.process = self.connection = None
        self.ssh = ["ssh", "-F", "none", "-i", BUILT / "key", "-S", self.directory / "ssh", "-o", "BatchMode=yes", "-o", "LogLevel=error",
                    "-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null", "-o", "KexAlgorithms=curve25519-sha256",
                    "-c", "aes128-gcm@openssh.com", "-o", "ConnectTimeout=30", f"root@{self.address}"]
        run("qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", BUILT / "disk", self.directory / "disk")
        run("ip", "-batch", "-", stdin=f"tuntap add tap{number} mode tap\nlink set tap{number} master lan up\n".encode())

    def power_on(self):
        # Mitigations, audit and watchdogs only cost time under emulation. Go programs sleep for microseconds, and coarse timers
        # save two thirds of the context switches.
        kernel = (f"root=/dev/nvme0n1 rw console=ttyS0 quiet mitigations=off audit=0 nowatchdog apparmor=0 init_on_alloc=0 tsc=reliable "
                  "highres=off cryptomgr.notests systemd.default_timeout_start_sec=600 systemd.setenv=GOGC=400 "
                  f"systemd.hostname={self.name} node_address={self.address}")
        with open(self.directory / "console", "ab") as console:
            self.process = spawn(
                "qemu-system-x86_64", "-nodefaults", "-display", "none", "-serial", "stdio",
                "-accel", f"tcg,thread={'single' if self.cpus == 1 else 'multi'}", "-cpu", "Westmere", "-smp", str(self.cpus),
                "-m", str(self.memory_mb), "-kernel", BUILT / "kernel", "-append", kernel,
                "-drive", f"file={self.directory}/disk,if=none,id=disk,cache=unsafe", "-device", "nvme,drive=disk,serial=1",
                "-netdev", f"tap,id=lan,ifname=tap{self.number},script=no,downscript=no",
                "-device", f"virtio-net-pci,netdev=lan,romfile=,mac=52:54:00:00:00:{self.number:02x}", stdout=console, stderr=console)

    def wait(self):
        """Waits for the boot, and keeps one connection open for all commands."""
        def connected():
            tally.check(self.process.poll() is None, (self.directory / "console").read_text(errors="replace")[-2000:])
            if self.connection is None or self.connection.poll() is not None:
                self.connection = spawn(*self.ssh, "-M", "-N", stderr=subprocess.DEVNULL)
            return (self.directory / "ssh").exists()

        tally.wait_for(f"the boot of {self.name}", connected, 600, 1)
        self.run("systemctl start containerd && ctr -n k8s.io images import /pause.tar")

    def run(self, script, stdin=b"", timeout=600):
        """Runs a script as root, with sh -e."""
        return run(*self.ssh, f"sh -ec {shlex.quote(script)}", stdin=stdin, timeout=timeout)

    def write(self, path, content, mode="644"):
        self.run(f"install -D -m {mode} /dev/stdin {path}", content if isinstance(content, bytes) else content.encode())

    def fetch(self, parent, name, target):
        """Copies the directory parent/name into the host's directory `target`."""
        run("tar", "-xC", target, stdin=base64.b64decode(self.run(f"tar -cC {parent} {name} | base64")))

    def load_image(self, archive):
        self.run("ctr -n k8s.io images import -", (BUILT / archive).read_bytes())

    def copy_disk_to(self, *others):
        """Saves the other machines the slow import of images. It powers this one off."""
        self.run("systemctl stop containerd && sync")
        self.process.terminate()  # unlike SIGKILL, this lets QEMU write the disk's cached tables
        self.process.wait()
        self.power_off()
        for other in others:
            shutil.copy(self.directory / "disk", other.directory)

    def power_off(self):
        for process in (self.connection, self.process):
            if process is not None:
                process.kill()
                process.wait()
        (self.directory / "ssh").unlink(missing_ok=True)

    def close(self):
        self.power_off()
        run("ip", "link", "delete", f"tap{self.number}")
        shutil.rmtree(self.directory)
