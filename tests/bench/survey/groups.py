"""The survey's groups of rows. Each group gets a new cluster. Most rows are in tests/interop/workloads."""

import glob
import os
import time
from collections.abc import Callable
from typing import NamedTuple
from unittest import mock

import backup_history
import cloud
from meter import Meter
from production import metric

from server import Server, fail, load, tool

# isort: split
from harness.cluster import Stubs

DISTANT_MS = 20
SHORT_LOG = ("--snapshot-count=100", "--snapshot-catchup-entries=10", "--max-wals=1")


class Group(NamedTuple):
    title: str
    run: Callable[[Meter], None]
    flags: tuple[str, ...] = ()
    in_cloud: bool = False


def workloads(*names: str) -> Callable[[Meter], None]:
    def run(meter: Meter) -> None:
        for name in names:
            meter.workload(name)

    return run


def saturation(meter: Meter) -> None:
    """Go's client would need more CPU than kedge here, so this uses tests/bench/load."""
    total = round(20_000 * meter.scale)
    options = {"keys": total, "total": total, "clients": round(1000 * meter.scale), "connections": 12}
    meter.begin("20,000 puts, 1,000 clients")
    seconds = load(meter.cluster, "fill", **options)["seconds"]
    meter.workload("commit")
    meter.end(seconds)
    meter.begin("20,000 gets, 1,000 clients")
    meter.end(load(meter.cluster, "get", **options)["seconds"])


def writes(meter: Meter) -> None:
    saturation(meter)
    workloads("writes", "holes")(meter)


def connections_with_x25519(meter: Meter) -> None:
    """Go's default key share is P-384, which has a looser limit. This row keeps the usual limit for all other work on a connection."""
    row = "500 clients connect and watch"
    with mock.patch.dict(os.environ, GODEBUG="tlsdemote256ecc=0"):
        meter.workload("watches")
    meter.costs = {f"{row}, X25519": meter.costs[row]}


def administration(meter: Meter) -> None:
    meter.workload("auth")
    meter.cluster.wait_connected()
    meter.workload("cluster")


def network(meter: Meter) -> None:
    with cloud.Cloud(meter.cluster) as rented:
        rented.slow_down()
        meter.workload("latency")
        with cloud.delay([member.port for member in meter.cluster.members], DISTANT_MS):
            meter.workload("distant")


def catch_up(meter: Meter, row: str, follower: Server, snapshots: int) -> None:
    """Times a follower from its start after a crash until it has applied everything that it missed."""
    cluster = meter.cluster
    revision = metric(cluster.leader(), "etcd_debugging_mvcc_current_revision")

    def start() -> None:
        follower.begin()
        while not follower.is_ready(timeout=600):  # this includes a linearizable read
            if not follower.running():
                fail(f"the follower has exited:\n{follower.output()}")
            time.sleep(0.01)

    meter.measure(row, start)
    found = metric(follower, "etcd_debugging_mvcc_current_revision"), metric(follower, "etcd_network_snapshot_receive_success")
    if found != (revision, snapshots):
        fail(f"{cluster.kind}, {row}: the follower's revision and snapshots are {found}, not {(revision, snapshots)}")


def catch_up_by_snapshot(meter: Meter) -> None:
    """The database is young, which is etcd's best case: its snapshots include the free pages."""
    cluster = meter.cluster
    follower, *others = cluster.members
    with cloud.Cloud(cluster) as rented:
        meter.rest()
        cluster.kill()
        for member in others:  # kedge serves a follower from any WAL segment that it still has
            member.environment["KEDGE_TEST_WAL_SEGMENT_BYTES"] = "1MiB"
        cluster.start(*others)
        meter.workload("objects")
        meter.workload("churn", "--scale=0.25")
        rented.slow_down()
        rented.hosts[follower].limit_disk(rented.disk, cloud.IOPS, 25_000_000)
        catch_up(meter, "Restart, catch up by snapshot", follower, snapshots=1)


def restore(meter: Meter, host: cloud.Host, snapshot: str) -> None:
    """From the restore command to the first write."""
    cluster = meter.cluster
    member = Server(cluster.kind, f"{cluster.folder}/restored", alone=False)
    member.under += host.launcher
    cluster.members.append(member)  # so that its CPU counts, and the cluster stops it
    meter.command(*host.launcher, tool(cluster.kind, "utl"), "snapshot", "restore", snapshot, f"--data-dir={member.data}",
                  f"--name={member.name}", f"--initial-cluster={member.initial}", f"--initial-advertise-peer-urls={member.peer_url}")
    member.start(600)
    with Stubs(member) as stubs:
        stubs.put(b"first")


def evict_file(path: str) -> None:
    with open(path, "rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def restarts(meter: Meter, follower: Server) -> None:
    """The first restart is like one after a reboot. It leaves the page cache warm for the second."""
    for row, cold in (("Cold restart, catch up 2,000 entries", True), ("Warm restart, likewise", False)):
        meter.cluster.kill(follower)
        meter.workload("churn", f"--scale={min(1, meter.scale)}")  # etcd keeps 5,000 entries for a follower
        for file in filter(os.path.isfile, glob.glob(f"{follower.data}/member/*/*")) if cold else ():
            evict_file(file)
        catch_up(meter, row, follower, snapshots=0)


def disk(meter: Meter) -> None:
    cluster, snapshot = meter.cluster, f"{meter.cluster.folder}/snapshot.db"
    with cloud.Cloud(cluster) as rented:
        meter.workload("age")
        rented.slow_down()
        meter.workload("cold")
        follower = cluster.followers()[0]  # only the leader has been defragmented
        host = rented.hosts[follower]
        ctl = [*host.launcher, tool(cluster.kind, "ctl"), f"--endpoints=https://{follower.endpoint}", *cluster.identity]
        meter.evict()
        meter.measure("Cold `snapshot save`", lambda: meter.command(*ctl, "snapshot", "save", snapshot))
        if cluster.kind == "kedge":
            meter.measure("`backup now`", lambda: meter.command(*ctl, "backup", "now", "--wait"))
        restarts(meter, follower)
        cluster.kill()
        evict_file(snapshot)
        status = [*host.launcher, tool(cluster.kind, "utl"), "snapshot", "status", snapshot]
        meter.measure("Cold `snapshot status`", lambda: meter.command(*status))
        evict_file(snapshot)
        meter.measure("Cold `snapshot restore`, to the first write", lambda: restore(meter, host, snapshot))
    if cluster.kind == "kedge":
        history = f"{cluster.folder}/history"
        os.mkdir(history)
        arguments = backup_history.write(history, max(1, round(90 * meter.scale)))
        meter.measure("`backup list`, 90 days", lambda: meter.command(tool("kedge", "utl"), *arguments))


GROUPS = {
    "ranges": Group("100,000 keys", workloads("ranges")),
    "writes": Group("Writes: 5,000 from 100 clients", writes),
    "watches": Group("Watches", workloads("watches", "history")),
    "x25519": Group("Clients that offer X25519", connections_with_x25519),
    "leases": Group("Leases and locks", workloads("leases", "locks")),
    "administration": Group("Administration", administration),
    "network": Group("Cloud network", network, in_cloud=True),
    "disk": Group("Cloud disk: 20,000 aged objects", disk, in_cloud=True),
    "catch-up": Group("25 MB/s: 20,000 objects", catch_up_by_snapshot, SHORT_LOG, in_cloud=True),
}


def mix(seed: int) -> Group:
    return Group(f"Mix {seed}", lambda meter: meter.workload("mix", f"--seed={seed}"))
