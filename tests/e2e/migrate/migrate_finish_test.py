"""A cluster keeps the version of etcd 3.6 until `kedgectl migrate finish`. A stand-in plays the etcd member.

tests/unit/core/cluster_version_test.c has the rules, and tests/interop/migrate uses the real etcd.
"""

import http.server
import json
import re
import threading
import urllib.request

import pytest

from harness import tally
from harness.cluster import Cluster
from harness.log import Log
from harness.member import Member
from harness.programs import kedgectl, kedgeutl

HOLDING = "holding the cluster version, so that the previous etcd can return"


class OldEtcd(http.server.BaseHTTPRequestHandler):
    """Reports version 3.6 on a peer port, and takes no part in Raft."""

    def do_GET(self):
        body = b'{"etcdserver":"3.6.4","etcdcluster":"not_decided"}' if self.path == "/version" else b""
        self.send_response(200 if body else 404)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def versions(url):
    with urllib.request.urlopen(f"{url}/version", timeout=60) as response:
        return json.load(response)


def finish(member):
    return kedgectl("migrate", "finish", "--command-timeout=60s", endpoints=member.endpoint)


def wait_for_refusal(member, pattern):
    def refused():
        result = finish(member)
        return result.status == 1 and re.search(pattern, result.errors)

    tally.wait_for(f"migrate finish fails with {pattern}", refused)


def only_peers_see_the_held_version(cluster):
    member = cluster.members[0]
    tally.wait_for("the cluster version is 3.6", lambda: versions(member.peer_url)["etcdcluster"] == "3.6.0")
    peer, client = versions(member.peer_url), versions(f"http://{member.endpoint}")
    tally.equal("the peer port", (peer["etcdserver"], peer["supported"]), ("3.6.0", client["etcdserver"]))
    tally.equal("the client port", (client["etcdserver"][:4], "supported" in client), ("3.7.", False))


def finish_names_the_member_that_prevents_it(cluster, etcd):
    wait_for_refusal(cluster.members[0], r"Error: member (m3 \()?[0-9a-f]+\)? still runs etcd 3\.6: ")
    etcd.shutdown()
    etcd.server_close()
    wait_for_refusal(cluster.members[0], r"Error: member (m3 \()?[0-9a-f]+\)? is unreachable")


def the_hold_outlasts_the_last_etcd_and_is_logged_once(cluster):
    last = cluster.members[2].start()
    tally.wait_for("the new member holds the version", lambda: versions(last.peer_url)["etcdserver"] == "3.6.0")
    for member in cluster.members:
        log = Log(member)
        log.at = 0
        tally.equal("log lines", [line["level"] for line in log.wait_for(HOLDING, 60)], ["info"])


def a_restored_snapshot_is_not_held(cluster, directory):
    member = Member("--unsafe-no-fsync")
    saved = kedgectl("snapshot", "save", f"{directory}/s.db", endpoints=cluster.members[0].endpoint)
    tally.equal(f"snapshot save: {saved.errors}", saved.status, 0)
    restored = kedgeutl("snapshot", "restore", f"{directory}/s.db", f"--data-dir={member.data}", f"--name={member.name}",
                        f"--initial-cluster={member.name}={member.peer_url}", f"--initial-advertise-peer-urls={member.peer_url}")
    tally.equal(f"snapshot restore: {restored.errors}", restored.status, 0)
    member.start()
    tally.wait_for("the cluster version is 3.7", lambda: versions(member.peer_url)["etcdcluster"] == "3.7.0")


def finish_raises_the_version_through_a_follower(cluster):
    follower = cluster.followers()[0]
    tally.wait_for("migrate finish succeeds", lambda: finish(follower).status == 0)
    for member in cluster.members:
        tally.wait_for("the cluster version is 3.7", lambda member=member: versions(member.peer_url)["etcdcluster"] == "3.7.0")
        tally.equal("the peer port", versions(member.peer_url), versions(f"http://{member.endpoint}"))
    tally.equal("a second run", finish(follower).out.strip(), "The cluster version is already 3.7. There is no migration to finish.")


@pytest.mark.quick
def test_the_version_is_held_until_the_migration_is_finished(stack, directory):
    cluster = Cluster(3, "--unsafe-no-fsync")
    etcd = stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", cluster.members[2].peer_port), OldEtcd))
    threading.Thread(target=etcd.serve_forever, args=(0.05,), daemon=True).start()
    stack.callback(etcd.shutdown)
    cluster.start(*cluster.members[:2])
    only_peers_see_the_held_version(cluster)
    finish_names_the_member_that_prevents_it(cluster, etcd)
    the_hold_outlasts_the_last_etcd_and_is_logged_once(cluster)
    a_restored_snapshot_is_not_held(cluster, directory)
    finish_raises_the_version_through_a_follower(cluster)
