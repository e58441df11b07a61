"""The figures of top, status and the console agree with a load that keeps its own count."""

import bisect
import json
import os
import re
import signal
import threading
import time
import urllib.request

import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import programs
from harness.clients import gateway
from harness.clients.terminal import Terminal
from harness.cluster import Cluster, Stubs
from harness.fakes.listener import slow_link
from harness.grpc_proxy import Gateway, Proxy
from harness.member import Member
from harness.programs import said
from harness.tally import check, check_equal, wait_for

PODS, VALUE = "/registry/pods/", b"x" * 5000
KEY = PODS.encode() + b"default/a"
UNITS = {"B": 1, "kB": 1e3, "MB": 1e6}


class Load:
    """Writes through the first member and reads from each one, 50 times a second if the machine allows."""

    def __init__(self, *members):
        self.stubs, self.times, self.over = [Stubs(m) for m in members], [], threading.Event()
        self.thread = threading.Thread(target=self.run)

    def __enter__(self):
        self.thread.start()
        wait_for("the load", lambda: self.times)
        return self

    def __exit__(self, *_):
        self.over.set()
        self.thread.join()
        for stubs in self.stubs:
            stubs.close()

    def run(self):
        while not self.over.wait(0.02 - time.monotonic() % 0.02):
            self.stubs[0].put(KEY, VALUE)
            for stubs in self.stubs:
                stubs.kv.Range(pb.RangeRequest(key=KEY), timeout=60)
            self.times.append(time.monotonic())

    def check_rate(self, what, shown, each, start, end, window_s=1):
        """The tool measured for at least window_s, somewhere between start and end. One round may have been in flight."""
        step = max(end - start - window_s, 0) / 40
        windows = [(start + i * step, end - k * step) for i in range(41) for k in range(41 - i)]
        counts = [(bisect.bisect(self.times, b) - bisect.bisect(self.times, a), b - a) for a, b in windows]
        low, high = min((n - 1) / s for n, s in counts) * each, max((n + 1) / s for n, s in counts) * each
        print(f"{what}: shown {shown:.1f}, counted {counts[0][0] / counts[0][1] * each:.1f}")
        check(0.93 * low <= shown <= 1.07 * high, f"{what}: {shown}, but the load was between {low} and {high}")


def table(endpoints, *arguments):
    """The rows of top, each a dictionary by heading, and what it printed to stderr."""
    result = programs.kedgectl("top", "--once", "--command-timeout=60s", *arguments, endpoints=endpoints)
    check(result.status == 0, result)
    headings, *lines = re.sub(r"(\d) (k?B|MB)", r"\1\2", result.out).replace("KEYS THAT BEGIN WITH", "NAME").splitlines()
    return [dict(zip(headings.split(), line.split(), strict=False)) for line in lines], result.errors


def number(cell):
    value, unit = re.fullmatch(r"([\d.]+)(\w*)\+?", cell).groups()
    return float(value) * UNITS.get(unit, 1)


def totals(member, *arguments):
    return json.loads(said(member, "top", "--command-timeout=60s", "-w", "json", *arguments))


def check_top(load, endpoints, *arguments, readers, missing=None):
    start = time.monotonic()
    rows, errors = table(endpoints, *arguments)
    end = time.monotonic()
    row = next(row for row in rows if row["NAME"] == PODS)
    size = len(KEY + VALUE)
    for heading, each in (("WRITES/S", 1), ("WRITTEN/S", size), ("READS/S", readers), ("READ/S", readers * size)):
        load.check_rate(heading, number(row[heading]), each, start, end)
    check(row["KEYS"] == "1" and abs(number(row["SIZE"]) / size - 1) < 0.05, row)
    check_equal("the reads are marked as partial", row["READS/S"].endswith("+"), missing is not None)
    check(missing in errors if missing else "missing" not in errors, errors)


def test_rates_are_the_clusters():
    cluster = Cluster(3).start()
    leader, (follower, other) = cluster.leader(), cluster.followers()
    everyone = ",".join(m.endpoint for m in (other, follower, leader, leader))
    with Load(leader, follower, other) as load:
        check_top(load, follower.endpoint, readers=3)
    total = totals(other, PODS)["all"]
    check_equal("totals", (total["writes"], total["reads"]), (len(load.times), 3 * len(load.times)))
    row = table(everyone)[0][0]
    check_equal("idle", [row[h] for h in ("WRITES/S", "WRITTEN/S", "READS/S", "READ/S")], ["0", "0B", "0", "0B"])
    other.kill()
    with Load(leader, follower) as load:
        check_top(load, everyone, readers=2, missing=other.name)
    check(other.name in totals(leader)["missing"], "the JSON names the missing member")
    other.start()
    check_equal("writes after replay and catch-up", totals(other, PODS, "--cluster=false")["all"].get("writes", 0), 0)


@pytest.mark.quick
def test_a_part_of_a_group_has_no_counts(member):
    for key in ("/foo1", PODS + "direct", PODS + "default/a"):
        said(member, "put", key, "v")
    for arguments in (["/foo"], [PODS, "--depth=1"]):
        groups = totals(member, *arguments)["groups"]
        check(groups and not any(group.get("counted") for group in groups), groups)


