"""kedgeutl init --rotate-ca on a running cluster, with writes throughout and an operator who makes mistakes."""

import base64
import http.client
import json
import os
import shutil
import tempfile
import threading

from harness import tally
from harness.subjects.rotation import Site, context_of
from harness.tally import check, check_equal, wait_for


class Writer(threading.Thread):
    """Writes through each member in turn and never retries. It reads its files only when it starts."""

    def __init__(self, site, names):
        super().__init__(daemon=True)
        context = context_of("client")
        self.connections = [http.client.HTTPSConnection("127.0.0.1", site.ports[name], context=context, timeout=60) for name in names]
        self.over, self.written, self.error = threading.Event(), 0, None
        self.start()
        self.write_more()

    def run(self):
        body = json.dumps({"key": base64.b64encode(b"key").decode()})
        try:
            while not self.over.wait(0.04):
                connection = self.connections[self.written % len(self.connections)]
                connection.request("POST", "/v3/kv/put", body)
                response = connection.getresponse()
                text = response.read()
                check_equal(f"a put: {text}", response.status, 200)
                self.written += 1
        except (AssertionError, OSError, http.client.HTTPException) as error:
            self.error = error

    def write_more(self):
        goal = self.written + 2 * len(self.connections)
        wait_for("more writes", lambda: self.written >= goal or self.error)
        check_equal("the writer's error", self.error, None)

    def stop(self):
        self.write_more()
        self.over.set()
        self.join()
        for connection in self.connections:
            connection.close()


def test_a_rotation_fails_no_write_and_refuses_every_unsafe_step():
    with Site() as site:
        writer = Writer(site, site.ports)
        site.refused("members", "no rotation is in progress", "--rotate-ca trust")
        site.init("--rotate-ca=trust")
        site.refused("drop", "--rotate-ca clients")
        site.copy_to_hosts("m1", "m2")
        check("m1" not in site.refused("clients", "m3 does not trust the new CA"), "m1 was named")
        site.init("--rotate-ca=trust")
        site.copy_to_hosts()

        site.init("--rotate-ca=clients")
        shutil.copytree("client", "old-client")
        site.copy_to_client()
        site.refused("members", "m2 serves the client root on 127.0.0.1", "restart it")
        users = site.old_ca_users()
        check(users.count("root on 127.0.0.1") == 3 and users.count("the member itself") == 3, users)
        writer, previous = Writer(site, site.ports), writer
        previous.stop()

        site.init("--rotate-ca=members")
        site.copy_to_hosts("m2", "m3")
        site.refused("drop", "m1 still has a certificate from the old CA")
        site.copy_to_hosts("m1")
        site.init("--rotate-ca=drop")
        check_equal("users of the old CA", site.old_ca_users(), "")
        shutil.copy("client/ca.crt", "old-client")
        straggler = http.client.HTTPSConnection("127.0.0.1", site.ports["m1"], context=context_of("old-client"), timeout=60)
        straggler.request("GET", "/version")
        straggler.getresponse().read()
        site.copy_to_hosts("m1", "m2")
        shutil.move("prod/members/m2", "unlisted")
        site.refused("drop", "m3 still trusts the CA", "knows 3 members, but members/ has 2")
        shutil.move("unlisted", "prod/members/m2")
        site.copy_to_hosts("m3")
        site.wait_until_dropped()
        check("is complete" in site.init("--rotate-ca=drop").out, "the end of the rotation is not confirmed")
        check_equal("what the old CA's client reads", straggler.sock.recv(1), b"")
        check(site.ctl("get", "key", "--command-timeout=200ms", files="old-client").status != 0, "the old CA is still trusted")
        writer.stop()
        site.wait_until_ready()


with tempfile.TemporaryDirectory(prefix="kedge-e2e.") as top:
    os.chdir(top)
    tally.scenario(test_a_rotation_fails_no_write_and_refuses_every_unsafe_step)
    os.chdir("/")
tally.end()
