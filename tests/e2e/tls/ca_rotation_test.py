"""kedgeutl init --rotate-ca on a running cluster, with writes throughout and an operator who makes mistakes."""

import contextlib
import http.client
import json
import shutil

import pytest

from harness.clients.gateway import b64
from harness.subjects.rotation import Site, context_of
from harness.tally import check, check_equal
from harness.writer import Writer


@contextlib.contextmanager
def writing(site):
    """Writes through each member in turn and never retries. It reads its files only when it starts."""
    context = context_of("client")
    connections = [http.client.HTTPSConnection(member.endpoint, context=context, timeout=60) for member in site.members]

    def write(number):
        connection = connections[number % len(connections)]
        connection.request("POST", "/v3/kv/put", json.dumps({"key": b64("key")}))
        response = connection.getresponse()
        text = response.read()
        check_equal(f"a put: {text}", response.status, 200)

    with Writer(write, pause=0.04) as writer:
        writer.wait_for_more(2 * len(connections))
        yield
        writer.wait_for_more(2 * len(connections))
    for connection in connections:
        connection.close()


@pytest.mark.slow("it takes too much CPU time for CI")
def test_a_rotation_fails_no_write_and_refuses_every_unsafe_step(stack):
    site = Site().start()
    site.wait_until_ready()
    old_client = stack.enter_context(contextlib.ExitStack())
    old_client.enter_context(writing(site))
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
    stack.enter_context(writing(site))
    old_client.close()

    site.init("--rotate-ca=members")
    site.copy_to_hosts("m2", "m3")
    site.refused("drop", "m1 still has a certificate from the old CA")
    site.copy_to_hosts("m1")
    site.init("--rotate-ca=drop")
    check_equal("users of the old CA", site.old_ca_users(), "")
    shutil.copy("client/ca.crt", "old-client")
    straggler = http.client.HTTPSConnection("127.0.0.1", site.members[0].port, context=context_of("old-client"), timeout=60)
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
    site.wait_until_ready()