@pytest.mark.quick
@pytest.mark.parametrize("size", [5000, 1000000])
def test_the_reads_of_transactions_count(member, size):
    read = pb.RequestOp(request_range=pb.RangeRequest(key=KEY))
    write = pb.RequestOp(request_put=pb.PutRequest(key=KEY, value=b"x" * size, prev_kv=True))
    with Stubs(member) as stubs:
        stubs.put(KEY, b"x" * size)
        for txn in (pb.TxnRequest(success=[read, pb.RequestOp(request_txn=pb.TxnRequest(success=[read]))]),
                    pb.TxnRequest(success=[write, read], failure=[read, read]),
                    pb.TxnRequest(compare=[pb.Compare(key=KEY, version=99)], success=[write], failure=[read])):
            stubs.kv.Txn(txn, timeout=60)
    total = totals(member)["all"]
    check((total["writes"], total.get("reads")) == (2, 4) and abs(total["read_bytes"] / (4 * size) - 1) < 0.05, total)


@pytest.mark.quick
def test_open_watches_count_as_their_clients_bytes(member):
    gateway.put(member, "k", "x" * 100000)
    watcher = programs.begin(programs.KEDGECTL, f"--endpoints={member.endpoint}", "watch", "k", "--rev=1")
    watcher.stdout.readline()
    create = json.dumps({"create_request": {"key": gateway.b64("k"), "start_revision": 1}}).encode()
    with urllib.request.urlopen(f"http://{member.endpoint}/v3/watch", create, timeout=60) as stream:
        stream.read(100000)
        clients = totals(member, "--by=clients")["clients"]
        check_equal("watchers", [w["watchers"] for w in totals(member, "--by=watchers")["watches"]], [1, 1])
    check(sum(100000 <= c.get("bytes", 0) < 105000 for c in clients) == 2, clients)


@pytest.mark.etcd
def test_top_says_that_it_needs_kedge():
    result = programs.ctl(Member(program=programs.ETCD).start(), "top", "--command-timeout=60s")
    check(result.status == 1 and "this endpoint runs etcd" in result.errors, result)


@pytest.mark.slow("delays several responses")
def test_a_late_response_does_not_lower_a_clients_rate(member):
    reports = []

    def delay_later_reports(data):
        if member.name.encode() in data and b"127.0.0.1:" in data and b"http://" not in data:  # a member list has URLs
            reports.append(data)
            return min(len(reports) - 1, 1)
        return 0

    endpoint = slow_link(member, lambda _: 0, delay_later_reports)
    with Load(member) as load:
        start = time.monotonic()
        client = table(endpoint, "--by=clients", "--cluster=false")[0][0]
        check(len(reports) >= 2, f"no report was delayed: {reports}")
        load.check_rate("CALLS/S", number(client["CALLS/S"]), 2, start, time.monotonic())


def overview(member):
    return json.loads(member.get("/status?format=json"))


def own_vitals(member):
    return next(m["said"] for m in overview(member)["members"] if m["name"] == member.name)


def check_sizes(member):
    """Compares with the records that a range returns."""
    with Stubs(member) as stubs:
        kvs = stubs.kv.Range(pb.RangeRequest(key=b"/", range_end=b"0"), timeout=60).kvs
    total, size = totals(member)["all"], sum(kv.ByteSize() for kv in kvs)
    print(f"size: shown {total['bytes']}, counted {size}")
    check(total["keys"] == len(kvs) and abs(total["bytes"] / size - 1) < 0.05, (total, len(kvs), size))
    wait_for("the console's key count", lambda: int(own_vitals(member)["keys"]) == len(kvs), 20)


@pytest.mark.slow("waits for the ten-second averages")
def test_status_and_the_console():
    cluster = Cluster(3).start()
    member = cluster.leader()
    with Load(member) as load:
        wait_for("a full window", lambda: time.monotonic() > load.times[0] + 13)
        start = time.monotonic()
        page, report, text = member.get("/status?format=html"), overview(member), member.get("/status")
        vitals, end = own_vitals(member), time.monotonic()
        for what, shown in (("console", float(re.search(r'Writes</dt><dd class="value">([\d.]+)/s', page)[1])),
                            ("text", float(re.search(r" leader .* ([\d.]+) +[\d.]+ \wB of ", text)[1])),
                            ("JSON", vitals["writes"]["per_s"]),
                            ("chart", sum(s.get("writes", 0) for s in vitals["seconds"][-10:]) / 10)):
            load.check_rate(what, shown, 1, start - 13, end, 10)
        load.check_rate("console's client", report["clients"][0]["calls_per_s"], 2, start - 21, end, 10)
        start = time.monotonic()
        client = table(member.endpoint, "--by=clients")[0][0]
        end = time.monotonic()
        for heading, each in (("CALLS/S", 2), ("ANSWERS/S", len(KEY + VALUE))):
            load.check_rate(heading, number(client[heading]), each, start, end)
        start = time.monotonic()
        live = Terminal(programs.KEDGECTL, f"--endpoints={member.endpoint}", "top", env=programs.environment(TERM="vt100"))
        wait_for("the second frame", lambda: re.search(r"\d writes/s", live.read()))
        check("- writes/s" in live.read(), "the first frame has no rates")
        load.check_rate("live", float(re.search(r"([\d.]+) writes/s", live.read())[1]), 1, start, time.monotonic(), 2)
    cluster.followers()[0].kill()
    wait_for("a partial rate", lambda: "/s</dd><dd>2 of 3 members" in member.get("/status?format=html"))


