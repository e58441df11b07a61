"""One controller writes objects without end, as fast as it can: top names it, a quota stops it, and nobody else
notices. Three members; the controller, its neighbours and whoever looks ask one each."""

import json
import os
import pty
import re
import select
import subprocess
import threading
import time
import urllib.request

import grpc
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import programs, tally
from harness.cluster import Cluster, Stubs
from harness.programs import ctl
from harness.tally import equal, expect, wait

REPORTS = "/registry/kyverno.io/admissionreports/"
PAGES = {"3": "ANSWERS/S", "4": "ONE OF THEM", "5": "WHAT HAPPENED", "1": "Members", "2": "KEYS THAT BEGIN"}


class Flood(threading.Thread):
    """Creates reports as an API server does, until it is refused: so many at a time."""

    def __init__(self, member, at_once=50):
        super().__init__()
        self.member, self.at_once, self.created, self.refused, self.over = member, at_once, 0, "", False

    def creation(self, number):
        key = f"{REPORTS}ns/r{number}".encode()
        absent = pb.Compare(result=pb.Compare.EQUAL, target=pb.Compare.MOD, key=key, mod_revision=0)
        return pb.TxnRequest(compare=[absent], success=[pb.RequestOp(request_put=pb.PutRequest(key=key, value=b"report"))],
                             failure=[pb.RequestOp(request_range=pb.RangeRequest(key=key))])

    def run(self):
        with Stubs(self.member) as stubs:
            while not self.refused and not self.over:
                asked = [stubs.kv.Txn.future(self.creation(self.created + i)) for i in range(self.at_once)]
                errors = [call.exception() for call in asked]
                self.created += errors.count(None)
                self.refused = next((error.details() for error in errors if error is not None), "")


