"""Keys and client names stay short, printable text in top, history, quota, the metrics and the log, and top counts the
writes of every service."""

import json
import queue
import urllib.request

import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness.clients.gateway import b64, post
from harness.clients.metrics_page import Page
from harness.cluster import Stubs
from harness.programs import said
from harness.tally import check, check_equal, wait_for

pytestmark = [pytest.mark.quick, pytest.mark.exposed]

HOSTILE = b'\x1b[2J\nforged "\\ \xc2\x9b \xe2\x80\xae \xff'
MEGABYTE = b"a" * (1 << 20)
KEYS = [b"/h/" + name + b"/k" for name in (HOSTILE, MEGABYTE, b"\xff", b"\\xff", b"b" * 400 + b"1", b"b" * 400 + b"2")]


def check_lines(what, text, longest=1300):
    """The text was decoded strictly, so it is valid UTF-8."""
    for line in text.split("\n"):
        check(len(line) <= longest, f"{what}: a line of {len(line)} characters")
        check(line.replace("\t", " ").isprintable() and not line.startswith("forged"), f"{what}: {line!r}")


def commands_print_text(member):
    with Stubs(member) as stubs:
        for key in KEYS:
            stubs.put(key, b"v")
            stubs.put(b"kedge/quota/" + key, b"keys=5" if key == KEYS[0] else HOSTILE)
        requests = queue.Queue()
        watch = stubs.watch.Watch(iter(requests.get, None))
        requests.put(pb.WatchRequest(create_request=pb.WatchCreateRequest(key=HOSTILE + MEGABYTE)))
        check(next(watch).created, "the watch")
        for command in (["top"], ["top", "--by=watchers"], ["history", "/h/", "--prefix"], ["quota", "list"]):
            out = said(member, "--command-timeout=60s", *command)
            check_lines(command, out)
            check("\\x1b[2J\\nforged" in out, f"{command}: {out[:2000]}")
        check(len(said(member, "top", "--by=watchers", "-w", "json")) < 4000, "the watcher's key is not cut")
        requests.put(None)


def history_prints_an_agent_as_text(member):
    request = urllib.request.Request(f"http://{member.endpoint}/v3/kv/put", json.dumps({"key": b64("by-agent")}).encode(),
                                     {"User-Agent": b"agent\xc2\x9b\xe2\x80\xae\xff"})
    urllib.request.urlopen(request, timeout=60).close()
    check_lines("history", said(member, "history", "by-agent"))


def metrics_have_short_labels_and_no_series_twice(member):
    with Stubs(member) as stubs:
        for version in ["unknown", 'a"\\b', "v" * 1000, *map(str, range(40))]:
            stubs.kv.Range(pb.RangeRequest(key=b"x"), metadata=[("client-api-version", version)], timeout=60)
    wait_for("the first scan of the prefixes", lambda: "kedge_prefix_keys" in Page(member).types, pause=0.2)
    wait_for("the prefixes", lambda: Page(member).value("kedge_prefix_keys") >= 2 * len(KEYS))
    rows = Page(member).rows
    series = [(name, *sorted(labels.items())) for name, labels, _ in rows]
    check_equal("distinct series", len(set(series)), len(series))
    check_lines("labels", "\n".join(value for _, labels, _ in rows for value in labels.values()), 256)
    check_equal("versions", len({labels.get("client_api_version") for _, labels, _ in rows} - {None}), 16)


def the_log_has_short_lines(member):
    def logged():
        """Slow requests are logged once a second, so one request is not enough."""
        with Stubs(member) as stubs:
            stubs.kv.Range(pb.RangeRequest(key=b"logged" + HOSTILE + MEGABYTE), timeout=60)
        return 'key:\\"logged' in member.output(10000)

    wait_for("a slow request in the log", logged)
    check_lines("the log", member.output(10000), 10000)


@pytest.mark.flags("--log-format=console", "--warning-apply-duration=1ns")
def test_names_stay_short_and_printable(member):
    commands_print_text(member)
    history_prints_an_agent_as_text(member)
    metrics_have_short_labels_and_no_series_twice(member)
    the_log_has_short_lines(member)


def test_top_counts_the_writes_of_every_service(member):
    lease = post(member, "lease/grant", {"TTL": 600})["ID"]
    post(member, "lock/lock", {"name": b64("/w/lock"), "lease": lease})
    leader = post(member, "election/campaign", {"name": b64("/w/election"), "lease": lease})["leader"]
    post(member, "election/proclaim", {"leader": leader, "value": b64("v")})
    op = {"request_put": {"key": b64("/w/txn/k")}}
    for _ in range(7):
        op = {"request_txn": {"success": [op]}}
    post(member, "kv/txn", {"success": [op]})
    post(member, "lease/revoke", {"ID": lease})

    def writes(order):
        groups = json.loads(said(member, "top", "/w/", f"--by={order}", "--depth=1", "-w", "json"))["groups"]
        return {group["name"]: int(group["writes"]) for group in groups}

    check_equal("by writes", writes("writes"), {b64("/w/lock/"): 2, b64("/w/election/"): 3, b64("/w/txn/"): 1})
    check_equal("by keys", writes("keys"), {b64("/w/txn/"): 1})
