"""kedgectl snapshot save in the face of everything that ends it: signals, SIGKILL of the tool and of the server, full disks,
readers that go away. Nothing half-made ever has the final name, and doing it again works. Standard output and terminals."""

import concurrent.futures
import hashlib
import os
import re
import signal
import subprocess
import threading
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb
from etcd3.etcdrpc import rpc_pb2_grpc as stubs

from harness import filler, programs
from harness.clients.terminal import Terminal
from harness.programs import KEDGECTL, ended, kedgeutl
from harness.subjects.backup import put_some
from harness.tally import check, until, wait_for

PIECE = 32768


@pytest.fixture
def member(member):
    put_some(member, 5, 1000000)
    return member


@pytest.fixture
def path(folder):
    return os.path.join(folder, "a.db")


def begin(endpoint, path, *flags, under=(), **how):
    """under: a command that starts it. A function between fork and exec would wait for ever for gRPC's threads."""
    command = (*under, KEDGECTL, f"--endpoints={endpoint}", *flags, "snapshot", "save", path)
    return programs.begin(*command, text=False, **how)


def save(endpoint, path, *flags, **how):
    return ended(begin(endpoint, path, *flags, **how))


def size(path):
    return os.path.getsize(path) if os.path.exists(path) else -1


def expect_good(endpoint, path):
    """A save to this name works now, leaves that file alone, and the file is whole."""
    status, out, errors = save(endpoint, path)
    check(status == 0, f"{status} {out} {errors}")
    check(not os.path.exists(path + ".part"), "a part is left behind")
    expect_whole(path)


def expect_whole(path):
    read = kedgeutl("snapshot", "status", path)
    check(read.status == 0, f"status: {read.errors}")
    with open(path, "rb") as f:
        content = f.read()
    check(hashlib.sha256(content[:-32]).digest() == content[-32:], "the checksum is wrong")


class Half(stubs.MaintenanceServicer):
    """Sends the first half of a snapshot, and the second one when it may."""

    def __init__(self, content):
        self.content, self.go_on, self.half_sent = content, threading.Event(), threading.Event()
        self.server = grpc.server(concurrent.futures.ThreadPoolExecutor(4))
        stubs.add_MaintenanceServicer_to_server(self, self.server)
        self.endpoint = f"127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"
        self.server.start()

    def Snapshot(self, request, context):
        body = self.content[:-32]
        for at in range(0, len(body), PIECE):
            if at >= len(body) // 2 and not self.go_on.is_set():
                self.half_sent.set()
                until(lambda: self.go_on.is_set() or not context.is_active(), 60)  # a killed tool must free its thread
            blob = body[at:at + PIECE]
            yield pb.SnapshotResponse(blob=blob, remaining_bytes=len(body) - at - len(blob))
        yield pb.SnapshotResponse(blob=self.content[-32:])

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        self.go_on.set()
        self.server.stop(None).wait()


def whole(member, folder):
    """A snapshot of the member, of some megabytes."""
    path = os.path.join(folder, "whole.db")
    check(save(member.endpoint, path)[0] == 0, "it was not saved")
    with open(path, "rb") as f:
        content = f.read()
    os.unlink(path)
    return content


@pytest.mark.quick
def test_a_signal_leaves_nothing_and_an_older_file_alone(member, folder, path):
    with Half(whole(member, folder)) as server:
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            for older in (False, True):
                if older:
                    with open(path, "w", encoding="ascii") as f:
                        f.write("older")
                tool = begin(server.endpoint, path, under=["env", "--default-signal"])
                wait_for("half of it", lambda: size(path + ".part") > 1000000)
                tool.send_signal(number)
                status, out, _ = ended(tool)
                check(status == -number and out == b"", f"{status} {out}")
                check(os.listdir(folder) == (["a.db"] if older else []), str(os.listdir(folder)))
            check(size(path) == len("older"), "the older file is another one")
            os.unlink(path)


