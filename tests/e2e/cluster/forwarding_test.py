"""A member that cannot serve forwards its clients' calls. The fault here is a moved WAL segment, because that needs no privileges
and can be undone. disk_one_full_test.py and the fault matrix have the other faults."""

import concurrent.futures
import contextlib
import glob
import http.client
import json
import os
import signal
import urllib.request
from pathlib import Path

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import certificates, programs, tally
from harness.clients import gateway
from harness.clients.entry_points import Caller
from harness.cluster import Cluster, Stubs, id_of, put
from harness.tally import check, check_equal, wait_for
from harness.writer import Writer

pytestmark = pytest.mark.exposed

CAUSE = "data files were deleted or moved"
PUT = "/etcdserverpb.KV/Put"


@contextlib.contextmanager
def broken(*members):
    segments = [max(glob.glob(f"{member.data}/member/wal/*.wal")) for member in members]
    for segment in segments:
        os.rename(segment, segment + ".moved")
    try:
        for member in members:
            wait_for(f"a failing /readyz at {member.name}", lambda member=member: not member.is_ready(30))
        yield
    finally:
        for segment in segments:
            os.rename(segment + ".moved", segment)
    for member in members:
        if member.running():
            member.wait_ready()


def watch_of(s, key):
    """The stream, and the ID of the member that serves it."""
    watch = s.watch.Watch(iter([pb.WatchRequest(create_request=pb.WatchCreateRequest(key=key))]), timeout=120)
    return watch, next(watch).header.member_id


def test_every_kind_of_call_is_served(cluster):
    leader, member = cluster.leader(), cluster.followers()[0]
    own = id_of(member)
    with Stubs(member) as s:
        with broken(member):
            watch, server = watch_of(s, b"k")  # the first call waits for a permit
            check(server != own, "the member served the watch itself")
            revision = s.put(b"k", b"forwarded" * 100000)
            check_equal("the event", next(watch).events[0].kv.mod_revision, revision)
            check_equal("a serializable read", s.kv.Range(pb.RangeRequest(key=b"k", serializable=True)).kvs[0].mod_revision, revision)
            lease = s.lease.LeaseGrant(pb.LeaseGrantRequest(TTL=60)).ID
            renewals = s.lease.LeaseKeepAlive(iter([pb.LeaseKeepAliveRequest(ID=lease)] * 3), timeout=60)
            check_equal("the renewals", [response.TTL for response in renewals], [60] * 3)
            for command in (["get", "k", "--stream"], ["member", "list"], ["alarm", "list"], ["user", "list"], ["get", "k", "--rev=999999"]):
                check_equal(str(command), programs.ctl(member, *command), programs.ctl(leader, *command))
            check_gateway(member, leader, lease, revision)
            check_calls_about_the_member(member, own)
        check("has moved" in watch.details(), "the watch did not return after the recovery")
        check_equal("the server after the recovery", s.kv.Put(pb.PutRequest(key=b"k")).header.member_id, own)
    wait_for("the end of the forwarding", lambda: "stopped forwarding" in member.output(100))
    with broken(member):  # a later fault is handled like the first
        put(member, b"k")


def check_gateway(member, leader, lease, revision):
    key = {"key": gateway.b64("k")}
    check_equal("a large JSON response", gateway.post(member, "kv/range", key)["kvs"], gateway.post(leader, "kv/range", key)["kvs"])
    gateway.post(member, "lock/unlock", {"key": gateway.post(member, "lock/lock", {"name": gateway.b64("lock"), "lease": lease})["key"]})
    create = json.dumps({"create_request": key | {"start_revision": revision}}).encode()
    with urllib.request.urlopen(f"http://{member.endpoint}/v3/watch", create, timeout=60) as lines:
        check(json.loads(lines.readline())["result"]["created"], "the JSON watch was not created")
        check_equal("the JSON event", json.loads(lines.readline())["result"]["events"][0]["kv"]["mod_revision"], str(revision))


def check_calls_about_the_member(member, own):
    check_equal("the member in the status", id_of(member), own)
    check_equal("the member in a member list", gateway.post(member, "cluster/member/list", {})["header"]["member_id"], str(own))
    health = programs.ctl(member, "endpoint", "health")
    check(health.status != 0 and CAUSE in health.out + health.errors, f"the member looks healthy: {health}")
    file = Path(member.folder, "saved.db")
    programs.said(member, "snapshot", "save", str(file))
    check(b"forwarded" in file.read_bytes(), "the snapshot lacks a write that was acknowledged here")


