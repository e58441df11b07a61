"""A member that is removed from its cluster ends; whoever has a call open at it gets an answer before. k0s and Talos ask a
member to remove itself."""

import signal
import threading
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import tally
from harness.cluster import Stubs, id_of
from harness.clients.gateway import post
from harness.tally import check, until

ANSWERS = ("done", "etcdserver: server stopped", "etcdserver: leader changed")  # the last: a paused member lost its leader
NOT_TAKEN = ("GOAWAY received", "failed to connect to all addresses")
AT_ONCE = 1.0  # seconds: the member goes on for as long after it was removed


def ended(cluster, member):
    member.process.may_exit(0)
    until(lambda: not member.running(), 10)
    check(member.process.returncode == 0, f"{member.name} ended with {member.process.returncode}:\n{member.output()}")
    cluster.members.remove(member)


def outcome(call, *arguments, **options):
    """(what came of it, seconds)"""
    begin = time.monotonic()
    try:
        call(*arguments, timeout=8, **options)
        answer = "done"
    except grpc.RpcError as error:
        answer = error.details()
    return answer, time.monotonic() - begin


def test_a_follower_removes_itself(cluster):
    cluster.wait_connected()
    member = cluster.followers()[0]
    with Stubs(member) as s:
        answer, seconds = outcome(s.cluster.MemberRemove, pb.MemberRemoveRequest(ID=id_of(member)))
    check(answer == "done" and seconds < AT_ONCE, f"{answer} after {seconds:.1f} s")
    ended(cluster, member)


def test_a_leader_removes_itself_through_the_gateway(cluster):
    cluster.wait_connected()
    member = cluster.leader()
    begin = time.monotonic()
    left = len(post(member, "cluster/member/remove", {"ID": str(id_of(member))})["members"])
    seconds = time.monotonic() - begin
    check(left == len(cluster.members) - 1 and seconds < AT_ONCE, f"{left} are left after {seconds:.1f} s")
    ended(cluster, member)


class Clients:
    """Calls of every kind at one member, one after another, until it takes no connection any more."""

    def __init__(self, member):
        self.outcomes, self.stubs = [], Stubs(member)
        put, get = pb.PutRequest(key=b"k", value=b"v"), pb.RangeRequest(key=b"k")
        kinds = [(self.stubs.kv.Put, put), (self.stubs.kv.Range, get), (self.stubs.lease.LeaseGrant, pb.LeaseGrantRequest(TTL=60))]
        self.threads = [threading.Thread(target=self.go_on, args=kind) for kind in kinds for _ in range(3)]
        for thread in self.threads:
            thread.start()
        tally.wait_for("the first answer", lambda: self.outcomes)

    def go_on(self, call, request):
        answer = "done"
        while answer in ANSWERS:
            answer, seconds = outcome(call, request)
            self.outcomes.append((answer, seconds, type(request).__name__))

    def end(self):
        for thread in self.threads:
            thread.join()
        self.stubs.close()
        return self.outcomes


def answered(outcomes, within=AT_ONCE):
    """Each was answered, or never taken."""
    check(any(answer == "done" for answer, _, _ in outcomes), f"nothing was done: {outcomes}")
    for answer, seconds, method in outcomes:
        check(seconds < within and (answer in ANSWERS or any(text in answer for text in NOT_TAKEN)),
              f"{method}: {answer} after {seconds:.1f} s")


@pytest.mark.flags("--strict-reconfig-check=false")
def test_clients_of_a_member_that_was_away_when_it_was_removed_are_answered(cluster):
    member = cluster.followers()[0]
    gone = id_of(member)
    clients = Clients(member)
    time.sleep(0.3)
    member.process.send_signal(signal.SIGSTOP)
    begin = time.monotonic()
    with Stubs(next(m for m in cluster.running() if m is not member)) as s:
        tally.check_equal("the removal", outcome(s.cluster.MemberRemove, pb.MemberRemoveRequest(ID=gone))[0], "done")
    time.sleep(1)
    away = time.monotonic() - begin
    member.process.send_signal(signal.SIGCONT)
    answered(clients.end(), AT_ONCE + away)
    ended(cluster, member)


@pytest.mark.flags("--strict-reconfig-check=false")
def test_clients_of_a_member_that_is_removed_are_answered(cluster):
    for member in (cluster.followers()[0], cluster.leader()):
        clients = Clients(member)
        time.sleep(0.3)
        cluster.change("remove", f"{id_of(member):x}")
        answered(clients.end())
        ended(cluster, member)
