"""What clients of three members are told while leadership moves or there is none: who waits, for how long, with which
words; leases through followers; a leader that is asked to stop hands over first."""

import itertools
import signal
import threading
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import tally
from harness.cluster import Stubs, put
from harness.tally import expect, wait_for
from harness.writer import Writer


def failure(call):
    """(code, text, seconds) of a call that fails."""
    begin = time.monotonic()
    try:
        return "OK", call(), time.monotonic() - begin
    except grpc.RpcError as error:
        return error.code().name, error.details(), time.monotonic() - begin


# --- leases ---


def keepalive(stubs, lease):
    return next(stubs.lease.LeaseKeepAlive(iter([pb.LeaseKeepAliveRequest(ID=lease)]), timeout=10)).TTL


def test_leases_through_any_member(cluster):
    with Stubs(cluster.followers()[0]) as s:
        lease = s.lease.LeaseGrant(pb.LeaseGrantRequest(TTL=5), timeout=10).ID
        s.kv.Put(pb.PutRequest(key=b"leased", value=b"v", lease=lease), timeout=10)
    for i in range(4):
        time.sleep(2)
        with Stubs(cluster.members[i % 3]) as s:
            ttl = keepalive(s, lease)
            expect("a keepalive through any member", ttl == 5, ttl)
            left = s.lease.LeaseTimeToLive(pb.LeaseTimeToLiveRequest(ID=lease, keys=True), timeout=10)
            expect("time to live through any member", 3 <= left.TTL <= 5 and list(left.keys) == [b"leased"], left)
    with Stubs(cluster.followers()[0]) as s:
        expect("a keepalive of no lease", keepalive(s, 12345) == 0)
        expect("time to live of no lease", s.lease.LeaseTimeToLive(pb.LeaseTimeToLiveRequest(ID=12345), timeout=10).TTL == -1)
        expect("a lease that nobody renews ends", tally.until(lambda: s.kv.Range(pb.RangeRequest(key=b"leased"), timeout=10).count == 0, 7, 0.1))


@pytest.mark.quick
def test_all_keys_of_a_lease_through_any_member(cluster):
    """However long the leader's answer to the member that was asked is: more than a mebibyte here."""
    keys = [b"%03d" % i + b"x" * 20000 for i in range(100)]
    with Stubs(cluster.followers()[0]) as s:
        lease = s.lease.LeaseGrant(pb.LeaseGrantRequest(TTL=1000), timeout=10).ID
        for key in keys:
            s.kv.Put(pb.PutRequest(key=key, lease=lease), timeout=10)
    for member in cluster.members:
        with Stubs(member) as s:
            code, answer, _ = failure(lambda s=s: s.lease.LeaseTimeToLive(pb.LeaseTimeToLiveRequest(ID=lease, keys=True), timeout=10))
            expect("two megabytes of keys", code == "OK" and sorted(answer.keys) == keys, (code, str(answer)[:100]))
    with Stubs(cluster.followers()[0]) as s:
        s.lease.LeaseRevoke(pb.LeaseRevokeRequest(ID=lease), timeout=10)


def test_a_lease_lives_on_when_its_leader_dies(cluster):
    leader = cluster.leader()
    other = cluster.followers()[0]
    with Stubs(other) as s:
        lease = s.lease.LeaseGrant(pb.LeaseGrantRequest(TTL=3), timeout=10).ID
        leader.kill()
        begin = time.monotonic()
        while time.monotonic() - begin < 6:
            ttl = keepalive(s, lease)
            expect("a keepalive after the leader's death", ttl == 3, ttl)
            time.sleep(0.5)


# --- another leader ---


def test_a_leader_that_is_stopped_hands_over_first(cluster):
    leader = cluster.leader()
    other = cluster.followers()[0]
    with Stubs(other) as s, Writer(lambda _: s.put(b"k") and time.monotonic(), pause=0) as writer:
        writer.wait_for_more(100)
        leader.stop()
        writer.wait_for_more(100)
    gaps = [after - before for before, after in itertools.pairwise(writer.acknowledged.values())]
    text = leader.output(200)
    expect("the old leader tells of it", "leadership transfer starting" in text and "leadership transfer finished" in text, text)
    expect("no writer waits as long as an election takes at least", max(gaps) < 1, max(gaps))


def test_a_leader_that_is_stopped_forwards_the_writes_of_a_slow_follower(cluster):
    """The follower still takes the old leader for the leader when it reads the request."""
    leader = cluster.leader()
    slow = cluster.followers()[0]
    slow.stop()  # so that it is not the transferee, which is the member that has been connected longest
    slow.start()
    cluster.wait_connected()
    with Stubs(slow) as s:
        s.put(b"k")
        slow.process.send_signal(signal.SIGSTOP)
        try:
            write = s.kv.Put.future(pb.PutRequest(key=b"k"), timeout=10)
            time.sleep(0.05)
            leader.process.send_signal(signal.SIGTERM)
            wait_for("the transfer", lambda: "leadership transfer finished" in leader.output(10))
            time.sleep(0.05)
        finally:
            slow.process.send_signal(signal.SIGCONT)
        answer = failure(write.result)
        expect("the write reaches the new leader", answer[0] == "OK", answer)
    leader.stop()


