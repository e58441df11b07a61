"""What etcd once let somebody do who may not, or told somebody who may not know (tests/data/etcd/regressions.tsv)."""

import base64
import http.client
import http.server
import json
import os
import ssl
import threading
import time

import grpc
import pytest
from etcd3.etcdrpc import auth_pb2, kv_pb2  # noqa: F401
from etcd3.etcdrpc import rpc_pb2 as pb
from etcd3.etcdrpc import rpc_pb2_grpc as stubs

from harness.certificates import Authority, server_flags
from harness.cluster import Stubs
from harness.member import Member
from harness.ports import free_port
from harness.programs import kedgectl, kedgeutl, said
from harness.tally import check, check_equal, wait_for
from harness.clients.websocket import Websocket
from harness.subjects.users import ONLY_ROOT, run_commands, signed, token_flag

pytestmark = [pytest.mark.quick, pytest.mark.exposed]

ROOT = "--user=root:root-secret"
DENIED = (grpc.StatusCode.PERMISSION_DENIED, "etcdserver: permission denied")
NAMELESS = (grpc.StatusCode.INVALID_ARGUMENT, "etcdserver: user name is empty")


def prepare(member):
    """reader may read k, writer may write w; k and w stand in the store, k with the lease 7."""
    for line in ["user add root:root-secret", "user grant-role root root", "user add reader:r", "user add writer:w",
                 "role add reader", "role add writer", "role grant-permission reader read k", "role grant-permission writer write w",
                 "user grant-role reader reader", "user grant-role writer writer", "put w w"]:  # fmt: skip
        said(member, *line.split())
    with Stubs(member) as s:
        s.lease.LeaseGrant(pb.LeaseGrantRequest(ID=7, TTL=1000), timeout=5)
        s.kv.Put(pb.PutRequest(key=b"k", value=b"v", lease=7), timeout=5)
    said(member, "auth", "enable")
    return member


@pytest.fixture
def member():
    return prepare(Member("--bcrypt-cost=4", "--log-level=debug", "--warning-unary-request-duration=1ns").start())


class Caller:
    """A connection of somebody: user and password, or nobody."""

    def __init__(self, member, name=None, password=None):
        self.stubs = Stubs(member)
        self.auth = stubs.AuthStub(self.stubs.channel)
        self.metadata = []
        if name:
            answer = self.auth.Authenticate(pb.AuthenticateRequest(name=name, password=password), timeout=10)
            self.metadata = [("token", answer.token)]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stubs.channel.close()

    def refusal(self, call, request):
        """Code and text; None: it was done."""
        try:
            call(request, timeout=10, metadata=self.metadata)
        except grpc.RpcError as error:
            return error.code(), error.details()
        return None


def txn(*operations):
    """All in the branch that is not taken."""
    return pb.TxnRequest(failure=operations)


def put(key, **how):
    return pb.RequestOp(request_put=pb.PutRequest(key=key, value=b"x", **how))


def test_who_reads_one_key_watches_no_range_from_it_on(member):
    """CVE-2026-73499: the range's end had been rewritten before anybody asked who may see it."""
    with Caller(member, "reader", "r") as c:
        for end, allowed in ((b"", True), (b"\0", False), (b"z", False)):
            request = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"k", range_end=end))
            answer = next(c.stubs.watch.Watch(iter([request]), timeout=10, metadata=c.metadata))
            check_equal((end, "cancelled"), answer.canceled, not allowed)
            check(allowed or "permission denied" in answer.cancel_reason, answer.cancel_reason)


def test_txns_are_judged_with_all_that_is_in_them(member):
    """CVE-2026-33343: not what was nested. PR21681: not a put's previous value or its lease."""
    with Caller(member, "writer", "w") as c:
        kv = c.stubs.kv.Txn
        check_equal("a put that is allowed", c.refusal(kv, txn(put(b"w"))), None)
        nested = put(b"k")
        for depth in range(3):
            check_equal((depth, "nested"), c.refusal(kv, txn(nested)), DENIED)
            nested = pb.RequestOp(request_txn=pb.TxnRequest(failure=[nested], success=[put(b"w")]))
        check_equal("a previous value", c.refusal(kv, txn(put(b"w", prev_kv=True))), DENIED)
        check_equal("a lease with another's key", c.refusal(kv, txn(put(b"w", lease=7))), DENIED)


def test_who_says_no_name_is_told_nothing(member):
    """CVE-2026-33413: members, alarms, leases and compactions were for everybody."""
    with Caller(member) as c:
        s = c.stubs
        for call, request in [
            (s.cluster.MemberList, pb.MemberListRequest()), (s.maintenance.Alarm, pb.AlarmRequest()),
            (s.lease.LeaseGrant, pb.LeaseGrantRequest(TTL=10)), (s.lease.LeaseLeases, pb.LeaseLeasesRequest()),
            (s.lease.LeaseTimeToLive, pb.LeaseTimeToLiveRequest(ID=7, keys=True)), (s.lease.LeaseRevoke, pb.LeaseRevokeRequest(ID=7)),
            (s.kv.Compact, pb.CompactionRequest(revision=2)), (s.maintenance.Hash, pb.HashRequest()),
            (s.maintenance.Status, pb.StatusRequest()),
        ]:  # fmt: skip
            check_equal(request, c.refusal(call, request), NAMELESS)