class Neighbour(threading.Thread):
    """Updates an object again and again, and reads it; notes how long each update takes, and whatever is not as it should be."""

    def __init__(self, member):
        super().__init__()
        self.member, self.took, self.wrong, self.over = member, [], [], False

    def run(self):
        key, revision = b"/registry/pods/ns/p0", 0
        with Stubs(self.member) as stubs:
            while not self.over:
                begun = time.monotonic()
                try:
                    written = stubs.kv.Put(pb.PutRequest(key=key, value=b"pod"), timeout=20).header.revision
                    self.took.append(time.monotonic() - begun)
                    read = stubs.kv.Range(pb.RangeRequest(key=key), timeout=20).kvs[0].mod_revision
                    if not revision < written == read:
                        self.wrong.append(f"written at {written} after {revision}, read at {read}")
                    revision = written
                except grpc.RpcError as error:
                    self.wrong.append(f"{error.code().name}: {error.details()}")
                time.sleep(0.005)

    def half(self):
        """So many milliseconds, or less, half of them took."""
        return 1000 * sorted(self.took)[len(self.took) // 2]


def screen(member, seconds):
    """What `top` draws on a terminal of 80 x 24 before q ends it, and how it ended."""
    terminal, its_side = pty.openpty()  # a fork of this process may wait for ever for the threads of grpc
    top = subprocess.Popen([programs.KEDGECTL, f"--endpoints={member.endpoint}", "top", "--interval=300ms"],
                           stdin=its_side, stdout=its_side, stderr=its_side, env={**programs.environment(), "TERM": "vt100"})
    os.close(its_side)
    drawn, end = b"", time.monotonic() + seconds
    while time.monotonic() < end:
        if select.select([terminal], [], [], 0.1)[0]:
            drawn += os.read(terminal, 65536)
    os.write(terminal, b"s")
    for page in PAGES:
        os.write(terminal, page.encode())
        time.sleep(0.2)
    os.write(terminal, b"q")
    while True:
        try:
            more = os.read(terminal, 65536)
        except OSError:
            break
        if not more:
            break
        drawn += more
    return drawn.decode(), top.wait()


def test(cluster):
    member, second, third = cluster.members
    for i in range(3):
        ctl(member, "put", f"/registry/pods/ns/p{i}", "pod")
    neighbour, flood = Neighbour(third), Flood(second)
    neighbour.start()
    time.sleep(1)
    calm = len(neighbour.took)
    flood.start()
    wait("the flood has begun", lambda: flood.created > 500)
    status, out, _ = ctl(member, "top", "--by=writes")
    first = (out.splitlines() + ["", ""])[1]
    expect("top names who writes", status == 0 and first.endswith(REPORTS), out)
    status, out, _ = ctl(member, "top", "--by=clients")
    first = (out.splitlines() + ["", ""])[1].split()
    expect("and which client it is, wherever it is connected", status == 0 and len(first) > 5 and
           float(first[0]) > 100 and first[4] == second.name and first[5].startswith("127.0.0.1:"), out)
    first = json.loads(ctl(member, "top", "--by=clients", "-w", "json")[1])["clients"][0]
    expect("as JSON too", first["member"] == second.name and first["calls"] > 500, first)
    watcher = programs.begin(programs.KEDGECTL, f"--endpoints={third.endpoint}", "watch", "/registry/pods/", "--prefix")
    wait("it names who watches", lambda: "/registry/pods/" in ctl(member, "top", "--by=watchers")[1])
    watcher.kill()
    watcher.communicate()
    out = ctl(member, "top", "--by=events")[1]
    expect("and what has happened, as each member saw it", out.count("became leader in term") >= 3 and second.name in out, out)
    drawn, ended = screen(member, 1.5)
    frames = drawn.split("\x1b[H\x1b[J")[1:]
    lines = [line for frame in frames for line in re.sub("\x1b\\[[?0-9]*[a-zA-Z]", "", frame).split("\r\n")]
    expect("it is drawn again and again", len(frames) >= 2 and REPORTS in drawn, drawn)
    expect("with a page for each key", all(any(title in frame for frame in frames) for title in PAGES.values()), drawn)
    expect("it fits 80 x 24", all(len(line) <= 80 for line in lines) and all(f.count("\n") < 24 for f in frames), lines)
    equal("q ends it", ended, 0)

    status, out, error = ctl(member, "quota", "set", "/registry/kyverno.io/", f"--keys={flood.created + 3000}")
    expect("a quota is set", status == 0 and "keys (quota:" in out, out + error)
    wait("it stops the flood", lambda: flood.refused)
    flood.over = neighbour.over = True
    flood.join()
    neighbour.join()
    expect("and says which quota", "quota of /registry/kyverno.io/ reached: cannot create keys" in flood.refused, flood.refused)
    print(f"{flood.created} reports; half of the neighbour's updates took {neighbour.half():.1f} ms, and "
          f"{1000 * max(neighbour.took[:calm]):.1f} at most before the flood, {1000 * max(neighbour.took[calm:]):.1f} in it")
    equal("none of its neighbour's calls was refused, or came out of order", neighbour.wrong, [])
    expect("its neighbour goes on", len(neighbour.took) > calm + 20, neighbour.took)
    equal("others go on", ctl(member, "put", "/registry/pods/ns/new", "pod")[0], 0)
    equal("what is there can be changed", ctl(member, "put", f"{REPORTS}ns/r0", "finalizers gone")[0], 0)
    equal("and deleted", ctl(member, "del", f"{REPORTS}ns/r0")[1], "1\n")
    equal("which makes room", ctl(member, "put", f"{REPORTS}ns/again", "report")[0], 0)
    equal("no alarm was raised", ctl(member, "alarm", "list")[1], "")

    member.stop()
    member.start()
    wait("it has caught up", lambda: ctl(member, "endpoint", "health")[0] == 0)
    status, _, error = ctl(member, "put", f"{REPORTS}ns/more", "report")
    expect("the quota is still there after a restart", status != 0 and "quota of" in error, error)
    status, out, _ = ctl(member, "quota", "list")
    expect("quota list has it", status == 0 and out.rstrip().endswith("/registry/kyverno.io/"), out)
    equal("it is taken back", ctl(member, "quota", "rm", "/registry/kyverno.io/")[0], 0)
    equal("and new keys come in again", ctl(member, "put", f"{REPORTS}ns/more", "report")[0], 0)

    def rows():
        with urllib.request.urlopen(f"http://{member.endpoint}/metrics", timeout=5) as page:
            return page.read().decode()
    wait("the metrics have the groups", lambda: f'kedge_prefix_keys{{prefix="{REPORTS}"' in rows(), 10)


with Cluster(3).start() as members:
    test(members)
tally.end()
