"""The requests under /kedge/repair/ on the peer port: who gets a snapshot or a replacement, and who is refused."""

import contextlib
import glob
import hashlib
import http.client
import json
import os
import ssl
import struct

import pytest

from harness import certificates, programs
from harness.cluster import Cluster, Stubs, pb
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.exposed

STATUS, SNAPSHOT, REPLACE = "/kedge/repair/status", "/kedge/repair/snapshot?min-index=1", "/kedge/repair/replace"
SECRET = b"only for members"


class Asker:
    """Sends requests to a member's peer port in the name of another member."""

    def __init__(self, server, sender, context=None):
        self.server, self.context, self.headers = server, context, {}
        with self.open("/members") as response:
            ids = {member["peerURLs"][0]: f"{member['id']:x}" for member in json.load(response)}
            self.headers = {"X-Etcd-Cluster-Id": response.headers["X-Etcd-Cluster-Id"], "X-Server-Version": "3.7.0",
                            "X-Server-From": ids[sender.peer_url], "X-Raft-To": ids[server.peer_url]}

    @contextlib.contextmanager
    def open(self, path, body=None, headers=None):
        address = ("127.0.0.1", self.server.peer_port)
        connection = (http.client.HTTPSConnection(*address, timeout=60, context=self.context) if self.context
                      else http.client.HTTPConnection(*address, timeout=60))
        with contextlib.closing(connection):
            connection.request("GET" if body is None else "POST", path, body, self.headers | (headers or {}))
            with connection.getresponse() as response:
                yield response

    def ask(self, path, body=None, headers=None):
        with self.open(path, body, headers) as response:
            return response.status, response.read()

    def status(self, name):
        with self.open(STATUS) as response:
            check_equal("status", response.status, 200)
            return response.headers[f"X-Kedge-{name}"]

    def refused(self, status, reason, path, body=None, headers=None):
        answer = self.ask(path, body, headers)
        check(answer[0] == status and reason.encode() in answer[1], f"{path} with {headers}: {answer[0]} {answer[1][:200]!r}")

    @contextlib.contextmanager
    def unread_snapshot(self):
        """Keeps a transfer open. The server refuses until it has compared its hash."""
        with contextlib.ExitStack() as requests:
            wait_for("a transfer", lambda: requests.enter_context(self.open(SNAPSHOT)).status == 200)
            yield

    def snapshot(self):
        """Returns the verified database, once the server has noticed that the sender is gone."""
        body = wait_for("a snapshot", lambda: (answer := self.ask(SNAPSHOT))[0] == 200 and answer[1]).lstrip(b"\0")
        mark, size, metadata = struct.unpack_from(">cQI", body)
        database = body[13 + metadata:-32]
        check_equal("the head", (mark, size), (b"S", len(database)))
        check_equal("the checksum", body[-32:], hashlib.sha256(database).digest())
        return database


def put(cluster, key, value):
    """Returns when every running member has applied it."""
    wait_for("a put", lambda: programs.kedgectl(*cluster.identity, "put", key, endpoints=cluster.leader().endpoint,
                                                stdin=value.decode()).status == 0)
    cluster.same_hash()


def a_running_member_gets_no_snapshot(cluster, asker):
    def is_refused():
        status, body = asker.ask(SNAPSHOT)
        return status == 503 and b"still connected" in body

    wait_for("the refusal", is_refused)
    check_equal("heard", asker.status("Sender-Heard"), "1")
    asker.refused(503, "", REPLACE, cluster.members[2].peer_url)


def a_stopped_member_gets_a_snapshot(cluster, asker):
    put(cluster, "secret", SECRET)
    cluster.members[2].stop()
    path = os.path.join(asker.server.folder, "fetched.db")
    with open(path, "wb") as file:
        file.write(database := asker.snapshot())
    check(SECRET in database, "the value is missing")
    check_equal("keys", json.loads(programs.kedgeutl("snapshot", "status", path, "-w", "json").out)["totalKey"], 1)


def other_callers_are_refused(cluster, asker):
    for path, body in ((SNAPSHOT, None), (REPLACE, cluster.members[2].peer_url)):
        asker.refused(412, "cluster ID mismatch", path, body, {"X-Etcd-Cluster-Id": "1"})
        asker.refused(412, "restored from different data", path, body, {"X-Kedge-Fingerprint": "abc"})
        asker.refused(412, "incompatible version", path, body, {"X-Server-Version": "2.0.0"})
        asker.refused(412, "for another member", path, body, {"X-Raft-To": "1"})
        for sender in ("1", "", "not hexadecimal", asker.headers["X-Raft-To"]):
            asker.refused(403, "not another member", path, body, {"X-Server-From": sender})
    asker.refused(412, "cluster ID mismatch", STATUS, headers={"X-Etcd-Cluster-Id": "1"})


