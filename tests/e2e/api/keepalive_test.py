"""The renewals of one keepalive stream run concurrently, up to a limit, and get their responses in order."""

import contextlib
import json
import queue
import signal
import urllib.request

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import programs, tally
from harness.clients.gateway import b64, post, token_of
from harness.clients.metrics_page import Page
from harness.clients.websocket import Websocket
from harness.cluster import Stubs
from harness.grpc_proxy import Proxy
from harness.subjects.users import USERS, run_commands

pytestmark = [pytest.mark.exposed, pytest.mark.flags("--bcrypt-cost=4")]

WINDOW = 1024
SMALL, LARGE, MISSING, FORBIDDEN = 1, 2, 3, 4
TTLS = {SMALL: 601, LARGE: 602, FORBIDDEN: 604}
IDS = [LARGE if i % 100 == 0 else MISSING if i % 7 == 0 else SMALL for i in range(WINDOW + 100)]
RESPONSES = [(lease, TTLS.get(lease, 0)) for lease in IDS]


@pytest.fixture(autouse=True)
def leader(cluster):
    member = cluster.leader()
    for lease, keys in {SMALL: ["/a/small"], LARGE: [f"/a/{i}" for i in range(100)], FORBIDDEN: ["/b"]}.items():
        post(member, "lease/grant", {"ID": lease, "TTL": TTLS[lease]})
        post(member, "kv/txn", {"success": [{"request_put": {"key": b64(key), "lease": lease}} for key in keys]})
    return member


@pytest.fixture
def member(cluster):
    return cluster.followers()[0]


@pytest.fixture
def token(member):
    run_commands(member, USERS)
    return token_of(member, "alice", "a")


def received(member):
    return Page(member).value("grpc_server_msg_received_total", grpc_method="LeaseKeepAlive")


@contextlib.contextmanager
def without_round_trips(cluster, member):
    """Pauses the other members. The member must accept one window of the renewals that are sent meanwhile."""
    others, before = [m.process for m in cluster.members if m is not member], received(member)
    for process in others:
        process.send_signal(signal.SIGSTOP)
    yield
    tally.until(lambda: received(member) - before >= WINDOW, 5)
    tally.check_equal("renewals in progress", received(member) - before, WINDOW)
    for process in others:
        process.send_signal(signal.SIGCONT)


def open_stream(stubs, ids, token):
    requests = (pb.LeaseKeepAliveRequest(ID=lease) for lease in ids)
    return stubs.lease.LeaseKeepAlive(requests, timeout=60, metadata=[("token", token)] if token else None)


def check_grpc(cluster, member, token):
    ids = queue.SimpleQueue()
    with Stubs(member) as stubs:
        responses = open_stream(stubs, iter(ids.get, None), token)
        ids.put(SMALL)
        next(responses)
        with without_round_trips(cluster, member):
            for lease in [*IDS, None]:
                ids.put(lease)
        tally.check_equal("responses", [(r.ID, r.TTL) for r in responses], RESPONSES)


def test_grpc(cluster, leader):
    check_grpc(cluster, leader, None)


def test_grpc_on_a_follower(cluster, member, token):
    check_grpc(cluster, member, token)


def test_proxy(member, token):
    """The proxy replaces a silent stream, so a paused cluster cannot show its concurrency. proxy/keepalive_test.py does."""
    with Proxy(programs.KEDGE, f"--endpoints={member.endpoint}") as proxy, Stubs(proxy) as stubs:
        tally.check_equal("responses", [(r.ID, r.TTL) for r in open_stream(stubs, IDS, token)], RESPONSES)


def from_json(response):
    return int(response["result"]["ID"]), int(response["result"].get("TTL", 0))


def test_websocket(cluster, leader, token):
    with contextlib.closing(Websocket(leader, "lease/keepalive", "Bearer", token)) as socket:
        socket.send({"ID": SMALL})
        socket.receive()
        with without_round_trips(cluster, leader):
            for lease in IDS:
                socket.send({"ID": lease})
        tally.check_equal("responses", [from_json(socket.receive()) for _ in IDS], RESPONSES)


@pytest.mark.quick
def test_post(member):
    body = "".join(json.dumps({"ID": lease}) for lease in IDS).encode()
    with urllib.request.urlopen(f"http://{member.endpoint}/v3/lease/keepalive", body, timeout=60) as lines:
        tally.check_equal("responses", [from_json(json.loads(line)) for line in lines], RESPONSES)


def test_a_denial_follows_the_earlier_responses(token, stubs):
    responses, renewed = open_stream(stubs, [SMALL, LARGE, SMALL, FORBIDDEN, SMALL], token), []
    with contextlib.suppress(grpc.RpcError):
        renewed.extend(response.ID for response in responses)
    tally.check_equal("result", (renewed, responses.code()), ([SMALL, LARGE, SMALL], grpc.StatusCode.PERMISSION_DENIED))


def test_a_client_leaves_with_renewals_in_progress(cluster, member, stubs):
    with without_round_trips(cluster, member):
        before, responses = received(member), open_stream(stubs, IDS, None)
        tally.until(lambda: received(member) - before >= WINDOW, 5)
        responses.cancel()
    tally.check_equal("a new stream", [r.TTL for r in open_stream(stubs, [SMALL], None)], [TTLS[SMALL]])
