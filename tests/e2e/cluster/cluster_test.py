"""Three members: what is written through one is seen through all; the loss of any loses nothing; who was away, or lost its
disk, is brought up to date. The long form, with a judge of everything that clients were told, is tests/interop/faults."""

import os
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness.cluster import Stubs, id_of
from harness.tally import check
from harness.writer import Writer

pytestmark = pytest.mark.flags("--snapshot-count=200")

ROUNDS = int(os.environ.get("CLUSTER_ROUNDS", "3"))


def start_writer(cluster, name):
    """Puts keys that nobody used before, through one member until it fails, then through another."""
    chance = random.Random(name)
    s = Stubs(chance.choice(cluster.members))

    def write(n):
        nonlocal s
        key = f"w/{name}/{n}".encode()
        try:
            return key, s.put(key, key, 3)
        except grpc.RpcError:
            s.close()
            s = Stubs(chance.choice(cluster.members))
            raise

    return Writer(write, pause=0.002, tolerate=grpc.RpcError)


class Watcher(threading.Thread):
    """Watches everything from the next revision on, through any member, and goes on where it was."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster, self.events, self.stopped, self.failure = cluster, [], threading.Event(), None
        self.call, self.chance = None, random.Random(1)
        self.first = revision_of(cluster) + 1

    def run(self):
        while not self.stopped.is_set() and self.failure is None:
            with Stubs(self.chance.choice(self.cluster.members)) as s:
                try:
                    self.watch(s)
                except grpc.RpcError:
                    time.sleep(0.02)

    def watch(self, s):
        over = threading.Event()

        def requests():
            start = self.events[-1][1] + 1 if self.events else self.first
            yield pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"\0", range_end=b"\0", start_revision=start))
            over.wait()

        self.call = s.watch.Watch(requests())
        try:
            for response in self.call:
                if response.canceled:
                    return
                for event in response.events:
                    expected = self.events[-1][1] + 1 if self.events else self.first
                    if event.kv.mod_revision != expected:
                        self.failure = f"an event of revision {event.kv.mod_revision}, expected {expected}"
                        return
                    self.events.append((event.kv.key, event.kv.mod_revision))
        finally:
            over.set()

    def wait(self, revision, seconds=30):
        end = time.monotonic() + seconds
        while not self.failure and (not self.events or self.events[-1][1] < revision):
            check(time.monotonic() < end, f"a watch has not seen revision {revision} after {seconds} s")
            time.sleep(0.02)
        check(self.failure is None, f"a watch saw {self.failure}")

    def stop(self):
        self.stopped.set()
        if self.call is not None:
            self.call.cancel()
        self.join(30)


def revision_of(cluster):
    with Stubs(cluster.running()[0]) as s:
        return s.kv.Range(pb.RangeRequest(key=b"x"), timeout=10).header.revision


def judge(cluster, writers, watcher):
    """After the writers stopped: everything acknowledged is there, the watch saw each revision once, members agree."""
    revision = revision_of(cluster)
    watcher.wait(revision)
    seen = dict(watcher.events)
    with Stubs(random.choice(cluster.running())) as s:
        rows = {kv.key: kv.mod_revision for kv in s.kv.Range(pb.RangeRequest(key=b"w/", range_end=b"w0"), timeout=60).kvs}
    for writer in writers:
        check(writer.acknowledged, f"writer {writer.name} got nothing done")
        for key, at in writer.acknowledged.values():
            check(rows.get(key) == at, f"{key} was acknowledged at {at}, found at {rows.get(key)}")
            check(seen.get(key) == at, f"{key} was acknowledged at {at}, the watch saw {seen.get(key)}")
    cluster.same_hash()


@pytest.mark.quick
def test_written_through_one_seen_through_all(cluster):
    for i, member in enumerate(cluster.members):
        with Stubs(member) as s:
            key = b"all/%d" % i
            put = s.kv.Put(pb.PutRequest(key=key, value=b"v"), timeout=10)
            for other in cluster.members:
                with Stubs(other) as o:
                    found = o.kv.Range(pb.RangeRequest(key=key), timeout=10)
                    check([kv.mod_revision for kv in found.kvs] == [put.header.revision],
                          f"{key} put through {member.name}, read through {other.name}: {found}")
    cluster.same_hash()


def test_kills_lose_nothing(cluster, stack):
    watcher = Watcher(cluster)
    watcher.start()
    stack.callback(watcher.stop)
    for i in range(ROUNDS):
        writers = [stack.enter_context(start_writer(cluster, f"{i}.{n}")) for n in range(4)]
        writers[0].wait_for_more(50)
        victims = [[cluster.leader()], [random.choice(cluster.members)], cluster.members][i % 3]
        cluster.kill(*victims)
        time.sleep(1.5)
        cluster.start(*victims)
        time.sleep(0.3)
        for writer in writers:
            writer.stop()
        judge(cluster, writers, watcher)


def test_a_lease_outlives_its_leader(cluster):
    with Stubs(cluster.members[0]) as s:
        s.lease.LeaseGrant(pb.LeaseGrantRequest(ID=77, TTL=3600), timeout=10)
        s.kv.Put(pb.PutRequest(key=b"leased", value=b"v", lease=77), timeout=10)
    leader = cluster.leader()
    leader.kill()
    other = cluster.leader()
    for member in cluster.running():
        with Stubs(member) as s:
            renewed = next(iter(s.lease.LeaseKeepAlive(iter([pb.LeaseKeepAliveRequest(ID=77)]), timeout=10)))
            check(renewed.TTL == 3600, f"renewed through {member.name}: {renewed}")
            left = s.lease.LeaseTimeToLive(pb.LeaseTimeToLiveRequest(ID=77, keys=True), timeout=10)
            check(3590 <= left.TTL <= 3600 and list(left.keys) == [b"leased"], f"through {member.name}: {left}")
    check(other is not leader, "the leader that was killed leads")
    leader.start()
    with Stubs(leader) as s:
        s.lease.LeaseRevoke(pb.LeaseRevokeRequest(ID=77), timeout=10)
        check(not s.kv.Range(pb.RangeRequest(key=b"leased"), timeout=10).kvs, "the key of a revoked lease is there")


def write_many(cluster, count):
    with Stubs(cluster.running()[0]) as s, ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda i: s.put(b"many/%d" % (i % 500), b"x" * 200), range(count)))


def test_who_was_away_is_brought_up_to_date(cluster):
    away = next(m for m in cluster.members if m is not cluster.leader())
    away.kill()
    write_many(cluster, 1500)
    away.start()
    cluster.same_hash()


def test_no_quorum_no_answer(cluster):
    """One member alone serves what is serializable, and neither writes nor linearizable reads."""
    kept, *others = cluster.members
    with Stubs(kept) as s:
        s.put(b"all/0")
        cluster.kill(*others)
        check(s.kv.Range(pb.RangeRequest(key=b"all/0", serializable=True), timeout=10).kvs, "a serializable read found nothing")
        for call in (lambda: s.kv.Range(pb.RangeRequest(key=b"all/0"), timeout=3),
                     lambda: s.kv.Put(pb.PutRequest(key=b"alone"), timeout=3)):
            try:
                check(False, f"without a quorum: {call()}")
            except grpc.RpcError:
                pass
    for other in others:
        other.start()
    write_many(cluster, 10)
    cluster.same_hash()


def test_a_lost_disk_is_replaced_through_a_learner(cluster):
    """The member that lost it is removed, and a new one takes its place."""
    lost = next(m for m in cluster.members if m is not cluster.leader())
    identity = f"{id_of(lost):x}"
    lost.kill()
    cluster.members.remove(lost)
    cluster.change("remove", identity)
    write_many(cluster, 500)
    joining = cluster.joining()
    added = cluster.change("add", joining.name, "--learner", f"--peer-urls={joining.peer_url}")
    identity = added.split("Member")[1].split()[0]
    joining.begin()
    cluster.members.append(joining)
    cluster.change("promote", identity)
    joining.wait_ready()
    cluster.same_hash()
    names = os.listdir(os.path.join(joining.data, "member", "snap"))
    left = [name for name in names if "tmp" in name and not name.endswith(".snap")]  # a checkpoint may be in progress
    check(not left, f"left of the transfer: {left}")