@pytest.mark.slow("moves hundreds of megabytes")
def test_large_responses_are_not_held_in_memory():
    # A watch moves if its member is busy for half an election timeout. With a sanitizer, these events take seconds.
    cluster = Cluster(3, "--unsafe-no-fsync", "--election-timeout=15000").start()
    leader, member = cluster.leader(), cluster.followers()[0]
    values, everything = [os.urandom(1000000) for _ in range(30)], {"key": b"/", "range_end": b"0"}
    for number, value in enumerate(values):
        put(leader, b"/%02d" % number, value)
    with broken(member), Stubs(member) as s, Stubs(leader) as at_leader:
        check_equal("a JSON list", len(gateway.post(member, "kv/range", {"key": gateway.b64("/"), "range_end": gateway.b64("0")})["kvs"]), 30)
        s.kv.Range.future(pb.RangeRequest(**everything), timeout=0.05).exception()  # a client that gives up
        create = pb.WatchRequest(create_request=pb.WatchCreateRequest(prev_kv=True, **everything))
        watches = [s.watch.Watch(iter([create]), timeout=120) for _ in range(4)]
        check(all(next(watch).created for watch in watches), "a watch was not created")
        before = most = member.anonymous_kb()
        with concurrent.futures.ThreadPoolExecutor(10) as pool:
            def same_values(read):
                return pool.submit(lambda: [kv.value for kv in read()] == values)

            lists = [same_values(lambda: s.kv.Range(pb.RangeRequest(**everything), timeout=120).kvs) for _ in range(6)]
            while not all(call.done() for call in lists):
                most = max(most, member.anonymous_kb())
            events = [same_values(lambda watch=watch: [event.prev_kv for event in next(watch).events]) for watch in watches]
            at_leader.kv.DeleteRange(pb.DeleteRangeRequest(**everything), timeout=60)
            while not all(call.done() for call in events):
                most = max(most, member.anonymous_kb())
        check_equal("complete responses", [call.result() for call in lists + events], [True] * 10)
        check(programs.has_sanitizer() or most - before < 40000, f"responses of 30 MB took {most - before} kB")


@pytest.mark.slow("moves hundreds of megabytes")
@pytest.mark.timed  # all lists must begin within the 30 s after which the member closes the first
def test_lists_that_nobody_reads_have_a_memory_limit(cluster, stack):
    leader, member = cluster.leader(), cluster.followers()[0]
    for number in range(4):
        put(leader, b"/%d" % number, bytes(1000000))

    def begin_list():
        connection = stack.enter_context(contextlib.closing(http.client.HTTPConnection(member.endpoint, timeout=60)))
        connection.request("POST", "/v3/kv/range", json.dumps({"key": gateway.b64("/"), "range_end": gateway.b64("0")}))
        return connection.getresponse()

    with broken(member):
        responses = [begin_list() for _ in range(130)]
        check_equal("the statuses", [response.status for response in responses], [200] * 128 + [503] * 2)
        put(member, b"k")
        target = next(m for m in cluster.members if id_of(m) == int(gateway.post(member, "kv/range", {"key": "aw=="})["header"]["member_id"]))
        target.kill()
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            responses[0].read()
        target.start()
        wait_for("a list after the others have ended", lambda: begin_list().status == 200)


def test_a_wait_for_a_lock_continues(cluster):
    leader, member = cluster.leader(), cluster.followers()[0]

    def lock(at):
        return gateway.post(at, "lock/lock", {"name": gateway.b64("queue"), "lease": gateway.post(at, "lease/grant", {"TTL": 600})["ID"]})

    def queue():
        return programs.said(leader, "get", "queue/", "--prefix", "--keys-only").split()

    with concurrent.futures.ThreadPoolExecutor() as pool:
        holder, waiter = lock(leader), pool.submit(lock, member)
        wait_for("two keys", lambda: len(queue()) == 2)
        with broken(member):
            put(member, b"k")
            check(not waiter.done(), "the wait ended before the lock was free")
            gateway.post(leader, "lock/unlock", {"key": holder["key"]})
            check_equal("the queue", [waiter.result()["key"]], [gateway.b64(key) for key in queue()])


