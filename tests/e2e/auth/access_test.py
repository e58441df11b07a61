"""Calls every entry point as every kind of caller. The lists of entry points come from the product (entry_points.py). The
expected results are the tables below, so a new method or route fails this test until it has a row here too."""

import contextlib
import json
import re
import tempfile
import urllib.request

import pytest

from harness import certificates, programs, tally
from harness.clients import entry_points
from harness.clients.entry_points import Caller, contains, protobuf
from harness.grpc_proxy import Proxy
from harness.member import Member
from harness.ports import free_port
from harness.tally import check, check_equal, equal, expect, wait_for
from harness.writer import Writer

pytestmark = [pytest.mark.exposed, pytest.mark.slow("it checks permissions, not threads", sanitizer="thread")]

SECRET = b"hush-4711-x"  # part of a key, of a value, and of a client's name
KEY, OWNER = b"/" + SECRET + b"/plans/k", SECRET.decode() + "-client"

# --- who may call what ---

ROOT = {"root by token", "root by certificate"}
READERS = ROOT | {"owner by token", "owner by certificate"}  # the owner has a role on the prefix /hush
USERS = READERS | {"user without roles", "user of another prefix", "certificate without a name"}
NO_BAD_TOKEN = USERS | {"nobody"}
ANYONE = NO_BAD_TOKEN | {"bad token"}
CERTIFICATES = {"root by certificate": "root", "owner by certificate": OWNER, "certificate without a name": "nameless"}

HUSH = {"1 key": b"/hush", "2 range_end": b"/husi"}
PUT = {"1 key": b"/hush/put"}
LEADER = {"1 leader": {"1 name": b"/hush/vote", "2 key": b"/hush/vote/absent", "3 rev": 1, "4 lease": 9}}
ABSENT = {"1 name": "absent"}
NAMED = "names the secret"

