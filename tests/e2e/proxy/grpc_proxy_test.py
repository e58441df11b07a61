"""`kedge grpc-proxy start` in front of a member, etcd's beside it where that is built: what clients see through it, a namespace, the
pages, and OpenShift's command line, which has it for its metrics alone."""

import http.server
import json
import os
import threading

import pytest

from harness import programs
from harness.certificates import Authority, server_flags
from harness.grpc_proxy import DEFAULT_ENDPOINT, DEFAULT_PORT, Proxy
from harness.member import Member
from harness.ports import free_port, reserve
from harness.programs import Running, kedgectl
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.exposed


def test_calls_go_through(program, member):
    wait_for("the default port", lambda: reserve(DEFAULT_PORT, reuse=True), 500)
    with Proxy(program, f"--endpoints={member.endpoint}", endpoint=DEFAULT_ENDPOINT) as proxy:
        def ctl(*words, **how):
            return kedgectl(*words, endpoints=proxy.endpoint, **how).out

        seen = Running(proxy, "watch", "--prefix", "a")
        wait_for("watching", lambda: ctl("put", "a", "") and seen.text(), 20)
        first = seen.text()
        check_equal("put", ctl("put", "a1", "1"), "OK\n")
        check_equal("get", ctl("get", "--prefix", "a1"), "a1\n1\n")
        check_equal("txn", ctl("txn", stdin='value("a1") = "1"\n\nput a1 2\n\n\n'), "SUCCESS\n\nOK\n")
        check_equal("del", ctl("del", "a1"), "1\n")
        wait_for("events", lambda: seen.text().endswith("PUT\na1\n1\nPUT\na1\n2\nDELETE\na1\n\n"), 20)
        check(first.startswith("PUT\na\n"), first)
        lease = ctl("lease", "grant", "60").split()[1]
        check("granted with TTL(60s)" in ctl("lease", "timetolive", lease), lease)
        check_equal("members", json.loads(ctl("member", "list", "-w", "json"))["members"][0]["clientURLs"], ["127.0.0.1:23790"])
        check_equal("health", proxy.get("/health"), '{"health":"true","reason":""}')
        check("etcd_server_has_leader 1" in proxy.get("/metrics"), "metrics of the member")
        check("process_resident_memory_bytes" in proxy.get("/proxy/metrics"), "its own metrics")


@pytest.mark.quick
def test_a_namespace(program, member):
    with Proxy(program, f"--endpoints={member.endpoint}", "--namespace=ns/", "--advertise-client-url=") as proxy:
        def ctl(*words, **how):
            return kedgectl(*words, endpoints=proxy.endpoint, **how).out

        programs.said(member, "put", "outside", "x")
        programs.said(member, "put", "nt", "x")
        lease = ctl("lease", "grant", "60").split()[1]
        check_equal("put", ctl("put", "k", "1", f"--lease={lease}"), "OK\n")
        check_equal("below the prefix", programs.said(member, "get", "ns/k"), "ns/k\n1\n")
        check_equal("all keys", ctl("get", "", "--from-key"), "k\n1\n")
        check_equal("a lease's", ctl("lease", "timetolive", lease, "--keys").split("attached keys")[1], "([k])\n")
        check_equal("txn", ctl("txn", stdin='value("k") = "1"\n\nget k\ndel k --prefix\n\n\n'), "SUCCESS\n\nk\n1\n\n1\n")
        check_equal("outside", programs.said(member, "get", "outside"), "outside\nx\n")
        check_equal("the cluster's members", len(json.loads(ctl("member", "list", "-w", "json"))["members"][0]["clientURLs"]), 1)


@pytest.mark.quick
def test_large_answers(member):
    """More than both sides hold, and a snapshot, of which the client may take long."""
    for i in range(12):
        programs.said(member, "put", f"large{i}", stdin="x" * 1000000)
    with Proxy(programs.KEDGE, f"--endpoints={member.endpoint}") as proxy:
        check_equal("get", len(kedgectl("get", "--prefix", "large", "--print-value-only", endpoints=proxy.endpoint).out), 12 * 1000001)
        path = os.path.join(proxy.folder, "s.db")
        saved = kedgectl("snapshot", "save", path, endpoints=proxy.endpoint)
        check(saved.status == 0 and os.path.getsize(path) > 12000000, saved)
        refused = kedgectl("put", "a", endpoints=proxy.endpoint, stdin="x" * 1600000)
        check("trying to send message larger than max" in refused.errors, refused.errors[-300:])


class Refusal(http.server.BaseHTTPRequestHandler):
    """A member that has no metrics to give."""

    def do_GET(self):
        self.send_error(503, "not yet")

    def log_message(self, *_):
        pass


def test_a_members_refusal_is_passed_on():
    with http.server.HTTPServer(("127.0.0.1", 0), Refusal) as refusing:
        threading.Thread(target=refusing.serve_forever).start()
        try:
            with Proxy(programs.KEDGE, f"--endpoints=127.0.0.1:{refusing.server_port}") as proxy:
                answer = programs.run("curl", "-s", "-w", "%{http_code} %{content_type}", f"http://{proxy.endpoint}/metrics").out
                check(answer.endswith("503 text/html;charset=utf-8") and "not yet" in answer, answer)
        finally:
            refusing.shutdown()


@pytest.mark.quick
def test_openshift(folder):
    """Its pod's side container: metrics behind certificates, of a port that speaks no gRPC."""
    authority = Authority(folder)
    cert, key = authority.sign("server")
    metrics = f"https://127.0.0.1:{free_port()}"
    relayed = f"https://127.0.0.1:{free_port()}"
    member = Member(*server_flags(authority), f"--listen-metrics-urls={metrics}", scheme="https")
    member.flags = [flag for flag in member.flags if flag != f"--listen-metrics-urls={member.pages}"]
    member.begin()
    flags = [f"--endpoints={metrics}", f"--metrics-addr={relayed}", "--advertise-client-url=", f"--key={key}", f"--key-file={key}",
             f"--cert={cert}", f"--cert-file={cert}", f"--cacert={authority.certificate}", f"--trusted-ca-file={authority.certificate}",
             "--listen-cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
             "--tls-min-version=TLS1.2"]  # fmt: skip
    with Proxy(programs.KEDGE, *flags):  # etcd's own wants a certificate without a common name
        def scrape():
            return programs.run("curl", "-s", "--cacert", authority.certificate, "--cert", cert, "--key", key, relayed + "/metrics").out

        wait_for("metrics", lambda: "etcd_server_has_leader 1" in scrape(), 20)
        stranger = programs.run("curl", "-s", "--cacert", authority.certificate, relayed + "/metrics")
        check(stranger.status != 0 and stranger.out == "", stranger)
