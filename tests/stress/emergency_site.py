"""A cluster that goes through the steps of a schedule, with a supervisor and with a client beside each member."""

import base64
import collections
import contextlib
import http.client
import itertools
import json
import os
import shutil
import signal
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import programs
from harness.clients.gateway import b64
from harness.hosts import Hosts
from harness.member import Member
from harness.preload import library
from harness.tally import check, until, wait_for
from harness.writer import Writer
from stress.emergency_judge import Outcome
from stress.emergency_schedules import RELEASES, steps_of
from stress.matrix_site import keys_in, value

BUMP = 10**9  # only the chosen side has such revisions
FIRST_KEY = "first-0"  # every copy of the old data has it
REQUEST_S = 2
BOOT_S = 4
WAIT_S = 5
RESTART_S = 0.5, 1, 2, 3  # the supervisor's pauses, which start over at each step
# Several clusters of etcd share each core. The tests kill only processes, so etcd loses nothing without fsync.
ETCD_SETTINGS = "enable-grpc-gateway: true\nunsafe-no-fsync: true\n"
ENVIRONMENT = {"KEDGE_TEST_WAL_SEGMENT_BYTES": "256KiB", "GOMAXPROCS": "1", "GOGC": "400"}

Write = collections.namedtuple("Write", "key sent chosen on_old_data")
HOSTS_LOCK = threading.Lock()  # the two sites add their hosts to one bridge


def released(version: str) -> str:
    return os.path.abspath(f"{os.environ.get('RELEASED', 'build/released')}/{RELEASES[version]}/kedge")


class Host(Member):
    def __init__(self, name: str, address: str, program: str, directory: Path, hosts: Hosts) -> None:
        super().__init__(name=name, program=program, data=f"{directory}/{name}", ports=(2379, 2380))
        hosts.add(address)
        self.address, self.endpoint, self.peer_url = address, f"{address}:{self.port}", f"http://{address}:{self.peer_port}"
        self.under, self.environment = hosts.network_of(address), dict(ENVIRONMENT)
        self.bootstrap_file: Path | None = directory / f"{name}.pending"
        self.bootstrap_file.touch()
        self.writes: list[Write] = []
        self.supervised = self.paused = self.removed = self.forced = False
        self.exited = 0.0  # when the supervisor last saw an exit
        self.restart_at: float | None = None
        self.restarts = 0

    def config_flag(self) -> str:
        flag = super().config_flag()
        with open(flag.split("=", 1)[1], "a", encoding="utf-8") as file:
            file.write("heartbeat-interval: 100\nelection-timeout: 500\n")
            if self.program == programs.ETCD:
                file.write(f"{ETCD_SETTINGS}force-new-cluster: {json.dumps(self.forced and not self.has_served())}\n")
            elif self.bootstrap_file:
                file.write(f"bootstrap-file: {self.bootstrap_file}\n")
        return flag

    def begin(self) -> None:
        self.restart_at = None
        self.launch(self.config_flag())
        self.process.may_exit(0, 1)  # the judge decides who may exit
        if self.program == programs.ETCD:
            self.process.may_exit(2, -signal.SIGTERM)  # a panic, and its way to stop

    def tool(self, program: str, *arguments: str) -> None:
        result = programs.run(*self.under, program, *arguments, env=programs.environment(**self.environment))
        check(result.status == 0, f"{arguments} on {self.name}: {result}")

    def call(self, path: str, **request: object) -> dict | None:
        """Returns None after any failure. gRPC's threads would stay in the network of the first schedule, so this uses JSON."""
        connection = http.client.HTTPConnection(self.address, self.port, timeout=REQUEST_S)
        with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
            connection.request("POST", f"/v3/{path}", json.dumps(request).encode())
            if (response := connection.getresponse()).status == 200:
                return json.load(response)
        return None

    def put(self, key: str) -> Write | None:
        put, sent = [{"request_put": {"key": b64(key), "value": b64(value(key).decode())}}], time.monotonic()
        has_old_data = {"key": b64(FIRST_KEY), "target": "VERSION", "result": "GREATER", "version": 0}
        if not (response := self.running() and self.call("kv/txn", compare=[has_old_data], success=put, failure=put)):
            return None
        write = Write(key, sent, self.forced or int(response["header"]["revision"]) >= BUMP, response.get("succeeded", False))
        self.writes.append(write)
        return write

    def read(self) -> set[str] | None:
        """All keys, by a linearizable read."""
        response = self.call("kv/range", key=b64("\0"), range_end=b64("\0"), keys_only=True)
        return {base64.b64decode(kv["key"]).decode() for kv in response.get("kvs", [])} if response else None

    def listens(self) -> bool:
        with contextlib.suppress(OSError), socket.create_connection((self.address, self.peer_port), REQUEST_S):
            return True
        return False

    def has_served(self) -> bool:
        """For the chosen side."""
        return any(write.chosen for write in self.writes)

    def has_reacted(self, since: float) -> bool:
        return not self.supervised or self.paused or self.exited > since or any(write.sent > since for write in self.writes[-2:])


