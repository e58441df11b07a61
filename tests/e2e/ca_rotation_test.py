#!/usr/bin/python3
"""kedgeutl init --rotate-ca on a running cluster, with writes throughout and an operator who makes mistakes."""

import base64
import http.client
import json
import os
import shutil
import tempfile
import threading
from pathlib import Path

import tally
from ports import free_port
from programs import kedgeutl, run
from rotation import Site, context_of
from tally import check, check_equal, wait_for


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
            while not self.over.wait(0.02):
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


def verifies(ca, certificate):
    return run("openssl", "verify", "-x509_strict", "-CAfile", ca, certificate).status == 0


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
        site.copy_to_hosts()
        site.wait_until_dropped()
        check_equal("what the old CA's client reads", straggler.sock.recv(1), b"")
        check(site.ctl("get", "key", "--command-timeout=200ms", files="old-client").status != 0, "the old CA is still trusted")
        writer.stop()
        site.wait_until_ready()


def test_a_member_that_was_down_and_one_that_is_added_need_one_copy():
    with Site() as site:
        site.stop("m3")
        site.init("--rotate-ca=trust")
        site.copy_to_hosts("m1", "m2")
        site.refused("clients", "m3 does not respond", "--force")
        for stage in ("clients", "members"):
            site.init(f"--rotate-ca={stage}", "--force")
        site.copy_to_hosts()
        site.start("m3")
        site.wait_until_ready()
        site.ports["m4"], peer_port = free_port(), free_port()
        site.init("--add", f"m4=127.0.0.1:{site.ports['m4']}:{peer_port}")
        add = ("member", "add", "m4", "--learner", f"--peer-urls=https://127.0.0.1:{peer_port}")
        wait_for("member add", lambda: site.ctl(*add).status == 0, pause=0.5)
        shutil.copytree("prod/members/m4", "m4")
        site.start("m4")
        site.wait_until_ready()
        site.init("--rotate-ca=drop")


def test_the_files_stay_consistent_through_renewals_repeats_and_interruptions():
    site = Site()
    site.init("--renew")
    Path("prod/ca/ca.crt").write_text(run("openssl", "x509", "-in", "prod/ca/ca.crt", "-key", "prod/ca/ca.key", "-days", "30").out)
    for arguments in (["--rotate-ca=all"], ["--rotate-ca=trust", "--renew"], ["--renew", "--force"]):
        check_equal(f"the status of {arguments}", kedgeutl("init", "prod", *arguments).status, 128)
    site.refused("drop", "no rotation is in progress")
    for stage, issuers in (("trust", ("ca", "ca")), ("clients", ("new-ca-clients", "ca")), ("members", ("new-ca-members",) * 2)):
        for arguments in ([f"--rotate-ca={stage}", "--force"], [f"--rotate-ca={stage}"], ["--renew"]):
            site.init(*arguments)
        for issuer, certificate in zip(issuers, ("prod/admin/client.crt", "prod/members/m2/member.crt"), strict=True):
            check(verifies(f"prod/{issuer}/ca.crt", certificate), f"{stage}: {issuer} did not issue {certificate}")
            check(verifies("prod/members/m1/ca.crt", certificate), f"{stage}: m1 does not trust {certificate}")
    site.refused("trust", "at the stage members")
    os.rename("prod/new-ca-members", "prod/new-ca-drop")
    check("interrupted" in kedgeutl("init", "prod", "--renew").errors, "a renewal in an interrupted stage")
    for _ in range(2):
        site.init("--rotate-ca=drop")
    check_equal("the directory", sorted(os.listdir("prod")), ["admin", "ca", "members", "retired-1"])
    check_equal("what was set aside", sorted(os.listdir("prod/retired-1")), ["ca", "renewal-1"])
    check(not verifies("prod/members/m1/ca.crt", "client/client.crt"), "m1 trusts the old CA")
    site.init("--renew")
    site.init("--add", "m4=127.0.0.1:4001")
    for certificate in ("admin/client.crt", "members/m4/member.crt", "renewal-1/members/m1/member.crt"):
        check(verifies("prod/members/m1/ca.crt", f"prod/{certificate}"), f"m1 does not trust {certificate}")
    for path in Path("prod").rglob("*.key"):
        check_equal(f"the permissions of {path}", path.stat().st_mode & 0o77, 0)


for test in tally.scenarios(globals()):
    with tempfile.TemporaryDirectory(prefix="kedge-e2e.") as top:
        os.chdir(top)
        tally.scenario(test)
        os.chdir("/")
tally.end()
