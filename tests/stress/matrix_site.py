"""Three members for the recovery matrix: their past, the state that a cell gives each of them, and what they serve and keep."""

import contextlib
import glob
import http.client
import itertools
import json
import os
import random
import re
import shutil
import signal
import subprocess
import tempfile
import time
import urllib.request

import grpc
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import programs
from harness.cluster import Cluster, Stubs
from harness.programs import kedgectl, said
from harness.subjects.repair import attempt
from harness.tally import check, wait_for
from stress.matrix_cells import ROTTING

ELECTION_S = 0.4
FLAGS = ["--heartbeat-interval=40", "--election-timeout=400", "--snapshot-count=30", "--snapshot-catchup-entries=10"]
# The writes before the faults. The backup and the old copies have only the early ones. A checkpoint falls among the middle ones, so
# the WAL cannot replace the database. The late ones are only in the WAL.
EARLY, MIDDLE, LATE = ([f"{name}-{i}" for i in range(count)] for name, count in [("early", 6), ("middle", 22), ("late", 3)])
PAST = frozenset(EARLY + MIDDLE + LATE)
PLANTED = EARLY[0]  # the key whose value is wrong in a wrong database
COLD = b"a value that no client reads"
MOST_RESTARTS = 2
FILE_BYTES = 2 << 20  # only preallocated zeroes follow


def value(key):
    return f"<{key}>=".encode()


def wrong_value(member):
    """No two members are wrong in the same way."""
    return value(PLANTED)[:-1] + member.name[-1].encode()


def content(path):
    with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
        return file.read(FILE_BYTES)
    return b""


def overwrite(path, offset, data):
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(data)


def offsets(path, text):
    found = [match.start() for match in re.finditer(re.escape(text), content(path))]
    check(found, f"{text} is not in {path}")
    return found


def copy(source, target):
    subprocess.run(["cp", "-a", "--sparse=always", source, target], check=True)


def store(member):
    readable = f"{member.data}/member/snap/tmp.store"
    return readable if os.path.exists(readable) else f"{member.data}/member/snap/db"


def segment_with(member, key):
    return next(path for path in glob.glob(f"{member.data}/member/wal/*.wal") if value(key) in content(path))


def plant_wrong_value(member):
    """A kedge record ends with the value and its CRC-32C. A CRC is linear, so the change of the last byte gives that of the CRC."""
    path, right, wrong = store(member), value(PLANTED), wrong_value(member)
    change = right[-1] ^ wrong[-1]
    for _ in range(8):
        change = change >> 1 ^ (0x82F63B78 if change & 1 else 0)
    for offset in offsets(path, right):
        crc = int.from_bytes(content(path)[offset + len(right):][:4], "little") ^ change
        overwrite(path, offset, wrong + (b"" if member.program == programs.ETCD else crc.to_bytes(4, "little")))


def keys_in(directory):
    """The writes whose bytes are in a file under the directory."""
    data = b"".join(content(os.path.join(parent, name)) for parent, _, names in os.walk(directory) for name in names)
    return {key.decode() for key in re.findall(rb"<([a-z]+-[0-9]+)>=", data)}


def stored_value(member):
    """The wrong value in the member's database, or else the right one."""
    wrong = re.search(re.escape(value(PLANTED)[:-1]) + rb"[0-9]", content(store(member)))
    return wrong[0] if wrong else value(PLANTED)


def holds(member):
    """The writes that the member's current files can give. Entries after a gap cannot be applied, and nothing reads a wrong
    database's right value from the WAL."""
    keys = keys_in(f"{member.data}/member")
    if LATE[0] not in keys:
        keys -= set(LATE)
    return keys if stored_value(member) == value(PLANTED) else keys - {PLANTED}


def read(member, timeout=1):
    """The value and the revision of each key by a linearizable read, or None."""
    request = pb.RangeRequest(key=b"k/", range_end=b"k0")
    response = member.running() and attempt(member, lambda s: s.kv.Range(request, timeout=timeout))
    return {kv.key[2:].decode(): (kv.value, kv.mod_revision) for kv in response.kvs} if response else None


def served(member):
    return {key for key, (found, _) in (read(member, 5) or {}).items() if found == value(key)}


def raft_status(member):
    return member.running() and attempt(member, lambda s: s.maintenance.Status(pb.StatusRequest(), timeout=1))


def serves(member):
    status = raft_status(member)
    return bool(status and status.leader) and read(member) is not None


