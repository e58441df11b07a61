"""Every start after every restore: each tool, with a leftover --force-new-cluster, names for addresses, and etcd-readable."""

import itertools
import re
import shutil
from pathlib import Path

import pytest

from harness import programs
from harness.cluster import Cluster, put
from harness.log import Log
from harness.member import Member
from harness.programs import ETCDUTL, KEDGEUTL, ctl, run, said
from harness.subjects.restore import FAST, MAJORITY, check_result, last_advice
from harness.tally import check, check_equal, wait_for

FORCE, REPEAT, READABLE = "--force-new-cluster", "--repeat-force-new-cluster", "--etcd-readable=always"
NAME = "127.1"  # not an address in a URL, but every resolver returns 127.0.0.1 for it

TOOLS = "kedgeutl", "etcdutl", "majority", "restore", "recover"
# Where the flag is: in the settings that kedgeutl reads, only on the command line, or there with --repeat-force-new-cluster.
FORCES = "none", "settings", "unseen", "repeated"
URLS = "addresses", "listed_names", "advertised_names"
FORMATS = "own", "readable"
SAMPLE = {("kedgeutl", "unseen", "addresses", "readable"), ("majority", "settings", "listed_names", "readable")}

slow = pytest.mark.slow("each case starts a cluster twice, so CI runs a sample")


def cases():
    for case in itertools.product(TOOLS, FORCES, URLS, FORMATS):
        if case[1] != "settings" or not case[0].endswith("utl"):  # `snapshot restore` reads no settings
            needs_etcd = case[0] == "etcdutl" or case[3] == "readable"
            yield pytest.param(*case, marks=[*([] if case in SAMPLE else [slow]), *([pytest.mark.etcd] if needs_etcd else [])])


def named(text):
    return text.replace("127.0.0.1", NAME)


def keys(member):
    return said(member, "get", "", "--prefix", "--keys-only", "--command-timeout=30s").split()


def voters(member):
    return ctl(member, "member", "list").out.count(", false\n")


def listen(member):
    """Starts a member that may not get ready."""
    log = Log(member)
    member.begin()
    log.wait_for("serving peer traffic", 60)


def listed_url(member):
    return dict(entry.split("=") for entry in member.initial.split(","))[member.name]


def make_cluster(urls, *flags):
    cluster = Cluster(3, *FAST, *flags)
    for member in cluster.members:
        if urls == "listed_names":
            member.initial = named(member.initial)
        elif urls == "advertised_names":
            member.flags.append(f"--initial-advertise-peer-urls={named(member.peer_url)}")
    return cluster


def stop_with_snapshot(cluster):
    """The snapshot has the key a, and the members also have b."""
    first = cluster.members[0]
    put(first, b"a")
    snapshot = f"{first.folder}/snapshot.db"
    said(first, "snapshot", "save", snapshot)
    put(first, b"b")
    for member in cluster.members:
        member.stop()
    return snapshot


def settings(member, *more):
    flag = member.config_flag()
    path = Path(flag.split("=")[1])
    text = path.read_text()
    if any(flag.startswith("--initial-advertise-peer-urls") for flag in member.flags):
        text = text.replace(f"advertise-peer-urls: {member.peer_url}", f"advertise-peer-urls: {named(member.peer_url)}")
    path.write_text(text + "".join(f"{line}\n" for line in more))
    return flag


def restore_snapshot(program, member, snapshot, *flags):
    shutil.rmtree(member.data)
    check_result(run(program, "snapshot", "restore", snapshot, f"--data-dir={member.data}", f"--name={member.name}",
                     f"--initial-cluster={member.initial}", f"--initial-advertise-peer-urls={listed_url(member)}", *flags), 0)


def keys_for_etcd(member, *flags, program=programs.ETCD):
    """As RKE2 reads a stopped member."""
    with Member("--heartbeat-interval=10", "--election-timeout=100", FORCE, *flags, program=program, name=member.name) as reader:
        shutil.copytree(member.data, reader.data, ignore=shutil.ignore_patterns("damaged"))
        return keys(reader.start())


def check_all_serve(cluster, wanted):
    for member in cluster.members:
        wait_for(f"three voters at {member.name}", lambda member=member: voters(member) == 3, 90, 0.2)
        check_equal(f"the keys of {member.name}", keys(member), wanted)
        check("other peer URLs" not in member.output(2000), f"{member.name} takes a name and its address for different URLs")


def start_after_snapshot_restore(cluster, force):
    first = cluster.members[0]
    if force == "none":
        check_all_serve(cluster.start(), ["a"])
        return
    for _ in range(2):
        check_equal("the keys of the forced member", keys(first.start()), ["a"])
        check_equal("its voters", voters(first), 1)
        first.kill()


def start_after_takeover(cluster, tool, force, wanted):
    first, *others = cluster.members
    listen(first)
    first.kill()
    listen(first)  # the flag must not take effect at a restart either
    check_equal("warnings about the flag", first.output(2000).count("a restore that has not served yet"), 0 if force == "none" else 2)
    if tool == "majority":
        check(ctl(first, "put", "alone", "x", "--command-timeout=1s").status != 0, "the restored member serves alone")
    else:
        check_equal("the keys of the only voter", keys(first), wanted)
        check_equal("the members", said(first, "member", "list").count("\n"), 3)
    for member in others if force == "repeated" else []:
        member.begin()
        check("remove --force-new-cluster" in last_advice(member, "not forcing a new cluster"), member.output(1))
        member.flags.remove(FORCE)
    cluster.start(*others)
    check_all_serve(cluster, wanted)


