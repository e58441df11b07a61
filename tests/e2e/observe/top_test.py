"""kedgectl top counts every key and every client, and fits a terminal."""

import json
import os
import re
import subprocess

import pytest

from harness import programs, tally
from harness.clients import gateway
from harness.clients.terminal import Terminal
from harness.cluster import Cluster
from harness.member import Member
from harness.programs import said
from harness.tally import check, check_equal, wait_for

CLEAR, COLOR = "\x1b[H\x1b[J", re.compile("\x1b\\[[0-9]+m")


def top(member, *arguments):
    return json.loads(said(member, "top", *arguments, "-w", "json"))


@pytest.mark.quick
def test_json_clients_are_counted(member):
    for _ in range(20):
        gateway.post(member, "kv/put", {"key": gateway.b64("/json/keys/a"), "value": gateway.b64("x" * 500)})
    gateway.post(member, "kv/range", {"key": gateway.b64("/json/keys/a")})
    clients = [c for c in top(member, "--by=clients")["clients"] if c["address"] == "127.0.0.1 (JSON)"]
    check(len(clients) == 1 and clients[0]["calls"] >= 21 and clients[0]["bytes"] > 500, clients)
    group = top(member, "/json/")["groups"][0]
    check(group["read_bytes"] > 500, group)


@pytest.mark.quick
def test_groups_survive_a_restore_that_bumps_the_revision(member):
    for key in ("/registry/pods/default/a", "/shop/orders/1", "plain"):
        said(member, "put", key, "v")

    def groups():
        return sorted((g.get("name", ""), g["keys"]) for g in top(member)["groups"])

    before, snapshot = groups(), os.path.join(member.folder, "snapshot.db")
    said(member, "snapshot", "save", snapshot)
    restored = Member()
    result = programs.kedgeutl("snapshot", "restore", snapshot, f"--data-dir={restored.data}", "--bump-revision=auto",
                               "--mark-compacted", f"--name={restored.name}", f"--initial-advertise-peer-urls={restored.peer_url}",
                               f"--initial-cluster={restored.name}={restored.peer_url}")
    check(result.status == 0, result)
    member = restored.start()
    check_equal("groups", groups(), before)


class Screen(Terminal):
    def __init__(self, member, *arguments, **variables):
        super().__init__(programs.KEDGECTL, f"--endpoints={member.endpoint}", *arguments, stderr=subprocess.DEVNULL,
                         env=programs.environment(**{"TERM": "xterm", "NO_COLOR": ""} | variables))

    def frame(self, text):
        """Waits for a complete frame that has the text and fits the window. A frame is complete once the next one begins."""
        def fitting():
            for frame in self.read().split(CLEAR)[1:-1]:
                lines = COLOR.sub("", frame).split("\r\n")
                if text in frame and len(lines) <= self.lines and max(map(len, lines)) <= self.columns:
                    return frame
            return None

        found = tally.until(fitting, 90)
        check(found, f"no frame of {self.columns}x{self.lines} has {text!r}: {self.read()[-3000:]}")
        return found


@pytest.mark.quick
def test_color_is_only_for_a_terminal_that_wants_it(member):
    for arguments in (["top", "--by=events", "--once"], ["status"]):
        for variables, colored in (({}, True), ({"NO_COLOR": "1"}, False), ({"TERM": "dumb"}, False)):
            terminal = Screen(member, *arguments, **variables)
            wait_for("the end", lambda t=terminal: t.read() and t.process.poll() is not None)
            check_equal(f"color for {arguments} with {variables}", "\x1b" in terminal.read(), colored)
        check("\x1b" not in programs.kedgectl(*arguments, endpoints=member.endpoint).out, "color in a pipe")
    terminal = Screen(member, "top", "--by=events", TERM="dumb")
    wait_for("top prints once on a dumb terminal", lambda: terminal.read() and terminal.process.poll() == 0)
    check("\x1b" not in terminal.read(), terminal.read())


@pytest.mark.quick
def test_a_resize_redraws_at_once(member):
    said(member, "put", "plain", "v")
    terminal = Screen(member, "top", "--interval=1h")
    wait_for("the first frame", lambda: "(directly)" in terminal.read())
    terminal.resize(30, 4)
    wait_for("a frame of 30 columns", lambda: "1 members  2 keys  3 clients  \x1b[0m" in terminal.read())


@pytest.mark.parametrize("size", [3, 5])
def test_members_fit(size):
    cluster = Cluster(size, "--heartbeat-interval=40", "--election-timeout=400")
    for i, member in enumerate(cluster.members):
        member.name = f"production-control-plane-europe-west-4-kedge-node-{i}"
    for member in cluster.members:
        member.initial = cluster.initial()
    cluster.start().followers()[0].kill()
    terminal = Screen(cluster.running()[0], "top", "--interval=100ms", "--command-timeout=60s")
    terminal.frame("\x1b[33mWARNING\x1b[0m")
    for key, text in (("3", "CLIENT"), ("5", "WHAT HAPPENED")):
        terminal.type(key)
        terminal.frame(text)
    terminal.type("1")
    for window in ((80, 24), (76, size + 8), (80, 24)):
        terminal.resize(*window)
        frame = COLOR.sub("", terminal.frame("Members"))
        rows = re.findall(r"^  \S+-(\d) .* (?:ok|warning|critical|no answer)\r$", frame, re.MULTILINE)
        check(rows == [str(i) for i in range(size)] and re.search("WARNING|CRITICAL", frame), frame)
