"""kedgectl status: the sentence names what is wrong, the worst first; a healthy cluster is never called ill."""

import json
import signal
import time

import pytest

from harness import programs
from harness.tally import equal, expect, wait


def status(cluster, *args):
    return programs.kedgectl("status", *args, "--command-timeout=3s", endpoints=",".join(m.endpoint for m in cluster.running()))


def says(cluster, text):
    """The sentence, once it is that."""
    return wait(f"it says {text!r}", lambda: text in status(cluster).out.splitlines()[0:1].__str__(), 30)


@pytest.fixture(autouse=True)
def healthy(cluster):
    expect("a new cluster becomes healthy", says(cluster, "Healthy."))


def test_a_healthy_cluster(cluster):
    equal("and 20 looks find nothing", [s for s in (status(cluster) for _ in range(20)) if s.status != 0], [])
    out = status(cluster, "-w", "json").out
    expect("as JSON", out.startswith('{"healthy":true,"sentence":"Healthy.","next":"","severity":"ok","findings":[],'), out)
    equal("with the members", sorted(m["role"] for m in json.loads(out)["members"]), ["follower", "follower", "leader"])
    leader = cluster.leader()
    row = next(line for line in status(cluster).out.splitlines() if "leader" in line)
    expect("the table names the leader", leader.name in row, row)


def test_a_member_that_answers_late(cluster):
    leader = cluster.leader()
    late = next(m for m in cluster.members if m is not leader)
    late.process.send_signal(signal.SIGSTOP)
    asked = programs.begin(programs.KEDGECTL, f"--endpoints={leader.endpoint}", "status")
    time.sleep(3)
    late.process.send_signal(signal.SIGCONT)
    looked = programs.ended(asked)
    expect("who answers late has no wrong clock", late.name in looked.out and "clock" not in looked.out, looked)


@pytest.mark.flags("--quota-backend-bytes=32000000")
def test_a_store_that_fills_up(cluster):
    leader = cluster.leader()
    for i in range(28):
        programs.kedgectl("put", f"k{i}", stdin="x" * 1000000, endpoints=leader.endpoint)
    says(cluster, "is close to its quota")
    for i in range(28, 44):
        programs.kedgectl("put", f"k{i}", stdin="x" * 1000000, endpoints=leader.endpoint)
    says(cluster, "Writes are rejected:")
    expect("with what to do", "Next: delete keys" in status(cluster).out)
    programs.kedgectl("del", "k", "--prefix", endpoints=leader.endpoint)
    revision = programs.kedgectl("get", "x", "-w", "fields", endpoints=leader.endpoint).out.split('"Revision" : ')[1].split()[0]
    programs.kedgectl("compact", revision, "--physical", endpoints=leader.endpoint)
    programs.kedgectl("defrag", endpoints=cluster.endpoints, timeout=120)
    programs.kedgectl("alarm", "disarm", endpoints=leader.endpoint)
    says(cluster, "Healthy.")


def test_members_that_are_down(cluster):
    leader = cluster.leader()
    gone = next(m for m in cluster.members if m is not leader)
    gone.kill()
    says(cluster, f"The cluster is available, but {gone.name} is not answering.")
    begun = time.monotonic()
    seen = status(cluster)
    equal("that is no health, and nothing else is said", (seen.status, seen.errors), (1, ""))
    expect("nobody waits for a member that is down", time.monotonic() - begun < 2, time.monotonic() - begun)
    expect("the finding has its severity and its entry", "Severity: warning. See " in seen.out and "troubleshooting" in seen.out, seen)
    report = json.loads(status(cluster, "-w", "json").out)
    down = [m["id"] for m in report["members"] if m["role"] == "no answer"]
    expect("in JSON too", any(f["members"] == down and f["severity"] == "warning" for f in report["findings"]), report)
    leader.kill()
    says(cluster, "No leader")
    expect("it says how many are needed", "a quorum needs 2 of 3 members" in status(cluster).out, status(cluster).out)