@pytest.mark.slow("samples for several seconds")
def test_rates_behind_a_gateway_and_a_proxy():
    cluster = Cluster(3).start()
    everyone = "--endpoints=" + ",".join(m.endpoint for m in cluster.members)
    with Load(*cluster.members) as load:
        with Gateway(programs.KEDGE, everyone) as balancer:
            check_top(load, balancer.endpoint, readers=3)
            check_top(load, balancer.endpoint, "--cluster=false", readers=1, missing="not asked")
        with Proxy(programs.KEDGE, everyone) as proxy, Stubs(proxy) as stubs:
            wait_for("the proxy has connected to every member", lambda: len({
                stubs.kv.Range(pb.RangeRequest(key=b"other"), timeout=60).header.member_id for _ in range(3)}) == 3)
            check_top(load, proxy.endpoint, readers=3, missing="other members")


@pytest.mark.slow("waits for a lease, timeouts and the growth rate")
def test_figures_across_a_snapshot_a_compaction_and_a_restore():
    cluster = Cluster(3, "--snapshot-count=100", "--max-wals=1", "--snapshot-catchup-entries=10")
    for member in cluster.members:
        member.environment["KEDGE_TEST_WAL_SEGMENT_BYTES"] = "4MiB"
    leader, (follower, late) = cluster.start().leader(), cluster.followers()
    late.kill()
    with Stubs(leader) as stubs:
        for _ in range(12):  # more than one WAL segment
            stubs.put(KEY, b"x" * 1000000)
        stubs.put(KEY, VALUE)
        for i in range(1200):
            stubs.put(b"/many/%04d/k" % i, b"v" * i)
        stubs.kv.DeleteRange(pb.DeleteRangeRequest(key=b"/many/0000", range_end=b"/many/0100"), timeout=60)
        gateway.put(leader, "/leased/k", lease=stubs.lease.LeaseGrant(pb.LeaseGrantRequest(TTL=3), timeout=60).ID)
        wait_for("the expiry", lambda: said(leader, "get", "/leased/k") == "")
        check_equal("writes", totals(leader)["all"]["writes"], 13 + 1200 + 100 + 2)
        check_sizes(leader)
        with Load(leader) as load:
            late.start()
            wait_for("a snapshot", lambda: "installed a snapshot" in said(late, "top", "--by=events"), 20)
            stubs.kv.Compact(pb.CompactionRequest(revision=1200), timeout=60)
            check_top(load, late.endpoint, readers=1)
            follower.process.send_signal(signal.SIGSTOP)
            check_top(load, leader.endpoint, "--command-timeout=3s", readers=1, missing=follower.name)
            follower.process.send_signal(signal.SIGCONT)
    check_sizes(late)
    wait_for("the first growth rate", lambda: len(own_vitals(late)["seconds"]) >= 10)
    check(own_vitals(late)["flood"].get("new_keys_per_s", 0) < 1, "the snapshot's keys are not new")

    snapshot, restored = os.path.join(leader.folder, "snapshot.db"), Member()
    said(leader, "snapshot", "save", snapshot)
    result = programs.kedgeutl("snapshot", "restore", snapshot, f"--data-dir={restored.data}", "--bump-revision=1000000000",
                               "--mark-compacted", f"--name={restored.name}", f"--initial-advertise-peer-urls={restored.peer_url}",
                               f"--initial-cluster={restored.name}={restored.peer_url}")
    check(result.status == 0, result)
    with Load(restored.start()) as load:
        check_top(load, restored.endpoint, readers=1)
    check_equal("writes since the restore", totals(restored)["all"]["writes"], len(load.times))
    check_sizes(restored)


@pytest.mark.slow
def test_rejected_writes_have_no_rate_and_no_latency():
    member = Member("--quota-backend-bytes=1").start()

    def reject_and_look():
        check(programs.ctl(member, "put", "a", "b").status != 0, "the put succeeded")
        return re.search(r" -( \(\S+\))? +0 +\S+ kB of 1 B", programs.ctl(member, "status").out)

    wait_for("ten seconds of rejected writes", reject_and_look, 30)


def test_the_watch_figures_say_what_they_count(member):
    check("still to be read from the history" in said(member, "top", "--help"), "the help")
    with Stubs(member) as stubs:
        stream = stubs.watch.Watch(iter([pb.WatchRequest(create_request=pb.WatchCreateRequest(key=KEY))]), timeout=60)
        next(stream)
        request = urllib.request.Request(f"http://{member.endpoint}/status", headers={"Accept": "text/html"})
        with urllib.request.urlopen(request, timeout=60) as page:
            check(b"Behind is the number of watchers" in page.read(), "the console")
