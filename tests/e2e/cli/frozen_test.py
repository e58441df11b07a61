"""No command waits forever for a server that is absent, frozen before the call, or frozen during it. A command is not cut off
while its server is alive."""

import contextlib
import select
import signal
import socket
import subprocess
import threading
import time

from harness import programs
from harness.ports import free_port
from harness.programs import KEDGECTL
from harness.tally import check, check_equal, wait_for

SHORT = ["--dial-timeout=1s", "--keepalive-timeout=2s"]
# The commands that have no deadline by default.
UNLIMITED = ["backup now", "backup verify", "snapshot save -", "defrag", "txn", "lease list", "lease timetolive 1",
             "lease keep-alive --once 1", "lock a", "elect a b", "elect -l a", "watch a", "check perf", "check datascale"]


def running(endpoint, command, **how):
    return programs.begin(KEDGECTL, f"--endpoints={endpoint}", *SHORT, *command.split(), **how)


def all_give_up(endpoint, cause):
    processes = [running(endpoint, command, stdin=subprocess.PIPE) for command in UNLIMITED]
    for process in processes:
        with contextlib.suppress(BrokenPipeError):  # it may have given up while the others were started
            process.stdin.write("\n\n\n")  # an empty transaction
            process.stdin.flush()
    for command, process in zip(UNLIMITED, processes):
        result = programs.ended(process, 40)
        check(result.status > 0 and cause in result.errors, f"{command}: {result}")


def relay(port, member, must_end):
    """Forwards one connection to the member, until must_end accepts all that the client has sent."""
    with socket.create_server(("127.0.0.1", port)) as listener:
        listener.settimeout(40)
        client = listener.accept()[0]
    with client, socket.create_connection(("127.0.0.1", member.port)) as upstream, contextlib.suppress(ConnectionError):
        sent = b""
        while True:
            source = select.select([client, upstream], [], [])[0][0]
            data = source.recv(65536)
            sent += data if source is client else b""
            if not data or must_end(sent):
                return
            (upstream if source is client else client).sendall(data)


def gets_the_lock(waiter):
    if not waiter.stdout.readline().startswith("a/"):
        raise AssertionError(f"the waiter did not get the lock: {programs.ended(waiter, 10)}")


def test_commands_give_up_on_an_absent_server():
    all_give_up(f"127.0.0.1:{free_port()}", "connection refused")


def test_commands_give_up_on_a_frozen_server(member):
    member.process.send_signal(signal.SIGSTOP)
    all_give_up(member.endpoint, "sent no response")


def test_a_snapshot_fails_if_the_server_freezes_during_it(member):
    for i in range(16):  # more than the stream's window and the pipe hold
        programs.said(member, "put", f"k{i}", stdin="x" * 1000000)
    save = running(member.endpoint, "snapshot save -", text=False)
    save.stdout.read(1)
    member.process.send_signal(signal.SIGSTOP)
    result = programs.ended(save, 60)
    check(result.status > 0 and b"keepalive ping failed" in result.errors, result.errors)


def test_waiting_for_a_lock_ends_with_the_lease_if_the_server_is_dead(member):
    holder = running(member.endpoint, "lock a")
    holder.stdout.readline()
    waiter = running(member.endpoint, "lock --ttl=3 a")
    wait_for("the second key", lambda: programs.said(member, "get", "--prefix", "--keys-only", "a/").count("a/") == 2)
    member.kill()
    result = programs.ended(waiter, 40)
    check(result.status > 0 and "connection refused" in result.errors, result)


def test_a_watch_and_a_lock_outlast_an_outage(member):
    holder = running(member.endpoint, "lock --ttl=60 a")
    programs.said(member, "put", "w", "1")
    holder.stdout.readline()
    waiter, watch = running(member.endpoint, "lock --ttl=60 a"), running(member.endpoint, "watch --rev=1 w")
    wait_for("both watches", lambda: "\netcd_debugging_mvcc_watcher_total 2\n" in member.get("/metrics"))
    check_equal("the first event", [watch.stdout.readline() for _ in range(3)], ["PUT\n", "w\n", "1\n"])
    member.kill()
    check("No connection yet" in watch.stderr.readline(), "the watch reports the outage")
    time.sleep(1)  # now the outage is longer than the wait for a first connection
    member.start()
    programs.said(member, "put", "w", "2")
    check_equal("the second event", [watch.stdout.readline() for _ in range(3)], ["PUT\n", "w\n", "2\n"])
    holder.terminate()
    gets_the_lock(waiter)


def test_a_lock_outlasts_an_outage_that_starts_before_its_watch(member):
    port = free_port()
    holder = running(member.endpoint, "lock --ttl=60 a")
    holder.stdout.readline()
    waiter = running(f"127.0.0.1:{port}", "--dial-timeout=5s lock --ttl=60 a")
    # The transaction that queues the key reads the prefix in both branches. The third read looks for the key before it.
    relay(port, member, lambda sent: sent.count(b"\x0a\x02a/") > 2)
    check("No connection yet" in waiter.stderr.readline(), "the waiter reports the outage")
    time.sleep(1)  # now the outage is longer than the wait for a first connection
    threading.Thread(target=relay, args=(port, member, lambda _: False), daemon=True).start()
    holder.terminate()
    gets_the_lock(waiter)