# method: (who may call it, a request that changes little, what they get: None for success, NAMED, or part of an error)
METHODS = {
    "KV/Range": (READERS, HUSH, NAMED),
    "KV/RangeStream": (READERS, HUSH, NAMED),
    "KV/Put": (READERS, PUT, None),
    "KV/DeleteRange": (READERS, PUT, None),
    "KV/Txn": (READERS, {"2 success": [{"4 request_txn": {"2 success": [{"1 request_range": HUSH}]}}]}, NAMED),
    "KV/Compact": (ROOT, {"1 revision": 1 << 40}, "future revision"),
    "Watch/Watch": (READERS, {"1 create_request": HUSH}, None),
    "Lease/LeaseGrant": (USERS, {"1 TTL": 3600, "2 ID": 7}, "lease already exists"),
    "Lease/LeaseRevoke": (READERS, {"1 ID": 8}, None),
    "Lease/LeaseKeepAlive": (READERS, {"1 ID": 7}, None),
    "Lease/LeaseTimeToLive": (READERS, {"1 ID": 7, "2 keys": True}, NAMED),
    "Lease/LeaseLeases": (READERS, {}, None),
    "Cluster/MemberList": (USERS, {}, None),
    "Cluster/MemberAdd": (ROOT, None, "Peer URLs already exists"),  # the request has the member's own URL
    "Cluster/MemberRemove": (ROOT, {"1 ID": 1}, "member not found"),
    "Cluster/MemberUpdate": (ROOT, {"1 ID": 1, "2 peerURLs": ["http://127.0.0.1:1"]}, "member not found"),
    "Cluster/MemberPromote": (ROOT, {"1 ID": 1}, "member not found"),
    "Maintenance/Alarm": (USERS, {}, None),
    "Maintenance/Alarm to disarm": (ROOT, {"1 action": 2, "2 memberID": 1, "3 alarm": 1}, None),
    "Maintenance/Status": (USERS, {}, None),
    "Maintenance/Defragment": (ROOT, {}, None),
    "Maintenance/Hash": (ROOT, {}, None),
    "Maintenance/HashKV": (ROOT, {}, None),
    "Maintenance/Snapshot": (ROOT, {}, None),
    "Maintenance/MoveLeader": (ROOT, {"1 targetID": 1}, "bad leader transferee"),
    "Maintenance/Downgrade": (ROOT, {"2 version": "1.0"}, "invalid downgrade target version"),
    "Auth/AuthStatus": (NO_BAD_TOKEN, {}, None),
    "Auth/Authenticate": (ANYONE, {"1 name": "idle", "2 password": "pw"}, None),
    "Auth/AuthEnable": (ROOT, {}, None),
    "Auth/AuthDisable": (ROOT, {}, None),
    "Auth/UserAdd": (ROOT, {"1 name": "idle", "2 password": "pw"}, "user name already exists"),
    "Auth/UserGet": (ROOT, {"1 name": "root"}, None),
    "Auth/UserList": (ROOT, {}, NAMED),
    "Auth/UserDelete": (ROOT, ABSENT, "user name not found"),
    "Auth/UserChangePassword": (ROOT, ABSENT | {"2 password": "pw"}, "user name not found"),
    "Auth/UserGrantRole": (ROOT, {"1 user": "absent", "2 role": "root"}, "user name not found"),
    "Auth/UserRevokeRole": (ROOT, ABSENT | {"2 role": "root"}, "user name not found"),
    "Auth/RoleAdd": (ROOT, {"1 name": "hush"}, "role name already exists"),
    "Auth/RoleGet": (READERS, {"1 role": "hush"}, None),
    "Auth/RoleList": (ROOT, {}, None),
    "Auth/RoleDelete": (ROOT, {"1 role": "absent"}, "role name not found"),
    "Auth/RoleGrantPermission": (ROOT, ABSENT | {"2 perm": {"2 key": b"k"}}, "role name not found"),
    "Auth/RoleRevokePermission": (ROOT, {"1 role": "absent", "2 key": b"k"}, "role name not found"),
    "Lock/Lock": (READERS, {"1 name": b"/hush/lock", "2 lease": 9}, None),
    "Lock/Unlock": (READERS, {"1 key": b"/hush/lock/9"}, None),
    "Election/Campaign": (READERS, {"1 name": b"/hush/vote", "2 lease": 9, "3 value": SECRET}, None),
    "Election/Proclaim": (READERS, LEADER, "not leader"),
    "Election/Leader": (READERS, {"1 name": b"/hush/vote"}, NAMED),
    "Election/Observe": (READERS, {"1 name": b"/hush/vote"}, NAMED),
    "Election/Resign": (READERS, LEADER, None),
    "Health/Check": (ANYONE, {}, None),
    "Health/List": (ANYONE, {}, None),
    "Health/Watch": (ANYONE, {}, None),
    "Backup/List": (ROOT, {}, "--backup-dir"),
    "Backup/Now": (ROOT, {}, "--backup-dir"),
    "Backup/Verify": (ROOT, {}, "--backup-dir"),
    "Backup/Status": (ROOT, {}, None),
    "Insight/Usage": (ROOT, {}, NAMED),
    "Insight/History": (ROOT, HUSH, NAMED),
    "Insight/Activity": (ROOT, {}, None),
    "Insight/Vitals": (USERS, {}, None),
    "Insight/Scrub": (ROOT, {}, None),
    "Insight/Setup": (ROOT, {}, None),
    "Migration/Finish": (ROOT, {}, None),
}
REFUSALS = re.compile("user name is empty|invalid auth token|permission denied|CommonName of client")

PROBES = ["/health", "/livez", "/livez/serializable_read", "/readyz", "/readyz/data_corruption", "/readyz/serializable_read",
          "/readyz/linearizable_read", "/readyz/non_learner"]
