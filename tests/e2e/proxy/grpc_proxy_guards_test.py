"""The gRPC proxy keeps clients inside --namespace, lends them no identity, and copes with authentication and a frozen member."""

import contextlib
import os
import signal

import grpc
import pytest

from harness import programs
from harness.certificates import Authority, client_flags, server_flags
from harness.clients.protobuf_wire import decode, message
from harness.cluster import Stubs, pb
from harness.grpc_proxy import Proxy
from harness.member import Member
from harness.ports import free_port
from harness.programs import KEDGE, kedgectl, said
from harness.tally import check, check_equal, wait_for

pytestmark = [pytest.mark.exposed, pytest.mark.flags("--bcrypt-cost=4")]


@pytest.fixture
def proxy(member):
    said(member, "put", "neighbour/payroll", "1")
    with Proxy(KEDGE, f"--endpoints={member.endpoint}", "--namespace=ns/") as proxy:
        yield proxy


def fields(*values):
    return message(*enumerate(values, 1))


def second_field(response):
    return decode(response)[2][0]


@pytest.mark.quick
def test_locks_and_elections_are_in_the_namespace(member, proxy):
    with Stubs(proxy) as stubs:
        def call(path, request):
            return stubs.channel.unary_unary(path)(request, timeout=60)

        def stored(prefix):
            return said(member, "get", "--prefix", prefix, "--keys-only").split()

        key = second_field(call("/v3lockpb.Lock/Lock", fields(b"lock")))
        check_equal("the lock's key", stored("ns/lock/"), ["ns/" + key.decode()])
        call("/v3lockpb.Lock/Unlock", fields(key))
        check_equal("after Unlock", stored("ns/lock/"), [])
        call("/v3lockpb.Lock/Unlock", fields(b"neighbour/payroll"))
        check_equal("Unlock deletes no other key", stored("neighbour/"), ["neighbour/payroll"])

        leader = second_field(call("/v3electionpb.Election/Campaign", fields(b"vote")))
        check_equal("the candidate's key", stored("ns/vote/"), ["ns/" + second_field(leader).decode()])
        call("/v3electionpb.Election/Proclaim", fields(leader, b"proclaimed"))
        observing = stubs.channel.unary_stream("/v3electionpb.Election/Observe")(fields(b"vote"), timeout=60)
        for answer in (leader, call("/v3electionpb.Election/Leader", fields(b"vote")), next(observing)):
            check(b"vote/" in answer and b"ns/" not in answer, answer)
        observing.cancel()
        call("/v3electionpb.Election/Resign", fields(leader))
        check_equal("after Resign", stored("ns/vote/"), [])


@pytest.mark.quick
def test_nothing_names_a_neighbour(member, proxy):
    kedgectl("put", "own", "1", endpoints=proxy.endpoint)
    history = kedgectl("history", "", "--prefix", endpoints=proxy.endpoint).out
    check("own" in history and "ns/" not in history and "neighbour" not in history, history)
    with Stubs(proxy) as stubs:
        unbounded = stubs.channel.unary_unary("/kedgepb.Insight/History")(fields(b"", b"\0"), timeout=60)
        check(b"own" in unbounded and b"neighbour" not in unbounded, unbounded)
        for path in ("/kedgepb.Insight/Usage", "/kedgepb.Insight/Activity", "/kedgepb.Insight/Vitals", "/kedgepb.Backup/List"):
            answer = stubs.channel.unary_stream(path)(b"", timeout=60)
            check_equal(path, answer.code(), grpc.StatusCode.UNIMPLEMENTED)
    kedgectl("role", "add", "whole", endpoints=proxy.endpoint)
    kedgectl("role", "grant-permission", "whole", "read", "full/key", endpoints=proxy.endpoint)
    granted = kedgectl("role", "get", "whole", endpoints=member.endpoint).out
    check("\tfull/key" in granted, f"a permission passes unchanged, as through etcd's proxy: {granted}")

    wait_for("the member's metrics name the neighbour", lambda: "neighbour" in member.get("/metrics"))
    relayed = proxy.get("/metrics")
    check("etcd_server_has_leader 1" in relayed and "neighbour" not in relayed, relayed)


def is_healthy(proxy):
    with contextlib.suppress(OSError):
        return proxy.get("/health") == '{"health":"true","reason":""}'
    return False


@pytest.mark.quick
def test_health_with_authentication(member, proxy):
    said(member, "user", "add", "root:pw")
    said(member, "auth", "enable")
    wait_for("healthy", lambda: is_healthy(proxy))


def test_a_common_name_is_refused(directory):
    authority = Authority(directory)
    authority.sign("server")
    authority.sign("root")
    nameless = authority.sign("proxy", subject="/O=proxies")
    member = Member(*server_flags(authority), scheme="https").start()
    endpoints = f"--endpoints=https://{member.endpoint}"
    refusal = "cert has non empty Common Name (root)"

    def put(proxy):
        result = kedgectl("put", "k", "v", "--command-timeout=1s", endpoints=proxy.endpoint)
        return result.out + result.errors

    def last_error(proxy):
        return programs.run("curl", "-s", f"http://{proxy.endpoint}/health").out

    named = client_flags(authority, "root")
    result = programs.run(KEDGE, "grpc-proxy", "start", f"--listen-addr=127.0.0.1:{free_port()}", endpoints, *named)
    check(result.status != 0 and refusal in result.errors, result)
    with Proxy(KEDGE, endpoints, *named, f"--metrics-addr=http://127.0.0.1:{free_port()}") as proxy:
        wait_for("a proxy for metrics forwards nothing", lambda: refusal in put(proxy))
    with Proxy(KEDGE, endpoints, *client_flags(authority, "proxy")) as proxy:
        wait_for("a certificate without a name works", lambda: put(proxy) == "OK\n")
        for source, target in zip(authority.pair("root"), nameless):
            os.replace(source, target)

        def reloaded():
            member.kill()
            member.start()
            is_healthy(proxy)
            return "reloaded certificates" in proxy.output()

        wait_for("a new connection reloads the certificate", reloaded)
        wait_for("the refusal", lambda: refusal in last_error(proxy))
        check("OK" not in put(proxy), "a put went through")


def test_a_frozen_member_is_avoided():
    """Two separate clusters are enough: the proxy does not know the difference."""
    frozen, healthy = Member().start(), Member().start()
    with Proxy(KEDGE, f"--endpoints={frozen.endpoint},{healthy.endpoint}", "--dial-keepalive-timeout=1s") as proxy, Stubs(proxy) as stubs:
        request = pb.RangeRequest(key=b"k")

        def responders(timeout):
            with contextlib.suppress(grpc.RpcError):
                return len({stubs.kv.Range(request, timeout=timeout).header.member_id for _ in range(4)})
            return 0

        wait_for("both are used", lambda: responders(60) == 2)
        frozen.process.send_signal(signal.SIGSTOP)
        unlimited = [stubs.kv.Range.future(request) for _ in range(2)]
        wait_for("calls avoid it", lambda: responders(1) == 1)
        wait_for("its calls end", lambda: responders(1) and all(call.done() for call in unlimited))
        frozen.process.send_signal(signal.SIGCONT)
        wait_for("it is used again", lambda: responders(60) == 2)
