"""Watches through `kedge grpc-proxy`: equal ones share one at the member, and each client is told what the member itself would have told
it, also who comes late, is slow, or has lost its member."""

import queue
import signal
import threading

import grpc
import pytest

from harness import scope
from harness.cluster import Stubs, pb
from harness.grpc_proxy import Proxy
from harness.clients.metrics_page import metric
from harness.programs import KEDGE, said
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.exposed


@pytest.fixture
def proxy(member):
    with Proxy(KEDGE, f"--endpoints={member.endpoint}") as proxy:
        yield proxy


class Watching:
    """A client's stream of watches, with connections of its own."""

    def __init__(self, server, *requests, metadata=()):
        self.stubs, self.asked, self.answers = Stubs(server), queue.Queue(), []
        self.stream = self.stubs.watch.Watch(iter(self.asked.get, None), metadata=metadata)
        for request in requests:
            self.create(**request)
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()
        scope.active[-1].callback(self.close)

    def read(self):
        try:
            for answer in self.stream:
                self.answers.append(answer)
        except grpc.RpcError as error:
            self.answers.append(error)

    def create(self, watch_id=0, fragment=False, **request):
        """The stubs are older than these two fields, and than requests for progress."""
        create = pb.WatchCreateRequest(**request)
        create.MergeFromString(bytes([7 << 3, watch_id, 8 << 3, fragment]))
        self.asked.put(pb.WatchRequest(create_request=create))

    def cancel(self, watch_id):
        self.asked.put(pb.WatchRequest(cancel_request=pb.WatchCancelRequest(watch_id=watch_id)))

    def progress(self):
        self.asked.put(pb.WatchRequest.FromString(bytes([3 << 3 | 2, 0])))

    def events(self, watch_id=None):
        return [(event.type, event.kv.key.decode(), event.kv.mod_revision, event.prev_kv.value.decode()) for answer in list(self.answers)
                if not isinstance(answer, grpc.RpcError) for event in answer.events if watch_id in (None, answer.watch_id)]  # fmt: skip

    def created(self, count=1):
        wait_for("created", lambda: sum(answer.created for answer in list(self.answers)) >= count, 20)
        return self

    def close(self):
        self.stream.cancel()
        self.asked.put(None)
        self.reader.join(20)
        self.stubs.close()


def at_the_member(member):
    """How many watches it has."""
    return int(metric(member, "etcd_debugging_mvcc_watcher_total"))


@pytest.mark.quick
def test_equal_watches_share_one(member, proxy, stubs):
    everything = {"key": b"s", "range_end": b"t"}
    watching = [Watching(proxy, dict(everything, prev_kv=i % 2 == 1)).created() for i in range(6)]
    said(member, "put", "s0", "first")
    wait_for("one at the member", lambda: at_the_member(member) == 1, 20)
    check("etcd_grpc_proxy_watchers_coalescing_total 5" in proxy.get("/proxy/metrics"), "five more than that")
    for i in range(100):
        if i % 5 == 4:
            stubs.kv.DeleteRange(pb.DeleteRangeRequest(key=b"s%d" % (i % 7)), timeout=60)
        else:
            stubs.put(b"s%d" % (i % 7), b"%d" % i)
    direct = Watching(member, dict(everything, prev_kv=True, start_revision=watching[0].events()[0][2]))
    wait_for("all events", lambda: len(direct.events()) == len(watching[0].events()) and len(direct.events()) > 80, 20)
    late = Watching(proxy, dict(everything, prev_kv=True, start_revision=direct.events()[30][2]))
    wait_for("history", lambda: late.events() == direct.events()[30:], 20)
    for i, one in enumerate(watching):
        wanted = [(kind, key, revision, before if i % 2 else "") for kind, key, revision, before in direct.events()]
        wait_for(f"events of {i}", lambda one=one, wanted=wanted: one.events() == wanted, 20)
    direct.close()
    wait_for("one again", lambda: at_the_member(member) == 1, 20)
    for one in [*watching, late]:
        one.close()
    wait_for("none is left", lambda: at_the_member(member) == 0, 20)


