"""Who wrote that key: each write of many clients through all members is found once, with its author, over a change of leader."""

import random
import re
import signal
import time

import pytest

from harness import programs
from harness.clients.terminal import Terminal
from harness.cluster import id_of
from harness.programs import ctl
from harness.tally import equal, expect, wait

LINE = re.compile(r"\s*(\d+)  (\S+)\s+(created|updated|deleted)  (?:\S+  )?(.*)")


def history(cluster, *args):
    result = ctl(cluster.running()[0], "history", *args)
    return result, [LINE.fullmatch(line) for line in result.out.splitlines()]


def write(cluster, seen, count, order):
    """seen: revision -> what was done."""
    for i in range(count):
        member = order.choice(cluster.running())
        key = f"/h/{order.randrange(4)}"
        command = ("del", key) if order.random() < 0.2 else ("put", key, str(i))
        result = ctl(member, *command, "-w", "json")
        revision = int(re.search(r'"revision":(\d+)', result.out)[1]) if result.status == 0 else 0
        if revision and (command[0] == "put" or '"deleted":' in result.out):
            seen[revision] = "deleted" if command[0] == "del" else "written"


def test_each_write_is_found_with_its_author_and_its_time(cluster):
    seen, order = {}, random.Random(4)
    write(cluster, seen, 30, order)
    first, leader = len(seen), cluster.leader()
    target = next(m for m in cluster.members if m is not leader)
    member_id = id_of(target)
    equal("leadership moves", ctl(leader, "move-leader", f"{int(member_id):x}").status, 0)
    wait("there is another leader", lambda: cluster.leader() is target)
    write(cluster, seen, 30, order)
    expect("there are writes of both terms", len(seen) > first > 5, seen)

    result, lines = history(cluster, "/h/", "--prefix", "--limit=1000")
    expect("all lines are understood", lines and all(lines), result.out + result.errors)
    found = {int(line[1]): line for line in lines}
    equal("each write is found once", (len(found), sorted(found)), (len(lines), sorted(seen)))
    equal("as what it was", [r for r, what in seen.items() if (found[r][3] == "deleted") != (what == "deleted")], [])
    equal("with its author", [line[0] for line in lines if not line[4].startswith("kedgectl from 127.0.0.1:")], [])
    equal("and its time", [line[0] for line in lines if not line[2].endswith("Z")], [])

    newest = max(seen)
    time.sleep(2.1)
    equal("a change from now", ctl(target, "put", "/h/0", "now").status, 0)
    _, lines = history(cluster, "/h/", "--prefix", "--since=1s")
    equal("--since leaves out what was before", [int(line[1]) for line in lines], [newest + 1])
    seen[newest + 1] = "written"
    _, lines = history(cluster, "/h/", "--prefix", "--since=1h", "--limit=1000")
    equal("or nothing, if that was since then", len(lines), len(seen))
    times = {int(line[1]): line[2] for line in lines}
    expect("revisions and times ascend together", sorted(times.values()) == [times[r] for r in sorted(times)], times)
    for member in cluster.members:
        member.stop()
    cluster.start()
    _, lines = history(cluster, "/h/", "--prefix", "--limit=1000")
    equal("times outlive all members", {int(line[1]): line[2] for line in lines}, times)

    cluster.members[0].kill()
    result, lines = history(cluster, "/h/", "--prefix", "--limit=1000")
    expect("without one member its part is missing, and that is said",
           len(lines) == len(seen) and "is missing" in result.errors, result.errors)


@pytest.mark.quick
def test_a_large_transaction(cluster):
    leader = cluster.leader()
    operations = "".join(f"put /many/{i:03} x\n" for i in range(100))
    equal("a txn of 100 operations", programs.kedgectl("txn", stdin=f"\n{operations}\n\n", endpoints=leader.endpoint).status, 0)
    _, lines = history(cluster, "/many/", "--prefix", "--limit=1000")
    equal("each of them has its author", [line[4].startswith("kedgectl from 127.0.0.1:") for line in lines], [True] * 100)


def test_a_key_whose_lease_expires(cluster):
    leader = cluster.leader()
    lease = ctl(leader, "lease", "grant", "2").out.split()[1]
    equal("a key with a lease", ctl(leader, "put", f"--lease={lease}", "/leased", "1").status, 0)
    wait("it goes with it", lambda: ctl(leader, "get", "/leased").out == "", 20)
    _, lines = history(cluster, "/leased")
    expect("nobody deleted it: it had a lease", len(lines) == 2 and lines[0] and lease in lines[0][4], lines)


def test_a_write_whose_client_gave_up(cluster):
    asked = cluster.leader()
    others = [member for member in cluster.members if member is not asked]
    for member in others:
        member.process.send_signal(signal.SIGSTOP)
    equal("a client that gives up", ctl(asked, "put", "/doubt", "1", "--command-timeout=1s").status != 0, True)
    for member in others:
        member.process.send_signal(signal.SIGCONT)
    wait("its write comes all the same", lambda: ctl(asked, "get", "/doubt").out != "", 20)
    _, lines = history(cluster, "/doubt")
    expect("with its author", len(lines) == 1 and lines[0] and lines[0][4].startswith("kedgectl from"), lines)


@pytest.mark.slow("the rows have a test of their own")
def test_only_a_terminal_gets_headings(member):
    programs.said(member, "put", "/h/a", "1")
    for flags, last in [((), "AUTHOR"), (("--prefix",), "KEY AND AUTHOR")]:
        terminal = Terminal(programs.KEDGECTL, f"--endpoints={member.endpoint}", "history", "/h/a", *flags)
        equal("the exit status", terminal.wait(), 0)
        headings, row = terminal.read().splitlines()
        equal("the headings", re.split(r"  +", headings.strip()), ["REVISION", "TIME", "CHANGE", last])
        equal("the column of the change", headings.index("CHANGE"), row.index("created"))
        equal("piped output", ctl(member, "history", "/h/a", *flags)[1:], (row + "\n", ""))
