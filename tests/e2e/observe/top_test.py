"""kedgectl top counts every key and every client, and fits a terminal."""

import contextlib
import fcntl
import json
import os
import pty
import re
import select
import signal
import struct
import subprocess
import termios

from harness import programs, tally
from harness.clients import gateway
from harness.cluster import Cluster
from harness.member import Member
from harness.programs import said
from harness.tally import check, check_equal, wait_for

CLEAR, COLOR = "\x1b[H\x1b[J", re.compile("\x1b\\[[0-9]+m")


def top(member, *arguments):
    return json.loads(said(member, "top", *arguments, "-w", "json"))


def test_json_clients_are_counted(member):
    for _ in range(20):
        gateway.post(member, "kv/put", {"key": gateway.b64("/json/keys/a"), "value": gateway.b64("x" * 500)})
    gateway.post(member, "kv/range", {"key": gateway.b64("/json/keys/a")})
    clients = [c for c in top(member, "--by=clients")["clients"] if c["address"] == "127.0.0.1 (JSON)"]
    check(len(clients) == 1 and clients[0]["calls"] >= 21 and clients[0]["bytes"] > 500, clients)
    group = top(member, "/json/")["groups"][0]
    check(group["read_bytes"] > 500, group)


def test_groups_survive_a_restore_that_bumps_the_revision(member):
    for key in ("/registry/pods/default/a", "/shop/orders/1", "plain"):
        said(member, "put", key, "v")

    def groups():
        return sorted((g.get("name", ""), g["keys"]) for g in top(member)["groups"])

    before, snapshot = groups(), os.path.join(member.folder, "snapshot.db")
    said(member, "snapshot", "save", snapshot)
    with Member() as restored:
        result = programs.kedgeutl("snapshot", "restore", snapshot, f"--data-dir={restored.data}", "--bump-revision=auto",
                                   "--mark-compacted", f"--name={restored.name}", f"--initial-advertise-peer-urls={restored.peer_url}",
                                   f"--initial-cluster={restored.name}={restored.peer_url}")
        check(result.status == 0, result)
        member = restored.start()
        check_equal("groups", groups(), before)


class Terminal:
    """kedgectl on a pseudo-terminal of 80x24."""

    def __init__(self, member, *arguments, **variables):
        self.fd, side = pty.openpty()
        self.output, self.process = b"", None
        self.resize(80, 24)
        self.process = programs.begin(programs.KEDGECTL, f"--endpoints={member.endpoint}", *arguments, stdin=side, stdout=side,
                                      stderr=subprocess.DEVNULL, env=programs.environment(**{"TERM": "xterm", "NO_COLOR": ""} | variables))
        os.close(side)

    def resize(self, columns, lines):
        self.columns, self.lines, self.output = columns, lines, b""
        fcntl.ioctl(self.fd, termios.TIOCSWINSZ, struct.pack("HHHH", lines, columns, 0, 0))
        if self.process is not None:
            self.process.send_signal(signal.SIGWINCH)  # the kernel sends it only for a controlling terminal

    def read(self):
        with contextlib.suppress(OSError):
            while select.select([self.fd], [], [], 0)[0]:
                self.output += os.read(self.fd, 65536)
        return self.output.decode(errors="replace")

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

    def close(self):
        self.process.kill()
        self.process.wait()
        os.close(self.fd)


def test_color_is_only_for_a_terminal_that_wants_it(member):
    for arguments in (["top", "--by=events", "--once"], ["status"]):
        for variables, colored in (({}, True), ({"NO_COLOR": "1"}, False), ({"TERM": "dumb"}, False)):
            with contextlib.closing(Terminal(member, *arguments, **variables)) as terminal:
                wait_for("the end", lambda t=terminal: t.read() and t.process.poll() is not None)
                check_equal(f"color for {arguments} with {variables}", "\x1b" in terminal.read(), colored)
        check("\x1b" not in programs.kedgectl(*arguments, endpoints=member.endpoint).out, "color in a pipe")
    with contextlib.closing(Terminal(member, "top", "--by=events", TERM="dumb")) as terminal:
        wait_for("top prints once on a dumb terminal", lambda: terminal.read() and terminal.process.poll() == 0)
        check("\x1b" not in terminal.read(), terminal.read())


def test_a_resize_redraws_at_once(member):
    with contextlib.closing(Terminal(member, "top", "--interval=1h")) as terminal:
        wait_for("the first frame", lambda: "(directly)" in terminal.read())
        terminal.resize(30, 4)
        wait_for("a frame of 30 columns", lambda: "1 members  2 keys  3 clients  \x1b[0m" in terminal.read())


def members_fit(size):
    with Cluster(size, "--heartbeat-interval=40", "--election-timeout=400") as cluster:
        for i, member in enumerate(cluster.members):
            member.name = f"production-control-plane-europe-west-4-kedge-node-{i}"
        for member in cluster.members:
            member.initial = cluster.initial()
        cluster.start().followers()[0].kill()
        with contextlib.closing(Terminal(cluster.running()[0], "top", "--interval=100ms", "--command-timeout=60s")) as terminal:
            terminal.frame("\x1b[33mWARNING\x1b[0m")
            for key, text in (("3", "CLIENT"), ("5", "WHAT HAPPENED")):
                os.write(terminal.fd, key.encode())
                terminal.frame(text)
            os.write(terminal.fd, b"1")
            for window in ((80, 24), (76, size + 8), (80, 24)):
                terminal.resize(*window)
                frame = COLOR.sub("", terminal.frame("Members"))
                rows = re.findall(r"^  \S+-(\d) .* (?:ok|warning|critical|no answer)\r$", frame, re.MULTILINE)
                check(rows == [str(i) for i in range(size)] and re.search("WARNING|CRITICAL", frame), frame)


with Member() as one:
    tally.in_turn(tally.scenarios(globals()), one.start())
for count in (3, 5):
    tally.scenario(members_fit, count, name=f"{count} members fit")
tally.end()