def test_keys_of_a_lease_are_for_who_may_read_them(member):
    """CVE-2023-32082."""
    with Caller(member, "writer", "w") as c:
        ask = c.stubs.lease.LeaseTimeToLive
        check_equal("its keys", c.refusal(ask, pb.LeaseTimeToLiveRequest(ID=7, keys=True)), DENIED)
        check_equal("its time", c.refusal(ask, pb.LeaseTimeToLiveRequest(ID=7)), None)


def test_requests_without_sense_are_refused(member):
    """PR13086: a grant of no permission ended etcd; PR10907: a role without a name; PR15619: a permission for no key."""
    with Caller(member, "root", "root-secret") as c:
        invalid = grpc.StatusCode.INVALID_ARGUMENT
        grant = c.auth.RoleGrantPermission
        check_equal("no permission", c.refusal(grant, pb.AuthRoleGrantPermissionRequest(name="reader"))[0], invalid)
        check_equal("no key", c.refusal(grant, pb.AuthRoleGrantPermissionRequest(name="reader", perm=auth_pb2.Permission()))[0], invalid)
        check_equal("no name", c.refusal(c.auth.RoleAdd, pb.AuthRoleAddRequest())[0], invalid)


def revision(member):
    return json.loads(said(member, ROOT, "auth", "status", "-w", "json"))["authRevision"]


def test_users_outlive_any_end(member):
    """PR14409, PR13946: a member that started with authentication on was of no use, or ended; PR11652: what it had done to users
    before a crash it did again."""
    for end in (member.kill, member.stop):
        said(member, ROOT, "role", "add", f"role-{end.__name__}")
        before = revision(member)
        end()
        member.start()
        check_equal("the reader", kedgectl("--user=reader:r", "get", "k", endpoints=member.endpoint).out, "k\nv\n")
        check("permission denied" in kedgectl("--user=reader:r", "get", "w", endpoints=member.endpoint).errors, "the reader reads w")
        check_equal("revision of users", revision(member), before)


def test_passwords_and_tokens_are_written_nowhere(member):
    """GHSA-528j-9r78-wffx: passwords stood in the log of entries; CVE-2021-28235: and on a page for debugging; PR20941: tokens in
    what a member logs. CVE-2020-15115: a short password is taken, as etcd takes it."""
    said(member, ROOT, "user", "add", "guest", "--interactive=false", stdin="first-secret\n")
    said(member, ROOT, "user", "passwd", "guest", "--interactive=false", stdin="second-secret\n")
    said(member, ROOT, "user", "add", "short:s")
    with Caller(member, "guest", "second-secret") as c:
        secrets = [b"first-secret", b"second-secret", b"root-secret", c.metadata[0][1].encode()]
        c.refusal(c.stubs.kv.Range, pb.RangeRequest(key=b"k"))
    with Caller(member) as c:  # refused before anybody looks at the password
        c.refusal(c.auth.UserAdd, pb.AuthUserAddRequest(name="x", password="third-secret"))
        secrets.append(b"third-secret")
    page = http.client.HTTPConnection(member.endpoint, timeout=10)
    page.request("GET", "/debug/requests")
    check_equal("a page for debugging", page.getresponse().status, 404)
    member.stop()  # so that the database has everything too
    for folder, _, names in os.walk(member.folder):
        for name in names:
            with open(os.path.join(folder, name), "rb") as file:
                content = file.read()
            check(not [secret for secret in secrets if secret in content], f"a secret stands in {name}")


def test_leases_of_a_restored_cluster_run_out(member, folder):
    """PR13205: nobody was allowed to revoke them."""
    with Caller(member, "root", "root-secret") as c:
        c.stubs.lease.LeaseGrant(pb.LeaseGrantRequest(ID=9, TTL=3), timeout=5, metadata=c.metadata)
        c.stubs.kv.Put(pb.PutRequest(key=b"short", value=b"v", lease=9), timeout=5, metadata=c.metadata)
    image = os.path.join(folder, "image.db")
    check_equal("snapshot save", kedgectl(ROOT, "snapshot", "save", image, endpoints=member.endpoint).status, 0)
    with Member("--bcrypt-cost=4") as copy:
        done = kedgeutl("snapshot", "restore", image, f"--data-dir={copy.data}", "--name=m1", f"--initial-cluster={copy.initial}",
                        f"--initial-advertise-peer-urls={copy.peer_url}")  # fmt: skip
        check_equal("snapshot restore", done.status, 0)
        copy.start()
        check_equal("a key that stays", said(copy, ROOT, "get", "k"), "k\nv\n")
        wait_for("the end of a lease", lambda: said(copy, ROOT, "get", "short") == "", pause=0.2)