def test_what_nohup_ignores_stays_ignored(member, folder, path):
    with Half(whole(member, folder)) as server:
        tool = begin(server.endpoint, path, under=["nohup"])
        wait_for("half of it", lambda: size(path + ".part") > 1000000)
        tool.send_signal(signal.SIGHUP)
        server.go_on.set()
        check(ended(tool)[0] == 0, "it ended")
    expect_whole(path)


def test_the_killed_tool_leaves_a_part_that_the_next_save_takes(member, folder, path):
    with Half(whole(member, folder)) as server:
        for _ in range(2):
            tool = begin(server.endpoint, path)
            wait_for("half of it", lambda: size(path + ".part") > 1000000)
            tool.kill()
            check(ended(tool)[0] == -signal.SIGKILL, "it ended otherwise")
            check(os.listdir(folder) == ["a.db.part"], str(os.listdir(folder)))
    expect_good(member.endpoint, path)


@pytest.mark.slow("it takes too much CPU time for CI")
def test_the_killed_tool_at_any_moment(member, folder, path):
    """Against the server itself, at moments from its start to its end: a file that has the name is whole."""
    begun = time.monotonic()
    whole(member, folder)
    took = time.monotonic() - begun
    for i in range(20):
        tool = begin(member.endpoint, path)
        time.sleep(took * i / 16)
        tool.kill()
        ended(tool)
        check(set(os.listdir(folder)) <= {"a.db", "a.db.part"}, str(os.listdir(folder)))
        if os.path.exists(path):
            expect_whole(path)
            os.unlink(path)
    expect_good(member.endpoint, path)


@pytest.mark.slow("it takes too much CPU time for CI")
def test_the_killed_server_is_an_error_and_nothing_stays(member, folder, path):
    put_some(member, 19, 1000000)
    for _ in range(3):
        tool = begin(member.endpoint, path, under=["nice"])  # it must not finish before it is stopped
        wait_for("the beginning", lambda: size(path + ".part") > 1000000, pause=0.001)
        tool.send_signal(signal.SIGSTOP)  # what is in flight then is less than what is missing
        member.kill()
        tool.send_signal(signal.SIGCONT)
        status, out, errors = ended(tool)
        check(status == 5 and out == b"" and b"code = Unavailable" in errors, f"{status} {out} {errors}")
        check(os.listdir(folder) == [], str(os.listdir(folder)))
        member.start()
        expect_good(member.endpoint, path)
        os.unlink(path)


@pytest.mark.quick
def test_no_room_is_an_error_and_nothing_stays(member, folder):
    status, out, errors = save(member.endpoint, os.path.join(folder, "a.db"), under=["prlimit", "--fsize=2000000"])
    check(status == 5 and b"could not write snapshot (file too large)" in errors, f"{status} {out} {errors}")
    check(os.listdir(folder) == [], str(os.listdir(folder)))
    with open("/dev/full", "wb") as full:
        status, _, errors = save(member.endpoint, "-", stdout=full)
        check(status == 5 and b"could not write snapshot (no space left on device)" in errors, f"{status} {errors}")


@pytest.mark.root
def test_a_full_disk_is_an_error_and_nothing_stays(member, folder, path):
    filler.mount(4, at=folder)
    status, out, errors = save(member.endpoint, path)
    check(status == 5 and b"(no space left on device)" in errors, f"{status} {out} {errors}")
    check(os.listdir(folder) == [], str(os.listdir(folder)))


def test_a_corrupt_page_under_a_right_checksum_is_refused(member, folder):
    content = whole(member, folder)[:-32]
    for at in (2 * 4096, len(content) - 4096):  # the IDs of the first and the last page of the trees
        body = content[:at] + bytes(8) + content[at + 8:]
        with Half(body + hashlib.sha256(body).digest()) as server:
            server.go_on.set()
            status, _, errors = save(server.endpoint, os.path.join(folder, "a.db"))
        check(status == 5 and b"cannot be restored: offset %d" % at in errors, f"{status} {errors}")
        check(os.listdir(folder) == [], str(os.listdir(folder)))


