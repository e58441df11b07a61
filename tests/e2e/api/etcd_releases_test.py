"""Behavior that etcd 3.7.5 has and that etcd 3.8 and Kubernetes 1.38 rely on. Where etcd is built, it runs the same checks."""

import glob
import json
import os
import shutil
import struct
import urllib.error
import urllib.request

import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import programs
from harness.clients.protobuf_wire import decode, field
from harness.cluster import Cluster, Stubs
from harness.log import Log
from harness.member import Member
from harness.programs import said
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.slow("other tests run the same threads", sanitizer="thread")

FLAGS = ["--snapshot-count=5", "--snapshot-catchup-entries=7", "--heartbeat-interval=50", "--election-timeout=600",
         "--auto-compaction-retention=2h", "--cors=https://b:1,https://a:1", "--feature-gates=LeaseCheckpoint=true",
         "--initial-cluster-token=s3cret"]
ETCD36 = os.path.join(programs.OFFICIAL, "etcd36")
NOT_IN_KEDGE = {"git-sha", "go-version", "go-os", "go-arch", "max-cpu-set", "max-cpu-available", "downgrade-check-interval"}


@pytest.fixture
def member(program):
    return Member(*FLAGS, program=program).start()


def streamed_keys(stubs, request):
    call = stubs.channel.unary_stream("/etcdserverpb.KV/RangeStream", pb.RangeRequest.SerializeToString)
    return [kv.key for message in call(request, timeout=60) for kv in pb.RangeResponse.FromString(decode(message)[1][0]).kvs]


@pytest.mark.quick
def test_a_stream_with_a_sort_target_is_sorted(member, stubs):
    keys = [b"s/%02d" % i for i in reversed(range(25))]
    for key in keys:
        stubs.put(key)
    request = pb.RangeRequest(key=b"s/20", range_end=b"s0", sort_target=pb.RangeRequest.MOD)
    check_equal("one chunk", streamed_keys(stubs, request), keys[:5])
    if member.program == programs.KEDGE:  # etcd repeats keys after its first chunk
        request.key = b"s/"
        check_equal("several chunks", streamed_keys(stubs, request), keys)


def test_an_explicit_empty_range_end_means_one_key(stubs):
    for key in b"e1", b"e2":
        stubs.put(key)
    request = field(1, b"e1") + field(2, b"")
    found = stubs.channel.unary_unary("/etcdserverpb.KV/Range")(request, timeout=60)
    check_equal("keys found", pb.RangeResponse.FromString(found).count, 1)
    deleted = stubs.channel.unary_unary("/etcdserverpb.KV/DeleteRange")(request, timeout=60)
    check_equal("keys deleted", pb.DeleteRangeResponse.FromString(deleted).deleted, 1)


@pytest.mark.quick
def test_a_failed_transaction_has_the_exact_revision(stubs):
    """After a conflict, kube-apiserver 1.38 waits for its cache to reach that revision."""
    compare = pb.Compare(key=b"t", target=pb.Compare.MOD, result=pb.Compare.EQUAL, mod_revision=1)
    update = [pb.RequestOp(request_put=pb.PutRequest(key=b"t"))]
    for failure in [], [pb.RequestOp(request_range=pb.RangeRequest(key=b"t"))]:
        before = stubs.put(b"t")
        conflict = pb.TxnRequest(compare=[compare], success=update, failure=failure)
        response = stubs.kv.Txn(conflict, timeout=60)
        check_equal("result and revision", (response.succeeded, response.header.revision), (False, before))
    # Writes that are applied in the same batch, but after the conflict, must not count.
    calls = [stubs.kv.Txn.future(conflict, timeout=60) if i % 2 else stubs.kv.Put.future(pb.PutRequest(key=b"t"), timeout=60)
             for i in range(40)]
    for response in [call.result() for call in calls][1::2]:
        check_equal("revision", response.header.revision, response.responses[0].response_range.kvs[0].mod_revision)


def settings(member):
    line = json.loads([text for text in member.output(10000).splitlines() if '"starting an etcd server"' in text][-1])
    return {name: value for name, value in line.items() if name not in NOT_IN_KEDGE | {"ts", "caller", "kedge-version"}}


def test_the_startup_line_has_the_settings(member):
    line = settings(member)
    wanted = {"member-initialized": False, "snapshot-catchup-entries": 7, "election-timeout": "600ms",
              "cors": ["https://a:1", "https://b:1"], "initial-cluster": member.initial, "listen-peer-urls": [member.peer_url],
              "quota-backend-bytes": 2 << 30, "feature-gates": "LeaseCheckpoint=true", "auto-compaction-retention": "2h0m0s"}
    check_equal("settings", {name: line.get(name) for name in wanted}, wanted)
    check(member.program != programs.KEDGE or "s3cret" not in str(line), "the token is in the line")


def test_kedge_starts_without_snap_files(member):
    """etcd 3.8 records a snapshot only in the WAL."""
    with Stubs(member) as stubs:
        for i in range(30):
            stubs.put(b"k%d" % i)
    pattern = os.path.join(member.data, "member/snap/*.snap")
    wait_for("a .snap file", lambda: glob.glob(pattern))
    keys = said(member, "get", "", "--from-key")
    member.stop()
    for path in glob.glob(pattern):
        os.remove(path)
    member.program = programs.KEDGE
    check_equal("keys", said(member.start(), "get", "", "--from-key"), keys)
    check(settings(member)["member-initialized"], "the startup line reports a new member")


