"""What a start refuses, makes and says, and what a stop leaves: second server on a directory, swapped directories, a log without
its end, a store without its log, a clean stop and start."""

import os
import shutil

import pytest

from harness.clients.gateway import post, put
from harness.member import Member
from harness.tally import expect

pytestmark = pytest.mark.quick


def found(member, key):
    return [kv["value"] for kv in post(member, "kv/range", {"key": key}).get("kvs", [])]


def refused(what, member, *words):
    """A start on member's directory ends with status 1 and says all of the words."""
    try:
        member.start(wait=20)
        expect(what, False, "it started")
        member.kill()
    except RuntimeError as error:
        member.process.may_exit(1)
        text = str(error)
        expect(what, "ended with 1" in text and all(w in text for w in words), text)


def tree(folder):
    return sorted((d, f, os.path.getsize(os.path.join(d, f))) for d, _, fs in os.walk(folder) for f in fs)


@pytest.fixture
def a(member):
    put(member, "a", "1")
    member.stop()
    return member


@pytest.fixture
def b():
    member = Member().start()
    for _ in range(30):
        put(member, "b", "2")
    member.stop()
    return member


def test_a_second_server_and_a_clean_stop(a):
    second = Member()
    second.data = a.start().data
    refused("second server on a directory", second, a.data)
    expect("the first server goes on", found(a, "YQ==") == ["MQ=="])
    status = a.stop()
    expect("a clean stop ends by the signal", status == -15, f"status {status}")
    a.start()
    expect("data is there after a clean stop", found(a, "YQ==") == ["MQ=="])


def test_parent_directories_are_created_as_in_etcd(b):
    deep = Member(f"--wal-dir={b.folder}/w/x/wal", "--log-level=WARNING")
    deep.data = os.path.join(deep.folder, "d/x/data")
    deep.start()
    put(deep, "b", "2")
    deep.stop()
    expect("the log is where it was told", len(tree(f"{b.folder}/w/x/wal")) > 0)
    expect("its log has warnings only", '"level":"info"' not in deep.output(), deep.output())


def test_the_data_of_another_cluster(a, b):
    # the data of a cluster of one, under the flags of a member of a larger cluster
    stranger = Member(name="other")
    stranger.data = a.data
    stranger.initial += f",m2={b.peer_url}"
    refused("the data of another cluster", stranger, "belongs to another cluster", "--force-new-cluster")


def test_the_store_of_another_member(a, b):
    shutil.copy(os.path.join(b.data, "member/snap/db"), os.path.join(a.data, "member/snap/db"))
    before = tree(a.data)
    refused("swapped directories", a, "another member")
    expect("nothing was overwritten", [x for x in tree(a.data) if "-lock" not in x[1]] ==
           [x for x in before if "-lock" not in x[1]], "files changed")


def test_a_log_that_ends_below_the_store(b):
    wal = os.path.join(b.data, "member/wal")
    segment = os.path.join(wal, sorted(f for f in os.listdir(wal) if f.endswith(".wal"))[0])
    with open(segment, "r+b") as f:
        head = f.read(4096)
        end = 0
        for _ in range(6):  # the first six records
            word = int.from_bytes(head[end:end + 8], "little")
            length, pad = word & ((1 << 56) - 1), (word >> 56) & 7
            end += 8 + length + pad
        f.seek(end)
        f.write(bytes(64000000 - end))
    refused("a log that ends below the store", b, "ends before")
    # the same with a torn end: nothing of it is repaired in a directory that is refused
    with open(segment, "r+b") as f:
        f.seek(end)
        f.write(b"\x40\0\0\0\0\0\0\0torn")
    before = tree(wal)
    refused("a torn log that ends below the store", b, "ends before")
    with open(segment, "rb") as f:
        f.seek(end)
        expect("a refused log is not repaired", f.read(12) == b"\x40\0\0\0\0\0\0\0torn" and tree(wal) == before, tree(wal))


def test_a_lost_store(b):
    # a log from the first entry on is enough to make the store again; without its beginning it is not
    os.remove(os.path.join(b.data, "member/snap/db"))
    b.start()
    expect("a lost store is made again from a whole log", found(b, "Yg==") == ["Mg=="])


def test_a_directory_inside_the_data(b):
    # an empty member would begin there
    whole = b.data
    for inside in "member", "member/snap":
        b.data = os.path.join(whole, inside)
        refused(f"{inside} as the data directory", b, f"`--data-dir={os.path.realpath(whole)}`")


def test_a_store_without_its_log(b):
    shutil.copytree(b.data, b.data + ".good")
    shutil.rmtree(os.path.join(b.data, "member/wal"))
    refused("a store without its log", b, "no write-ahead log")
    shutil.rmtree(b.data)
    os.rename(b.data + ".good", b.data)
    b.start()
    expect("the good copy starts", found(b, "Yg==") == ["Mg=="])