# (port, path): (method, the rest of the path, status). A status is a number, or a dict by caller with "" for the others.
GUIDES = ["/status/runbook", "/status/troubleshooting"]
PAGES = {(port, path): ("GET", "", 200) for port in ("client", "metrics") for path in [*PROBES, "/metrics", "/status", *GUIDES]} | {
    ("client", "/version"): ("GET", "", 200),
    ("client", "/debug/vars"): ("GET", "", 200),
    ("client", "/v3"): ("GET", "", 307),
    ("client", "/v3/"): ("POST", "auth/user/list", {"root by token": 200, "bad token": 401, "nobody": 400, "": 403} | dict.fromkeys(CERTIFICATES, 400)),
    ("peer", "/version"): ("GET", "", 200),
    ("peer", "/members"): ("GET", "", 200),
    ("peer", "/members/promote"): ("POST", "", 307),
    ("peer", "/members/promote/"): ("POST", "1", {"root by token": 404, "": 500}),  # etcd's refusal is a 500
    ("peer", "/members/hashkv"): ("GET", "", {"other cluster": 412, "": 400}),  # 400: the request has no body
    ("peer", "/leases"): ("POST", "", 404),
    ("peer", "/leases/batch"): ("POST", "", 400),
    ("peer", "/leases/internal"): ("POST", "", 404),
    ("peer", "/downgrade/enabled"): ("GET", "", 200),
    ("peer", "/raft/probing"): ("GET", "", 200),
    ("peer", "/raft"): ("POST", "", {"member": 400, "unknown member": 400, "": 412}),
    ("peer", "/raft/snapshot"): ("POST", "", {"member": 400, "unknown member": 400, "": 412}),
    ("peer", "/raft/stream/"): ("GET", "message/1", {"member": 404, "unknown member": 404, "": 412}),
    ("peer", "/kedge/vitals"): ("GET", "", {"member": 200, "unknown member": 403, "": 412}),
    ("peer", "/kedge/stopping"): ("POST", "", {"member": 200, "unknown member": 403, "": 412}),
    ("peer", "/kedge/repair/"): ("GET", "snapshot?min-index=0", {"member": 403, "unknown member": 403, "": 412}),
    ("peer", "/kedge/forward/permit"): ("POST", "", {"member": 400, "unknown member": 403, "": 412}),
    ("peer", "/kedge/forward/confirm"): ("POST", "", {"member": 403, "unknown member": 403, "": 412}),
    ("peer", "/kedge/backup"): ("POST", "", {"member": 409, "unknown member": 403, "": 412}),
    ("peer", "/kedge/backup/request"): ("POST", "", {"member": 200, "unknown member": 403, "": 412}),
}
PAGES["client", "/v3beta/"] = PAGES["client", "/v3/"]
PAGES_WITH_NAMES = ["/metrics", "/status", "/status?format=html", "/status?format=json"]


def short(method):
    return method.rsplit(".", 1)[1]


FULL = {short(method): method for method in entry_points.methods()}

# --- the servers ---