def ctl(members, *arguments):
    return kedgectl("--command-timeout=3s", "--dial-timeout=1s", *arguments, endpoints=",".join(m.endpoint for m in members))


def membership(member):
    """The cluster ID, and the members by peer URL. Only a member that takes part in Raft responds, with or without a quorum."""
    url = f"{member.peer_url}/members"
    with contextlib.suppress(OSError, http.client.HTTPException), urllib.request.urlopen(url, timeout=3) as response:
        return response.headers["X-Etcd-Cluster-Id"], {entry["peerURLs"][0]: entry for entry in json.load(response)}
    return None, {}


def member_list(member):
    return membership(member)[1]


class Site:
    """The members keep their addresses from cell to cell, so each past is built once and then copied."""

    def __init__(self, *flags):
        self.cluster = Cluster(3, *FLAGS, *flags)
        self.members = self.cluster.members
        self.directory = tempfile.mkdtemp(prefix="kedge-matrix.")
        self.past = self.backup = None
        self.acknowledged, self.written, self.log_starts = set(), 0, {}

    def close(self):
        self.cluster.close()
        shutil.rmtree(self.directory)

    def clear(self):
        self.cluster.kill()
        for member in self.members:
            member.process, member.data = None, f"{member.folder}/data"
            for path in glob.glob(f"{member.data}*"):
                shutil.rmtree(path)
            member.log.truncate(0)

    def configure(self, cell, program):
        for i, member in enumerate(self.members):
            member.program, member.flags = program, list(self.cluster.flags)
            member.environment = {"KEDGE_TEST_WAL_SEGMENT_BYTES": "64KiB"}
            member.initial, member.state = self.cluster.initial(), "new"
            if cell.origin == "grown":
                member.initial, member.state = ",".join(member.initial.split(",")[:i + 1]), "existing" if i else "new"
            if program == programs.ETCD:  # so that its database lacks the late writes, as kedge's does
                member.flags.append("--backend-batch-interval=1h")
            elif "readable" in cell.options:
                member.flags.append("--etcd-readable=always")

    def build_past(self, cell):
        """Nothing restarts, so that the log has the terms that a second bootstrap will have too."""
        first = self.members[0]
        if cell.origin == "grown":
            for member in self.members:
                member.flags.append("--strict-reconfig-check=false")  # it would cost five seconds for each member
                if member is not first:
                    self.cluster.change("add", member.name, f"--peer-urls={member.peer_url}")
                member.start()
        else:
            self.cluster.start()
        said(first, "put", "cold", COLD.decode())
        for keys in EARLY, MIDDLE, LATE:
            for key in keys:
                wait_for("a write", lambda key=key: self.write(first, [key]))
            wait_for("a write", lambda: self.write(first, []))
            for member in self.members:
                wait_for("the writes", lambda member=member: read(member))
                if keys is not LATE:  # a hash commits the database
                    with Stubs(member) as s:
                        s.maintenance.Hash(pb.HashRequest(), timeout=30)
                if keys is EARLY:
                    member.process.send_signal(signal.SIGSTOP)
                    copy(member.data, f"{self.past}/{member.name}.old")
                    member.process.send_signal(signal.SIGCONT)
            if keys is EARLY:
                said(first, "snapshot", "save", self.backup)
        for member in self.members:
            member.process.send_signal(signal.SIGSTOP)
        self.cluster.kill()
        for member in self.members:
            copy(member.data, f"{self.past}/{member.name}")

    def prepare(self, cell, program):
        """Leaves the members stopped, in the cell's states."""
        readable = "readable" in cell.options and program != programs.ETCD
        self.past = f"{self.directory}/{os.path.basename(program)}-{cell.origin}-{readable}"
        self.backup = f"{self.past}/backup.db"
        if not os.path.exists(f"{self.past}/{self.members[-1].name}"):
            self.clear()
            self.configure(cell, program)
            shutil.rmtree(self.past, ignore_errors=True)
            os.mkdir(self.past)
            self.build_past(cell)
        self.clear()
        self.configure(cell, program)
        self.acknowledged, self.written, self.log_starts = set(PAST), 0, {}
        for member, state in zip(self.members, cell.states):
            self.put_in_state(member, state)
            member.flags += ["--feature-gates=InitialCorruptCheck=true"] * ("check" in cell.options)
            if program != programs.ETCD:
                member.flags.append(f"--self-heal={'off' if 'unaided' in cell.options and state != ROTTING else cell.mode}")

    def put_in_state(self, member, state):
        if state == "restored":  # with the old token, so the IDs of a cluster that was bootstrapped together stay the same
            result = programs.run(programs.ETCDUTL if member.program == programs.ETCD else programs.KEDGEUTL, "snapshot", "restore",
                                  self.backup, f"--data-dir={member.data}", f"--name={member.name}",
                                  f"--initial-cluster={self.cluster.initial()}", f"--initial-advertise-peer-urls={member.peer_url}")
            check(result.status == 0, result)
        elif state != "empty":
            copy(f"{self.past}/{member.name}{'.old' * (state == 'old')}", member.data)
        if state == "corrupt":
            overwrite(store(member), 0, random.Random(1).randbytes(8192))
        elif state == "wrong":
            plant_wrong_value(member)
        elif state == "gap":
            path = segment_with(member, LATE[0])
            overwrite(path, offsets(path, value(LATE[0]))[0], b"#")
        elif state == "cut":
            path = segment_with(member, MIDDLE[-1])
            os.truncate(path, offsets(path, value(MIDDLE[-1]))[0])

    def start(self, member, *once):
        """once: flags for this start only."""
        self.log_starts[member.name] = os.path.getsize(member.log.name)
        usual, member.flags = member.flags, [*member.flags, *once]
        member.begin()
        member.flags = usual
        member.process.may_exit(0, 1)  # it was removed, or it refuses its data
        if member.program == programs.ETCD:
            member.process.may_exit(2)  # a panic

    def log(self, member):
        """The lines since the member's last start."""
        with open(member.log.name, errors="replace") as file:
            file.seek(self.log_starts.get(member.name, 0))
            return [json.loads(line) for line in file if line.startswith("{") and line.endswith("}\n")]

    def new_keys(self, count):
        self.written += count
        return [f"new-{i}" for i in range(self.written - count, self.written)]

    def write(self, member, keys):
        """Returns whether all were acknowledged. A last write without keys carries their commit index into the members' WALs."""
        with contextlib.suppress(grpc.RpcError), Stubs(member) as s:
            for key in keys:
                s.kv.Put(pb.PutRequest(key=b"k/" + key.encode(), value=value(key)), timeout=2)
                self.acknowledged.add(key)
            if not keys:
                s.kv.Put(pb.PutRequest(key=b"filler"), timeout=2)
            return True
        return False

    def kept(self):
        """The writes in any member's files, including those that were set aside."""
        return set().union(*(keys_in(path) for member in self.members for path in glob.glob(f"{member.folder}/data*")))

    def clusters(self):
        """The members that serve, in groups. Two members are in one group if one of them reads what was written through the other."""
        serving = [member for member in self.members if serves(member)]
        probes = {member: self.new_keys(1) for member in serving}
        for member in serving:
            self.write(member, probes[member])
            self.write(member, [])
        seen, groups = {member: read(member, 5) or {} for member in serving}, []
        for member in serving:
            linked = [group for group in groups
                      if any(probes[other][0] in seen[member] or probes[member][0] in seen[other] for other in group)]
            groups = [group for group in groups if group not in linked] + [[*itertools.chain(*linked), member]]
        return groups

    def advice(self, member):
        """What an operator reads about the member: its warnings since it started, and its status."""
        lines = [line for line in self.log(member) if line["level"] == "fatal" or "advice" in line or "command" in line]
        texts = [str(field) for line in lines for name, field in line.items() if name not in ("ts", "caller", "level")]
        if member.running() and (status := ctl([member], "status")).status != 0:
            texts.append(status.out.split("\nMembers\n")[0])
        return "\n".join(filter(None, dict.fromkeys(texts)))

    def settle(self, patience_s, restart=True):
        """Acts as a supervisor, until all members serve or nothing has changed for a while."""
        restarts, last, since = dict.fromkeys(self.members, 0), None, 0
        started = [member for member in self.members if member.process is not None]
        while True:
            for member in started:
                if restart and not member.running() and restarts[member] < MOST_RESTARTS:
                    restarts[member] += 1
                    self.start(member)
            now = [(member.running(), serves(member), restarts[member]) for member in started]
            if now != last:
                last, since = now, time.monotonic()
            waiting = any(running and not serving for running, serving, _ in now)
            if time.monotonic() - since > (patience_s if waiting else 3 * ELECTION_S):
                return
            time.sleep(0.4)
