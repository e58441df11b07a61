"""For random sequences of requests, the keys that changed in the store are exactly those in the audit log, in `history`
and in the write counts of `top`, with the right author, and no quota is exceeded. A watch on all keys is the truth."""

import base64
import collections
import contextlib
import json
import os
import random
import shutil
import signal

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb
from etcd3.etcdrpc import rpc_pb2_grpc as stubs

from harness.clients.metrics_page import metric
from harness.clients.protobuf_wire import decode, field
from harness.cluster import Cluster, Stubs
from harness.programs import said
from harness.tally import check, check_equal, wait_for

FIRST_SEED = int(os.environ.get("KEDGE_TEST_SEED", "3"))
TIMEOUT = 60
QUIET = "/registry/leases/"
QUOTAS = {"/q/": 6, "/q/a/": 3}
GROUPS = ["/k/a/", "/k/b/", "/q/a/", "/q/b/", QUIET, "/registry/pods/"]
# The name of a key under these prefixes tells its author, because the time of its change is not known.
EXPIRING, ABANDONED = "/z/expiring/", "/z/abandoned/"
REFUSALS = ("quota of /q/", "permission denied", "duplicate key", "lease not found")


def encode(**fields):
    """A protobuf message of fields f1, f2, ...: the Python client has no stubs for locks, elections and usage."""
    return b"".join(field(int(name[1:]), value) for name, value in fields.items())


class User(Stubs):
    def __init__(self, name, member):
        super().__init__(member)
        self.name, self.member = name, member
        token = stubs.AuthStub(self.channel).Authenticate(pb.AuthenticateRequest(name=name, password="pw"), timeout=TIMEOUT).token
        self.how = {"metadata": [("token", token)], "timeout": TIMEOUT}

    def call(self, path, **fields):
        return decode(self.channel.unary_unary(path)(encode(**fields), **self.how))

    def get(self, key):
        return self.kv.Range(pb.RangeRequest(key=key), **self.how)

    def grant(self, ttl=600):
        return self.lease.LeaseGrant(pb.LeaseGrantRequest(TTL=ttl), **self.how).ID


def audit_path(member):
    return os.path.join(member.folder, "audit.log")


def audit_lines(member):
    """Each whole line, and the offset of its end."""
    offset = 0
    with open(audit_path(member), "rb") as file:
        for line in file:
            offset += len(line)
            if line.endswith(b"\n"):
                check(len(line.strip()) < 4096, f"a line of {len(line)} bytes")
                yield json.loads(line), offset


def audited(cluster):
    """By revision: the author, the keys, and where the record ends."""
    records = {}
    for member in cluster.members:
        for line, offset in audit_lines(member):
            author = line.get("user", line.get("from"))
            if "revision" in line:
                check(line["revision"] not in records, f"a second record: {line}")
                records[line["revision"]] = (author, line.get("changed", line.get("keys", [])), offset)
            elif "continues" in line:
                first_author, keys, _ = records[line["continues"]]
                check_equal("the author of a continuation", author, first_author)
                records[line["continues"]] = (author, keys + line["changed"], offset)
    return records


def audited_cluster(size, *flags):
    cluster = Cluster(size, *flags)
    for member in cluster.members:
        member.flags.append(f"--audit-log={audit_path(member)}")
    return cluster.start()


