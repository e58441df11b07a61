"""Every way to restore gives a cluster that works: each tool against what must hold afterward.

CI runs the first case of each tool. `tests/interop/build.sh older` builds etcdutl 3.5 and 3.6."""

import contextlib
import json
import re
import shlex
import shutil
import time
from pathlib import Path

import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import programs
from harness.clients import findings
from harness.cluster import Cluster, Stubs
from harness.log import Log
from harness.member import Member
from harness.ports import free_port
from harness.programs import ETCDUTL, KEDGECTL, KEDGEUTL, OFFICIAL, ctl, said
from harness.tally import check, check_equal, wait_for

FAST = "--heartbeat-interval=30", "--election-timeout=300"


def succeed(program, *arguments):
    result = programs.run(program, *arguments)
    check_equal(f"{arguments}: {result}", result.status, 0)
    return result


def header(member):
    return json.loads(said(member, "get", "k", "--consistency=s", "-w", "json"))["header"]


@pytest.fixture(scope="module")
def original():
    """A stopped cluster that has had several terms. Its snapshot and its files have NOSPACE alarms, and a CORRUPT alarm for m3."""
    cluster = Cluster(3, *FAST)
    first = cluster.members[0]
    cluster.snapshot = f"{first.folder}/snapshot.db"
    cluster.start().raise_term()
    wait_writable(first, "k")
    said(first, "put", "marker", "intact value")
    ids = [header(member)["member_id"] for member in cluster.members]
    with Stubs(first) as stubs:
        for alarm, member_id in [(pb.NOSPACE, ids[0]), (pb.NOSPACE, ids[1]), (pb.CORRUPT, ids[2])]:
            stubs.maintenance.Alarm(pb.AlarmRequest(action=pb.AlarmRequest.ACTIVATE, alarm=alarm, memberID=member_id), timeout=60)
    said(first, "snapshot", "save", cluster.snapshot)
    check("CORRUPT" in said(cluster.members[2], "alarm", "list"), "m3 lacks its alarm")
    cluster.seen = header(first)
    cluster.kill()
    return cluster


@pytest.fixture
def lost(original):
    """Empty hosts at the addresses of the original cluster."""
    cluster = Cluster(members=[Member(*FAST, name=old.name, ports=(old.port, old.peer_port)) for old in original.members])
    cluster.first, cluster.snapshot, cluster.seen = cluster.members[0], original.snapshot, original.seen
    for member, old in zip(cluster.members, original.members, strict=True):
        member.old_data = old.data
    return cluster


def wait_writable(member, key="new"):
    wait_for(f"a write on {member.name}", lambda: ctl(member, "put", key, "v").status == 0, pause=0.1)


def keep_files(member):
    succeed("cp", "-a", "--sparse=always", member.old_data, member.data)


# --- the tools: each prepares some of the members, and returns those that form the new cluster ---


def restore(lost, members):
    keep_files(members[0])
    succeed(KEDGEUTL, "restore", lost.snapshot, members[0].config_flag())
    return members


def recover(_lost, members):
    keep_files(members[0])
    succeed(KEDGEUTL, "recover", members[0].config_flag())
    return members


def force(_lost, members):
    keep_files(members[0])
    members[0].flags.append("--force-new-cluster")
    return members[:1]


def snapshot_restore(program, version=""):
    def tool(lost, members, *flags):
        if not programs.is_there(program) or version not in succeed(program, "version").out:
            pytest.skip(f"{program} {version} is not installed")
        initial = ",".join(f"{member.name}={member.peer_url}" for member in members)
        for member in members:
            succeed(program, "snapshot", "restore", lost.snapshot, f"--data-dir={member.data}", f"--name={member.name}",
                    f"--initial-cluster={initial}", f"--initial-advertise-peer-urls={member.peer_url}", *flags)
        return members

    return tool


# --- the cases ---


def start_and_check(members):
    for member in members:
        member.begin()
    member = members[0].wait_ready()
    wait_writable(member)
    check_equal("the alarms", said(member, "alarm", "list"), "")
    for member in members:
        wait_for(f"the data on {member.name}", lambda m=member: ctl(m, "get", "k", "--consistency=s").out == "k\nv\n", pause=0.1)


def same_hosts(lost, tool, *flags):
    members = tool(lost, lost.members, *flags)
    start_and_check(members)
    listed = json.loads(said(lost.first, "member", "list", "-w", "json"))["members"]
    check_equal("the peer URLs", sorted(member["peerURLs"] for member in listed), sorted([member.peer_url] for member in members))
    check("peer-url-mismatch" not in findings.kinds(lost.first), "the right peer URLs are a finding")
    if tool in (restore, recover):
        now = header(lost.first)
        for field in ("revision", "raft_term"):
            check(now[field] >= lost.seen[field], f"{field} fell from {lost.seen[field]} to {now[field]}")


def new_member_ids(lost, tool):
    same_hosts(lost, tool, "--initial-cluster-token=second")


def wrong_peer_url(lost, tool):
    (member,) = tool(lost, [lost.first])
    moved = f"http://127.0.0.1:{free_port()}"
    member.initial, member.peer_url = member.initial.replace(member.peer_url, moved), moved
    start_and_check([member])
    findings.wait_for_finding(member, "peer-url-mismatch")
    (command,) = re.findall("`kedgectl ([^`]* member update [^`]*)`", json.dumps(findings.overview(member)["findings"]))
    succeed(KEDGECTL, *shlex.split(command))
    check(moved in said(member, "member", "list"), "the advice did not correct the peer URL")
    wait_for("the end of the finding", lambda: "peer-url-mismatch" not in findings.kinds(member), pause=0.1)


