"""kedgectl migrate check reads a running cluster, and kedge refuses to join etcd 3.4 before it sends anything."""

import json
import os
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from harness.member import Member
from harness.ports import free_port
from harness.programs import kedgectl
from harness.tally import check, wait_for

pytestmark = pytest.mark.quick


def start(member, endpoint=None):
    """A new cluster has no version, or the version 3.0, until its leader has set one."""
    member.start()

    def has_version():
        ran = kedgectl("migrate", "check", "--insecure-skip-tls-verify", endpoints=endpoint or f"http://{member.endpoint}")
        return "cluster version 3.7" in ran.out

    wait_for("the cluster version is set", has_version)


def test_check_reports_members_and_steps():
    member = Member()
    start(member)
    ran = kedgectl("migrate", "check", "-w", "json", f"--data-dir={member.data}", "--command-timeout=60s",
                   endpoints=member.endpoint)
    report = json.loads(ran.out)
    check(ran.status == 0 and report["ready"] and report["cluster_version"], ran)
    check(report["members"][0]["server"] == "kedge" and report["members"][0]["bytes_free"] > 0, ran)
    check("migrate finish" in report["steps"][-1]["text"], ran)
    added = kedgectl("member", "add", "m2", "--learner", f"--peer-urls=http://127.0.0.1:{free_port()}", "--command-timeout=60s",
                     endpoints=member.endpoint)
    check(added.status == 0, added)
    ran = kedgectl("migrate", "check", "--command-timeout=60s", endpoints=member.endpoint)
    check(ran.status == 1 and "it was added but has not started" in ran.out, ran)


def test_check_reads_the_http_endpoints_over_tls():
    member = Member("--auto-tls", "--peer-auto-tls", scheme="https")
    start(member, f"https://{member.endpoint}")
    ran = kedgectl("migrate", "check", "-w", "json", "--insecure-skip-tls-verify", "--command-timeout=60s",
                   endpoints=f"https://{member.endpoint}")
    check(ran.status == 0 and json.loads(ran.out)["cluster_version"], ran)


@pytest.mark.parametrize("version, text", [({"etcdserver": "3.4.23", "etcdcluster": "3.0.0"}, "runs etcd 3.4"),
                                           ({"etcdserver": "3.5.33", "etcdcluster": "3.4.0"}, "reports the cluster version 3.4")])
def test_etcd_3_4_is_not_joined(version, text):
    """The peer port of an old cluster, to which this member was added."""
    member = Member(name="new")
    asked = []

    class Peer(BaseHTTPRequestHandler):
        def do_GET(self):
            asked.append(self.path)
            members = [{"id": 1, "peerURLs": [url], "name": "old", "clientURLs": [url]},
                       {"id": 2, "peerURLs": [member.peer_url], "isLearner": True}]
            body = json.dumps(members if self.path == "/members" else version).encode()
            self.send_response(200)
            self.send_header("X-Etcd-Cluster-ID", "c")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Peer) as peer:
        url = f"http://127.0.0.1:{peer.server_port}"
        threading.Thread(target=peer.serve_forever, args=(0.01,), daemon=True).start()
        member.initial, member.state = f"old={url},new={member.peer_url}", "existing"
        member.begin()
        status = member.process.wait(60)
        peer.shutdown()
    check(status == 1 and text in member.output() and "member remove" in member.output(), member.output())
    check(not any(path.startswith("/raft") for path in asked), asked)
    check(not os.path.exists(member.data + "/member/wal/0000000000000000-0000000000000000.wal"), "it wrote a WAL")