def test_the_member_counts_as_down_in_a_removal(cluster):
    leader, (member, healthy) = cluster.leader(), cluster.followers()
    cluster.wait_connected()
    with broken(member):
        for at in (leader, healthy, member):
            with Stubs(at) as s:
                probe = pb.MemberAddRequest(peerURLs=[leader.peer_url])  # changes nothing, because the URL is taken
                wait_for("a refused addition", lambda s=s, probe=probe: "unhealthy" in s.cluster.MemberAdd.future(probe).details())
                removal = s.cluster.MemberRemove.future(pb.MemberRemoveRequest(ID=id_of(healthy)))
                check_equal(f"a removal at {at.name}", removal.details(), "etcdserver: unhealthy cluster")
        with programs.begin(programs.KEDGECTL, f"--endpoints={cluster.endpoints}", "member", "replace", member.name) as replace:
            tally.until(lambda: replace.poll() is not None or "unstarted" in programs.said(leader, "member", "list"), 60)
            replace.terminate()
            check("unstarted" in programs.said(leader, "member", "list"), f"it was not replaced: {programs.ended(replace)}")
        put(healthy, b"k")
        member.stop()


def test_the_peer_port_takes_no_call_without_a_permit(cluster):
    leader, member = cluster.leader(), cluster.followers()[0]
    address, secret = f"127.0.0.1:{leader.peer_port}", "0" * 32
    with urllib.request.urlopen(f"{leader.peer_url}/members", timeout=60) as members:
        caller = Caller(headers={"X-Etcd-Cluster-Id": members.headers["X-Etcd-Cluster-Id"], "X-Server-From": f"{id_of(member):x}"})

    def errors():
        check_equal("a request in the member's name", caller.http(address, "POST", "/kedge/forward/permit", secret)[0], 403)
        with grpc.insecure_channel(address, [("grpc.use_local_subchannel_pool", 1)]) as channel:
            return {channel.unary_unary(PUT).future(b"\n\6forged", timeout=60, metadata=metadata).details()
                    for metadata in ([], [("kedge-forward", "")], [("kedge-forward", secret)])}

    check(all("failed to connect" in error for error in errors()), "the peer port of a healthy cluster serves gRPC")
    with broken(member):
        put(member, b"k")
        wait_for("a rejection of the secret", lambda: errors() == {"etcdserver: not capable"})
    check_equal("the key", programs.said(leader, "get", "forged"), "")


def test_without_a_target_clients_get_the_cause_and_reconnect(cluster):
    member, states = cluster.followers()[0], []
    put(member, b"k", b"old")
    with Stubs(member) as s, broken(*cluster.members):
        check_equal("a serializable read", s.kv.Range(pb.RangeRequest(key=b"k", serializable=True)).kvs[0].value, b"old")
        s.channel.subscribe(states.append)

        def reconnected():
            check(CAUSE in s.kv.Put.future(pb.PutRequest(key=b"k"), timeout=60).details(), "a write did not get the cause")
            return grpc.ChannelConnectivity.IDLE in states

        wait_for("a GOAWAY", reconnected, pause=0.3)
        s.channel.unsubscribe(states.append)


def start_writer(s, prefix):
    def write(number):
        s.put(key := b"w/%d/%d" % (prefix, number))
        return key

    return Writer(write, pause=0.002, tolerate=grpc.RpcError)


def test_a_second_fault_loses_and_repeats_no_write(stack):
    """The member that gets the calls stops, crashes, loses its files and hangs, in turn. Then the leader hangs."""
    @contextlib.contextmanager
    def signaled(target, number):
        target.process.send_signal(number)
        yield
        if number == signal.SIGSTOP:
            target.process.send_signal(signal.SIGCONT)
        else:
            target.process.wait(60)
            target.start()

    faults = [broken, *(lambda target, n=n: signaled(target, n) for n in (signal.SIGTERM, signal.SIGKILL, signal.SIGSTOP))]
    cluster = Cluster(5, "--unsafe-no-fsync").start()
    member = cluster.leader()
    by_id = {id_of(m): m for m in cluster.members}
    writers = [stack.enter_context(start_writer(stack.enter_context(Stubs(member)), prefix)) for prefix in range(3)]
    with broken(member), Stubs(member) as s:
        for fault in faults:
            watch, server = watch_of(s, b"quiet")
            with fault(by_id[server]):
                check_equal("the end of the watch", watch.code(), grpc.StatusCode.UNAVAILABLE)
                wait_for("a write", lambda: s.kv.Put.future(pb.PutRequest(key=b"k"), timeout=60).exception() is None)
        check("has moved" in watch.details(), f"the watch stayed until the hung member timed out: {watch.details()}")
        watch, server = watch_of(s, b"k")
        leader = next(m for m in cluster.members if m not in (member, by_id[server]))
        wait_for("a transfer", lambda: programs.ctl(cluster.leader(), "move-leader", leader.name).status == 0)
        with signaled(leader, signal.SIGSTOP):
            wait_for("a write", lambda: s.kv.Put.future(pb.PutRequest(key=b"k"), timeout=60).exception() is None)
            check(next(watch).events, "the watch got no event after an election")
        for writer in writers:
            writer.stop()
        acknowledged = set().union(*(writer.acknowledged.values() for writer in writers))
        versions = {kv.key: kv.version for kv in s.kv.Range(pb.RangeRequest(key=b"w/", range_end=b"w0")).kvs}
        check_equal("lost writes", acknowledged - set(versions), set())
        check_equal("how often each write was applied", set(versions.values()), {1})
        watch, _ = watch_of(s, b"quiet")
        check_equal("the exit status with a forwarded stream", member.stop(), -signal.SIGTERM)


