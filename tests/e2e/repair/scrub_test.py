"""Scrubs on request and on schedule, what follows a finding, and how the status and the metrics report it."""

import glob
import http.client
import json
import os

import pytest

from harness import programs
from harness.clients.metrics_page import Page
from harness.member import Member
from harness.programs import kedgectl
from harness.subjects.repair import segment, store
from harness.tally import check, check_equal, wait_for
from harness.writer import Writer

MARKER = b"a value that nobody reads again"
CORRUPT = 6


def ctl(member, *arguments):
    return kedgectl("--command-timeout=60s", *arguments, endpoints=member.endpoint)


def plant(member):
    """Writes the marker. It is long enough to get a page of its own, which later commits do not copy."""
    check_equal("put", ctl(member, "put", "marker", MARKER.decode() + "." * 5000).status, 0)
    check_equal("put", ctl(member, "put", "later", "v").status, 0)
    # A scrub sees only finished commits, and a hash waits for one.
    check_equal("hash", ctl(member, "endpoint", "hashkv").status, 0)


def corrupt(path):
    def find():
        with open(path, "rb") as file:
            return file.read(8 << 20).find(MARKER)

    wait_for(f"the marker in {path}", lambda: find() >= 0)
    with open(path, "r+b") as file:
        file.seek(find())
        file.write(b"A")


def metric(member, name, **labels):
    try:
        return Page(member).value(name, **labels)
    except (OSError, http.client.HTTPException):  # the member is restarting
        return None


@pytest.mark.quick
@pytest.mark.flags("--scrub-interval=1s")
def test_a_schedule_scrubs_without_false_alarms_and_survives_a_restart(member):
    plant(member)
    wait_for("a scheduled scrub", lambda: metric(member, "kedge_scrubs_total", result="clean"))

    def churn(_):
        for _ in range(3):
            ctl(member, "put", "churn", "v" * 50000)
        revision = json.loads(ctl(member, "put", "churn", "v", "-w", "json").out)["header"]["revision"]
        ctl(member, "compact", "--physical", str(revision))
        ctl(member, "defrag")

    with Writer(churn, pause=0):
        results = [ctl(member, "scrub", "-w", "json") for _ in range(3)]
    for result in results:
        check_equal("a scrub during writes", (result.status, json.loads(result.out)["result"]), (0, "clean"))
    check("gone when it read" not in member.output(10000), "a scrub saw corruption at its first attempt")
    last = metric(member, "kedge_scrub_last_success_timestamp_seconds")
    member.stop()
    member.flags = ["--scrub-interval=0"]
    member.start()
    check(metric(member, "kedge_scrub_last_success_timestamp_seconds") >= last - 1 > 0, "the last scrub is forgotten")


@pytest.mark.quick
@pytest.mark.flags("--self-heal=off")
def test_without_self_heal_corruption_is_only_reported(member):
    plant(member)
    for path in (segment(member), store(member)):
        corrupt(path)
        result = ctl(member, "scrub")
        check_equal("exit status", result.status, CORRUPT)
        check(os.path.basename(path) in result.out and "--self-heal=off" in result.out, result.out)
        status = ctl(member, "status")
        check_equal("status", (status.status, status.out.splitlines()[0]),
                    (1, "Corruption was found on m1 and is not repaired."))
        check(f"corrupt and not repaired: {os.path.dirname(path)}" in status.out, status.out)
    check_equal("metric", metric(member, "kedge_scrub_corruption_unrepaired"), 1)
    check_equal("last success", metric(member, "kedge_scrub_last_success_timestamp_seconds"), 0)
    check("a scrub found corruption" in member.output(100), "nothing was logged")
    check(not os.path.exists(os.path.join(member.data, "damaged")), "a repair was recorded")
    check_equal("put", ctl(member, "put", "k", "v").status, 0)


def test_corruption_is_repaired_and_reported(cluster):
    plant(cluster.members[0])
    cluster.same_hash()
    for member, kind, path in zip(cluster.followers(), ("wal", "database"), (segment, store)):
        corrupt(path(member))
        check_equal("exit status", ctl(member, "scrub").status, CORRUPT)
        wait_for("a repair, although scrubs keep coming", lambda m=member: ctl(m, "scrub").status == 0)
        wait_for(f"the {kind} repair",
                 lambda m=member, k=kind: metric(m, "kedge_repairs_total", kind=k, outcome="finished") == 1
                 and metric(m, "kedge_scrub_corruption_unrepaired") == 0)
        check(metric(member, "kedge_repair_damaged_bytes") > 0, "no damaged files are counted")
        check(metric(member, "kedge_repair_last_timestamp_seconds") > 0, "the repair has no time")
        directory, = glob.glob(os.path.join(member.data, "damaged/*/"))
        text = member.get("/status")
        check(f"{member.name}: {kind} repair finished" in text and directory.rstrip("/") in text, text)
    cluster.same_hash()
    result = ctl(cluster.members[0], "scrub", "--cluster")
    check_equal("a scrub after the repairs", (result.status, result.out.count("no corruption")), (0, 3))


@pytest.mark.etcd
def test_etcd_gets_a_clear_message():
    result = ctl(Member(program=programs.ETCD).start(), "scrub")
    check_equal("exit status", result.status, 1)
    check("cannot scrub: it is etcd" in result.errors, result.errors)
