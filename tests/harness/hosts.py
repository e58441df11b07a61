"""Empty hosts for a page of the docs or a test: network and mount namespaces on a bridge, with the operator's machine as one more.

Each host has its own /etc and /var/lib, and all share /mnt/backups. No packet can leave the bridge. Scripts stand in for
programs that need a real machine: `ssh` enters a host's namespaces, and `systemctl` runs kedge with the environment that
deploy/systemd/kedge.service gives it, and restarts it after a failure.
The user kedge is another name for root, so `runuser` only runs its command.
"""

import contextlib
import ctypes
import glob
import os
import shlex
import shutil
import signal
import subprocess
import time
from collections.abc import Iterator

UNIT = os.path.abspath("deploy/systemd/kedge.service")
SUPPRESSIONS = os.path.abspath("tests/data/tsan-suppressions")
OPERATOR_ADDRESS = "10.0.0.254"
# Root needs no user namespace, and some systems allow none.
USER = [] if os.geteuid() == 0 else ["--user", "--map-root-user"]
ENTER = ["nsenter", "--net", "--mount"] + (["--user", "--preserve-credentials"] if USER else [])
UNSHARE = ["unshare", "--net", "--mount", "--propagation", "private"]

SSH = """#!/bin/sh
while [ "${{1#-o}}" != "$1" ]; do shift; done
[ "$1" != -n ] || {{ shift; exec </dev/null; }}
host=${{1#root@}}
shift
[ -e {top}/"$host"/pid ] || {{ echo "ssh: no host $host" >&2; exit 255; }}
# Like ssh, it reads its input even if the command does not.
[ ! -e {top}/greeting ] || cat {top}/greeting
cat | nsenter --net --mount --target "$(cat {top}/"$host"/pid)" \\
    env -i PATH="$PATH" TSAN_OPTIONS=suppressions={top}/tsan-suppressions sh -c "$*"
"""
RUNUSER = """#!/bin/sh
[ "$1 $2 $3" = "-u kedge --" ] && shift 3 && exec "$@"
"""
SYSTEMCTL = """#!/bin/sh -e
run=/etc/kedge.run
supervise() {{
    set -a
    eval "$(sed -n 's/^Environment=//p' {unit})"
    for file in $(sed -n 's/^EnvironmentFile=-//p' {unit}); do
        [ ! -e "$file" ] || while IFS= read -r variable; do
            [ -z "$variable" ] || export "$variable"
        done <<END
$(sed -nE 's/^([A-Z_0-9]+)=["'\\'']?([^"'\\'']*).*/\\1=\\2/p' "$file" 2>/dev/null)
END
    done
    while [ -e $run/wanted ] && [ ! -e {top}/closed ]; do
        mkdir -p -m 700 /var/lib/kedge
        NOTIFY_SOCKET=$run/nobody kedge & # the log shows when it sends READY=1
        echo $! | tee $run/pid >>{top}/servers
        wait $! && break # the shell writes a crash to the log, where tests/docs/run finds it
        sleep 0.3
    done
    rm $run/active
}}
start() {{
    [ ! -e $run/active ] || return 0
    mkdir -p $run
    touch $run/wanted $run/active
    (supervise 2>&1 | tee $run/log) </dev/null >>{log} 2>&1 &
    until [ -s $run/pid ]; do sleep 0.01; done
}}
stop() {{
    rm -f $run/wanted
    [ ! -e $run/active ] || kill -"$1" "$(cat $run/pid)" || :
    while [ -e $run/active ]; do sleep 0.05; done
    rm -f $run/pid $run/log
}}
case "$*" in
"enable --now --no-block kedge") start && touch $run/enabled ;;
"disable kedge") rm -f $run/enabled ;;
"disable --now kedge") rm -f $run/enabled && stop TERM ;;
"is-enabled --quiet kedge") test -e $run/enabled ;;
"is-active --quiet kedge") test -e $run/active && grep -qs "notifying init daemon" $run/log ;;
"is-active kedge")
    "$0" is-active --quiet kedge && echo active && exit
    if [ -e $run/active ]; then echo activating; else echo inactive; fi
    exit 3 ;;
"restart kedge") stop TERM && exec "$0" start kedge ;;
"start kedge") start && until grep -qs "notifying init daemon" $run/log; do sleep 0.1; done ;;
"stop kedge") stop TERM ;;
"kill --signal=KILL kedge") stop KILL ;;
*) echo "systemctl: not supported: $*" >&2 && exit 1 ;;
esac
"""


def available() -> bool:
    probe = "ip link add lan type bridge && ip link add host1 type veth peer name eth0 && mount -t tmpfs none /mnt"
    command = [*UNSHARE, *USER, "sh", "-c", probe]
    return shutil.which("unshare") is not None and subprocess.run(command, capture_output=True, check=False).returncode == 0


def write(path: str, text: str, mode: int = 0o644) -> None:
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)
    os.chmod(path, mode)


def set_network(descriptor: int) -> None:
    if ctypes.CDLL(None, use_errno=True).setns(descriptor, 0) != 0:
        raise OSError(ctypes.get_errno(), "cannot enter a network namespace")


