"""The index that a member leaves for its next start: whatever happened to it or to the store meanwhile, the start has the
store's state."""

import base64
import os
import re
import shutil

import pytest

from harness.clients.gateway import post
from harness.member import Member
from harness.tally import expect

ANEW = "does not match the database; rebuilding the index"
LARGE = ["--backend-check-first-bytes=0"]


@pytest.fixture(params=[pytest.param([], id="small", marks=pytest.mark.quick), pytest.param(LARGE, id="large")])
def member(request):
    one = Member(*request.param).start()
    put(one, 100, "MQ==")
    post(one, "kv/deleterange", {"key": "a001"})
    post(one, "kv/put", {"key": "long" * 100, "value": "MQ=="})
    return one


def left(member):
    return os.path.join(member.data, "member/snap/db.tmp.index")


def put(member, count, value):
    for i in range(count):
        post(member, "kv/put", {"key": "a%03d" % i, "value": value})


def die(member, key):
    """And its death is compacted."""
    post(member, "kv/deleterange", {"key": key})
    revision = post(member, "kv/put", {"key": "last", "value": "MQ=="})["header"]["revision"]
    post(member, "kv/compaction", {"revision": revision, "physical": True})


def state(member):
    """Keys with all that they say of themselves, and the hash of the store."""
    return [post(member, "kv/range", {"key": "AA==", "range_end": "AA=="})["kvs"],
            post(member, "maintenance/hash", {})["hash"]]


def restarted(member, used=True):
    """Starts again, and expects the state before."""
    before = member.before
    said = member.output(1000).count(ANEW)
    member.start()
    expect("the state is the same", state(member) == before, before)
    expect("the index was %s" % ("used" if used else "built anew"), (member.output(1000).count(ANEW) == said) == used,
           member.output())
    expect("one of no use is gone", os.path.exists(left(member)) == used)


def stopped(member):
    member.before = state(member)
    member.stop()
    expect("a stop leaves it", os.path.exists(left(member)))


def test_it_is_used(member):
    stopped(member)
    restarted(member)
    die(member, "a004")
    stopped(member)
    restarted(member)


def test_a_store_that_went_on_without_it(member):
    """The older index is brought up to date; not if keys died and were compacted that it has."""
    for change, used in ((lambda: put(member, 3, "bmV3"), True), (lambda: die(member, "a005"), False)):
        stopped(member)
        kept = os.path.join(member.folder, "kept")
        shutil.copy(left(member), kept)
        member.start()
        change()
        stopped(member)
        os.replace(kept, left(member))
        restarted(member, used)


def test_a_kill_after_changes(member):
    """What came behind the index is in the store and in the log, and deaths are noted."""
    stopped(member)
    restarted(member)
    put(member, 20, "bmV3ZXI=")
    die(member, "a006")
    member.before = state(member)
    member.kill()
    restarted(member)


def test_one_that_is_newer_than_the_store(member):
    """What an older copy of the store lacks comes from the log; the index is not of that store."""
    stopped(member)
    store = os.path.join(member.data, "member/snap/db")
    kept = os.path.join(member.folder, "kept")
    shutil.copy(store, kept)
    member.start()
    put(member, 5, "bGF0ZXI=")
    stopped(member)
    os.replace(kept, store)
    restarted(member, used=False)


def test_a_kill_after_the_store_was_defragmented(member):
    stopped(member)
    restarted(member)
    for _ in range(3):
        put(member, 40, "eHh4" * 300)
    die(member, "a007")
    post(member, "maintenance/defragment", {})
    expect("it was copied", "finished defragmenting" in member.output(200), member.output())
    member.before = state(member)
    member.kill()
    restarted(member)


def test_a_kill_while_one_is_written(member):
    """The one before it is used."""
    stopped(member)
    shutil.copy(left(member), left(member) + ".new")
    os.truncate(left(member) + ".new", 40)
    restarted(member)
    expect("half of one is gone", not os.path.exists(left(member) + ".new"))


def test_an_empty_one_half_of_one_and_zeroes(member):
    for keep, fill in ((0, 0), (0.5, 0), (0.5, 1)):
        stopped(member)
        size = os.path.getsize(left(member))
        os.truncate(left(member), int(size * keep))
        if fill:
            os.truncate(left(member), size)
        restarted(member, used=False)


def test_one_that_nobody_may_read_is_said(member):
    """As root anybody may; a folder of this name can't be read either."""
    stopped(member)
    os.remove(left(member))
    os.mkdir(left(member))
    member.start()
    expect("it serves", state(member) == member.before)
    member.stop()
    os.rmdir(left(member))
    member.start()


@pytest.mark.parametrize("member", [LARGE], ids=["large"], indirect=True)
def test_damage_behind_the_start(member):
    """A large store is served before all of it was checked, and ends the member when damage is found."""
    stopped(member)
    path = os.path.join(member.data, "member/snap/db")
    with open(path, "rb") as f:
        content = bytearray(f.read())
    places = [found.start() for found in re.finditer(re.escape(base64.b64decode("a099")), content)]
    with open(path, "r+b") as f:
        for place in places:
            f.seek(place)
            f.write(b"#")
    member.flags.append("--self-heal=off")
    member.begin()
    status = member.process.wait(20)
    said = member.output()
    expect("it ends", status == 1, f"status {status}")
    expect("with file and offset", f"{path}: offset" in said and "failed to open the database" in said, said[-700:])
    expect("with the next step", "run `mv " in said or "`kedgeutl snapshot restore" in said, said[-700:])
    expect("and leaves the file as it was", os.path.getsize(path) == len(content))
    expect("the next start builds the index anew", not os.path.exists(left(member)))
