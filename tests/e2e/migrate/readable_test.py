"""--etcd-readable: whenever the member ends, a copy of its data directory is all that an etcd needs, as RKE2 starts it."""

import glob
import os
import random
import shutil
import threading
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import programs
from harness.cluster import Stubs
from harness.member import Member
from harness.programs import kedgeutl, said
from harness.tally import check, check_equal, wait_for

ON, OFTEN = "--etcd-readable=always", ["--snapshot-count=20", "--snapshot-catchup-entries=5", "--max-wals=1"]


@pytest.fixture
def member():
    return Member(ON, *OFTEN)


def snap(member, name):
    return os.path.join(member.data, "member/snap", name)


def is_etcds(member):
    with open(snap(member, "db"), "rb") as file:
        return file.read(20)[16:] == b"\xed\xda\x0c\xed"


def images(member):
    return member.output(100000).count("updated the etcd-readable database")


def start(member):
    before = images(member)
    member.start()
    wait_for("the first image", lambda: images(member) > before)


def put(member, prefix, count, size=100):
    with Stubs(member) as s:
        for i in range(count):
            s.kv.Put(pb.PutRequest(key=f"{prefix}{i:06}".encode(), value=os.urandom(size)), timeout=30)


def rows(member, prefix=b""):
    with Stubs(member) as s:
        found = s.kv.Range(pb.RangeRequest(key=prefix + b"\0", range_end=prefix + b"\xff"), timeout=30).kvs
        return [(kv.key, hash(kv.value), kv.mod_revision) for kv in found]


def outlive_first_segment(member):
    first = glob.glob(os.path.join(member.data, "member/wal/*.wal"))[0]
    for _ in range(7):
        put(member, "large", 10, 1000000)
        said(member, "compact", str(rows(member)[-1][2]))
    wait_for("the end of the first segment", lambda: put(member, "a", 25, 20000) or not os.path.exists(first))


def rows_of_a_copy(member, *flags, prefix=b""):
    with Member("--heartbeat-interval=10", "--election-timeout=100", *flags, program=programs.ETCD, name=member.name) as reader:
        shutil.copytree(member.data, reader.data)
        return rows(reader.start(), prefix)


@pytest.mark.etcd
def test_a_store_becomes_readable_and_kedges_again():
    member = Member(*OFTEN)
    put(member.start(), "a", 60)
    member.kill()
    member.flags.append(ON)
    start(member)
    put(member, "b", 5)
    wanted = rows(member)
    member.stop()
    check(is_etcds(member), "db is no file of etcd's")
    check('"totalKey":65,' in kedgeutl("snapshot", "status", snap(member, "db"), "-w", "json").out, "a stop left db behind")
    check_equal("a copy", rows_of_a_copy(member, "--force-new-cluster"), wanted)
    for tool in (("check", member.data), ("defrag", "--data-dir", member.data)):
        check_equal(tool[0], kedgeutl(*tool).status, 0)
    start(member)
    check("converting" not in member.output(1000), "its own store was not used")
    put(member, "c", 5)
    wanted = rows(member)
    member.kill()
    member.flags.remove(ON)
    check_equal("without the flag", rows(member.start()), wanted)
    check(not is_etcds(member) and not os.path.exists(snap(member, "tmp.store")), "something of it is left")


@pytest.mark.etcd
def test_kills_under_load_lose_nothing(member):
    def write(prefix):
        try:
            put(member, prefix, 100000, 2000)
        except grpc.RpcError:
            pass

    start(member)
    for i in range(int(os.environ.get("READABLE_KILLS", 2))):
        writer = threading.Thread(target=write, args=(f"k{i % 2}",))
        writer.start()
        time.sleep(random.uniform(0.9, 1.4))  # an image is looked after each second
        member.kill()
        writer.join()
        copied = rows_of_a_copy(member)
        start(member)
        check(copied == rows(member), f"the copy of round {i} differs")


@pytest.mark.etcd
def test_no_checkpoint_passes_the_image(member):
    start(member)
    os.mkdir(snap(member, "tmp.image"))
    put(member, "a", 100, 1000)
    wait_for("a warning", lambda: "failed to update the etcd-readable database" in member.output())
    put(member, "b", 50)
    wanted = rows(member)
    member.kill()
    os.rmdir(snap(member, "tmp.image"))
    check(all(int(name[-21:-5], 16) < 20 for name in glob.glob(snap(member, "*.snap"))), "a checkpoint behind the image")
    check_equal("a copy", rows_of_a_copy(member), wanted)


@pytest.mark.etcd
def test_another_program_may_have_the_directory_in_between(member):
    start(member)
    put(member, "a", 30)
    member.kill()
    member.program, member.flags = programs.ETCD, OFTEN
    put(member.start(), "b", 60)
    wanted = rows(member)
    member.stop()
    check(not os.path.exists(snap(member, "tmp.store")), "it has left a store that is too old")
    member.program, member.flags = programs.KEDGE, [ON, *OFTEN]
    start(member)
    check_equal("back", rows(member), wanted)


@pytest.mark.quick
def test_a_damaged_store_is_made_again(member):
    start(member)
    put(member, "a", 30)
    wanted = rows(member)
    member.kill()
    os.truncate(snap(member, "tmp.store"), 5000)
    member.flags.append("--self-heal=off")
    member.begin()
    check_equal("exit status", member.process.wait(60), 1)
    check(f"mv {snap(member, 'tmp.store')} {snap(member, 'db.damaged')}" in member.output(), "no advice")
    os.rename(snap(member, "tmp.store"), snap(member, "db.damaged"))
    check_equal("after it", rows(member.start()), wanted)


@pytest.mark.slow("it takes too much CPU time for CI")
def test_a_repair_does_not_disable_authentication(member):
    member.flags += ["--migrate-disable-auth"]
    start(member)
    outlive_first_segment(member)  # or the repair replays the WAL instead of converting the spare copy
    said(member, "user", "add", "root:secret")
    said(member, "auth", "enable")
    member.stop()
    os.truncate(snap(member, "tmp.store"), 5000)
    member.start()
    check("converted the etcd database" in member.output(1000), "the spare copy was not used")
    check("user name is empty" in programs.kedgectl("get", "a", endpoints=member.endpoint).errors, "authentication is off")


@pytest.mark.quick
def test_a_damaged_image_does_not_cost_the_store(member):
    start(member)
    put(member, "a", 30)
    wanted = rows(member)
    member.stop()
    with open(snap(member, "db"), "r+b") as file:
        file.write(bytes(8192))
    start(member)
    check_equal("after it", rows(member), wanted)
    check(is_etcds(member), "the image was not made again")


@pytest.mark.slow("it takes too much CPU time for CI")
@pytest.mark.flags(ON, *OFTEN)
@pytest.mark.etcd
def test_a_follower_that_got_an_image(cluster):
    """The leader's log is cut, so checkpoints do follow the images."""
    late, leader = cluster.followers()[0], cluster.leader()
    late.stop()
    outlive_first_segment(leader)
    os.mkdir(snap(late, "tmp.image"))
    wanted = rows(late.start(), b"large")
    late.stop()
    os.rmdir(snap(late, "tmp.image"))
    check(glob.glob(snap(late, "*.snap.db")), "it has not kept the image")
    check_equal("a copy", rows_of_a_copy(late, "--force-new-cluster", prefix=b"large"), wanted)
    start(late)
    check(not glob.glob(snap(late, "*.snap.db")), "the image stays for ever")
    cluster.same_hash()
