"""A lease keepalive stream through the gRPC proxy outlives the member that served it."""

import contextlib
import itertools
import queue
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

from harness.clients.metrics_page import Page
from harness.cluster import Stubs, pb
from harness.grpc_proxy import Proxy
from harness.member import Member
from harness.programs import KEDGE
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.exposed


class Renewals:
    def __init__(self, stubs, **options):
        self.requests = queue.Queue()
        self.responses = stubs.lease.LeaseKeepAlive(iter(self.requests.get, None), timeout=120, **options)

    def send(self, *leases):
        for lease in leases:
            self.requests.put(pb.LeaseKeepAliveRequest(ID=lease))

    def expect(self, *leases):
        check_equal("renewed", [(one.ID, one.TTL > 0) for one in (next(self.responses) for _ in leases)], [(lease, True) for lease in leases])

    def renew(self, *leases):
        self.send(*leases)
        self.expect(*leases)


def grant(server, *leases, ttl=600):
    with Stubs(server) as stubs:
        for lease in leases:
            stubs.lease.LeaseGrant(pb.LeaseGrantRequest(ID=lease, TTL=ttl), timeout=60)


def streams_started(member):
    return Page(member).value("grpc_server_started_total", grpc_method="LeaseKeepAlive")


def renewals_received(proxy):
    return Page(proxy, "/proxy/metrics").value("grpc_server_msg_received_total", grpc_method="LeaseKeepAlive")


@pytest.mark.parametrize("end", [Member.stop, Member.kill], ids=["stop", "kill"])
def test_the_stream_survives_a_restart(program, member, end):
    grant(member, 1, ttl=30)  # etcd's proxy responds only when it renews the lease itself, after a third of the TTL
    with Proxy(program, f"--endpoints={member.endpoint}") as proxy, Stubs(proxy) as stubs:
        renewals = Renewals(stubs)
        renewals.renew(1)
        end(member)
        member.start()
        renewals.renew(1)
        renewals.requests.put(None)


def test_renewals_that_a_lost_member_took_get_one_response_each(cluster):
    grant(cluster.leader(), 1, 2, 3)
    followers = cluster.followers()
    with Proxy(KEDGE, "--endpoints=" + ",".join(one.endpoint for one in followers)) as proxy, Stubs(proxy) as stubs:
        renewals = Renewals(stubs)
        renewals.renew(1, 2, 3)
        serving = max(followers, key=streams_started)
        serving.process.send_signal(signal.SIGSTOP)
        renewals.send(3, 1, 3, 2)
        renewals.requests.put(None)
        wait_for("the proxy has them", lambda: renewals_received(proxy) == 7)
        serving.kill()
        renewals.expect(3, 1, 3, 2)
        check_equal("further responses", list(renewals.responses), [])


def test_a_client_that_requires_a_leader_hears_of_its_loss(cluster):
    grant(cluster.leader(), 1)
    survivor = cluster.followers()[0]
    with Proxy(KEDGE, f"--endpoints={survivor.endpoint}") as proxy, Stubs(proxy) as stubs:
        renewals = Renewals(stubs, metadata=[("hasleader", "true")])
        renewals.renew(1)
        cluster.kill(*(one for one in cluster.members if one is not survivor))
        with pytest.raises(grpc.RpcError, match="etcdserver: no leader"):
            next(renewals.responses)
        renewals.requests.put(None)


def test_an_idle_stream_survives_many_losses(member):
    grant(member, 1)
    with Proxy(KEDGE, f"--endpoints={member.endpoint}") as proxy, Stubs(proxy) as stubs:
        renewals = Renewals(stubs)
        for _ in range(7):
            wait_for("the stream", lambda: streams_started(member), 60)
            member.kill()
            member.start()
        renewals.renew(1)
        renewals.requests.put(None)


@contextlib.contextmanager
def renewals_through_proxy(serve):
    """The proxy's only member is a mock, whose streams this function serves."""
    with contextlib.ExitStack() as stack:
        handlers = {"LeaseKeepAlive": grpc.stream_stream_rpc_method_handler(serve)}
        threads = stack.enter_context(ThreadPoolExecutor(8))
        server = grpc.server(threads, [grpc.method_handlers_generic_handler("etcdserverpb.Lease", handlers)])
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        stack.callback(server.stop, None)
        proxy = stack.enter_context(Proxy(KEDGE, f"--endpoints=127.0.0.1:{port}"))
        renewals = Renewals(stack.enter_context(Stubs(proxy)))
        stack.callback(renewals.requests.put, None)
        yield renewals


def response_to(request):
    return pb.LeaseKeepAliveResponse(ID=pb.LeaseKeepAliveRequest.FromString(request).ID, TTL=600).SerializeToString()


def test_a_renewal_leaves_a_member_that_does_not_respond():
    ignored = []

    def serve(requests, _):
        """The first stream gets no response."""
        is_first = not ignored
        for request in requests:
            if is_first:
                ignored.append(request)
            else:
                yield response_to(request)

    with renewals_through_proxy(serve) as renewals:
        renewals.renew(1, 2)
    check(ignored, "no renewal was ignored")


def test_renewals_do_not_wait_for_earlier_responses():
    leases = range(1, 1025)

    def serve(requests, _):
        yield from [response_to(request) for request in itertools.islice(requests, len(leases))]

    with renewals_through_proxy(serve) as renewals:
        renewals.renew(*leases)


def test_a_slow_member_gets_the_time_to_respond():
    def serve(requests, _):
        for request in requests:
            time.sleep(1.5)
            yield response_to(request)

    with renewals_through_proxy(serve) as renewals:
        renewals.renew(1)


def refuse_as_a_learner(_, context):
    context.abort(grpc.StatusCode.FAILED_PRECONDITION, "etcdserver: rpc not supported for learner")


def test_a_new_stream_hears_that_there_are_only_learners():
    with renewals_through_proxy(refuse_as_a_learner) as renewals, pytest.raises(grpc.RpcError, match="learner"):
        renewals.renew(1)


def test_a_served_stream_waits_for_a_voter_without_spinning():
    attempts = []

    def serve(requests, context):
        attempts.append(time.monotonic())
        if 2 <= len(attempts) <= 7:
            refuse_as_a_learner(requests, context)
        yield response_to(next(requests))
        context.abort(grpc.StatusCode.UNAVAILABLE, "etcdserver: server stopped")

    with renewals_through_proxy(serve) as renewals:
        renewals.renew(1, 2)
    check(attempts[7] - attempts[0] >= 0.5, attempts)
