"""APISIX's client library (lua-resty-etcd in nginx) with three members that know users, and with three of etcd's where that is built:
it follows a configuration over as many events as an hour has seconds, while each member dies and comes back.
`tests/prove patroni-and-apisix` installs it."""

import json
import os
import subprocess
import tempfile

import pytest

from harness.cluster import Cluster
from harness.programs import ROOT, kedgectl
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.own_suite("it needs nginx and lua-resty-etcd, and takes minutes")

LIBRARY = os.path.join(ROOT, "build/interop/resty")
MODULES = "/usr/lib/nginx/modules"
EVENTS = 3600
CONF = """daemon off;
master_process off;
load_module {modules}/ndk_http_module.so;
load_module {modules}/ngx_http_lua_module.so;
error_log log warn;
pid pid;
events {{}}
http {{
    access_log off;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi;
    scgi_temp_path scgi;
    lua_package_path "{library}/share/lua/5.1/?.lua;;";
    lua_package_cpath "{library}/lib/lua/5.1/?.so;;";
    init_worker_by_lua_file {script};
}}
"""


class Gateway:
    """An nginx that runs apisix.lua."""

    def __init__(self, cluster):
        self.folder = tempfile.mkdtemp(prefix="kedge-e2e.")
        self.write("conf", CONF.format(modules=MODULES, library=LIBRARY, script=os.path.join(ROOT, "tests/harness/clients/apisix.lua")))
        self.write("settings", json.dumps({"hosts": [f"http://{m.endpoint}" for m in cluster.members], "events": EVENTS,
                                           "user": "root", "password": "pw"}))
        self.process = subprocess.Popen(["/usr/sbin/nginx", "-p", self.folder + "/", "-c", "conf", "-e", "log"], cwd=self.folder)

    def write(self, name, text):
        with open(os.path.join(self.folder, name), "w", encoding="utf-8") as file:
            file.write(text)

    def seen(self):
        """What apisix.lua has said so far, by its kind."""
        found = {}
        path = os.path.join(self.folder, "seen")
        if os.path.exists(os.path.join(self.folder, "log")):
            check("in main chunk" not in self.log(), "the library was not loaded")
        for line in open(path, encoding="utf-8").read().split("\n")[:-1] if os.path.exists(path) else ():
            told = json.loads(line)
            found.setdefault(next(iter(told.keys() - {"revision", "number"})), []).append(told)
        return found

    def log(self):
        with open(os.path.join(self.folder, "log"), encoding="utf-8", errors="replace") as file:
            return file.read()[-3000:]

    def close(self):
        self.process.terminate()
        self.process.wait(20)


def followed(gateway, events):
    """Each revision once and in order; a write that was sent again, since its answer was lost, is there twice."""
    revisions = [event["revision"] for event in events]
    numbers = [event["event"] for event in events]
    check(revisions == sorted(set(revisions)), "a revision came twice, or late")
    check_equal("events", sorted(set(numbers)), list(range(1, EVENTS + 1)))
    check(numbers == sorted(numbers), "events out of order")
    print(f"{len(numbers)} events by {len(gateway.seen()['watch_ended'])} watches, {len(gateway.seen().get('again', []))} calls sent again",
          *gateway.seen().get("late_renewal", []))


def test_apisix(program, folder, stack):
    """Tokens are signed: of others a member that was restarted knows none, and the library takes a new one after minutes."""
    if not os.path.isdir(LIBRARY) or not os.path.exists(f"{MODULES}/ngx_http_lua_module.so"):
        pytest.skip("needs lua-resty-etcd and nginx with Lua (tests/prove patroni-and-apisix)")
    keys = os.path.join(folder, "jwt")
    subprocess.run(["openssl", "genrsa", "-out", f"{keys}.key", "2048"], check=True, capture_output=True)
    subprocess.run(["openssl", "rsa", "-in", f"{keys}.key", "-pubout", "-out", f"{keys}.pub"], check=True, capture_output=True)
    cluster = Cluster(3, f"--auth-token=jwt,pub-key={keys}.pub,priv-key={keys}.key,sign-method=RS256,ttl=10m", program=program)
    cluster.start()
    for words in (("user", "add", "root:pw"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
        done = kedgectl(*words, endpoints=cluster.endpoints)
        check(done.status == 0, done)
    gateway = Gateway(cluster)
    stack.callback(gateway.close)
    for member, at in zip(cluster.members, range(EVENTS // 4, EVENTS, EVENTS // 4)):
        wait_for(f"event {at}", lambda at=at: len(gateway.seen().get("event", [])) > at, 120)
        member.kill()
        member.start()
    wait_for("all of it", lambda: "done" in gateway.seen(), 120)
    seen = gateway.seen()
    followed(gateway, seen["event"])
    check(seen["version"][0]["version"]["etcdserver"].startswith("3."), seen["version"])
    check_equal("the folder", seen["read"], [{"read": 1, "number": 0}])
    check_equal("the lease's keys", seen["lease_keys"], [{"lease_keys": ["/server_info"]}])
    check_equal("after it", seen["after_revoke"], [{"after_revoke": "none"}])
