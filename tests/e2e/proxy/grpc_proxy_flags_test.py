"""What the rarer flags of `kedge grpc-proxy start` do, etcd's own beside it where that is built."""

import json
import os
import signal

import pytest

from harness import programs
from harness.cluster import Stubs, pb
from harness.grpc_proxy import Proxy
from harness.ports import free_port
from harness.programs import kedgectl
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.exposed


def told(proxy):
    """Whom its clients take for the members."""
    members = json.loads(kedgectl("member", "list", "-w", "json", endpoints=proxy.endpoint).out)["members"]
    return sorted(one["clientURLs"][0] for one in members)


def test_proxies_register(program, member):
    """Clients that ask for the members are told of all proxies, and of none that ended longer ago than its time."""
    place = f"proxies-{os.path.basename(program)}"
    flags = [f"--endpoints={member.endpoint}", f"--resolver-prefix={place}", "--resolver-ttl=2"]
    with Proxy(program, *flags) as first:
        with Proxy(programs.KEDGE, *flags) as second:
            endpoints = [first.endpoint, second.endpoint]
            wait_for("both", lambda: told(first) == sorted(endpoints), 20)
            written = programs.said(member, "get", f"{place}/{endpoints[1]}", "--print-value-only")
            name = json.loads(json.loads(written)["Metadata"])["name"]
            check_equal("as etcd's", written, '{"Op":0,"Addr":"%s","Metadata":"{\\"name\\":\\"%s\\"}"}\n' % (endpoints[1], name))
        wait_for("one has gone", lambda: told(first) == endpoints[:1], 20)


@pytest.mark.quick
def test_a_certificate_of_its_own(program, member):
    with Proxy(program, f"--endpoints={member.endpoint}", "--auto-tls", "--self-signed-cert-validity=2") as proxy:
        put = programs.run(programs.KEDGECTL, f"--endpoints=https://{proxy.endpoint}", "--insecure-skip-tls-verify", "put", "t", "1")
        check_equal("put", put.out, "OK\n")
        made = os.path.join(proxy.folder, "default.proxy/fixtures/proxy/cert.pem")
        check(programs.run("openssl", "x509", "-in", made, "-noout", "-checkend", str(700 * 86400)).status == 0, "valid for two years")


@pytest.mark.quick
def test_calls_in_the_log(program, member):
    with Proxy(program, f"--endpoints={member.endpoint}", "--experimental-enable-grpc-logging") as proxy:
        kedgectl("put", "logged", "1", endpoints=proxy.endpoint)
        wait_for("both messages", lambda: sum('"grpc.method":"Put"' in line for line in proxy.output().splitlines()) == 2, 20)
        request = next(json.loads(line) for line in proxy.output().splitlines() if '"grpc.request.content"' in line)
        check_equal("request", json.loads(request["grpc.request.content"]), {"key": "bG9nZ2Vk", "value": "MQ=="})
        check_equal("service", request["grpc.service"], "etcdserverpb.KV")


@pytest.mark.quick
def test_what_does_not_fit_is_refused(program):
    for flags, words in ((["--resolver-prefix=p"], "invalid resolver-ttl 0"), (["--resolver-ttl=3"], 'invalid resolver-prefix ""'),
                         (["--resolver-prefix=p", "--resolver-ttl=3", "--advertise-client-url="], 'invalid advertise-client-url ""'),
                         (["--auto-tls", "--self-signed-cert-validity=0"], "selfSignedCertValidity is invalid")):
        refused = programs.run(program, "grpc-proxy", "start", f"--listen-addr=127.0.0.1:{free_port()}",
                               f"--endpoints=127.0.0.1:{free_port()}", *flags)
        check(refused.status == 1 and words in refused.errors, (flags, refused))


def test_reads_never_go_back(cluster):
    """A member that stood still knows less than the others; serializable reads through the proxy don't show it."""
    behind = cluster.followers()[0]
    with Proxy(programs.KEDGE, f"--endpoints={cluster.endpoints}", "--experimental-serializable-ordering") as proxy, Stubs(proxy) as stubs:
        # The proxy sends nothing to a member until its connection is ready, and a stopped member never completes it.
        served = set()

        def all_have_served():
            served.add(stubs.kv.Range(pb.RangeRequest(key=b"o", serializable=True), timeout=10).header.member_id)
            return len(served) == len(cluster.members)

        wait_for("a response from each member", all_have_served, 20)
        behind.process.send_signal(signal.SIGSTOP)
        with Stubs(cluster.leader()) as direct:
            for i in range(500):
                newest = direct.kv.Put(pb.PutRequest(key=b"o", value=str(i).encode()), timeout=20).header.revision
        asked = [stubs.kv.Range.future(pb.RangeRequest(key=b"o", serializable=True), timeout=20) for _ in range(60)]
        # More than a third may wait: the proxy repeats a read that the other follower answered too early, on any member.
        wait_for("answers of those who have all", lambda: sum(one.done() for one in asked) >= 20, 20)
        check_equal("the newest", max(one.result().header.revision for one in asked if one.done()), newest)
        late = [one for one in asked if not one.done()]
        behind.process.send_signal(signal.SIGCONT)
        check_equal("what the one behind said", {one.result().header.revision for one in late}, {newest})


def test_ordering_never_repeats_a_write(cluster):
    with Proxy(programs.KEDGE, f"--endpoints={cluster.endpoints}", "--experimental-serializable-ordering") as proxy, Stubs(proxy) as stubs:
        read = pb.RangeRequest(key=b"n", serializable=True)
        txn = pb.TxnRequest(success=[pb.RequestOp(request_put=pb.PutRequest(key=b"n")), pb.RequestOp(request_range=read)])
        for _ in range(10):
            for one in [stubs.kv.Txn.future(txn, timeout=30) for _ in range(50)]:
                one.result()
        check_equal("writes", stubs.kv.Range(pb.RangeRequest(key=b"n"), timeout=10).kvs[0].version, 500)


def test_the_members_are_followed(cluster):
    """The proxy was told of one, which is lost."""
    first = cluster.members[0]
    with Proxy(programs.KEDGE, f"--endpoints={first.endpoint}", "--endpoints-auto-sync-interval=200ms") as proxy:
        wait_for("the others", lambda: "cluster membership changed" in proxy.output(), 20)
        first.kill()
        cluster.leader()
        check_equal("put", kedgectl("put", "f", "1", endpoints=proxy.endpoint).out, "OK\n")