def accused_survivor(lost, tool):
    (member,) = tool(lost, lost.members[2:])
    member.begin()
    wait_for("only the CORRUPT alarm", lambda: re.findall(r"alarm:(\w+)", ctl(member, "alarm", "list").out) == ["CORRUPT"], pause=0.1)
    check("corrupt cluster" in ctl(member, "put", "new", "v").errors, "the member accepts writes")
    said(member, "alarm", "disarm")
    wait_writable(member)


TABLE = {
    "kedgeutl restore": (restore, [same_hosts, wrong_peer_url]),
    "kedgeutl recover": (recover, [accused_survivor, same_hosts, wrong_peer_url]),
    "--force-new-cluster": (force, [wrong_peer_url, same_hosts, accused_survivor]),
    "kedgeutl snapshot restore": (snapshot_restore(KEDGEUTL), [new_member_ids, same_hosts, wrong_peer_url]),
    "etcdctl 3.4": (snapshot_restore("/usr/bin/etcdctl", "version: 3.4"), [new_member_ids, same_hosts, wrong_peer_url]),
    "etcdutl 3.7": (snapshot_restore(ETCDUTL), [same_hosts, new_member_ids, wrong_peer_url]),
}
OLDER = {f"etcdutl 3.{minor}": (snapshot_restore(f"{OFFICIAL}/etcdutl3{minor}"), TABLE["etcdutl 3.7"][1]) for minor in (5, 6)}
OWN_SUITE = pytest.mark.own_suite("the whole table is slow, and needs etcdutl 3.5 and 3.6")


@pytest.mark.parametrize("tool, case", [
    pytest.param(tool, case, id=f"{name}: {case.__name__}",
                 marks=[pytest.mark.etcd] * name.startswith("etcdutl") + [OWN_SUITE] * (name in OLDER or case is not cases[0]))
    for name, (tool, cases) in (TABLE | OLDER).items() for case in cases])
def test_tool(lost, tool, case):
    case(lost, tool)


# --- mistakes ---


def test_a_corrupt_alarm_stays_until_every_voter_is_compared(lost):
    *early, late = snapshot_restore(KEDGEUTL)(lost, lost.members)
    log = Log(lost.first)
    for member in early:
        member.begin()
    wait_for("a comparison", lambda: "a member with a CORRUPT alarm could not be compared" in str(log.lines("")), pause=0.1)
    check("CORRUPT" in said(lost.first, "alarm", "list"), "the alarm is gone")
    start_and_check([late])


@pytest.mark.etcd
def test_a_corrupt_alarm_stays_if_the_restored_members_differ(lost):
    *agreeing, wrong = TABLE["etcdutl 3.7"][0](lost, lost.members)
    db = Path(wrong.data, "member/snap/db")
    db.write_bytes(db.read_bytes().replace(b"intact value", b"broken value"))
    wrong.flags.append("--self-heal=off")
    for member in [wrong, *agreeing]:
        member.begin()
    for member in agreeing:
        wait_for("the comparison", lambda m=member: "hash_difference" in findings.vitals(m), pause=0.1)
    check("CORRUPT" in said(lost.first, "alarm", "list"), "the alarm is gone")


@pytest.mark.root
@pytest.mark.isolated  # it connects to the default peer URL, where a real member may listen
def test_the_advice_unites_members_that_were_restored_without_flags(lost):
    kept, other = members = lost.members[:2]
    for member in members:
        succeed(KEDGEUTL, "snapshot", "restore", lost.snapshot, f"--data-dir={member.data}")
    start_and_check(members)
    wait_writable(other, "dropped")
    check("is a cluster of one at http://localhost:2380" in ctl(kept, "status").out, ctl(kept, "status"))
    status = programs.kedgectl("status", "-w", "json", endpoints=f"{kept.endpoint},{other.endpoint}").out
    commands = list(dict.fromkeys(re.findall(f"`kedgectl (--endpoints=http://{kept.endpoint} [^`]*)`", status)))
    check(len(commands) == 2 and "member update" in commands[0] and other.peer_url in commands[1], status)
    other.kill()
    shutil.rmtree(other.data)
    succeed(KEDGECTL, *shlex.split(commands[0]))
    other.initial, other.state = f"{kept.name}={kept.peer_url},{other.name}={other.peer_url}", "existing"
    with contextlib.closing(programs.Running(kept, *shlex.split(commands[1])[1:])):
        wait_for("the new member", lambda: other.peer_url in said(kept, "member", "list"))
        other.begin()
        wait_for("the kept history", lambda: ctl(other, "get", "new", "--consistency=s").out == "new\nv\n", pause=0.1)


def test_an_automatic_bump_stays_above_an_earlier_restore(lost):
    first, second, third = lost.members
    start_and_check(restore(lost, [first]))
    seen = header(first)["revision"]
    first.kill()
    stopped = int(time.time())
    wait_for("the next second", lambda: time.time() > stopped + 1.1)
    start_and_check(snapshot_restore(KEDGEUTL)(lost, [second], "--bump-revision=auto"))
    check(header(second)["revision"] > seen, f"the revision fell from {seen} to {header(second)['revision']}")
    warning = succeed(KEDGEUTL, "snapshot", "restore", lost.snapshot, f"--data-dir={third.data}", f"--name={third.name}", "--bump-revision=auto",
                      f"--initial-cluster={third.initial}", f"--initial-advertise-peer-urls={third.peer_url}").errors
    check(int(re.search(r"every member with --bump-revision=(\d+)", warning)[1]) > seen, warning)