def test_a_member_is_not_taken_for_its_certificate(folder):
    """CVE-2018-16886: a call to the gateway bore the name on the server's own certificate."""
    authority = Authority(folder)
    cert, key = authority.sign("root")
    with Member(*server_flags(authority, "root"), "--bcrypt-cost=4", scheme="https") as member:
        member.start()
        flags = [f"--cacert={authority.certificate}", f"--cert={cert}", f"--key={key}"]
        run_commands(member, ONLY_ROOT, *flags)
        check_equal("by gRPC it is root's", said(member, *flags, "user", "list"), "root\n")
        context = ssl.create_default_context(cafile=authority.certificate)
        context.load_cert_chain(cert, key)
        page = http.client.HTTPSConnection(member.endpoint, timeout=10, context=context)
        page.request("POST", "/v3/auth/user/list", "{}")
        answer = page.getresponse()
        text = answer.read().decode()
        check(answer.status == 400 and "CommonName of client" in text, f"by the gateway: {answer.status} {text}")


def test_signed_tokens_must_say_who_and_when():
    """PR15676: one without a user or a revision ended etcd; PR21993: one that could not be read stood in the log."""
    member = prepare(Member(token_flag("jwt", "2562047h"), "--bcrypt-cost=4", "--log-level=debug").start())
    with Caller(member) as c:
        whole = {"username": "reader", "revision": revision(member), "exp": int(time.time()) + 60}
        partial = [{k: v for k, v in whole.items() if k != left_out} for left_out in ("username", "revision")]
        for token, wanted in [(signed(whole), None), *((signed(claims), True) for claims in partial),
                              ("no-token-at-all", True), ("a.b.c", True)]:  # fmt: skip
            c.metadata = [("token", token)]
            refusal = c.refusal(c.stubs.kv.Range, pb.RangeRequest(key=b"k"))
            check_equal(token, refusal and refusal[0], wanted and grpc.StatusCode.UNAUTHENTICATED)
            check(token not in member.output(100000), "the log has the token")


def test_members_are_not_followed_elsewhere(stack):
    """PR16986: an answer of another member could send this one to any address."""
    asked = {"first": [], "elsewhere": []}

    class Page(http.server.BaseHTTPRequestHandler):
        def do_GET(self):  # noqa: N802
            asked[self.server.name].append(self.path)
            self.send_response(302)
            self.send_header("Location", f"http://127.0.0.1:{servers['elsewhere'].server_port}{self.path}")
            self.send_header("Content-Length", "0")
            self.end_headers()

        do_POST = do_GET  # noqa: N815

        def log_message(self, *_):
            pass

    servers = {name: http.server.ThreadingHTTPServer(("127.0.0.1", 0), Page) for name in asked}
    for name, server in servers.items():
        server.name = name
        threading.Thread(target=server.serve_forever, daemon=True).start()
        stack.callback(stack.enter_context(server).shutdown)
    member = Member()
    member.initial += f",m2=http://127.0.0.1:{servers['first'].server_port}"
    member.begin()
    wait_for("questions to the other member", lambda: len(asked["first"]) >= 5)
    check_equal("what was asked elsewhere", asked["elsewhere"], [])


def test_a_page_for_everybody_has_no_names_of_keys():
    metrics = f"127.0.0.1:{free_port()}"
    member = Member("--bcrypt-cost=4", f"--listen-metrics-urls=http://{metrics}")

    def tells(address):
        page = http.client.HTTPConnection(address, timeout=10)
        page.request("GET", "/metrics")
        return 'prefix="/secret/"' in page.getresponse().read().decode()

    member.start()
    said(member, "put", "/secret/1", "x")
    wait_for("the groups of keys", lambda: tells(member.endpoint) and tells(metrics))
    run_commands(member, ONLY_ROOT)
    check(not tells(member.endpoint), "the client port names keys")
    check(not tells(metrics), "the metrics port names keys")


def test_a_websocket_bears_a_token(member):
    """PR21932: one that began with "Bearer" was refused."""
    with Caller(member, "reader", "r") as c:
        token = c.metadata[0][1]
    for protocols, allowed in ((["Bearer", token], True), (["Bearer", f"Bearer {token}"], True), (["Bearer", "x.1"], False), ([], False)):
        page = Websocket(member, "watch", *protocols)
        page.send({"create_request": {"key": base64.b64encode(b"k").decode()}})
        answer = page.receive()
        check_equal(protocols[:1], "result" in answer and "canceled" not in answer["result"], allowed)
        page.close()


def test_the_data_is_for_its_owner():
    """CVE-2020-15113: a folder that was there already was used as it was, and nobody told."""
    member = Member().start()
    check_equal("a new folder", os.stat(member.data).st_mode & 0o777, 0o700)
    member.stop()
    os.chmod(member.data, 0o755)
    member.start()
    check("0700 is recommended" in member.output(1000), "nobody is told")
