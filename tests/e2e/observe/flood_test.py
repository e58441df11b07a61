"""One controller writes objects without end, as fast as it can: top names it, a quota stops it, and nobody else
notices. Three members; the controller, its neighbours and whoever looks ask one each."""

import json
import re

import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import programs
from harness.clients.terminal import Terminal
from harness.cluster import Stubs
from harness.programs import ctl
from harness.tally import equal, expect, wait
from harness.writer import Writer

REPORTS = "/registry/kyverno.io/admissionreports/"
PAGES = {"3": "ANSWERS/S", "4": "ONE OF THEM", "5": "WHAT HAPPENED", "1": "Members", "2": "KEYS THAT BEGIN"}


class Flood(Writer):
    """Creates reports as an API server does, until it is refused: fifty at a time."""

    def __init__(self, stubs):
        self.stubs, self.created, self.refused = stubs, 0, ""
        super().__init__(self.create, pause=0.001)

    def creation(self, number):
        key = f"{REPORTS}ns/r{number}".encode()
        absent = pb.Compare(result=pb.Compare.EQUAL, target=pb.Compare.MOD, key=key, mod_revision=0)
        return pb.TxnRequest(compare=[absent], success=[pb.RequestOp(request_put=pb.PutRequest(key=key, value=b"report"))],
                             failure=[pb.RequestOp(request_range=pb.RangeRequest(key=key))])

    def create(self, _):
        if not self.refused:
            asked = [self.stubs.kv.Txn.future(self.creation(self.created + i)) for i in range(50)]
            errors = [call.exception() for call in asked]
            self.created += errors.count(None)
            self.refused = next((error.details() for error in errors if error is not None), "")


class Neighbour(Writer):
    """Updates an object again and again, and reads it. A call that is refused fails the test."""

    def __init__(self, stubs):
        self.stubs = stubs
        super().__init__(self.update, pause=0.005)

    def update(self, number):
        key, revision = b"/registry/pods/ns/p0", self.acknowledged.get(number - 1, 0)
        written = self.stubs.put(key, b"pod", timeout=20)
        read = self.stubs.kv.Range(pb.RangeRequest(key=key), timeout=20).kvs[0].mod_revision
        expect("its neighbour's calls are in order", revision < written == read, f"written at {written} after {revision}, read at {read}")
        return written


def screen(member):
    """What `top` draws on a terminal of 80 x 24 before q ends it, and how it ended."""
    top = Terminal(programs.KEDGECTL, f"--endpoints={member.endpoint}", "top", "--interval=300ms", env=programs.environment(TERM="vt100"))
    for _ in range(2):
        top.expect(REPORTS)
    top.type("s")
    for page, title in PAGES.items():
        top.type(page)
        top.expect(title)
    top.type("q")
    ended = top.wait()
    return top.read(), ended


@pytest.mark.slow("it takes too much CPU time for CI")
def test_top_names_a_flood_and_a_quota_stops_it(cluster, stack):
    member, second, third = cluster.members
    for i in range(3):
        ctl(member, "put", f"/registry/pods/ns/p{i}", "pod")
    neighbour, flood = stack.enter_context(Neighbour(Stubs(third))), stack.enter_context(Flood(Stubs(second)))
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
    drawn, ended = screen(member)
    frames = drawn.split("\x1b[H\x1b[J")[1:]
    lines = [line for frame in frames for line in re.sub("\x1b\\[[?0-9]*[a-zA-Z]", "", frame).split("\r\n")]
    expect("it is drawn again and again", len(frames) >= 2 and REPORTS in drawn, drawn)
    expect("with a page for each key", all(any(title in frame for frame in frames) for title in PAGES.values()), drawn)
    expect("it fits 80 x 24", all(len(line) <= 80 for line in lines) and all(f.count("\n") < 24 for f in frames), lines)
    equal("q ends it", ended, 0)

    status, out, error = ctl(member, "quota", "set", "/registry/kyverno.io/", f"--keys={flood.created + 3000}")
    expect("a quota is set", status == 0 and "keys (quota:" in out, out + error)
    wait("it stops the flood", lambda: flood.refused)
    flood.stop()
    neighbour.stop()
    expect("and says which quota", "quota of /registry/kyverno.io/ reached: cannot create keys" in flood.refused, flood.refused)
    expect("its neighbour goes on", len(neighbour.acknowledged) > 20, neighbour.acknowledged)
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
    wait("the metrics have the groups", lambda: f'kedge_prefix_keys{{prefix="{REPORTS}"' in member.get("/metrics"), 10)