@pytest.mark.quick
def test_two_saves_to_one_name_do_not_mix(member, folder, path):
    with Half(whole(member, folder)) as server:
        first = begin(server.endpoint, path)
        wait_for("half of it", lambda: size(path + ".part") > 1000000)
        status, out, errors = save(member.endpoint, path)
        check(status == 5 and b"another save to" in errors, f"{status} {out} {errors}")
        server.go_on.set()
        check(ended(first)[0] == 0, "the first one failed")
    expect_whole(path)
    expect_good(member.endpoint, path)


def test_a_time_limit_is_kept_and_there_is_none_by_default(member, folder, path):
    with Half(whole(member, folder)) as server:
        status, out, errors = save(server.endpoint, path, "--command-timeout=1s")
        check(status == 5 and b"context deadline exceeded" in errors, f"{status} {out} {errors}")
        check(os.listdir(folder) == [], str(os.listdir(folder)))
        tool = begin(server.endpoint, path)
        wait_for("half of it", lambda: size(path + ".part") > 1000000)
        time.sleep(6)  # --command-timeout is 5 s for other commands
        server.go_on.set()
        check(ended(tool)[0] == 0, "it gave up")
    expect_whole(path)


@pytest.mark.quick
def test_standard_output_gets_the_snapshot_and_nothing_else(member, folder, path):
    with open(path, "wb") as f:
        status, _, errors = save(member.endpoint, "-", stdout=f)
    check(status == 0, errors)
    expect_whole(path)
    status, out, _ = save(member.endpoint, "-")
    with open(path, "rb") as f:
        check(status == 0 and len(out) == len(f.read()), f"{status}, {len(out)} bytes")
    tool = begin(member.endpoint, "-")
    tool.stdout.read(10)
    tool.stdout.close()
    errors = tool.stderr.read()
    check(tool.wait() == 5 and b"could not write snapshot (broken pipe)" in errors, f"{tool.returncode} {errors}")
    tool.stderr.close()
    content = whole(member, folder)
    with Half(content[:-32] + bytes(32)) as server:
        server.go_on.set()
        status, _, errors = save(server.endpoint, "-")
        check(status == 5 and b"checksum is wrong" in errors, f"{status} {errors}")


def test_every_name_of_standard_output_is_standard_output(member, folder):
    """By links of our own: a program that replaces the link would else replace the machine's /dev/stdout."""
    path, link = os.path.join(folder, "a.db"), os.path.join(folder, "link")
    for name in ("/dev/fd/1", "/proc/self/fd/1"):
        os.symlink(name, link)
        for mode in ("wb", "ab"):
            with open(path, mode) as f:
                f.truncate(0)
                status, _, errors = save(member.endpoint, link, stdout=f)
            check(status == 0 and os.readlink(link) == name, f"{name}: {status} {errors}")
            expect_whole(path)
        status, out, _ = save(member.endpoint, link)
        with open(path, "rb") as f:
            check(status == 0 and len(out) == len(f.read()), f"{name}: {status}, {len(out)} bytes")
        os.unlink(link)


def test_a_shell_s_pipes_are_written_to(member, folder):
    command = f'"{KEDGECTL}" --endpoints={member.endpoint} snapshot save'
    lines = f"""{command} >(gzip -1 >packed.gz) >said; for i in $(seq 300); do gzip -tq packed.gz 2>/dev/null && break; sleep 0.1; done
        gzip -dc packed.gz >by-name.db; mkfifo pipe; cat pipe >by-fifo.db & {command} pipe >>said; wait"""
    done = subprocess.run(["bash", "-c", lines], cwd=folder, env=programs.environment(), capture_output=True, timeout=60)
    check(done.returncode == 0, f"{done}")
    for name in ("by-name.db", "by-fifo.db"):
        expect_whole(os.path.join(folder, name))
    with open(os.path.join(folder, "said"), encoding="ascii") as said:
        check(re.fullmatch(r"(Snapshot saved at (/dev/fd/\d+|pipe)\nServer version 3.7.0\n){2}", said.read()), "other words")