def test_a_killed_leader_is_replaced_soon(cluster):
    for _ in range(3):
        leader = cluster.leader()
        other = cluster.followers()[0]
        leader.kill()
        begin = time.monotonic()
        with Stubs(other) as s:
            while failure(lambda: s.put(b"k", timeout=0.2))[0] != "OK":
                pass
        expect("served again within six election timeouts", time.monotonic() - begin < 6, time.monotonic() - begin)
        leader.start()


def test_restarts_one_after_the_other_cost_nobody_an_error(cluster, stack):
    """Clients leave a member before it is stopped, as behind a load balancer. (etcd's clients see some: what a follower
    has passed on is lost while leadership is handed over.)"""
    errors, counts, stopped, leaving = [], [], threading.Event(), set()
    stack.callback(stopped.set)

    def write(number):
        at = number
        while not stopped.is_set():
            member = cluster.members[at % 3]
            at += 1
            if member.name in leaving:
                time.sleep(0.01)
                continue
            with Stubs(member) as s:
                try:
                    while not stopped.is_set() and member.name not in leaving:
                        s.put(b"rolling/%d" % number)
                        counts.append(number)
                except grpc.RpcError as error:
                    errors.append((error.code().name, error.details()))

    writers = [threading.Thread(target=write, args=(n,)) for n in range(6)]
    for writer in writers:
        writer.start()
    for member in cluster.members:
        leaving.add(member.name)
        time.sleep(0.3)
        member.stop()
        member.start()
        leaving.remove(member.name)
        time.sleep(0.5)
    stopped.set()
    for writer in writers:
        writer.join()
    expect("writes while members restart", len(counts) > 100 and not errors, (len(counts), errors[:3]))


# --- nobody leads ---


def test_without_a_quorum(cluster):
    left = cluster.followers()[0]
    put(left, b"old")
    watched = {}

    def watch(name, metadata):
        with Stubs(left) as stubs:
            try:
                create = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"k"))
                over = threading.Event()

                def requests():
                    yield create
                    over.wait(15)

                for _ in stubs.watch.Watch(requests(), metadata=metadata, timeout=12):
                    watched.setdefault(name, "created")
            except grpc.RpcError as error:
                watched[name] = (error.code().name, error.details())
            over.set()

    threads = [threading.Thread(target=watch, args=("asks", (("hasleader", "true"),))),
               threading.Thread(target=watch, args=("does not ask", ()))]
    for thread in threads:
        thread.start()
    time.sleep(0.5)
    others = [member for member in cluster.members if member is not left]
    cluster.kill(*others)
    with Stubs(left) as s:
        end = time.monotonic() + 10
        while s.maintenance.Status(pb.StatusRequest(), timeout=5).leader != 0 and time.monotonic() < end:
            time.sleep(0.05)
        got = failure(lambda: s.kv.Range(pb.RangeRequest(key=b"old", serializable=True), timeout=5).count)
        expect("a serializable read", got[:2] == ("OK", 1), got)
        got = failure(lambda: s.kv.Put(pb.PutRequest(key=b"x"), metadata=(("hasleader", "true"),), timeout=20))
        expect("a call that asks for a leader", got[:2] == ("UNAVAILABLE", "etcdserver: no leader") and got[2] < 1, got)
        status = s.maintenance.Status(pb.StatusRequest(), timeout=5)
        expect("status", status.leader == 0, status)
        results = {}
        calls = {
            "put": lambda: s.put(b"y"),
            "read": lambda: s.kv.Range(pb.RangeRequest(key=b"old"), timeout=20),
            "keepalive": lambda: keepalive_long(s),
        }

        def keepalive_long(stubs):
            return next(stubs.lease.LeaseKeepAlive(iter([pb.LeaseKeepAliveRequest(ID=1)]), timeout=20))

        workers = [threading.Thread(target=lambda n=n, c=c: results.__setitem__(n, failure(c))) for n, c in calls.items()]
        for worker in workers:
            worker.start()
        for worker in workers:
            worker.join()
        for name, expected in (("put", ("DEADLINE_EXCEEDED", "context deadline exceeded")),
                               ("read", ("UNAVAILABLE", "etcdserver: request timed out")),
                               ("keepalive", ("UNAVAILABLE", "etcdserver: no leader"))):
            got = results[name]
            expect(f"{name} without a leader", got[:2] == expected and 6.5 < got[2] < 9, got)
    for thread in threads:
        thread.join()
    expect("a stream that asks for a leader ends", watched.get("asks") == ("UNAVAILABLE", "etcdserver: no leader"), watched)
    # Who notices the deadline first, server or client, has words of its own for it.
    expect("another goes on", watched.get("does not ask", ("",))[0] == "DEADLINE_EXCEEDED", watched)
    cluster.start(*others)
    left.wait_ready()
    with Stubs(left) as s:
        expect("all is well again", failure(lambda: s.put(b"k"))[0] == "OK")
    cluster.same_hash()
