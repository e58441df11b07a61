"""A destination has the backups of two clusters, and only one of them covers the requested time."""

import os
import time

import pytest

from harness import programs
from harness.clients.metrics_page import metric
from harness.cluster import Cluster
from harness.member import Member
from harness.programs import ctl, said
from harness.tally import equal, expect, wait
from harness.writer import Writer

pytestmark = pytest.mark.slow


def archived_time(member):
    second = int(time.time()) + 2
    with Writer(lambda n: said(member, "put", "clock", str(n))):  # an idle member archives nothing for minutes
        wait("the archive has that time", lambda: metric(member, "kedge_backup_log_timestamp_seconds") > second + 1)
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(second))


def start(place, value):
    cluster = Cluster(1, f"--backup-dir={place}", "--backup-log=1s")
    cluster.start()
    member = cluster.members[0]
    wait("the first backup", lambda: metric(member, "kedge_backup_successes_total") == 1)
    said(member, "put", "k", value)
    return member


def test_readers_need_no_lineage_but_a_restore_does(folder):
    own, place = os.path.join(folder, "own"), os.path.join(folder, "shared")
    os.mkdir(own)
    lagging = start(own, "lagging")
    os.mkdir(place)
    for name in os.listdir(own):
        if name.endswith((".db", ".json")):
            os.link(os.path.join(own, name), os.path.join(place, name))
    member = start(place, "covered")
    moment = archived_time(member)
    for server in (member, lagging):
        said(server, "del", "k")

    undelete = ("undelete", "k", f"--from={place}", f"--at={moment}")
    for result in (programs.kedgeutl("diff", f"{place}@{moment}", f"http://{member.endpoint}"), ctl(member, *undelete)):
        expect("the choice is named", result.status == 0 and "the only one that covers" in result.errors, result)
    equal("the key", said(member, "get", "k").split(), ["k", "covered"])
    opened = Member(program=programs.KEDGEUTL)
    opened.launch("open", place, f"--at={moment}", f"--listen={opened.endpoint}")
    wait("the backup is open", lambda: "until Ctrl-C" in opened.output())
    opened.process.may_exit(0)
    opened.stop()

    result = ctl(lagging, *undelete)
    expect("another cluster's value is refused", result.status == 1 and "do not cover that time" in result.errors, result)
    result = programs.kedgeutl("snapshot", "restore", place, f"--at={moment}", f"--data-dir={folder}/restored")
    expect("a restore asks", result.status == 1 and "Choose one" in result.errors, result)
