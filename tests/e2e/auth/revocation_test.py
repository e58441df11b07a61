"""A password change or a user's deletion ends that user's tokens, streams and waiting calls, and nobody else's."""

import base64
import http.client
import json
import signal

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import programs
from harness.clients.gateway import b64
from harness.clients.websocket import Websocket
from harness.cluster import Cluster, Stubs
from harness.member import Member
from harness.subjects.users import signed, token_flag
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.exposed

OLD_JWT = (400, "etcdserver: revision of auth store is old")
WATCH = {"create_request": {"key": b64("k")}}


def send(member, path, body, token=None):
    link = http.client.HTTPConnection("127.0.0.1", member.port, timeout=60)
    link.request("POST", f"/v3/{path}", json.dumps(body), {"Authorization": token} if token else {})
    return link


def outcome(link):
    """The status, and the response or the error's message."""
    response = link.getresponse()
    body = json.loads(response.readline())
    link.close()
    return response.status, body if response.status == 200 else body.get("error", body)["message"]


def call(member, path, body, token=None):
    return outcome(send(member, path, body, token))


def login(member, name, password="old"):
    return call(member, "auth/authenticate", {"name": name, "password": password})[1]["token"]


def as_root(member, path, **body):
    status, response = call(member, path, body, login(member, "root"))
    check_equal(f"{path}: {response}", status, 200)
    return response


def add_admin(member, name):
    as_root(member, "auth/user/add", name=name, password="old")
    as_root(member, "auth/user/grant", user=name, role="root")


def enable(member):
    call(member, "auth/user/add", {"name": "root", "password": "old"})
    call(member, "auth/user/grant", {"user": "root", "role": "root"})
    check_equal("auth enable", call(member, "auth/enable", {})[0], 200)


@pytest.fixture(params=["simple", "jwt"])
def member(request):
    member = Member(token_flag(request.param), "--bcrypt-cost=4").start()
    enable(member)
    return member


def change_password(member, name):
    as_root(member, "auth/user/changepw", name=name, password="new")


def delete_and_add(member, name):
    as_root(member, "auth/user/delete", name=name)
    add_admin(member, name)


def as_etcd_signs(token):
    """The same JWT with only etcd's claims."""
    claims = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))
    return signed({name: claims[name] for name in ("exp", "revision", "username")})


@pytest.mark.parametrize("member", ["jwt"], indirect=True)
@pytest.mark.quick
def test_old_jwts_are_refused_also_after_a_restart(member):
    for name in ("changed", "replaced", "deleted", "other"):
        add_admin(member, name)
    old = [login(member, name) for name in ("changed", "replaced", "deleted")]
    old += [as_etcd_signs(token) for token in old]
    other = login(member, "other")
    change_password(member, "changed")
    delete_and_add(member, "replaced")
    as_root(member, "auth/user/delete", name="deleted")
    new = login(member, "changed", "new")
    as_root(member, "auth/role/add", name="unrelated")
    requests = [("kv/range", {"key": b64("k")}), ("maintenance/snapshot", {}), ("maintenance/status", {}), ("lease/grant", {"TTL": 60}),
                ("auth/user/list", {}), ("auth/role/add", {"name": "r"}), ("auth/user/changepw", {"name": "changed", "password": "x"})]
    check_equal("another user's JWT from etcd", call(member, "auth/user/list", {}, as_etcd_signs(other))[0], 200)
    for when in ("before", "after"):
        for path, body in requests:
            check_equal(f"{path} {when} the restart", [call(member, path, body, token) for token in old], [OLD_JWT] * len(old))
        for token in (other, new):
            check_equal(f"a valid JWT {when} the restart", call(member, "auth/user/list", {}, token)[0], 200)
        member.stop()
        member.start()