class Server(contextlib.ExitStack):
    """A member with a client and a metrics port each for plain text and for client certificates, and with the secret in it."""

    def __init__(self, authority, *flags, program=None, plain_api=True):
        super().__init__()
        self.authority, self.member = authority, Member(program=program)
        self.plain = {"client": self.member.endpoint, "metrics": f"127.0.0.1:{free_port()}", "peer": f"127.0.0.1:{self.member.peer_port}"}
        self.secure = {port: f"127.0.0.1:{free_port()}" for port in ("client", "metrics")}
        self.member.flags = [*certificates.server_flags(authority)[:4], "--bcrypt-cost=4", "--unsafe-no-fsync", "--auth-token-ttl=18446744073709551615",
                             *(f"--listen-{port}-urls=http://{self.plain[port]},https://{self.secure[port]}" for port in self.secure), *flags]
        if not plain_api:
            self.secure["grpc"] = f"127.0.0.1:{free_port()}"
            self.member.flags += ["--enable-grpc-gateway=false", f"--listen-client-urls=https://{self.secure['grpc']}",
                                  f"--listen-client-http-urls=http://{self.plain['client']},https://{self.secure['client']}"]
        self.callers = {name: Caller() for name in ANYONE} | {name: Caller(certificate=(authority, file)) for name, file in CERTIFICATES.items()}
        for caller in self.callers.values():
            self.callback(caller.close)
        self.member.start()
        for number, key in ((7, KEY), (8, b"/hush/8"), (9, b"/hush/9")):
            self.lease(number, key)
        self.admin("Election/Campaign", METHODS["Election/Campaign"][1])
        self.flood()

    def address(self, caller, port="grpc"):
        ports = self.secure if caller.certificate else self.plain
        return ports.get(port, ports["client"])

    def admin(self, method, request):
        root = self.callers["root by certificate"]
        answer = root.call(self.address(root), FULL[method], request)
        check_equal(method, answer.error, None)
        return answer.body

    def lease(self, number, key):
        self.admin("Lease/LeaseGrant", {"1 TTL": 3600, "2 ID": number})
        self.admin("KV/Put", {"1 key": key, "3 lease": number})

    def flood(self):
        """Makes the secret prefix the busiest one."""
        self.admin("KV/Txn", {"2 success": [{"2 request_put": {"1 key": KEY + b"%d" % i}} for i in range(100)]})

    def add_users(self):
        for role, key, end in (("hush", b"/hush", b"/husi"), ("public", b"/public/", b"/public0")):
            self.admin("Auth/RoleAdd", {"1 name": role})
            self.admin("Auth/RoleGrantPermission", {"1 name": role, "2 perm": {"1 permType": 2, "2 key": key, "3 range_end": end}})
        for user, role in (("root", "root"), (OWNER, "hush"), ("other", "public"), ("idle", None)):
            self.admin("Auth/UserAdd", {"1 name": user, "2 password": "pw"})
            if role:
                self.admin("Auth/UserGrantRole", {"1 user": user, "2 role": role})
        self.enable()

    def enable(self):
        self.admin("Auth/AuthEnable", {})
        self.callers["bad token"].token = "wrong.1"
        for name, user in (("root by token", "root"), ("owner by token", OWNER), ("user of another prefix", "other"), ("user without roles", "idle")):
            answer = self.callers["nobody"].post(self.plain["client"], "/v3/auth/authenticate", {"1 name": user, "2 password": "pw"})
            self.callers[name].token = json.loads(answer.body)["token"]

    def watch(self):
        """Puts the owner and a secret key into the tables of clients and watchers."""
        owner = self.callers["owner by certificate"]
        stream = owner.open(self.address(owner), FULL["Watch/Watch"], {"1 create_request": {"1 key": KEY}})
        self.callback(stream.cancel)
        next(stream)

    def request(self, row):
        return {"1 peerURLs": [self.member.peer_url]} if row == "Cluster/MemberAdd" else METHODS[row][1]

    def undo(self, row):
        if row == "Auth/AuthDisable":
            self.enable()
        elif row == "Lease/LeaseRevoke":
            self.lease(8, b"/hush/8")

    def peers(self):
        with urllib.request.urlopen(f"{self.member.peer_url}/members", timeout=60) as members:
            cluster, member = members.headers["X-Etcd-Cluster-Id"], json.load(members)[0]["id"]
        own = {"X-Etcd-Cluster-Id": cluster, "X-Server-From": f"{member:x}",
               "X-Server-Version": "3.7.0", "X-Min-Cluster-Version": "3.0.0"}
        return {"member": Caller(headers=own), "unknown member": Caller(headers=own | {"X-Server-From": "1"}),
                "other cluster": Caller(headers=own | {"X-Etcd-Cluster-Id": "1"})}


def is_refusal(row, answer):
    """A watch is refused in a response. An observer is refused by the end of its stream, as in etcd."""
    return bool(REFUSALS.search(answer.error or "") or (row == "Watch/Watch" and REFUSALS.search(answer.body.decode("latin-1")))
                or (row == "Election/Observe" and answer.error))


def judge(server, way, row, name, answer, allowed):
    what, result = f"{way} {row} as {name}", METHODS[row][2]
    if not allowed:
        expect(f"{what} is refused", is_refusal(row, answer), answer)
    elif result in (None, NAMED):
        expect(f"{what} succeeds", answer.error is None and not is_refusal(row, answer), answer)
        expect(f"{what} {NAMED}", result is None or contains(answer.body, SECRET), answer)
    else:
        expect(f"{what} passes the permission check", result in (answer.error or ""), answer)
    if not allowed or name not in READERS:
        expect(f"{what} keeps the secret", not contains(answer.body, SECRET), answer)
    if answer.error is None:
        server.undo(row)


def call_methods(server, way, rows, names=ANYONE, address=None):
    for row in rows:
        for name in sorted(names):
            caller = server.callers[name]
            answer = caller.call(address or server.address(caller), FULL[row.split()[0]], server.request(row))
            judge(server, way, row, name, answer, name in METHODS[row][0])


@pytest.fixture(scope="module")
def authority():
    authority = certificates.Authority(tempfile.mkdtemp())
    for name in ("server", "root", OWNER):
        authority.sign(name)
    authority.sign("nameless", subject="/O=proxies")
    return authority


@pytest.fixture
def server(authority):
    with Server(authority, *SECRET_FLAGS) as server:
        server.add_users()
        server.watch()
        # Until then, a page has no secret to leak.
        wait_for("the prefix metrics", lambda: sees_names(server, "root by certificate", "client", "/metrics"))
        yield server


