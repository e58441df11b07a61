"""What the tests of self-repair share: known keys, corruption of the files that hold them, and the traces of a repair."""

import contextlib
import glob
import json
import os
import re

import grpc
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import programs
from harness.cluster import Stubs
from harness.tally import check, check_equal, wait_for

FAST = ("--heartbeat-interval=20", "--election-timeout=200", "--strict-reconfig-check=false")
SHORT_WAL = ("--snapshot-count=10", "--snapshot-catchup-entries=5")
KEYS = 30


def value(i):
    return b"value-%04d-" % i + b"x" * 200


def attempt(member, call):
    """The response, or None if the member is not available at the moment."""
    try:
        with Stubs(member) as s:
            return call(s)
    except grpc.RpcError:
        return None


def put(member, key, content):
    wait_for("a put", lambda: attempt(member, lambda s: s.kv.Put(pb.PutRequest(key=key, value=content), timeout=10)))


def fill(member):
    for i in range(KEYS):
        put(member, b"key/%04d" % i, value(i))


def wait_for_checkpoint(member):
    """The second file shows that the first has its WAL record."""
    def second_file():
        put(member, b"filler", b"x")
        return len(glob.glob(f"{member.data}/member/snap/*.snap")) >= 2

    wait_for("a checkpoint", second_file)


def read_all(member):
    return attempt(member, lambda s: s.kv.Range(pb.RangeRequest(key=b"key/", range_end=b"key0"), timeout=5))


def check_keys(member):
    response = wait_for("a read", lambda: read_all(member))
    check_equal("the values", [kv.value for kv in response.kvs], [value(i) for i in range(KEYS)])
    return response.header.member_id


def content(path):
    """The preallocated rest of a WAL segment is left out."""
    with open(path, "rb") as file:
        return file.read(4 << 20)


def corrupt(path, text):
    """Changes every copy of the text in the file."""
    offsets = [match.start() for match in re.finditer(re.escape(text), content(path))]
    check(offsets, f"{text} is not in {path}")
    with open(path, "r+b") as file:
        for offset in offsets:
            file.seek(offset)
            file.write(b"#")


def store(member):
    return f"{member.data}/member/snap/db"


def segment(member, folder=None):
    return max(glob.glob(f"{glob.escape(folder or member.data + '/member/wal')}/*.wal"))


def set_aside(folder):
    return [os.path.basename(path) for path in glob.glob(f"{glob.escape(folder)}/damaged/*/*")]


def repairs(member, state="finished"):
    with contextlib.suppress(FileNotFoundError), open(f"{member.data}/damaged/repairs.log", errors="replace") as record:
        return [words[1] for words in map(str.split, record) if words[2:3] == [state]]
    return []


def logged(member, message):
    return [json.loads(line) for line in member.output(10**6).splitlines() if f'"msg":"{message}' in line and line.endswith("}")]


def refusal(member, *words):
    """Starts a member that must exit, and returns its last log line."""
    member.begin()
    member.process.may_exit(1)
    wait_for("an exit", lambda: not member.running())
    line = member.output(1)
    check(member.process.returncode == 1 and all(word in line for word in words), f"{member.process.returncode}: {line}")
    return json.loads(line)


def voters(cluster):
    listed = programs.kedgectl("member", "list", endpoints=cluster.endpoints)
    return [int(line.split(",")[0], 16) for line in listed.out.splitlines() if line.endswith("false")]


def wait_replaced(cluster, old_id):
    wait_for("three voters without the old ID", lambda: len(ids := voters(cluster)) == 3 and old_id not in ids, 180, pause=0.3)