class Hosts:
    def __init__(self, directory: str, built: str = "build") -> None:
        self.top = os.path.join(directory, ".hosts")
        self.programs = os.path.join(self.top, "bin")
        self.holders: list[subprocess.Popen[bytes]] = []
        os.makedirs(self.programs)
        os.makedirs(os.path.join(self.top, "mnt/backups"))
        for name in ("kedge", "kedgectl", "kedgeutl"):  # copies, because the mounts may hide the checkout
            shutil.copy(os.path.join(built, name), self.programs)
        shutil.copy(SUPPRESSIONS, self.top)
        unit = shutil.copy(UNIT, self.top)
        paths = {"top": self.top, "unit": unit, "log": os.path.join(directory, "log")}
        for name, script in (("ssh", SSH), ("runuser", RUNUSER), ("systemctl", SYSTEMCTL)):
            write(os.path.join(self.programs, name), script.format(**{k: shlex.quote(v) for k, v in paths.items()}), 0o755)
        setup = f"ip link add lan type bridge; ip address add {OPERATOR_ADDRESS}/24 dev lan; ip link set lan up"
        # A bridge otherwise takes the lowest MAC address of its ports, which changes as hosts are added.
        setup += f"; ip link set lan address 02:00:00:00:00:fe; mount --bind {shlex.quote(self.top)}/mnt /mnt"
        self.operator = self.hold([*UNSHARE, *USER], setup)
        self.enter = [*ENTER, "--target", str(self.operator), f"--wd={directory}"]

    def hold(self, command: list[str], setup: str) -> int:
        """Starts a process that keeps its namespaces alive until this one closes its input or exits."""
        script = f"ip link set lo up; {setup}; echo ready; exec cat"
        holder = subprocess.Popen([*command, "sh", "-ec", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.holders.append(holder)
        if holder.stdout is None or holder.stdout.readline() != b"ready\n":
            raise RuntimeError(f"cannot set up a namespace: {setup}")
        return holder.pid

    def add(self, address: str) -> None:
        root, link = os.path.join(self.top, address), f"host{len(self.holders)}"
        os.makedirs(f"{root}/etc")
        os.makedirs(f"{root}/lib")
        write(f"{root}/etc/passwd", "root:x:0:0::/:/bin/sh\nkedge:x:0:0::/:/bin/sh\n")
        write(f"{root}/etc/group", "root:x:0:\nkedge:x:0:\n")
        setup = [
            f"ip link add eth0 type veth peer name {link} netns {self.operator}",
            f"ip address add {address}/24 dev eth0",
            "ip link set eth0 up",
            f"nsenter --net --target {self.operator} ip link set {link} master lan up",
            f"mount --bind {shlex.quote(root)}/lib /var/lib",
            f"mount --bind {shlex.quote(root)}/etc /etc",
        ]
        write(f"{root}/pid", str(self.hold([*self.enter, *UNSHARE], "; ".join(setup))))

    def network_of(self, address: str) -> list[str]:
        """The start of a command that runs in this host's network, with the caller's files. It needs root."""
        with open(os.path.join(self.top, address, "pid"), encoding="utf-8") as file:
            return ["nsenter", "--net", "--target", file.read()]

    def drop_packets(self, address: str, targets: list[str]) -> None:
        """From now on, the host's packets to exactly these addresses vanish without an error, as behind a dead switch."""
        lines = ["neighbor flush dev eth0 nud permanent"]
        lines += [f"neighbor replace {target} dev eth0 lladdr 02:00:00:00:00:00 nud permanent" for target in targets]
        subprocess.run([*self.network_of(address), "ip", "-batch", "-"], input="\n".join(lines) + "\n", text=True, check=True)

    @contextlib.contextmanager
    def as_operator(self) -> Iterator[None]:
        """Moves this thread, and the threads and processes that it starts, into the operator's network. It needs root."""
        with open("/proc/thread-self/ns/net", "rb") as own, open(f"/proc/{self.operator}/ns/net", "rb") as operator:
            set_network(operator.fileno())
            try:
                yield
            finally:
                set_network(own.fileno())

    def close(self) -> None:
        write(os.path.join(self.top, "closed"), "")
        with contextlib.suppress(FileNotFoundError), open(os.path.join(self.top, "servers"), encoding="utf-8") as file:
            for pid in file:
                self.kill(int(pid))
        deadline = time.monotonic() + 10
        while glob.glob(f"{self.top}/*/etc/kedge.run/active") and time.monotonic() < deadline:
            time.sleep(0.05)
        for holder in self.holders:
            holder.communicate()

    def kill(self, pid: int) -> None:
        """Waits until the server has exited, so that it writes nothing while its files are removed."""
        with contextlib.suppress(ProcessLookupError, FileNotFoundError):
            if not os.readlink(f"/proc/{pid}/exe").endswith("/.hosts/bin/kedge"):
                return  # it has exited, and another process has its ID
            os.kill(pid, signal.SIGKILL)
            while len(os.listdir(f"/proc/{pid}/task")) > 1 or os.readlink(f"/proc/{pid}/exe"):
                time.sleep(0.01)