@pytest.fixture
def with_certificates(authority):
    with Server(authority, plain_api=False) as server:
        server.watch()
        yield server


@pytest.mark.quick
def test_every_entry_point_has_a_row():
    equal("methods without a row in the access table", entry_points.declared_methods() ^ entry_points.methods(), set())
    equal("methods without a row in this test", set(FULL) ^ {row.split()[0] for row in METHODS}, set())
    equal("gateway routes without a method", set(entry_points.gateway_routes().values()) - entry_points.methods(), set())
    equal("HTTP routes without a row in this test", entry_points.pages() ^ set(PAGES), set())


@pytest.mark.quick
def test_methods(server):
    call_methods(server, "gRPC", METHODS)
    metrics = server.callers["nobody"].http(server.plain["client"], "GET", "/metrics")[1].decode()
    served = {f"/{re.search('grpc_service=.([^,]*).,', labels + ',')[1]}/{re.search('grpc_method=.([A-Za-z]*)', labels)[1]}"
              for labels in re.findall(r"^grpc_server_started_total\{(.*)\}", metrics, re.MULTILINE)}
    equal("methods that the member counts and the table lacks, or the reverse", served ^ entry_points.methods(), set())


@pytest.mark.slow("it takes too much CPU time for CI", sanitizer="any")
def test_gateway(server):
    for path, method in entry_points.gateway_routes().items():
        for row in (row for row in METHODS if row.split()[0] == short(method)):
            for name, caller in sorted(server.callers.items()):
                answer = caller.post(server.address(caller), path, server.request(row))
                # The gateway refuses a certificate with a name, and ignores one without.
                acts_as = "nobody" if name == "certificate without a name" else None if caller.certificate else name
                acts_as = "nobody" if caller.certificate and row == "Auth/Authenticate" else acts_as  # the password decides
                judge(server, path, row, name, answer, acts_as in METHODS[row][0])


@pytest.mark.slow("it takes too much CPU time for CI", sanitizer="any")
def test_pages(server):
    """Each path is also tried on the ports that must not serve it."""
    peers = server.peers()
    for port in server.plain:
        callers = server.callers if port != "peer" else {name: c for name, c in server.callers.items() if not c.certificate} | peers
        for path, (method, rest, _) in {path: row for (_, path), row in PAGES.items()}.items():
            statuses = PAGES.get((port, path), (method, rest, 404))[2]
            for name, caller in callers.items():
                status, body = caller.http(server.address(caller, port), method, path + rest, b"\xff" if path.startswith("/raft") and not rest else None)
                what = f"{port} port {path} as {name}"
                equal(what, status, statuses if isinstance(statuses, int) else statuses.get(name, statuses[""]))
                expect(f"{what} keeps the secret", name in ROOT or not contains(body, SECRET), body[:200])


def sees_names(server, name, port, path):
    caller = server.callers[name]
    status, body = caller.http(server.address(caller, port), "GET", path)
    check_equal(f"{port} port {path} as {name}", status, 200)
    return contains(body, SECRET)


def check_names(server, entitled):
    """entitled: {port: callers}. The others ask second, while the member still has the page with names in its cache."""
    for port, names in entitled.items():
        for path in PAGES_WITH_NAMES:
            for name in names:
                wait_for(f"{name} sees names in {path} on the {port} port", lambda at=(name, port, path): sees_names(server, *at))
            for name in ANYONE - names:
                expect(f"{name} sees no names in {path} on the {port} port", not sees_names(server, name, port, path))


@pytest.mark.quick
def test_only_root_sees_names(server):
    check_names(server, {"client": ROOT, "metrics": {"root by certificate"}})
    page = server.callers["root by token"].http(server.plain["client"], "GET", "/status")[1]
    check(OWNER.encode() in page and KEY in page, page)
    for name in ("root", OWNER):  # Prometheus and browsers use HTTP/2, which takes another path through the server
        cert, key = server.authority.pair(name)
        page = programs.run("curl", "-sS", "--http2", "--noproxy", "*", "--cacert", server.authority.certificate, "--cert", cert, "--key", key,
                            "-w", "HTTP/%{http_version}", f"https://{server.secure['client']}/metrics")
        check(page.out.endswith("HTTP/2"), page.errors)
        check_equal(f"{name} sees names over HTTP/2", SECRET.decode() in page.out, name == "root")