def test_log_lines_do_not_get_into_a_snapshot(member, folder, path):
    with open(path, "wb") as f:
        check(save(member.endpoint, "-", stdout=f, stderr=f).status == 5, "a file for both")
    with open(path, "rb") as f:
        check(b"remove 2>&1" in f.read(), "no reason")
    both = save(member.endpoint, "-", stderr=subprocess.STDOUT)
    check(both.status == 5 and len(both.out) < 1000, f"a pipe for both: {both.status}, {len(both.out)} bytes")
    with open("/dev/null", "wb") as null:
        check(save(member.endpoint, "-", stdout=null, stderr=null).status == 0, "nowhere")


def test_a_link_stays_and_leads_to_the_new_backup(member, folder):
    path, link = os.path.join(folder, "a.db"), os.path.join(folder, "latest.db")
    os.symlink("a.db", link)
    for _ in range(2):
        status, out, errors = save(member.endpoint, link)
        check(status == 0 and out.startswith(b"Snapshot saved at " + link.encode()), f"{status} {out} {errors}")
        check(os.readlink(link) == "a.db" and sorted(os.listdir(folder)) == ["a.db", "latest.db"], str(os.listdir(folder)))
        expect_whole(path)


def test_a_terminal_shows_how_far_it_is(member, folder, path):
    put_some(member, 19, 1000000)
    with Half(whole(member, folder)) as server:
        for signalled in (False, True):
            server.go_on.clear()
            terminal = Terminal(KEDGECTL, f"--endpoints={server.endpoint}", "snapshot", "save", path, stdout=subprocess.PIPE, text=False)
            tool, progress = terminal.process, r"\r 50 % \[=+> +\] \d+ of \d+ MB, \d+ [kM]B/s, [^\r]*\x1b\[K"
            check(until(lambda: re.search(progress, terminal.read()), 60), f"no progress in {terminal.read()!r}")
            if signalled:
                tool.send_signal(signal.SIGTERM)
            else:
                server.go_on.set()
            status, out, _ = ended(tool)
            lines = re.findall(r"\r([^\r\n]*)\x1b\[K", terminal.read())
            check(all(len(line) < 80 for line in lines), f"too long: {lines}")
            check(lines[-1] == "", f"a line stays: {lines}")
            check(status == (-signal.SIGTERM if signalled else 0), f"{status} {terminal.read()!r}")
            check("%" not in out.decode(), "it is on standard output")
            mixed = re.search(r'[^\n](?<!\r\x1b\[K)\{"level', terminal.read())
            check(mixed is None, f"lines mix: {terminal.read()!r}")
    expect_whole(path)


def test_a_pipe_shows_no_progress_and_a_terminal_gets_no_snapshot(member, folder, path):
    with Half(whole(member, folder)) as server:
        tool = begin(server.endpoint, path)
        server.half_sent.wait(30)
        time.sleep(0.5)
        server.go_on.set()
        status, out, errors = ended(tool)
        check(status == 0 and b"\r" not in out + errors and b"%" not in out + errors, f"{status} {out} {errors}")
        check(all(line.startswith(b"{") for line in errors.splitlines()), f"{errors}")
    terminal = Terminal(KEDGECTL, f"--endpoints={member.endpoint}", "snapshot", "save", "-", stderr=subprocess.PIPE, text=False)
    tool = terminal.process
    errors = tool.stderr.read()
    check(tool.wait() == 5 and b"snapshot to a terminal" in errors, f"{tool.returncode} {errors}")
    tool.stderr.close()
    check(terminal.read() == "", "it got something")


def test_only_a_plain_file_is_replaced(member, folder):
    status, _, errors = save(member.endpoint, folder)
    check(status == 5 and b"is not a regular file" in errors, f"{status} {errors}")
    status, _, errors = save(member.endpoint, os.path.join(folder, "none", "a.db"))
    check(status == 5 and b"no such file or directory" in errors, f"{status} {errors}")
    check(os.listdir(folder) == [], str(os.listdir(folder)))
