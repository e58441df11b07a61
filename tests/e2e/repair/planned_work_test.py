"""A member that gets a new ID through an operator's planned work reports no repair, and one that has lost its data does."""

import shutil

import pytest

from harness.clients.metrics_page import Page
from harness.cluster import Cluster
from harness.member import Member
from harness.programs import ctl, said
from harness.tally import check, check_equal, wait_for

FLAGS = "--strict-reconfig-check=false", "--heartbeat-interval=50", "--election-timeout=500"


@pytest.fixture
def three():
    cluster = Cluster(3, *FLAGS).start()
    said(cluster.members[0], "put", "key", "value")
    cluster.same_hash()
    return cluster


def id_at(asked, member):
    return next(line.split(", ")[0] for line in said(asked, "member", "list").splitlines() if f", {member.peer_url}," in line)


def join(asked, member):
    """Restarts the member whenever it exits, as systemd and the kubelet do."""
    add = "member", "add", member.name, f"--peer-urls={member.peer_url}"
    wait_for("the learner", lambda: ctl(asked, *add, "--learner").status == 0, pause=0.2)

    def has_joined():
        if not member.running():
            member.begin()
        return ctl(member, "get", "key", "--consistency=s", "--command-timeout=1s").status == 0 and \
            f"started, {member.name}, {member.peer_url}," in said(asked, "member", "list")

    wait_for("the member", has_joined, pause=0.2)
    said(asked, *add, "--auto-promote")
    wait_for("its record", lambda: Page(member).value("kedge_repairs_total", kind="replace", outcome="finished") >= 1, pause=0.2)


def reports(member):
    """What the member says about its new ID: in the console and as text."""
    def pages():
        both = [member.get(f"/status?format={kind}") for kind in ("html", "text")]
        return all("ause: " in page for page in both) and both

    return wait_for("the report", pages, pause=0.2)


def check_no_repair(member, kept_data):
    check_equal("the time that MemberRepaired reads", Page(member).value("kedge_repair_last_timestamp_seconds"), 0)
    for page in reports(member):
        check(not [words for words in ("repaired in", "Repair (", "replace repair", "damaged files") if words in page], page)
        check_equal("whether the old data is named", f"old data is in {member.data}/damaged/" in page, kept_data)
    log = member.output(1000)
    check(not [words for words in ("repairing the member", "repaired the member", "damaged-files") if words in log], log)


def test_a_move_to_an_empty_host_is_no_repair_but_a_lost_disk_is(three):
    first, _, old = three.members
    new = Member(*FLAGS, name=old.name)
    new.initial = three.initial().replace(old.peer_url, new.peer_url)
    join(first, new)
    three.change("remove", id_at(first, old))
    old.process.wait(60)
    check_no_repair(new, kept_data=False)

    lost = id_at(first, new)
    new.kill()
    shutil.rmtree(new.data)
    wait_for("the removal", lambda: ctl(first, "member", "remove", lost).status == 0, pause=0.2)
    join(first, new)
    check(Page(new).value("kedge_repair_last_timestamp_seconds") > 0, "MemberRepaired does not fire")
    check("m3 was repaired in the last 24 hours" in reports(new)[1], reports(new)[1])


def test_scaling_down_and_up_with_the_old_volume_is_no_repair(three):
    first, _, last = three.members
    last.state = "existing"
    three.change("remove", id_at(first, last))
    last.process.wait(60)
    last.begin()
    last.process.wait(60)
    join(first, last)
    check_no_repair(last, kept_data=True)


def test_rejoining_a_forced_cluster_is_no_repair(three):
    survivor, other, _ = three.members
    three.kill()
    survivor.flags.append("--force-new-cluster")
    survivor.start()
    other.begin()
    join(survivor, other)
    check_no_repair(other, kept_data=True)