def test_without_users_a_certificate_is_enough(with_certificates):
    """This member's plain HTTP port has no gateway, so nobody can read keys there."""
    check_names(with_certificates, {"client": set(CERTIFICATES), "metrics": set(CERTIFICATES)})


def test_the_busiest_prefix(server, with_certificates):
    """A member finds it every ten seconds."""
    def vitals(server, name):
        caller = server.callers[name]
        return caller.call(server.address(caller), FULL["Insight/Vitals"], {}).body

    def check_server(server, others):
        check(tally.until(lambda s=server: s.flood() or SECRET in vitals(s, "root by certificate"), 90, pause=0.2), "root sees the prefix")
        status, body = server.peers()["member"].http(server.plain["peer"], "GET", "/kedge/vitals")
        check(status == 200 and SECRET not in body, f"/kedge/vitals: {status} {body!r}")
        for port in ("client", "metrics"):
            check(not sees_names(server, "nobody", port, "/status?format=json"), f"/status on the {port} port names the prefix")
        for name in others:
            check(SECRET not in vitals(server, name), f"Insight/Vitals names the prefix to {name}")

    with Writer(lambda _: with_certificates.flood(), pause=0.2):  # so that the two waits overlap
        check_server(server, USERS - ROOT)
        check_server(with_certificates, ())


def test_a_backup_order_from_a_later_term_changes_nothing(server):
    member = server.peers()["member"]
    term = int(json.loads(server.callers["root by token"].post(server.plain["client"], "/v3/maintenance/status", {}).body)["raftTerm"])

    def order(**fields):
        request = {"2 from": int(member.headers["X-Server-From"], 16), "3 term": term, "4 number": 1 << 40}
        return member.http(server.plain["peer"], "POST", "/kedge/backup", protobuf(request | fields))[0]

    check_equal("a later term", order(**{"3 term": term + 1000}), 409)
    check_equal("another sender than the leader", order(**{"2 from": 1}), 409)
    check_equal("the leader's order after those", order(), 200)


def test_the_command_line_has_no_secrets(server):
    shown = json.loads(server.callers["nobody"].http(server.plain["client"], "GET", "/debug/vars")[1])["cmdline"]
    check_equal("the flags with secrets", shown[-len(SECRET_FLAGS):], list(SECRET_FLAGS.values()))
    check("--bcrypt-cost=4" in shown and f"--listen-peer-urls={server.member.peer_url}" in shown, shown)


SECRET_FLAGS = {  # as given: as shown
    "--initial-cluster-token=s3cret": "--initial-cluster-token=xxxxx",
    "-initial-cluster-token": "-initial-cluster-token",
    "--s3cret=s3cret": "xxxxx",
    "--discovery-user=s3cret:s3cret": "--discovery-user=xxxxx",
    "--discovery-password=s3cret": "--discovery-password=xxxxx",
    "--distributed-tracing-address=https://u:s3,c@ret@127.0.0.1:1/p?Signature=s3cret":
        "--distributed-tracing-address=https://xxxxx@127.0.0.1:1/p?xxxxx",
    "--distributed-tracing-service-name=a=http://a:s3cret@a:1,b=http://b:1,c=s3://c?token=s3cret":
        "--distributed-tracing-service-name=a=http://xxxxx@a:1,b=http://b:1,c=s3://c?xxxxx",
}


def test_a_key_stays_text(server):
    key = b"/hush\x1b[2J\nNext: <script>" + b"x" * 100000
    root = server.callers["root by token"]
    stream = root.open(server.plain["client"], FULL["Watch/Watch"], {"1 create_request": {"1 key": key}})
    next(stream)
    wait_for("the watcher on the page", lambda: b"/hush\\x1b[2J\\nNext: <script>" in root.http(server.plain["client"], "GET", "/status")[1])
    for form in ("text", "html", "json"):
        page = root.http(server.plain["client"], "GET", f"/status?format={form}")[1]
        check(b"\x1b" not in page and b"\nNext: <" not in page and len(page) < len(key), f"{form}: {page[:2000]!r}")
        check(form != "html" or b"Next: &lt;script&gt;" in page, page[:5000])
    stream.cancel()