@pytest.mark.parametrize("revoke", [change_password, delete_and_add])
@pytest.mark.quick
def test_calls_end(member, revoke):
    name = "ann"
    add_admin(member, name)
    token, root = login(member, name), login(member, "root")
    holder = as_root(member, "election/campaign", name=b64(name), value=b64("first"))["leader"]
    waiting = [send(member, path, {"name": b64(name)}, token) for path in ("lock/lock", "election/campaign")]
    keys = {"key": b64(name + "/"), "range_end": b64(name + "0")}
    wait_for("both calls wait", lambda: as_root(member, "kv/range", **keys)["count"] == "3")
    links = [send(member, *request) for request in
             [("election/observe", {"name": b64(name)}, token), ("watch", WATCH, token), ("watch", WATCH, root)]]
    observe, watch, unrelated = [link.getresponse() for link in links]
    for stream in (observe, watch, unrelated):
        check("result" in json.loads(stream.readline()), "a stream did not start")
    socket = Websocket(member, "watch", "Bearer", token)
    keepalive = Websocket(member, "lease/keepalive", "Bearer", token)
    for page, message in [(socket, WATCH), (keepalive, {"ID": holder["lease"]})]:
        page.send(message)
        check("result" in page.receive(), "a websocket did not start")
    with Stubs(member) as stubs:
        request = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"k"))
        grpc_watch = stubs.watch.Watch(iter([request]), timeout=60, metadata=[("token", token)])
        check(next(grpc_watch).created, "the gRPC watch did not start")

        revoke(member, name)
        as_root(member, "kv/put", key=b64("k"))
        as_root(member, "election/proclaim", leader=holder, value=b64("second"))

        check_equal("the gRPC watch", grpc_watch.code(), grpc.StatusCode.UNAVAILABLE)
    for link in waiting:
        status, message = outcome(link)
        check(status != 200 and ("invalid auth token" in message or message == OLD_JWT[1]), f"a waiting call: {status} {message}")
    for stream in (observe, watch):
        check_equal("the rest of a stream", [list(json.loads(line)) for line in stream.read().splitlines()], [["error"]])
    keepalive.send({"ID": holder["lease"]})
    for page in (socket, keepalive):
        check_equal("the last message of a websocket", list(page.receive()), ["error"])
        page.close()
    check("events" in json.loads(unrelated.readline())["result"], "another user's watch ended")
    for link in links:
        link.close()


@pytest.mark.parametrize("member", ["simple"], indirect=True)
def test_downloads_end(member):
    """HTTP/2 flow control holds both streams after their first message."""
    add_admin(member, "cat")
    metadata = [("token", login(member, "cat"))]
    with grpc.insecure_channel(member.endpoint, [("grpc.http2.bdp_probe", 0), ("grpc.http2.lookahead_bytes", 65536)]) as channel:
        put = channel.unary_unary("/etcdserverpb.KV/Put")
        for i in range(60):
            put(pb.PutRequest(key=b"big/%d" % i, value=bytes(100000)).SerializeToString(), timeout=60, metadata=metadata)
        requests = {"Maintenance/Snapshot": b"", "KV/RangeStream": pb.RangeRequest(key=b"big/", range_end=b"big0").SerializeToString()}
        streams = {method: channel.unary_stream(f"/etcdserverpb.{method}")(request, timeout=60, metadata=metadata)
                   for method, request in requests.items()}
        for stream in streams.values():
            next(stream)
        change_password(member, "cat")
        for method, stream in streams.items():
            try:
                check(False, f"{method} sent all of its {len(list(stream))} messages")
            except grpc.RpcError as error:
                check_equal(method, error.code(), grpc.StatusCode.UNAUTHENTICATED)


@pytest.mark.parametrize("member", ["jwt"], indirect=True)
def test_clients_that_know_the_password_resume_their_watch(member):
    """Setting the same password again revokes the tokens too."""
    add_admin(member, "dan")
    revision = as_root(member, "kv/put", key=b64("w"), value=b64("1"))["header"]["revision"]
    clients = [programs.KEDGECTL] + ([programs.ETCDCTL] if programs.is_there(programs.ETCDCTL) else [])
    watches = [programs.begin(client, f"--endpoints={member.endpoint}", "--user=dan:old", "watch", "w", f"--rev={revision}")
               for client in clients]
    for value in "12":
        for watch in watches:
            check_equal(watch.args[0], [watch.stdout.readline() for _ in range(3)], ["PUT\n", "w\n", value + "\n"])
        if value == "1":
            as_root(member, "auth/user/changepw", name="dan", password="old")
            as_root(member, "kv/put", key=b64("w"), value=b64("2"))
    change_password(member, "dan")
    for watch in watches:
        errors = watch.communicate(timeout=60)[1]
        check(watch.returncode != 0, f"{watch.args[0]} with the old password: {errors}")


def test_a_member_that_lags():
    """It gets the deletion, the new user and the put in one batch, and a request with the old token before them."""
    cluster = Cluster(3, token_flag("jwt"), "--bcrypt-cost=4").start()
    leader = cluster.leader()
    follower = next(member for member in cluster.members if member is not leader)
    enable(leader)
    add_admin(leader, "eve")
    token = login(leader, "eve")
    wait_for("the follower has caught up", lambda: call(follower, "auth/user/list", {}, token)[0] == 200)
    link = send(follower, "watch", WATCH, token)
    watch = link.getresponse()
    check(json.loads(watch.readline())["result"]["created"], "the watch did not start")
    follower.process.send_signal(signal.SIGSTOP)
    delete_and_add(leader, "eve")
    as_root(leader, "kv/put", key=b64("k"))
    late = send(follower, "auth/role/add", {"name": "r"}, token)
    follower.process.send_signal(signal.SIGCONT)
    check_equal("the rest of the watch", [list(json.loads(line)) for line in watch.read().splitlines()], [["error"]])
    check(outcome(late)[0] != 200, "the old token added a role")
    link.close()
