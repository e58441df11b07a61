"""Where the tools send calls and credentials, and what they print: learners, URLs without TLS, secrets in URLs, a server's text."""

import contextlib
import json
import os
import select
import socket
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

from harness.certificates import Authority
from harness.cluster import Cluster, Stubs
from harness.grpc_proxy import Proxy
from harness.member import Member
from harness.ports import free_port
from harness.programs import KEDGE, kedgectl, kedgeutl, said
from harness.tally import check, check_equal, wait_for


class Refusing(grpc.GenericRpcHandler):
    """A server that ends every call with one status, and records the calls."""

    def __init__(self, code, text):
        self.code, self.text, self.calls = code, text, []
        self.server = grpc.server(ThreadPoolExecutor(2), handlers=[self])
        self.endpoint = f"127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"
        self.server.start()

    def service(self, details):
        self.calls.append(details)
        return grpc.stream_stream_rpc_method_handler(lambda _, context: context.abort(self.code, self.text))

    def close(self):
        self.server.stop(None).wait()


def test_a_learner_among_the_endpoints():
    cluster = Cluster(1)
    voter, learner = cluster.start().members[0], cluster.joining()
    cluster.change("add", learner.name, "--learner", f"--peer-urls={learner.peer_url}")
    cluster.members.append(learner)
    learner.begin()
    wait_for("the learner refuses", lambda: "not supported for learner" in kedgectl("put", "k", "v", endpoints=learner.endpoint).errors)
    both = f"{learner.endpoint},{voter.endpoint}"
    lease = said(voter, "lease", "grant", "600").split()[1]
    for words in 4 * [["put", "k", "v"], ["get", "k"], ["lease", "keep-alive", "--once", lease], ["lock", "l", "true"]]:
        result = kedgectl("--command-timeout=60s", *words, endpoints=both)
        check(result.status == 0, (words, result))
    with Proxy(KEDGE, f"--endpoints={both}") as proxy, Stubs(proxy) as stubs:
        for _ in range(4):
            stubs.put(b"k")
    check_equal("each put was applied once", json.loads(said(voter, "get", "k", "-w", "json"))["kvs"][0]["version"], 8)


@pytest.mark.quick
def test_a_write_that_may_have_been_applied_is_not_repeated():
    with contextlib.closing(Refusing(grpc.StatusCode.UNAVAILABLE, "lost \x1b[2J\nOK")) as server:
        result = kedgectl("--command-timeout=60s", "put", "k", "v", endpoints=f"{server.endpoint},{server.endpoint}")
        check_equal("calls", len(server.calls), 1)
        check("lost \\x1b[2J\\nOK" in result.errors and "\x1b" not in result.errors, result)


@pytest.mark.quick
def test_credentials_stay_on_tls(directory, stack):
    authority = Authority(directory)
    cert, key = authority.sign("server")
    plain = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
    member = Member(f"--cert-file={cert}", f"--key-file={key}", f"--peer-cert-file={cert}", f"--peer-key-file={key}",
                    "--bcrypt-cost=4", scheme="https")
    secure, insecure = f"https://{member.endpoint}", f"http://127.0.0.1:{plain.getsockname()[1]}"
    trust = f"--cacert={authority.certificate}"

    def ctl(*words):
        return kedgectl(trust, "--user=root:pw", "--command-timeout=60s", *words, endpoints=secure)

    member.flags.append(f"--advertise-client-urls={insecure},{secure}")
    member.start()
    with Proxy(KEDGE, f"--endpoints={member.endpoint}", trust, "--endpoints-auto-sync-interval=50ms") as proxy:
        def synced():
            return [json.loads(line)["endpoints"] for line in proxy.output().split("\n")[:-1] if "membership changed" in line]

        wait_for("auto-sync", synced)
        check_equal("the proxy's endpoints", synced(), [[secure]])
    ctl("user", "add", "root:pw")
    check_equal("auth enable", ctl("auth", "enable").status, 0)
    for words in (["endpoint", "status", "--cluster"], ["defrag", "--cluster"], ["top", "--once"]):
        check_equal(words, ctl(*words).status, 0)
    check("Not asked" not in ctl("status").errors, "status uses the https URL")

    member.stop()
    member.flags[-1] = f"--advertise-client-urls={insecure}"
    member.start()
    wait_for("the new URL", lambda: secure not in ctl("member", "list").out)
    for words in (["status"], ["endpoint", "status", "--cluster"]):
        result = ctl(*words)
        check(result.status != 0 and "never sent in plain text" in result.errors, result)
    check_equal("connections without TLS", select.select([plain], [], [], 0)[0], [])

    ctl("put", "mirrored", "1")
    with contextlib.closing(Refusing(grpc.StatusCode.PERMISSION_DENIED, "no")) as destination:
        ctl("make-mirror", f"http://{destination.endpoint}")
        check(destination.calls, "make-mirror called the destination")
        for call in destination.calls:
            check("Authenticate" not in call.method and "token" not in dict(call.invocation_metadata), call)


@pytest.mark.usefixtures("store")  # an S3 URL that is wrongly accepted must not lead to AWS
def test_no_secret_is_printed(directory):
    nowhere = f"127.0.0.1:{free_port()}"
    data = os.path.join(directory, "data")
    for url in (f"https://ann:S3CRET@{nowhere}/b.db", f"http://{nowhere}/b.db?X-Amz-Signature=S3CRET", "s3://AKID:S3CRET/x@bucket/b.db",
                f"s3://bucket/b.db?endpoint=https://ann:S3CRET@{nowhere}", f"s3://bucket/b.db?endpoint=http://{nowhere}&token=S3CRET"):
        results = [kedgeutl(*words) for words in (
            ["snapshot", "restore", url, f"--data-dir={data}"], ["snapshot", "restore", url, "--dry-run", "--at=2026-01-01T00:00:00Z"],
            ["snapshot", "status", url], ["hashkv", url], ["backup", "list", url], ["diff", url, url])]
        results.append(kedgectl("snapshot", "save", url, endpoints=nowhere))
        for result in results:
            check(result.status != 0 and "S3CRET" not in result.out + result.errors, (url, result))
    for flags in (["--user=ann:S3CRET"], ["--user=ann", "--password=S3CRET"], ["--auth-jwt-token=S3CRET"]):
        result = kedgectl("--debug", *flags, "get", "k", endpoints=f"https://ann:S3CRET@{nowhere}")
        check("with --user" in result.errors and "S3CRET" not in result.errors, result)