def test_force_new_cluster_refuses_a_store_ahead_of_the_wal():
    with Member() as member:
        wal = os.path.join(member.data, "member/wal")
        member.start().stop()
        shutil.copytree(wal, member.data + ".wal")
        with Stubs(member.start()) as stubs:
            for _ in range(10):
                stubs.put(b"k")
        member.stop()
        shutil.rmtree(wal)
        os.rename(member.data + ".wal", wal)
        member.flags.append("--force-new-cluster")
        member.begin()
        check_equal("exit status", member.process.wait(60), 1)
        check("log ends before the database's last applied entry" in member.output(1), member.output())


@pytest.mark.etcd
def test_same_startup_line():
    """The same flags, and the same directory, because it is in the line."""
    with Member(*FLAGS) as member:
        lines = []
        for member.program in programs.KEDGE, programs.ETCD:
            log = Log(member)
            member.begin()
            log.wait_for("starting an etcd server", 60)
            member.kill()
            lines.append(settings(member) | {"initial-cluster-token": None})
            shutil.rmtree(member.data, ignore_errors=True)
        check_equal("the line", *lines)


def committed(member):
    with Stubs(member) as stubs:
        status = stubs.maintenance.Status(pb.StatusRequest(), timeout=60)
    return status.raftIndex, status.raftTerm


@pytest.mark.parametrize("program", [programs.KEDGE, pytest.param(ETCD36, marks=pytest.mark.etcd)], ids=os.path.basename)
def test_a_password_need_not_be_utf8(program):
    """etcd 3.7 cannot decode such a password, so it must stay out of the WAL."""
    if not os.access(program, os.X_OK):
        pytest.skip("etcd36 is not built")
    first, second = os.fsdecode(b"mot-de-pass\xe9"), os.fsdecode(b"mot-de-pass\xe8")
    with Member("--bcrypt-cost=4", program=program) as member:
        said(member.start(), "user", "add", f"root:{first}")
        said(member, "user", "passwd", "root", "--interactive=false", stdin=f"{second}\n", errors="surrogateescape")
        said(member, "auth", "enable")
        check_equal("a put", said(member, f"--user=root:{second}", "put", "k", "v"), "OK\n")
        refused = programs.ctl(member, f"--user=root:{first}", "put", "k", "v")
        check("authentication failed" in refused.errors, f"expected the old password to be refused: {refused}")
        (path,) = glob.glob(f"{member.data}/member/wal/*.wal")
        with open(path, "rb") as wal:
            check(b"mot-de-pass" not in wal.read(), "the WAL has a password")


@pytest.mark.quick
def test_keys_only_has_leases_after_a_restart():
    with Member() as member:
        lease = said(member.start(), "lease", "grant", "600").split()[1]
        said(member, "put", "a", "v", f"--lease={lease}")
        said(member, "put", "b", "v")
        for cached in (True, False):
            member.stop()
            if not cached:
                os.remove(f"{member.data}/member/snap/db.tmp.index")
            kvs = json.loads(said(member.start(), "get", "a", "c", "--keys-only", "-w", "json"))["kvs"]
            check_equal(f"the leases (index cache: {cached})", [kv.get("lease", 0) for kv in kvs], [int(lease, 16), 0])


def test_snapshot_without_v2_data():
    """The test plays an etcd 3.8 leader, whose Raft snapshot has metadata but no data."""
    with Cluster(2) as cluster:
        leader, late = cluster.members
        cluster.start()
        late.stop()
        shutil.copytree(late.data, late.data + ".old")
        late.start()
        path = os.path.join(leader.folder, "snapshot")

        def save():
            said(leader, "--command-timeout=60s", "put", "key", "value")
            position = committed(leader)
            said(leader, "--command-timeout=60s", "get", "key")  # waits until that index is applied
            said(leader, "snapshot", "save", path)
            return position if committed(leader) == position else None

        index, term = wait_for("a snapshot at a known index", save)
        with urllib.request.urlopen(leader.peer_url + "/members", timeout=60) as response:
            cluster_id = response.headers["X-Etcd-Cluster-Id"]
            ids = {member["name"]: member["id"] for member in json.load(response)}
        cluster.kill()
        shutil.rmtree(late.data)
        os.rename(late.data + ".old", late.data)
        log = Log(late)
        late.begin()
        log.wait_for("restarting local member", 60)
        metadata = field(1, b"".join(field(1, each) for each in ids.values())) + field(2, index) + field(3, term)
        message = field(1, 7) + field(2, ids[late.name]) + field(3, ids[leader.name]) + field(4, term + 1) + field(9, field(2, metadata))
        with open(path, "rb") as file:
            body = struct.pack(">Q", len(message)) + message + file.read()[:-32]  # without the SHA-256
        headers = {"X-Etcd-Cluster-Id": cluster_id, "X-Server-From": f"{ids[leader.name]:x}", "X-Server-Version": "3.8.0",
                   "X-Min-Cluster-Version": "3.0.0"}

        def post():
            try:
                return urllib.request.urlopen(urllib.request.Request(late.peer_url + "/raft/snapshot", body, headers), timeout=60)
            except urllib.error.URLError as error:
                check(isinstance(error.reason, ConnectionRefusedError), error)
                return None

        wait_for("the peer port", post).close()
        log.wait_for("applied snapshot", 60)
        leader.start()
        check_equal("the key", said(late.wait_ready(), "get", "key", "--consistency=s"), "key\nvalue\n")
