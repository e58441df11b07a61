"""Three members that want certificates of clients and of each other: every kind of client does its work, members come, and all
certificates are renewed while it goes on. Who has none is refused and told why."""

import subprocess

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb
from etcd3.etcdrpc import rpc_pb2_grpc as stubs

from harness import certificates, programs
from harness.cluster import Cluster
from harness.member import Member
from harness.programs import KEDGECTL, kedgectl, run
from harness.tally import check, check_equal, wait_for
from harness.writer import Writer

pytestmark = pytest.mark.exposed


@pytest.fixture
def files(folder, authority):
    return certificates.Files(folder, authority)


@pytest.fixture
def cluster(files, authority):
    return Cluster(3, *files.flags(), scheme="https", identity=certificates.client_flags(authority)).start()


def secured(cluster, authority, *arguments, client="client", **how):
    return kedgectl(*certificates.client_flags(authority, client), *arguments, endpoints=cluster.endpoints, **how)


def channel(member, trust, pair):
    def read(path):
        with open(path, "rb") as file:
            return file.read()

    return grpc.secure_channel(f"localhost:{member.port}", grpc.ssl_channel_credentials(read(trust), read(pair[1]), read(pair[0])))


@pytest.mark.quick
def test_clients_of_every_kind(cluster, authority):
    check_equal("kedgectl", secured(cluster, authority, "put", "a", "1").out, "OK\n")
    etcdctl = run("etcdctl", f"--endpoints=https://{cluster.members[1].endpoint}",
                  *certificates.client_flags(authority), "get", "a", env=programs.environment(ETCDCTL_API="3"))
    check_equal("etcdctl", (etcdctl.status, etcdctl.out), (0, "a\n1\n"))
    with channel(cluster.members[2], authority.certificate, authority.pair("client")) as link:
        lease = stubs.LeaseStub(link)  # a follower passes it on to its leader
        granted = lease.LeaseGrant(pb.LeaseGrantRequest(TTL=60), timeout=20)
        renewed = next(iter(lease.LeaseKeepAlive(iter([pb.LeaseKeepAliveRequest(ID=granted.ID)]), timeout=20)))
        check_equal("Python's keepalive", renewed.TTL, 60)
    cert, key = authority.pair("client")
    page = run("curl", "-sS", "--cacert", authority.certificate, "--cert", cert, "--key", key,
               f"https://localhost:{cluster.members[0].port}/health")
    check_equal("curl", page.out, '{"health":"true","reason":""}')


@pytest.mark.etcd
def test_the_official_etcdctl(cluster, authority):
    official = run(programs.ETCDCTL, "--endpoints=" + ",".join(f"https://{m.endpoint}" for m in cluster.members),
                   *certificates.client_flags(authority), "endpoint", "health")
    check(official.status == 0 and official.out.count(" is healthy") == 3, f"etcdctl: {official}")


def test_a_member_joins(cluster, authority):
    secured(cluster, authority, "put", "a", "1")
    cluster.wait_connected()
    member = cluster.joining()
    wait_for("the new member is taken", lambda: secured(
        cluster, authority, "member", "add", member.name, f"--peer-urls={member.peer_url}").status == 0)
    member.start()
    own = kedgectl(*certificates.client_flags(authority), "get", "a", "--consistency=s", endpoints=member.endpoint)
    check_equal("what the new member has", (own.status, own.out, own.errors), (0, "a\n1\n", ""))
    id = next(line.split(",")[0] for line in secured(cluster, authority, "member", "list").out.splitlines()
              if f" {member.name}," in line)
    member.process.may_exit(0)
    wait_for("it is taken out again", lambda: secured(cluster, authority, "member", "remove", id).status == 0)


@pytest.mark.quick
def test_refusals(files, authority):
    stranger = certificates.Authority(authority.folder, "stranger")
    stranger.sign("unknown")
    member = Member(*files.flags(), scheme="https").start()
    rows = [
        ([f"--cacert={authority.certificate}"], "certificate required", "tls: client didn't provide a certificate"),
        ([f"--cacert={authority.certificate}", *certificates.client_flags(stranger, "unknown")[1:]],
         "unknown certificate authority", "certificate signed by unknown authority"),
        (certificates.client_flags(stranger, "unknown"), "certificate signed by unknown authority", "remote error: tls: "),
    ]
    for flags, told, logged in rows:
        result = run(KEDGECTL, f"--endpoints=https://{member.endpoint}", *flags, "get", "a")
        check(result.status == 1 and told in result.errors, f"{flags}: expected {told!r}, got {result}")
        wait_for(f"the log says {logged!r}", lambda text=logged: text in member.output(200))
    plain = run(KEDGECTL, f"--endpoints=http://{member.endpoint}", "get", "a")
    check(plain.status == 1 and "requires TLS" in plain.errors, f"plain text: {plain}")


def shown_by(member):
    out = subprocess.run(["openssl", "s_client", "-connect", member.endpoint], stdin=subprocess.DEVNULL, capture_output=True, check=False).stdout
    return subprocess.run(["openssl", "x509", "-noout", "-issuer", "-serial"], input=out, capture_output=True, check=False).stdout


@pytest.mark.slow("it takes too much CPU time for CI")
def test_certificates_are_renewed_under_load(cluster, authority, files, stack):
    """All of them ten times: clients' by renaming, members' as Kubernetes mounts a secret; in between the authority changes."""
    successor, signer, shown = certificates.Authority(authority.folder, "successor"), authority, set()
    pair = authority.sign("caller0")
    link = stack.enter_context(channel(cluster.members[0], files.trust, pair))
    events = stubs.WatchStub(link).Watch(iter([pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"c"))]))
    next(events)

    def by_new_connections(number):
        cert, key = pair
        result = kedgectl(f"--cacert={files.trust}", f"--cert={cert}", f"--key={key}", "put", "b", str(number), endpoints=cluster.endpoints)
        check(result.status == 0, result)

    def by_one_connection(number):
        stubs.KVStub(link).Put(pb.PutRequest(key=b"c", value=b"%d" % number), timeout=20)
        check_equal("what the watch saw", [event.kv.value for event in next(events).events], [b"%d" % number])

    new, lasting = (stack.enter_context(Writer(write, pause=0.05)) for write in (by_new_connections, by_one_connection))
    for step in range(10):
        if step == 3:
            files.believe(authority, successor)
            certificates.settle()
            signer = successor
        if step == 8:
            lasting.stop()  # its certificate is from the first CA
            files.believe(successor)
        pair = signer.sign(f"caller{step + 1}")
        files.renew(signer)
        certificates.settle()
        shown.add(shown_by(cluster.members[step % 3]))
    new.stop()
    check(min(len(new.acknowledged), len(lasting.acknowledged)) > 10, "too few requests")
    check(len(shown) == 10 and sum(b"successor" in one for one in shown) == 7, f"certificates that were shown: {shown}")


def test_a_pair_that_does_not_fit_changes_nothing(files):
    member = Member(*files.flags(), scheme="https").start()
    before = shown_by(member)
    with open(files.path("server.key"), "w", encoding="ascii") as file:
        file.write("rubbish")
    certificates.settle()
    for _ in range(4):
        check_equal("what is shown", shown_by(member), before)
        certificates.settle()
    lines = [line for line in member.output(1000).splitlines() if "failed to reload certificates" in line and "server.key" in line]
    check(len(lines) == 1 and '"level":"error"' in lines[0], f"the log: {lines}")