class Sequence:
    """Sends random requests, and notes whose turn it was at each revision."""

    def __init__(self, seed, cluster):
        self.random = random.Random(seed)
        first = cluster.members[0]
        for prefix, keys in QUOTAS.items():
            said(first, "quota", "set", prefix, f"--keys={keys}")
        for name, end in (("ann", "0"), ("bob", "0"), ("cy", "/registry/m")):
            said(first, "user", "add", f"{name}:pw")
            said(first, "role", "add", name)
            said(first, "role", "grant-permission", name, "readwrite", "/", end)
            said(first, "user", "grant-role", name, name)
        said(first, "user", "add", "root:pw")
        said(first, "auth", "enable")
        for member in cluster.members:
            wait_for("authentication is on", lambda m=member: "true" in said(m, "--user=root:pw", "auth", "status"))
        self.users = [User(name, cluster.members[i % len(cluster.members)]) for i, name in enumerate(("ann", "bob", "cy"))]
        self.root = User("root", first)
        self.start = self.root.get(b"/").header.revision
        self.authors, self.logged_when_answered = {}, {}
        self.leases, self.serial, self.over_quota = [], 0, 0

    @contextlib.contextmanager
    def turn(self, user, answered=True):
        """The read at the start also makes the user's member catch up, which quotas need in a cluster."""
        before = user.get(b"/").header.revision
        try:
            yield
        except grpc.RpcError as error:
            self.refused(error)
        size = os.path.getsize(audit_path(user.member))
        for revision in range(before + 1, user.get(b"/").header.revision + 1):
            self.authors[revision] = user.name
            if answered:
                self.logged_when_answered[revision] = size

    def refused(self, error):
        check(any(text in error.details() for text in REFUSALS), f"{error.code()}: {error.details()}")
        if "quota" in error.details():
            check_equal("the code of a full quota", error.code(), grpc.StatusCode.RESOURCE_EXHAUSTED)
            self.over_quota += 1

    def key(self):
        return f"{self.random.choice(GROUPS)}{self.random.randrange(8)}".encode()

    def new_name(self, *groups):
        self.serial += 1
        return f"{self.random.choice(groups)}n{self.serial}".encode()

    def put_request(self):
        return pb.PutRequest(key=self.key(), value=b"v", lease=self.random.choice([0, 0, *self.leases[-2:]]))

    def delete_request(self):
        first, last = sorted((self.key(), self.key()))
        return pb.DeleteRangeRequest(key=first, range_end=self.random.choice((b"", last, first[:-1] + b"~")))

    def txn_request(self, depth):
        """One path is always `depth` deep and is taken, in either branch."""
        def op():
            return self.random.choice((
                lambda: pb.RequestOp(request_put=self.put_request()),
                lambda: pb.RequestOp(request_put=pb.PutRequest(key=self.new_name("/k/b/", "/k/b/", "/q/a/"))),
                lambda: pb.RequestOp(request_delete_range=self.delete_request()),
                lambda: pb.RequestOp(request_range=pb.RangeRequest(key=self.key()))))()

        taken = [op() for _ in range(1 if depth == 0 else self.random.randrange(4) // 3)]
        taken += [pb.RequestOp(request_txn=self.txn_request(depth - 1))] if depth else []
        other = [op() for _ in range(self.random.randrange(3) // 2)]
        if self.random.randrange(2):
            return pb.TxnRequest(success=taken, failure=other)
        never = pb.Compare(key=b"/absent", result=pb.Compare.GREATER, version=0)
        return pb.TxnRequest(compare=[never], success=other, failure=taken)

    def put(self, user):
        with self.turn(user):
            user.kv.Put(self.put_request(), **user.how)

    def delete(self, user):
        with self.turn(user):
            user.kv.DeleteRange(self.delete_request(), **user.how)

    def txn(self, user):
        with self.turn(user):
            user.kv.Txn(self.txn_request(self.random.choice((0, 1, 2, 6, 9))), **user.how)

    def wide_txn(self, user):
        lease = self.random.choice([0, *self.leases[-1:]])
        puts = [pb.PutRequest(key=self.new_name("/k/a/") + b"x" * 200, lease=lease) for _ in range(self.random.randrange(9, 50))]
        with self.turn(user):
            user.kv.Txn(pb.TxnRequest(success=[pb.RequestOp(request_put=put) for put in puts]), **user.how)

    def burst(self, user):
        """More concurrent creations than any quota has room for."""
        with self.turn(user):
            puts = [pb.PutRequest(key=self.new_name("/q/a/", "/q/b/")) for _ in range(10)]
            for call in [user.kv.Put.future(put, **user.how) for put in puts]:
                if call.exception() is not None:
                    self.refused(call.exception())

    def make_room(self, user):
        with self.turn(user):
            user.kv.DeleteRange(pb.DeleteRangeRequest(key=b"/q/", range_end=b"/q0"), **user.how)

    def replace_lease(self, user):
        self.leases.append(user.grant())
        if len(self.leases) > 2:
            with self.turn(user):
                user.lease.LeaseRevoke(pb.LeaseRevokeRequest(ID=self.leases.pop(0)), **user.how)

    def lock(self, user):
        with self.turn(user):
            key = user.call("/v3lockpb.Lock/Lock", f1=self.new_name("/l/a/", "/q/a/"))[2][0]
            user.call("/v3lockpb.Lock/Unlock", f1=key)

    def elect(self, user):
        with self.turn(user):
            leader = user.call("/v3electionpb.Election/Campaign", f1=self.new_name("/l/a/", "/q/b/"), f2=user.grant(), f3=b"1")[2][0]
            user.call("/v3electionpb.Election/Proclaim", f1=leader, f2=b"2")
            user.call("/v3electionpb.Election/Resign", f1=leader)

    def cancel_waiter(self, user):
        name, holder, lease = self.new_name("/l/a/"), self.random.choice(self.users), user.grant()
        path = self.random.choice(("/v3lockpb.Lock/Lock", "/v3electionpb.Election/Campaign"))
        key = b"%s/%x" % (name, lease)
        with self.turn(holder):
            holder.call(path, f1=name, f2=holder.grant())
        with self.turn(user, answered=False):
            waiter = user.channel.unary_unary(path).future(encode(f1=name, f2=lease), **user.how)
            wait_for("the waiter's key", lambda: user.get(key).count)
            waiter.cancel()
            wait_for("the waiter's key is removed", lambda: not user.get(key).count)

    def abandon(self, _):
        user = self.random.choice(self.users[:2])
        calls = [user.kv.Put.future(pb.PutRequest(key=self.new_name(f"{ABANDONED}{user.name}/")), **user.how) for _ in range(10)]
        calls[0].result()
        for call in calls:
            call.cancel()

    def put_expiring(self):
        """False if the lease expired first."""
        user, done = self.users[0], False
        lease = user.grant(1)
        puts = [pb.RequestOp(request_put=pb.PutRequest(key=self.new_name(EXPIRING), lease=lease)) for _ in range(3)]
        with self.turn(user):
            done = user.kv.Txn(pb.TxnRequest(success=puts), **user.how).succeeded
        return done

    def run(self, rounds):
        wait_for("keys with a short lease", self.put_expiring)
        steps = rounds * ([self.put, self.txn] * 6 + [self.delete, self.lock, self.elect] * 2 +
                          [self.wide_txn, self.burst, self.make_room, self.replace_lease, self.cancel_waiter, self.abandon])
        self.random.shuffle(steps)
        for step in steps:
            step(self.random.choice(self.users))
        expiring = pb.RangeRequest(key=EXPIRING.encode(), range_end=EXPIRING.encode() + b"~")
        wait_for("the lease expires", lambda: not self.root.kv.Range(expiring, **self.root.how).count)
        for user in self.users:  # on the same connection, so it comes after the user's abandoned writes
            with self.turn(user):
                user.kv.Put(pb.PutRequest(key=b"/k/a/last"), **user.how)

    def changes(self):
        """By revision: its events, from a watch."""
        last, found = self.root.kv.Put(pb.PutRequest(key=b"/k/a/end"), **self.root.how).header.revision, {}
        self.authors[last] = "root"
        create = pb.WatchCreateRequest(key=b"\0", range_end=b"\0", start_revision=self.start + 1)
        watch = self.root.watch.Watch(iter([pb.WatchRequest(create_request=create)]), **self.root.how)
        while last not in found:
            for event in next(watch).events:
                found.setdefault(event.kv.mod_revision, []).append((event.kv.key.decode(), event.type == event.DELETE))
        watch.cancel()
        for revision, [(key, deleted), *_] in found.items():
            if key.startswith(ABANDONED) or (key.startswith(EXPIRING) and deleted):
                self.authors[revision] = "cluster" if deleted else key.split("/")[3]
                self.logged_when_answered.pop(revision, None)
        return found

    def close(self):
        for user in [*self.users, self.root]:
            user.close()


def check_same(what, got, wanted):
    check(got == wanted, f"{what}: {len(wanted - got)} missing, such as {str(sorted(wanted - got)[:3])[:400]}; "
                         f"{len(got - wanted)} too many, such as {str(sorted(got - wanted)[:3])[:400]}")


def check_quotas(sequence, changes):
    live = set()
    for revision, events in changes.items():
        for key, deleted in events:
            (live.discard if deleted else live.add)(key)
        for prefix, most in QUOTAS.items():
            count = sum(key.startswith(prefix) for key in live)
            check(count <= most, f"{count} keys under {prefix} at revision {revision}, with a quota of {most}")
    check(sequence.over_quota > 0, "no request met a quota")


def check_top(sequence, changes):
    groups = [decode(group) for group in sequence.root.call("/kedgepb.Insight/Usage", f1=b"/", f3=1000)[2]]
    counted = {group[1][0].decode(): sum(group[4]) for group in groups}
    written = collections.Counter("/".join(key.split("/")[:3]) + "/" for events in changes.values() for key, _ in events)
    check("/k/a/" in counted, counted)
    check_equal("writes by group", counted, {name: written[name] for name in counted})  # top omits empty groups
    total = decode(sequence.root.call("/kedgepb.Insight/Usage", f1=b"/")[3][0])
    check_equal("all writes", sum(total[4]), sum(written.values()))


def check_history(sequence, changes):
    answer = json.loads(said(sequence.root.member, "--user=root:pw", "history", "/", "--prefix", "--limit=10000", "-w", "json"))
    check_same("history", {(c["revision"], base64.b64decode(c["key"]).decode(), c.get("user") or c.get("address", ""))
                           for c in answer["changes"]},
               {(revision, key, sequence.authors[revision]) for revision, events in changes.items() for key, _ in events})


def check_audit(sequence, changes, cluster, strict):
    sequence.close()  # an open connection delays the stop that flushes the log
    for member in cluster.members:
        member.stop()
    records = {revision: record for revision, record in audited(cluster).items() if revision > sequence.start}
    due = [revision for revision, events in changes.items() if revision in records or not all(k.startswith(QUIET) for k, _ in events)]
    check_same("the audit log", {(revision, key, author) for revision, (author, keys, _) in records.items() for key in keys},
               {(revision, key, sequence.authors[revision]) for revision in due for key, _ in changes[revision]})
    if strict:
        check_equal("answered before they were logged", [revision for revision, size in sequence.logged_when_answered.items()
                                                         if revision in records and records[revision][2] > size], [])


@pytest.mark.parametrize("seed", [pytest.param(1, marks=pytest.mark.quick), 2,
                                  *(pytest.param(n, marks=pytest.mark.slow("more of the same")) for n in range(FIRST_SEED, FIRST_SEED + 24))])
def test_sequence(seed):
    strict, members = seed % 2 == 1, 3 if seed % 3 == 0 else 1
    flags = ["--bcrypt-cost=4", *["--audit-strict"] * strict, *["--election-timeout=500", "--heartbeat-interval=50"] * (members == 1)]
    with audited_cluster(members, *flags) as cluster, contextlib.closing(Sequence(seed, cluster)) as sequence:
        sequence.run(8)
        changes = sequence.changes()
        check_quotas(sequence, changes)
        check_top(sequence, changes)
        check_history(sequence, changes)
        check_audit(sequence, changes, cluster, strict)


def test_writes_that_are_applied_after_their_callers_left():
    """Of two members, the one with the longer log always leads, so its entries are committed in the end."""
    with audited_cluster(2, "--audit-strict") as cluster:
        def leave(leader):
            follower = next(member for member in cluster.members if member is not leader)
            with Stubs(leader) as client:
                grant = client.lease.LeaseGrant.future(pb.LeaseGrantRequest(TTL=600), timeout=TIMEOUT)
                if grant.exception() is not None:
                    return False
                lease = grant.result().ID
                follower.process.send_signal(signal.SIGSTOP)
                os.waitid(os.P_PID, follower.process.pid, os.WSTOPPED)
                failed = sum("code" in line for line, _ in audit_lines(leader))
                calls = [client.kv.Put.future(pb.PutRequest(key=b"/late/%x" % lease)),
                         client.channel.unary_unary("/v3lockpb.Lock/Lock").future(encode(f1=b"/late/lock%x" % lease, f2=lease))]
                client.kv.Range(pb.RangeRequest(key=b"/", serializable=True), timeout=TIMEOUT)  # arrives after both
                wait_for("both are proposed",
                         lambda: metric(leader, "etcd_server_proposals_pending") >= 2 or all(call.done() for call in calls))
                for call in calls:
                    call.cancel()
                wait_for("both calls have ended", lambda: sum("code" in line for line, _ in audit_lines(leader)) >= failed + 2)
                follower.process.send_signal(signal.SIGCONT)
                wait_for("the cluster writes again", lambda: client.kv.Put.future(pb.PutRequest(key=b"/on")).exception() is None)
                late = pb.RangeRequest(key=b"/late/", range_end=b"/late0")
                wait_for("the cluster reads again", lambda: client.kv.Range.future(late).exception() is None)
                late.serializable = True
                found = client.kv.Range(late, timeout=TIMEOUT).kvs
                return any(b"lock" in kv.key for kv in found) and any(b"lock" not in kv.key for kv in found) and found

        # A leader that has already stepped down proposes nothing, so a slow machine may need another attempt.
        found = wait_for("the writes are applied", lambda: leave(cluster.leader()))
        history = json.loads(said(cluster.members[0], "history", "/late/", "--prefix", "-w", "json"))["changes"]
        authors = {change["revision"]: change.get("address") for change in history}
        wait_for("their records", lambda: all(kv.mod_revision in audited(cluster) for kv in found), 30)
        for kv in found:
            check(authors[kv.mod_revision], f"history has no author of {kv.key}")
            check_equal("the record", audited(cluster)[kv.mod_revision][:2], (authors[kv.mod_revision], [kv.key.decode()]))


def test_a_strict_log_that_is_not_writable_loses_no_lock():
    cluster = Cluster(1, "--audit-strict")
    member = cluster.members[0]
    home = os.path.join(member.folder, "audit")
    os.mkdir(home)
    os.symlink(os.path.join(home, "log"), audit_path(member))
    member.flags.append(f"--audit-log={audit_path(member)}")
    with Stubs(member.start()) as client:
        def keys():
            return client.kv.Range(pb.RangeRequest(key=b"l/", range_end=b"l0"), timeout=TIMEOUT)

        lock = client.channel.unary_unary("/v3lockpb.Lock/Lock")
        leases = [client.lease.LeaseGrant(pb.LeaseGrantRequest(TTL=600), timeout=TIMEOUT).ID for _ in range(2)]
        lock(encode(f1=b"l", f2=leases[0]), timeout=TIMEOUT)
        waiter = lock.future(encode(f1=b"l", f2=leases[1]))
        wait_for("the waiter's record", lambda: len(audited(cluster)) == 2)
        shutil.rmtree(home)
        wait_for("locks are refused", lambda: "changes are rejected" in str(lock.future(encode(f1=b"m", f2=leases[0])).exception()))
        waiter.cancel()
        revision = wait_for("the waiter's key is removed", lambda: (found := keys()).count == 1 and found.header.revision)
        os.mkdir(home)
        wait_for("the record of the removal", lambda: os.path.exists(audit_path(member)) and revision in audited(cluster))
        check_equal("its keys", audited(cluster)[revision][1], [f"l/{leases[1]:x}"])
