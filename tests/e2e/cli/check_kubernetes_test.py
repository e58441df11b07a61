"""kedgectl check kubernetes: the load arrives, every watcher sees it, and the rest of the store is left alone.
The verdict depends on latency, so these tests accept either."""

import json
import signal

import pytest

from harness.fakes.listener import slow_link
from harness.programs import KEDGECTL, begin, ctl, ended, said
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.slow("it tests the client", sanitizer="thread")

PREFIX = "/kedgectl-check-kubernetes/"
SMALL = ["check", "kubernetes", "--nodes=100", "--pods-per-node=1", "-w", "json"]


def expect_nothing_left(member):
    check_equal("keys", ctl(member, "get", PREFIX, "--prefix", "--keys-only").out, "")
    check_equal("leases", ctl(member, "lease", "list").out, "found 0 leases\n")


def run_load(member, *flags):
    result = ctl(member, *SMALL, *flags)
    report = json.loads(result.out)
    check_equal("exit status", result.status, 0 if report["pass"] else 1)
    check(report["each_revision_once"] and report["errors"] == 0 and report["stopped"] == "", str(report))
    # Each second has 10 lease renewals and 18 pod writes for three watchers, 10 events and a consistent read.
    check(report["writes"] >= 38 and report["events"] >= 3 * 28 and report["consistent_read"]["count"] >= 1, str(report))
    check(report["writes"] == report["write"]["count"] and report["watch_lag"]["count"] > 0, str(report))
    # The controller reads 20 times a second, and 14 of the pod writes follow a GET.
    check(report["get"]["count"] >= 5 and report["consistent_list"]["count"] >= 5 and report["pod_get"]["count"] >= 14, str(report))
    expect_nothing_left(member)
    return report


def overwritten_revision(member):
    revision = json.loads(ctl(member, "put", "other", "old", "-w", "json").out)["header"]["revision"]
    ctl(member, "put", "other", "new")
    return revision


def test_a_run_with_storms_keeps_other_keys_and_their_history(member):
    revision = overwritten_revision(member)
    report = run_load(member, "--duration=1s", "--list-storm", "--join-storm")
    check(report["list"]["count"] >= 3 * 70 and report["listed_keys"] >= 3 * 300, str(report))
    check_equal("history", ctl(member, "get", "other", f"--rev={revision}").out, "other\nold\n")
    check_equal("other keys", ctl(member, "get", "other").out, "other\nnew\n")


def test_it_compacts_when_asked(member):
    revision = overwritten_revision(member)
    report = run_load(member, "--duration=1500ms", "--dialect=1.38", "--compact-interval=1s")
    check_equal("compactions", report["compactions"], 1)
    check("compacted" in ctl(member, "get", "other", f"--rev={revision}").errors, "the history is still there")


@pytest.mark.quick
def test_an_interrupted_search_cleans_up(member):
    process = begin(KEDGECTL, f"--endpoints={member.endpoint}", *SMALL, "--find-max", "--duration=10m")
    wait_for("an event", lambda: ctl(member, "get", PREFIX + "events/", "--prefix", "--limit=1", "--keys-only").out, 120)
    process.send_signal(signal.SIGINT)
    status, out, _ = ended(process, 120)
    report = json.loads(out)
    check_equal("result", (status, report["max_nodes"], report["limited_by"], report["confirmed"]), (1, 0, "interrupted", False))
    expect_nothing_left(member)


@pytest.mark.flags(f"--quota-backend-bytes={16 << 20}")
def test_it_stops_before_the_quota(member):
    result = ctl(member, "check", "kubernetes", "--nodes=100")
    check(result.status == 1 and "close to its quota" in result.out, str(result))
    check_equal("alarms", ctl(member, "alarm", "list").out, "")
    expect_nothing_left(member)


@pytest.mark.slow("the shortest keepalive time is ten seconds")
@pytest.mark.parametrize("setting", [[KEDGECTL, "--keepalive-time=10s"], ["env", "ETCDCTL_KEEPALIVE_TIME=10s", KEDGECTL]], ids=["flag", "variable"])
def test_the_keepalive_time_can_be_set(member, setting):
    """The server delays its ack of a bandwidth ping, so a quiet connection is silent only after ten seconds."""
    ping = b"\0\0\x08\x06" + bytes(13)  # unlike a bandwidth ping, it has only zeroes as its data
    sent = []
    endpoint = slow_link(member, lambda data: sent.append(ping in data) or 0)
    ended(begin(*setting, f"--endpoints={endpoint}", *SMALL, "--api-servers=1", "--duration=23s"), 120)
    check(sum(sent) > 20, f"each quiet resource's connection should ping, but there were {sum(sent)} pings")


@pytest.mark.slow("the check retries its writes for ten seconds")
def test_a_failed_read_has_no_latency(member):
    said(member, "user", "add", "root:secret")
    process = begin(KEDGECTL, f"--endpoints={member.endpoint}", *SMALL, "--duration=3s")
    wait_for("an event", lambda: ctl(member, "get", PREFIX + "events/", "--prefix", "--limit=1", "--keys-only").out, 120)
    said(member, "auth", "enable")
    report = json.loads(ended(process, 120).out)
    check(report["errors"] > 0 and report["get"]["count"] + report["consistent_list"]["count"] < 50, f"most of the 60 reads failed: {report}")


def test_it_shares_connections_if_it_may_open_few_files(member):
    endpoints = ",".join([member.endpoint] * 3)
    process = begin("prlimit", "--nofile=128:128", KEDGECTL, f"--endpoints={endpoints}", *SMALL, "--duration=1s")
    _, out, errors = ended(process, 120)
    report = json.loads(out)
    check(report["errors"] == 0 and report["writes"] > 0 and report["each_revision_once"], str(report))
    check("ulimit -n 721" in errors, errors)


@pytest.mark.quick
def test_an_endpoint_that_is_down_fails_the_check(member, tmp_path):
    process = begin(KEDGECTL, f"--endpoints={member.endpoint},unix://{tmp_path}/down", *SMALL, "--duration=1s")
    status, out, _ = ended(process, 120)
    report = json.loads(out)
    check(status == 1 and "/down" in report["first_error"] and report["writes"] == 0, str(report))


@pytest.mark.quick
def test_a_prefix_with_keys_is_refused(member):
    ctl(member, "put", PREFIX + "mine", "x")
    result = ctl(member, *SMALL)
    check(result.status == 3 and "has keys" in result.errors, str(result))
    check_equal("keys", ctl(member, "del", PREFIX, "--prefix").out, "1\n")


@pytest.mark.quick
def test_bad_flags_are_refused(member):
    for flag in ("--prefix=", "--nodes=0", "--api-servers=16", "--dialect=1.2", "--duration=0s", "--compact-interval=-1s"):
        result = ctl(member, *SMALL, flag)
        check(result.status == 128 and flag.split("=")[0] + " must" in result.errors, f"{flag}: {result}")