@pytest.mark.parametrize("tool, force, urls, form", list(cases()))
def test_the_members_start_after_a_restore(tool, force, urls, form):
    cluster = make_cluster(urls, *([FORCE] if force != "none" else []), *([READABLE] if form == "readable" else [])).start()
    first, snapshot = cluster.members[0], stop_with_snapshot(cluster)
    wanted, for_etcd = ["a", "b"] if tool == "recover" else ["a"], []
    if tool.endswith("utl"):
        flags = ["--etcd-readable"] if (tool, form) == ("kedgeutl", "readable") else []
        for member in cluster.members:
            restore_snapshot(ETCDUTL if tool == "etcdutl" else KEDGEUTL, member, snapshot, *flags)
    else:
        command = {"majority": ["restore", MAJORITY, snapshot], "restore": ["restore", snapshot], "recover": ["recover"]}[tool]
        result = check_result(run(KEDGEUTL, *command, settings(first, *(["force-new-cluster: true"] if force == "settings" else []))), 0)
        check_equal(f"the warning about the flag in {result}", "sets force-new-cluster" in result.out, force == "settings")
        for_etcd = re.findall(r"--max-learners=\d", result.out)
    if form == "readable":
        check_equal("the keys that etcd reads", keys_for_etcd(first, *for_etcd), wanted)
    for member in cluster.members if force == "repeated" else []:
        member.flags.append(REPEAT)
    if tool.endswith("utl"):
        start_after_snapshot_restore(cluster, force)
    else:
        start_after_takeover(cluster, tool, force, wanted)


@slow
def test_a_waiting_restore_outlasts_the_flag_and_an_empty_host_joins_with_it():
    cluster = make_cluster("addresses").start()
    (first, second, third), snapshot = cluster.members, stop_with_snapshot(cluster)
    check_result(run(KEDGEUTL, "restore", MAJORITY, snapshot, settings(first)), 0)
    check_result(run(programs.KEDGE, settings(first), FORCE, "--check-config"), 0, "would be ignored")
    shutil.rmtree(second.data)
    for member in (first, second):
        member.flags += [FORCE, "--heartbeat-interval=10", "--election-timeout=100"]
    listen(first)
    check(ctl(first, "put", "alone", "x", "--command-timeout=2s").status != 0, "the restored member serves alone")
    check(first.running(), f"the member has not waited for more than ten election timeouts: {first.output(1)}")
    check_all_serve(cluster.start(second, third), ["a"])


@slow
@pytest.mark.etcd
def test_a_restore_for_etcd_on_an_empty_host_also_starts_without_the_setting():
    cluster = make_cluster("listed_names").start()
    first, snapshot = cluster.members[0], stop_with_snapshot(cluster)
    shutil.rmtree(first.data)
    check_result(run(KEDGEUTL, "restore", MAJORITY, snapshot, settings(first, "etcd-readable: always")), 0)
    check_equal("the keys that etcd reads", keys_for_etcd(first), ["a"])
    listen(first)
    check_all_serve(cluster.start(*cluster.members[1:]), ["a"])


@slow
@pytest.mark.etcd
@pytest.mark.parametrize("command", ["recover", "restore"])
def test_rke2_can_open_the_directory_before_and_after_the_first_start(command):
    cluster = make_cluster("addresses", READABLE).start()
    first, snapshot = cluster.members[0], stop_with_snapshot(cluster)
    config = shutil.move(settings(first).split("=")[1], f"{first.data}/config")
    arguments, wanted = ([], ["a", "b"]) if command == "recover" else ([snapshot], ["a"])
    check_result(run(KEDGEUTL, command, *arguments, f"--config-file={config}"), 0, "RKE2")
    check_equal("the keys that etcd reads", keys_for_etcd(first), wanted)
    first.launch(f"--config-file={config}")
    put(first.wait_ready(), b"c")
    first.stop()
    check_equal("the keys that etcd reads later", keys_for_etcd(first), [*wanted, "c"])


@slow
@pytest.mark.etcd
def test_the_etcd_that_a_member_came_from_can_open_its_recovery():
    older = f"{programs.OFFICIAL}/etcd36"
    if not programs.is_there(older):
        return
    member = Member(*FAST, program=older).start()
    put(member, b"a")
    member.stop()
    member.program, member.flags = programs.KEDGE, [*FAST, READABLE]
    put(member.start(), b"b")
    member.stop()
    check_result(run(KEDGEUTL, "recover", settings(member)), 0)
    check_equal("the keys that etcd reads", keys_for_etcd(member, program=older), ["a", "b"])
    put(member.start(), b"c")
    member.stop()
    check_equal("the keys that etcd reads later", keys_for_etcd(member, program=older), ["a", "b", "c"])


@slow
@pytest.mark.parametrize("urls", [*URLS[1:], "outdated_flags"])
def test_a_member_is_replaced_under_another_form_of_its_url(urls):
    cluster = make_cluster(urls, "--self-heal=replace").start()
    first, second, third = cluster.members
    put(first, b"a")
    for member in cluster.members if urls == "outdated_flags" else []:
        member.initial = named(member.initial)  # the member list has the addresses, as advertised
    second.stop()
    shutil.rmtree(second.data)
    check_all_serve(cluster.start(second), ["a"])
    third.stop()
    wait_for("the replacement", lambda: ctl(first, "member", "replace", third.name, "--no-wait").status == 0, pause=0.5)
    third.begin()
    check_result(ctl(first, "member", "replace", third.name, "--timeout=90s"), 0)
    check_all_serve(cluster, ["a"])