class Site:
    def __init__(self, program: str, hosts: Hosts, directory: Path, first_address: int) -> None:
        """program: programs.KEDGE or programs.ETCD. The other site of the schedule shares the hosts' bridge."""
        self.program, self.network, self.first_address = program, hosts, first_address
        self.is_etcd = program == programs.ETCD
        self.directory = directory / ("etcd" if self.is_etcd else "kedge")
        self.directory.mkdir()
        self.snapshot = f"{self.directory}/snapshot.db"
        self.hosts: dict[str, Host] = {}
        self.installed: dict[str, str] = {}
        self.cut_off: set[str] = set()
        self.threads: list[Writer] = []
        self.exits: list[str] = []
        self.paused_in_command: list[Host] = []
        self.command, self.command_began, self.command_ended = "", 0.0, 0.0
        self.numbers, self.lock = itertools.count(), threading.Lock()

    def close(self) -> None:
        for thread in self.threads:
            thread.stopping.set()
        self.kill(*self.hosts)
        for thread in self.threads:
            thread.stop()

    def note(self, text: str) -> None:
        with open(self.directory / "steps", "a", encoding="utf-8") as file:
            file.write(f"{time.strftime('%T', time.gmtime())}.{int(time.time() % 1 * 1000):03} {text}\n")

    def run(self, schedule: str) -> None:
        for name, *arguments in steps_of(schedule):
            self.note(" ".join([name, *arguments]))
            getattr(self, name)(*arguments)
            for host in self.hosts.values():
                host.restarts = 0

    def named(self, names: tuple[str, ...]) -> list[Host]:
        return [self.hosts[name] for name in names]

    def write(self, host: Host, kind: str = "key") -> Write | None:
        return host.put(f"{kind}-{next(self.numbers)}")

    def supervise(self, _: int) -> None:
        with self.lock:
            for host in (host for host in self.hosts.values() if host.supervised and not host.running()):
                if host.restart_at is None:
                    self.note(f"{host.name} exited with {host.process.returncode}")
                    host.exited = time.monotonic()
                    host.restart_at = host.exited + RESTART_S[min(host.restarts, len(RESTART_S) - 1)]
                    if host.has_served() and not host.removed:
                        self.exits.append(host.name)
                elif time.monotonic() > host.restart_at:
                    host.restarts += 1
                    host.begin()

    # --- steps: the cluster before the outage ---

    def install(self, version: str, *names: str) -> None:
        """These hosts have not been upgraded or migrated yet."""
        if not self.is_etcd:
            self.installed |= dict.fromkeys(names, programs.ETCD if version == "etcd" else released(version))

    def found(self, size: str) -> None:
        for i in range(1, int(size) + 1):
            name, address = f"m{i}", f"10.0.0.{self.first_address + i}"
            with HOSTS_LOCK:
                self.hosts[name] = Host(name, address, self.installed.get(name, self.program), self.directory, self.network)
        for host in self.hosts.values():
            host.initial = ",".join(f"{each.name}={each.peer_url}" for each in self.hosts.values())
        self.threads.append(Writer(self.supervise, 0.05))
        self.boot(*self.hosts)
        for host in self.hosts.values():
            wait_for(f"the first write through {host.name}", lambda host=host: host.put(FIRST_KEY), pause=0.2)
        self.threads += [Writer(lambda _, host=host: self.write(host), 0.25) for host in self.hosts.values()]
        programs.said(self.hosts["m1"], "snapshot", "save", self.snapshot)

    # --- steps: what happens to hosts ---

    def boot(self, *names: str) -> None:
        began = time.monotonic()
        with self.lock:
            for host in self.named(names):
                host.supervised = True
                host.begin()
        until(lambda: all(host.exited > began or host.listens() for host in self.named(names)), BOOT_S, 0.1)

    def end(self, number: signal.Signals, names: tuple[str, ...]) -> None:
        with self.lock:
            running = [host for host in self.named(names) if host.running()]
            for host in self.named(names):
                host.supervised = host.paused = False
        for host in running:
            host.process.send_signal(number)
        until(lambda: not any(host.running() for host in running), WAIT_S)
        for host in running:
            host.kill()  # as a service manager does after its timeout

    def kill(self, *names: str) -> None:
        self.end(signal.SIGKILL, names)

    def stop(self, *names: str) -> None:
        self.end(signal.SIGTERM, names)

    def pause(self, *names: str) -> None:
        with self.lock:
            for host in self.named(names):
                host.paused = True
                host.process.send_signal(signal.SIGSTOP)

    def resume(self, *names: str) -> None:
        for host in self.named(names):
            host.paused = False
            host.process.send_signal(signal.SIGCONT)

    def cut(self, *names: str) -> None:
        """The hosts that are cut off reach only each other. Clients still reach every host."""
        self.partition(self.cut_off | set(names))

    def link(self, *names: str) -> None:
        self.partition(self.cut_off - set(names))

    def partition(self, cut_off: set[str]) -> None:
        self.cut_off = cut_off
        for host in self.hosts.values():
            far = [other.address for other in self.hosts.values() if (other.name in cut_off) != (host.name in cut_off)]
            self.network.drop_packets(host.address, far)

    def reimage(self, kind: str, *names: str) -> None:
        """kind: "unguarded" has no setting bootstrap-file, "guarded" has it without the file, and "pending" has the file too."""
        for host in self.named(names):
            shutil.rmtree(host.data)
            host.bootstrap_file.unlink(missing_ok=True)
            if kind == "pending":
                host.bootstrap_file.touch()
            elif kind == "unguarded":
                host.bootstrap_file = None

    def clock(self, seconds: str, *names: str) -> None:
        """From their next boot on, these hosts' clocks are ahead by so much. Go does not use the preloaded library."""
        if not self.is_etcd:
            shifted = {"LD_PRELOAD": library.build("shifted_clock"), "SHIFT_S": seconds}
            for host in self.named(names):
                host.environment |= shifted

    # --- steps: the operator ---

    def emergency(self, command: str, reachable: tuple[str, ...], *arguments: str) -> None:
        self.stop("m1", *reachable)
        self.command_began = time.monotonic()
        self.paused_in_command = [host for host in self.hosts.values() if host.paused]
        if not self.is_etcd:
            self.hosts["m1"].tool(programs.KEDGEUTL, *arguments, self.hosts["m1"].config_flag())
        self.command, self.command_ended = command, time.monotonic()

    def restore_with_etcd(self, names: tuple[str, ...], initial: str) -> None:
        for host in self.named(names):
            shutil.rmtree(host.data)
            host.tool(programs.ETCDUTL, "snapshot", "restore", self.snapshot, f"--data-dir={host.data}", f"--name={host.name}",
                      f"--initial-advertise-peer-urls={host.peer_url}", f"--initial-cluster={initial}",
                      "--initial-cluster-token=restored", f"--bump-revision={BUMP}", "--mark-compacted")

    def recover(self) -> None:
        """etcd's counterpart is --force-new-cluster, until the member has served."""
        self.emergency("recover", (), "recover")
        self.hosts["m1"].forced = self.is_etcd

    def restore(self) -> None:
        self.emergency("restore", (), "restore", self.snapshot)
        if self.is_etcd:
            self.restore_with_etcd(("m1",), f"m1={self.hosts['m1'].peer_url}")

    def restore_majority(self, *reachable: str) -> None:
        self.emergency("restore --require-majority", reachable, "restore", "--require-majority", self.snapshot)
        if self.is_etcd:
            self.restore_with_etcd(("m1", *reachable), self.hosts["m1"].initial)

    def remove(self, *names: str) -> None:
        def is_gone(host: Host) -> bool:
            if not (response := self.hosts["m1"].call("cluster/member/list")):
                return False
            ids = [member["ID"] for member in response["members"] if host.peer_url in member["peerURLs"]]
            return all(self.hosts["m1"].call("cluster/member/remove", ID=each) for each in ids)

        for host in self.named(names):
            host.removed = True
            wait_for(f"the removal of {host.name}", lambda host=host: is_gone(host), pause=0.3)

    # --- steps: time ---

    def serve(self) -> None:
        wait_for(f"a write on the chosen side of {self.directory.name}", self.hosts["m1"].has_served, pause=0.1)

    def wait(self) -> None:
        """Until every member has acknowledged a write or has exited. A member may rightly do neither, so the time is limited."""
        since = time.monotonic()
        until(lambda: all(host.has_reacted(since) for host in self.hosts.values()), WAIT_S, 0.1)

    def sleep(self, seconds: str) -> None:
        time.sleep(float(seconds))

    # --- the end ---

    def outcome(self) -> Outcome:
        """Two members are in one cluster if they read the same probes."""
        writes = {host: [write for write in host.writes if write.sent > self.command_ended] for host in self.hosts.values()}
        with ThreadPoolExecutor(len(writes)) as pool:
            probes = {host: probe for host, probe in zip(writes, pool.map(lambda host: self.write(host, "probe"), writes)) if probe}
            reads = {host: keys for host, keys in zip(probes, pool.map(Host.read, probes)) if keys is not None}
        chosen = [keys for host, keys in reads.items() if probes[host].chosen]
        others = [write for write in itertools.chain(*writes.values()) if not write.chosen]
        outcome = Outcome(self.command, exits=list(self.exits))
        outcome.acknowledged = {write.key for write in itertools.chain(*writes.values()) if write.chosen}
        outcome.readable = set.intersection(*chosen) if chosen else None
        if chosen:
            outcome.acknowledged.add(FIRST_KEY)
        outcome.clusters = len({frozenset(keys & {probe.key for probe in probes.values()}) for keys in reads.values()})
        outcome.old_data_served = any(write.on_old_data for write in others)
        # The old cluster can also overtake a command that is still running. That counts only if the command's host says so.
        if not chosen and any("while another member has later writes" in host.output(5) for host in writes):
            outcome.old_data_served |= any(write.sent > self.command_began and write.on_old_data and not write.chosen
                                           for host in writes for write in host.writes)
            known = {write.key for host in writes for write in host.writes} | {FIRST_KEY}
            outcome.held = any(keys_in(f"{host.data}/member") - known for host in self.paused_in_command)
        outcome.empty_cluster_served = any(not write.on_old_data for write in others)
        for host in writes if not self.is_etcd else []:
            if host.program == released("0.2.0"):
                continue  # that release joins any restore that expects it, which docs/reference/restore.md lists as a limit
            if unread := {write.key for write in writes[host] if not write.chosen} - reads.get(host, set()):
                outcome.set_aside[host.name] = unread - keys_in(f"{host.data}/member")
        self.note(f"{outcome.summary()}: {' '.join(host.name + '*' * probes[host].chosen for host in reads)}")
        return outcome
