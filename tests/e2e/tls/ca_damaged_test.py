"""A CA whose PEM block is damaged was not removed on purpose, so the connections that it verified stay open."""

import http.client
import os
import ssl
from pathlib import Path

import pytest

from harness.certificates import Authority, server_flags
from harness.log import Log
from harness.member import Member
from harness.tally import check_equal, wait_for

pytestmark = pytest.mark.quick


def replace(path, text):
    Path(f"{path}.new").write_text(text)
    os.rename(f"{path}.new", path)


def status_of_version(connection):
    try:
        connection.request("GET", "/version")
        response = connection.getresponse()
        response.read()
    except (OSError, http.client.HTTPException) as error:
        return repr(error)
    return response.status


def test_only_an_intact_ca_file_closes_connections(directory):
    old, new = Authority(directory, "old"), Authority(directory, "new")
    old_text, new_text = (Path(ca.certificate).read_text() for ca in (old, new))
    trusted = os.path.join(directory, "trusted.crt")
    replace(trusted, new_text + old_text)
    new.sign("server")
    context = ssl.create_default_context(cafile=new.certificate)
    context.load_cert_chain(*old.sign("client"))
    member = Member(*server_flags(new), f"--trusted-ca-file={trusted}", scheme="https")

    def load(text, message):
        """A request for the status makes the member check its files without waiting for its timer."""
        log = Log(member)
        replace(trusted, text)
        wait_for(message, lambda: member.get("/status") and log.lines(message), pause=0.1)

    connection = http.client.HTTPSConnection("127.0.0.1", member.start().port, context=context, timeout=60)
    check_equal("the response at first", status_of_version(connection), 200)
    for _ in range(2):  # the second reload starts after the first has had its effect
        load(new_text + old_text[:-100], "ignored a damaged PEM block")
    check_equal("the response with a truncated CA file", status_of_version(connection), 200)
    load(new_text, "closed connections whose CA is no longer trusted")
    check_equal("what the client of a removed CA reads", connection.sock.recv(1), b"")
    connection.close()