def bad_requests_are_refused(cluster, asker):
    asker.refused(503, "but 1000000000 is needed", SNAPSHOT + "000000000")
    for query in ("", "?min-index=", "?min-index=-1", "?min-index=x", "?min-index=99999999999999999999"):
        asker.refused(400, "min-index", "/kedge/repair/snapshot" + query)
    for body in ("", "no URL", "http://127.0.0.1:1\0"):
        asker.refused(400, "peer URLs", REPLACE, body)
    wait_for("the refusal of another member's URL", lambda: asker.ask(REPLACE, cluster.members[0].peer_url)[0] == 409)
    asker.refused(405, "", REPLACE)


def off_declines(cluster):
    asker = Asker(cluster.members[1], cluster.members[2])
    check_equal("serves", asker.status("Serves-Repairs"), "0")
    asker.refused(501, "--self-heal=off", SNAPSHOT)
    asker.refused(501, "--self-heal=off", REPLACE, cluster.members[2].peer_url)


def an_unread_snapshot_blocks_nothing(cluster, asker):
    """The snapshot is larger than the sockets' buffers."""
    for number in range(8):
        put(cluster, f"large{number}", b"x" * 1400000)
    with asker.unread_snapshot():
        with Stubs(asker.server) as stubs:
            check(sum(len(part.blob) for part in stubs.maintenance.Snapshot(pb.SnapshotRequest(), timeout=60)) > 1e7, "a client's snapshot")
        check(len(asker.snapshot()) > 1e7, "a second request replaces the first")
    with asker.unread_snapshot():
        asker.server.stop()
    check("closed etcd server" in asker.server.output(), "the member did not stop cleanly")
    asker.server.start()


def a_removed_member_gets_no_snapshot(cluster, asker):
    def is_removed():
        programs.kedgectl("member", "remove", asker.headers["X-Server-From"], endpoints=asker.server.endpoint)
        return asker.status("Sender-Removed") == "1"

    wait_for("the removal", is_removed)
    asker.refused(410, "removed", SNAPSHOT)


def test_without_tls():
    cluster = Cluster(3, "--strict-reconfig-check=false")
    cluster.members[1].flags.append("--self-heal=off")
    asker = Asker(cluster.start().members[0], cluster.members[2])
    a_running_member_gets_no_snapshot(cluster, asker)
    a_stopped_member_gets_a_snapshot(cluster, asker)
    other_callers_are_refused(cluster, asker)
    bad_requests_are_refused(cluster, asker)
    off_declines(cluster)
    an_unread_snapshot_blocks_nothing(cluster, asker)
    a_removed_member_gets_no_snapshot(cluster, asker)


def lose_database(cluster, member):
    """Waits for a checkpoint first, after which the WAL alone cannot rebuild the database."""
    def has_checkpoint():
        put(cluster, "secret", SECRET)
        return glob.glob(os.path.join(member.data, "member/snap/0*.snap"))

    wait_for("a checkpoint", has_checkpoint)
    put(cluster, "secret", SECRET)
    member.stop()
    os.remove(os.path.join(member.data, "member/snap/db"))


def check_rebuilt(cluster, member):
    member.wait_ready()
    check("downloaded a snapshot from a peer" in member.output(1000), member.output())
    cluster.same_hash()


@pytest.mark.etcd
def test_with_etcd():
    cluster = Cluster(3, "--snapshot-count=5")
    etcd, helper, member = cluster.members
    etcd.program = programs.ETCD
    helper.flags.append("--self-heal=off")
    lose_database(cluster.start(), member)
    with open(f"{member.data}/member/wal/{0:016x}-{0:016x}.wal", "r+b") as wal:  # or the member would replay it
        os.pwrite(wal.fileno(), b"corrupt", 300)
    member.begin()
    member.process.may_exit(1)
    check(member.process.wait(90) != 0, "the member did not fail")
    check(all(reason in member.output() for reason in ("m1: it runs etcd", "m2: it runs with --self-heal=off")), member.output())
    helper.stop()
    member.begin()
    wait_for("the reason for waiting", lambda: f"m2: dial tcp 127.0.0.1:{helper.peer_port}" in member.output(5))
    helper.flags.remove("--self-heal=off")
    helper.begin()
    check_rebuilt(cluster, member)


def test_mutual_tls(directory):
    authority, stranger = certificates.Authority(directory), certificates.Authority(directory, "other-ca")
    authority.sign("server")

    def context(pair=None):
        made = ssl.create_default_context(cafile=authority.certificate)
        if pair:
            made.load_cert_chain(*pair)
        return made

    with Cluster(2, "--snapshot-count=5", *certificates.server_flags(authority), scheme="https",
                 identity=certificates.client_flags(authority, "server")) as cluster:
        asker = Asker(cluster.start().members[0], cluster.members[1], context(authority.pair("server")))
        lose_database(cluster, cluster.members[1])
        asker.snapshot()
        for what, asker.context in (("no certificate", context()), ("another CA", context(stranger.sign("stranger"))), ("no TLS", None)):
            with contextlib.suppress(OSError, http.client.HTTPException):
                check(asker.ask(SNAPSHOT)[0] == 400, f"{what}: the request was answered")
        cluster.members[1].begin()
        check_rebuilt(cluster, cluster.members[1])