@pytest.fixture
def authority(directory):
    ca = certificates.Authority(directory)
    for name, subject in (("server", None), ("root", None), ("ann", None), ("spaced", "/CN=root "), ("nameless", "/O=none")):
        ca.sign(name, subject=subject)
    return ca


def add_users(ctl):
    for command in ("user add root:pw", "user grant-role root root", "user add ann:pw", "role add a", "user grant-role ann a",
                    "role grant-permission a readwrite a", "auth enable"):
        check_equal(command, ctl(*command.split()).status, 0)


@pytest.mark.slow("it takes too much CPU time for CI", sanitizer="any")
def test_a_forwarded_call_has_its_clients_identity(authority):
    """The peer certificate is named root, so a call that took the forwarding member's identity would be allowed."""
    def ctl(name, at, *command):
        return programs.kedgectl(*certificates.client_flags(authority, name), *command, endpoints=f"https://{at.endpoint}")

    flags = [*certificates.server_flags(authority, peer="root"), "--bcrypt-cost=4", "--audit-log=-"]
    with Cluster(3, *flags, scheme="https", identity=certificates.client_flags(authority, "root")) as cluster:
        leader, member = cluster.start().leader(), cluster.followers()[0]
        add_users(lambda *command: ctl("root", leader, *command))
        with broken(member):
            for name, *command, status in (("ann", "put", "a", "1", 0), ("ann", "put", "b", "1", 1), ("root", "put", "b", "1", 0),
                                           ("spaced", "put", "b", "1", 1), ("nameless", "put", "a", "1", 1),
                                           ("root", "--user=ann:pw", "put", "b", "1", 1), ("ann", "--user=root:pw", "put", "b", "1", 0),
                                           ("ann", "--user=root:wrong", "get", "a", 2), ("ann", "user", "list", 1)):
                result = ctl(name, member, *command)
                check_equal(f"{command} as {name}", (result, result.status), (ctl(name, leader, *command), status))
            check_equal("a local call with a forwarded login", ctl("ann", member, "--user=root:pw", "endpoint", "hashkv").status, 0)
            with contextlib.closing(Caller(certificate=(authority, "ann"))) as ann:
                check_equal("a write", ann.call(member.endpoint, PUT, {"1 key": b"a"}).error, None)
                wait_for("one audit record of it", lambda: sum('"ann"' in line and "grpc-python" in line for m in cluster.members
                                                               for line in m.output(1000).splitlines()) == 1)
            check_equal("the revocation", ctl("root", leader, "user", "revoke-role", "ann", "a").status, 0)
            check("permission denied" in ctl("ann", member, "get", "a").errors, "the revoked role still counts")


@pytest.mark.slow("it takes too much CPU time for CI", sanitizer="any")
def test_credentials_from_tls_stay_off_a_plain_peer_connection(authority):
    identity = certificates.client_flags(authority, "root")
    with Cluster(3, *certificates.server_flags(authority)[:4], "--bcrypt-cost=4", scheme="https", identity=identity) as cluster:
        for member in cluster.members:
            member.peer_url, member.initial = (text.replace("https", "http") for text in (member.peer_url, member.initial))
        member = cluster.start().followers()[0]

        def ctl(*command):
            return programs.kedgectl(*identity, *command, endpoints=f"https://{member.endpoint}")

        add_users(ctl)
        with broken(member):
            check_equal("a write with a certificate", ctl("put", "k", "v").status, 0)
            for command in (["--user=root:pw", "put", "k", "v"], ["user", "add", "bob:pw"]):
                check(CAUSE in ctl(*command).errors, f"{command} was not refused")
            endpoints = f"--endpoints=https://{member.endpoint},https://{cluster.leader().endpoint}"
            for program in [programs.KEDGECTL, *filter(programs.is_there, [programs.ETCDCTL])] * 4:
                moved = programs.run(program, *identity, endpoints, "--user=root:pw", "put", "k", "v")
                check(moved.status == 0, f"{program} did not move to the other member: {moved}")