def session(server, member):
    """What a client is told that does everything there is, right and wrong."""
    for i in range(4):
        said(member, "put", "c", str(i))
    revision = int(said(member, "get", "c", "-w", "fields").split('"ModRevision" : ')[1].split()[0])
    said(member, "compact", str(revision - 1))
    watching = Watching(server)
    requests = [
        {"key": b"c"}, {"key": b"c", "watch_id": 7, "prev_kv": True}, {"key": b"c", "watch_id": 7}, {"key": b"c", "start_revision": 1},
        {"key": b"c", "start_revision": -1}, {"key": b"d", "range_end": b"c"}, {"key": b"c", "filters": [0]}, {"key": b"c", "filters": [1]},
        {"key": b"c", "start_revision": revision}, {"key": b"", "range_end": b"\0"}, {"key": b"c", "start_revision": revision + 2},
        {"key": b"c", "fragment": True}]  # fmt: skip
    for request in requests:
        watching.create(**request)
    watching.created(len(requests))
    said(member, "put", "c", "later")
    said(member, "del", "c")
    wait_for("events", lambda: len(watching.events()) >= 14, 20)
    compacted = next(answer.watch_id for answer in watching.answers if answer.compact_revision > 0 and answer.watch_id >= 0)
    for watch_id in (7, compacted, 99):
        watching.cancel(watch_id)
    wait_for("canceled", lambda: [a.canceled and a.watch_id for a in watching.answers[-2:]] == [7, compacted], 20)
    before = len(watching.answers)
    wait_for("progress", lambda: watching.progress() or len(watching.answers) > before, 20)
    said(member, "put", "c", "last")
    wait_for("the last ones", lambda: len(watching.events()) >= 20, 20)
    told = {}
    for answer in list(watching.answers):
        if answer.watch_id != -1 or answer.created:
            told.setdefault(answer.watch_id, []).append(
                (answer.created, answer.canceled, answer.compact_revision > 0, answer.cancel_reason,
                 [(e.type, e.kv.key, e.kv.value, e.kv.version, e.prev_kv.value) for e in answer.events]))  # fmt: skip
    order = [answer.watch_id for answer in watching.answers if answer.created]
    progress = watching.answers[before]
    watching.close()
    return told, order, (progress.watch_id, progress.header.revision - revision, len(progress.events))


def test_a_client_is_told_the_same(member, proxy):
    Watching(proxy, {"key": b"c"}, {"key": b"", "range_end": b"\0", "prev_kv": True}).created(2)
    said(member, "del", "c")
    direct = session(member, member)
    said(member, "del", "c")
    through = session(proxy, member)
    check_equal("order of answers", through[1], direct[1])
    for watch_id in direct[0]:
        check_equal(f"watch {watch_id}", through[0].get(watch_id), direct[0][watch_id])
    check_equal("progress", through[2], direct[2])


def test_prompt_notifications_arrive_and_never_overtake_events(member, proxy, stubs):
    """Two API servers share a watch. Each of their GETs waits for a notification, and trusts that no event is missing before it."""
    request = {"key": b"watched", "progress_notify": True}
    clients = [Watching(proxy, request).created() for _ in range(2)]
    written = []

    def notified():
        written.append(stubs.kv.Put(pb.PutRequest(key=b"watched"), timeout=60).header.revision)
        clients[0].progress()
        stubs.kv.Put(pb.PutRequest(key=b"other"), timeout=60)
        stubs.kv.Range(pb.RangeRequest(key=b"watched"), timeout=60)
        return all(sum(a.watch_id == 0 and not a.events and not a.created for a in list(c.answers)) >= 5 for c in clients)

    wait_for("notifications that answer no request", notified, 60)
    check_equal("watches at the member", at_the_member(member), 1)
    for client in clients:
        seen = []
        for answer in list(client.answers):
            seen += [event.kv.mod_revision for event in answer.events]
            if not answer.events:
                check_equal("events before a notification", seen, [r for r in written if r <= answer.header.revision])


def test_progress_does_not_fall_behind_another_watch_on_the_stream(cluster):
    """A client resumes all its watches from a progress response, so a low one would repeat events."""
    followers = cluster.followers()
    with Proxy(KEDGE, "--endpoints=" + ",".join(member.endpoint for member in followers)) as proxy, Stubs(cluster.leader()) as stubs:
        client = Watching(proxy, {"key": b"quiet"}).created()
        slow, fast = sorted(followers, key=at_the_member, reverse=True)
        watches = 1
        while at_the_member(fast) == 0:
            check(watches < 50, "the proxy uses both members")
            client.create(key=b"busy%d" % watches)
            watches += 1
            client.created(watches)
        slow.process.send_signal(signal.SIGSTOP)
        try:
            client.progress()
            for count in range(1, 4):
                last = stubs.kv.Put(pb.PutRequest(key=b"busy%d" % (watches - 1)), timeout=60).header.revision
                wait_for("the event", lambda count=count: len(client.events()) == count, 60)
        finally:
            slow.process.send_signal(signal.SIGCONT)

        def progress():
            return [answer for answer in list(client.answers) if not answer.created and not answer.events]

        wait_for("progress for the busy watch", lambda: any(answer.watch_id in (-1, watches - 1) for answer in progress()), 60)
        check_equal("its revision", [a.header.revision for a in progress() if a.watch_id in (-1, watches - 1)], [last])
        check(any(answer.watch_id in (-1, 0) for answer in progress()), "the quiet watch gets progress too")


