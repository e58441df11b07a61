"""Pages over TLS in whatever version of HTTP a client offers: curl's outcomes are the same with etcd 3.7.5, which is asked too where
it has been built."""

import json
import os
import shutil
import subprocess
import tempfile
import urllib.request

import pytest

from harness import certificates, programs
from harness.member import Member
from harness.ports import free_port
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.exposed

OFFERS = [("--http1.1", "1.1"), ("--http2", "2"), ("--http2-prior-knowledge", "2")]  # http/1.1 alone; both; h2 alone


class Curl:
    def __init__(self, member, authority):
        cert, key = authority.pair("client")
        self.url = f"https://127.0.0.1:{member.port}"
        self.arguments = ["curl", "-sS", "--max-time", "20", "--cacert", authority.certificate, "--cert", cert, "--key", key]

    def begin(self, path, *arguments):
        return subprocess.Popen([*self.arguments, *arguments, self.url + path], stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def __call__(self, path, *arguments):
        """Version, status, type and body."""
        done = self.begin(path, *arguments, "-w", "\n%{http_version} %{http_code} %{content_type}").communicate()
        check_equal(f"what curl says of {path}", done[1], b"")
        body, _, told = done[0].rpartition(b"\n")
        return (*told.decode().split(" ", 2), body)


@pytest.fixture
def member(authority, program):
    return Member(*certificates.server_flags(authority), "--host-whitelist=only.test", program=program, scheme="https").start()


@pytest.fixture
def curl(member, authority):
    return Curl(member, authority)


@pytest.mark.quick
def test_pages_in_each_version(curl):
    for offer, version in OFFERS:
        check_equal(f"{offer}: /health", curl("/health", offer), (version, "200", "text/plain; charset=utf-8", b'{"health":"true","reason":""}'))
        check_equal(f"{offer}: nothing", curl("/nothing", offer), (version, "404", "text/plain; charset=utf-8", b"404 page not found\n"))
        check_equal(f"{offer}: a foreign host", curl("/health", offer, "-H", "Host: elsewhere.test")[1], "200")
        check_equal(f"{offer}: HEAD", curl("/health", offer, "--head")[:2], (version, "405"))
        metrics = curl("/metrics", offer)
        check(metrics[1] == "200" and metrics[3].endswith(b"\n") and metrics[3].count(b"# TYPE") > 50, f"{offer}: {len(metrics[3])} bytes")


@pytest.mark.quick
def test_calls_in_json(curl):
    """Also one whose body and answer are larger than a stream's window."""
    for offer, _ in OFFERS:
        for size in (3, 900000):
            value = "eHl6" * (size // 3)
            with tempfile.NamedTemporaryFile("w") as body:
                json.dump({"key": "a2V5", "value": value}, body)
                body.flush()
                check_equal(f"{offer}: put of {size}", curl("/v3/kv/put", offer, "--data-binary", f"@{body.name}")[1], "200")
            answer = json.loads(curl("/v3/kv/range", offer, "-d", '{"key":"a2V5"}')[3])
            check(answer["kvs"][0]["value"] == value, f"{offer}: a value of {size} is not what was put")


@pytest.mark.quick
def test_a_stream_goes_on_until_the_client_leaves(curl):
    for offer, _ in OFFERS:
        watch = curl.begin("/v3/watch", offer, "-N", "-d", '{"create_request":{"key":"dw=="}}')
        check(b'"created":true' in watch.stdout.readline(), "the watch is there")
        for value in ("MQ==", "Mg=="):
            curl("/v3/kv/put", offer, "-d", json.dumps({"key": "dw==", "value": value}))
            check(f'"value":"{value}"'.encode() in watch.stdout.readline(), f"{offer}: the event of {value}")
        watch.kill()
        watch.communicate()
    check_equal("still there", curl("/health", "--http2")[1], "200")


@pytest.mark.slow("it takes too much CPU time for CI", sanitizer="any")
def test_prometheus_scrapes(member, curl, folder):
    """Debian's, as a monitoring system that has a client certificate."""
    program = shutil.which("prometheus")
    if program is None:
        pytest.skip("no prometheus")
    port, (cacert, cert, key) = free_port(), curl.arguments[5::2]
    config = os.path.join(folder, "prometheus.yml")
    with open(config, "w", encoding="ascii") as file:  # which is YAML too
        json.dump({"global": {"scrape_interval": "1s"}, "scrape_configs": [{
            "job_name": "store", "scheme": "https", "tls_config": {"ca_file": cacert, "cert_file": cert, "key_file": key},
            "static_configs": [{"targets": [f"127.0.0.1:{member.port}"]}]}]}, file)
    programs.begin(program, f"--config.file={config}", f"--storage.tsdb.path={folder}/data",
                   f"--web.listen-address=127.0.0.1:{port}", stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def answer():
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/api/v1/query?query=etcd_server_has_leader", timeout=5) as page:
                return json.load(page)["data"]["result"]
        except OSError:
            return None

    check_equal("what it has", [row["value"][1] for row in wait_for("a scrape", answer, 60)], ["1"])