def proxy_to(server, certificate, *flags):
    return Proxy(programs.KEDGE, f"--endpoints=https://{server.secure['client']}", *certificates.client_flags(server.authority, certificate), *flags)


@pytest.mark.slow("it takes too much CPU time for CI", sanitizer="any")
def test_the_proxy_grants_what_the_member_grants(server):
    names = {name for name, caller in server.callers.items() if not caller.certificate}
    with proxy_to(server, "nameless") as proxy:
        call_methods(server, "proxy", [row for row in METHODS if not row.startswith(("Backup/", "Cluster/MemberList"))], names, proxy.endpoint)
        for name in names:
            caller = server.callers[name]
            listed = caller.call(proxy.endpoint, FULL["Cluster/MemberList"], {})
            expect(f"the proxy lists itself to {name}, not the members", listed.error is None and b"http" not in listed.body, listed)
            for row in (row for row in METHODS if row.startswith("Backup/")):
                error = caller.call(proxy.endpoint, FULL[row], {}).error
                expect(f"the proxy does not serve {row} to {name}", "unknown service" in (error or ""), error)
            for path in {path + row[1] for (_, path), row in PAGES.items()} | {"/proxy/health", "/proxy/metrics"}:
                status, body = caller.http(proxy.endpoint, "GET", path)
                # A health check fails if a busy machine takes more than a second.
                wanted = (200, 503) if path.endswith("/health") else (200,) if path.endswith("/metrics") else (404,)
                expect(f"proxy {path} as {name}", status in wanted, status)
                expect(f"proxy {path} as {name} keeps the secret", not contains(body, SECRET))


def test_the_proxy_lends_nobody_its_certificate(server):
    """It starts with root's certificate only to relay metrics. The member sends it the prefixes."""
    metrics, nobody = f"127.0.0.1:{free_port()}", server.callers["nobody"]
    with proxy_to(server, "root", f"--metrics-addr=http://{metrics}") as proxy:
        for address in (proxy.endpoint, metrics):
            status, body = nobody.http(address, "GET", "/metrics")
            check(status == 200 and b"etcd_server_has_leader" in body and SECRET not in body, f"/metrics: {status}")
        answer = nobody.call(proxy.endpoint, FULL["KV/Range"], HUSH)
        check(answer.error and not contains(answer.body, SECRET), answer)


def test_an_opened_backup_is_for_local_programs_only(server, directory):
    """It has no users, so every method is open. A web page can reach it through a browser, and must not be able to read it."""
    backup, address = f"{directory}/backup.db", f"127.0.0.1:{free_port()}"
    programs.said(server.member, "--user=root:pw", "snapshot", "save", backup)
    with programs.begin(programs.KEDGEUTL, "open", backup, f"--listen={address}", env=programs.environment(TMPDIR=directory)) as view:
        try:
            check("until Ctrl-C" in view.stdout.readline(), "kedgeutl open does not serve the backup")
            local = server.callers["nobody"]
            check(contains(local.call(address, FULL["KV/Range"], HUSH).body, SECRET), "a local program cannot read the key")
            for row in (row for row in METHODS if row not in ("Auth/AuthEnable", "Cluster/MemberAdd")):
                answer = local.call(address, FULL[row.split()[0]], server.request(row))
                expect(f"opened backup {row} needs no user", not REFUSALS.search(answer.error or ""), answer)
            routes = dict.fromkeys(entry_points.gateway_routes(), "OPTIONS")  # a browser's preflight request
            for path, method in (routes | {path + row[1]: row[0] for (_, path), row in PAGES.items()}).items():
                equal(f"opened backup {path} under another host name", local.http(address, "POST", path, "{}", {"Host": "page.example"})[0], 421)
                expect(f"opened backup {path} for another origin", not local.is_readable_by("http://page.example", address, method, path))
            check(local.is_readable_by("http://page.example", server.plain["client"], "GET", "/status"), "a member allows every origin by default")
        finally:
            view.terminate()
            view.communicate(timeout=90)


@pytest.mark.slow("it takes too much CPU time for CI", sanitizer="any")
@pytest.mark.etcd
def test_etcd_agrees_with_the_table(authority):
    with Server(authority, program=programs.ETCD) as etcd:
        etcd.add_users()
        call_methods(etcd, "etcd", [row for row in METHODS if not row.startswith(("Backup/", "Insight/", "Migration/"))])
