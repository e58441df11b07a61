"""What a client sees when members refuse the watch or keepalive stream that the gRPC proxy reopens for it."""

import contextlib
import itertools
import queue
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

from harness.cluster import Stubs, pb
from harness.grpc_proxy import Proxy
from harness.programs import KEDGE
from harness.tally import check_equal

pytestmark = pytest.mark.exposed

STOPPED = (grpc.StatusCode.UNAVAILABLE, "etcdserver: server stopped")
NO_LEADER = (grpc.StatusCode.UNAVAILABLE, "etcdserver: no leader")
LEARNER = (grpc.StatusCode.FAILED_PRECONDITION, "etcdserver: rpc not supported for learner")
SERVE, REFUSE = True, False


def serve_renewal(request, number):
    yield pb.LeaseKeepAliveResponse(ID=pb.LeaseKeepAliveRequest.FromString(request).ID, TTL=number)


def serve_watch(_, number):
    yield pb.WatchResponse(header={"revision": number}, created=True)
    yield pb.WatchResponse(header={"revision": number + 1}, events=[{"kv": {"key": b"k", "mod_revision": number + 1, "version": number}}])


def renewals(stubs, requests):
    responses = stubs.lease.LeaseKeepAlive(iter(requests.get, None), timeout=60)
    while True:
        requests.put(pb.LeaseKeepAliveRequest(ID=1))
        yield next(responses).TTL


def events(stubs, requests):
    requests.put(pb.WatchRequest(create_request={"key": b"k"}))
    for response in stubs.watch.Watch(iter(requests.get, None), timeout=60):
        yield from (event.kv.version for event in response.events)


@pytest.fixture(params=[("Lease", "LeaseKeepAlive", serve_renewal, renewals), ("Watch", "Watch", serve_watch, events)], ids=["keepalive", "watch"])
def open_stream(request):
    """Opens a stream to a mock member, through the proxy. Yields 1, 2, 3… as the mock serves the proxy's streams.

    Each step says whether the mock serves the next stream once, and with which status it then ends the stream.
    """
    service, method, respond, read = request.param
    with contextlib.ExitStack() as stack:

        def start(steps):
            steps, numbers = iter(steps), itertools.count(1)

            def handle(requests, context):
                serves, status = next(steps, (REFUSE, STOPPED))
                if serves:
                    yield from (response.SerializeToString() for response in respond(next(requests), next(numbers)))
                context.abort(*status)

            handler = grpc.method_handlers_generic_handler(f"etcdserverpb.{service}", {method: grpc.stream_stream_rpc_method_handler(handle)})
            server = grpc.server(stack.enter_context(ThreadPoolExecutor(8)), [handler])
            port = server.add_insecure_port("127.0.0.1:0")
            server.start()
            stack.callback(server.stop, None)
            proxy = stack.enter_context(Proxy(KEDGE, f"--endpoints=127.0.0.1:{port}"))
            stubs, requests = stack.enter_context(Stubs(proxy)), queue.SimpleQueue()
            stack.callback(requests.put, None)
            return read(stubs, requests)

        yield start


@pytest.mark.parametrize("refusal", [NO_LEADER, LEARNER], ids=["election", "learner"])
def test_a_brief_refusal_is_hidden(open_stream, refusal):
    stream = open_stream([(SERVE, STOPPED), (REFUSE, refusal), (SERVE, STOPPED)])
    check_equal("responses", [next(stream), next(stream)], [1, 2])


def test_each_election_gets_its_own_time(open_stream):
    three_seconds = [(REFUSE, STOPPED)] * 30
    stream = open_stream([(SERVE, STOPPED), (REFUSE, NO_LEADER), (SERVE, STOPPED), *three_seconds, (REFUSE, NO_LEADER), (SERVE, STOPPED)])
    check_equal("responses", [next(stream), next(stream), next(stream)], [1, 2, 3])


@pytest.mark.parametrize("steps", [[(REFUSE, NO_LEADER)], [(REFUSE, NO_LEADER), (REFUSE, STOPPED)]], ids=["alone", "among other refusals"])
def test_a_lasting_lack_of_a_leader_is_reported(open_stream, steps):
    stream = open_stream(itertools.chain([(SERVE, STOPPED)], itertools.cycle(steps)))
    next(stream)
    with pytest.raises(grpc.RpcError, match="no leader"):
        next(stream)


def test_a_member_that_ends_a_stream_has_waited_for_a_leader_already(open_stream):
    stream = open_stream([(SERVE, NO_LEADER), (SERVE, STOPPED)])
    next(stream)
    with pytest.raises(grpc.RpcError, match="no leader"):
        next(stream)


def test_a_new_stream_is_refused_as_by_a_member(open_stream):
    with pytest.raises(grpc.RpcError, match="no leader"):
        next(open_stream([(REFUSE, NO_LEADER), (SERVE, STOPPED)]))