@pytest.mark.quick
def test_the_fragments_of_a_response_stay_together(member, proxy):
    """Go's client drops a response of another watch that arrives between two fragments."""
    for i in range(5):
        said(member, "put", f"f{i}", stdin="x" * 1000000)
    request = {"key": b"f", "range_end": b"g", "prev_kv": True, "fragment": True}
    watching = Watching(proxy, dict(request, watch_id=1), dict(request, watch_id=2)).created(2)
    said(member, "del", "f", "--prefix")
    wait_for("the events", lambda: len(watching.events(1)) == len(watching.events(2)) == 5, 20)
    order = [answer.watch_id for answer in watching.answers if answer.events]
    check(order in ([1, 1, 1, 2, 2, 2], [2, 2, 2, 1, 1, 1]), order)


@pytest.mark.quick
def test_who_is_slow_holds_up_nobody(member, proxy, stubs, stack):
    """One reads nothing while far more comes than stands between it and the member."""
    quick, slow = Watching(proxy, {"key": b"w"}).created(), stack.enter_context(Stubs(proxy))
    request = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"w"))
    more = threading.Event()
    stack.callback(more.set)
    stream = slow.watch.Watch(once(request, more))
    check(next(stream).created, "created")
    wait_for("one at the member", lambda: said(member, "put", "w", "0") and at_the_member(member) == 1, 20)
    for i in range(24):
        stubs.put(b"w", (b"%d" % i).ljust(1000000, b"x"))
    wait_for("the quick one", lambda: len(quick.events()) >= 25, 30)
    revisions = []
    while len(revisions) < len(quick.events()):
        revisions += [event.kv.mod_revision for event in next(stream).events]
    check_equal("the slow one", revisions, [event[2] for event in quick.events()])
    said(member, "put", "w", "end")
    wait_for("one again", lambda: at_the_member(member) == 1, 20)


def once(request, over):
    """A stream of requests that stays open."""
    yield request
    over.wait()


def test_members_are_lost(cluster):
    with Proxy(KEDGE, f"--endpoints={cluster.endpoints}") as proxy:
        watching = [Watching(proxy, {"key": b"l"}).created() for _ in range(5)]
        written = 0
        for member in cluster.members:
            for _ in range(8):
                said(cluster.members[0] if member is not cluster.members[0] else cluster.members[1], "put", "l", str(written))
                written += 1
            member.kill()
            said(cluster.leader(), "put", "l", "meanwhile")
            written += 1
            member.start()
        for one in watching:
            wait_for("all events", lambda one=one: len(one.events()) >= written, 30)
            revisions = [event[2] for event in one.events()]
            check(revisions == sorted(set(revisions)) and len(revisions) == written, revisions)


@pytest.mark.flags("--bcrypt-cost=4")
@pytest.mark.quick
def test_a_token_that_is_forgotten(member):
    """By a member that was restarted: the client is told that it was lost, and comes back with another one. Another token's watches share
    nothing with this one's."""
    for words in (["user", "add", "root:pw"], ["user", "grant-role", "root", "root"], ["auth", "enable"]):
        said(member, *words)
    with Proxy(KEDGE, f"--endpoints={member.endpoint}") as proxy, Stubs(proxy) as stubs:
        auth = stubs.channel.unary_unary("/etcdserverpb.Auth/Authenticate", pb.AuthenticateRequest.SerializeToString,
                                         pb.AuthenticateResponse.FromString)  # fmt: skip
        tokens = [auth(pb.AuthenticateRequest(name="root", password="pw"), timeout=10).token for _ in range(2)]
        watching = [Watching(proxy, {"key": b"t"}, metadata=[("token", token)]).created() for token in tokens]
        refused = Watching(proxy, {"key": b"t"}).created()
        check("user name is empty" in refused.answers[0].cancel_reason, refused.answers)
        said(member, "--user=root:pw", "put", "t", "1")
        wait_for("events", lambda: all(len(one.events()) == 1 for one in watching), 20)
        check_equal("watches at the member", at_the_member(member), 2)
        member.stop()
        member.start()
        wait_for("the end", lambda: all(isinstance(one.answers[-1], grpc.RpcError) for one in watching), 20)
        check_equal("told as", watching[0].answers[-1].code(), grpc.StatusCode.UNAVAILABLE)
