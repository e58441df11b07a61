# Only in make prove: the search takes half a minute.
"""kedgectl check kubernetes --find-max behind a narrow link: it finds a size that fits, and confirms it with a longer run."""

import contextlib
import json
import socket
import threading
import time

from harness import tally
from harness.member import on_one_member
from harness.programs import KEDGECTL, begin, ended
from harness.tally import check, check_equal

BYTES_PER_SECOND = 400_000
BYTES_PER_NODE = 80_000  # each second, with --pod-churn=1000


def copy(source, target, bytes_per_second):
    with contextlib.suppress(OSError):
        while data := source.recv(16384):
            time.sleep(len(data) / bytes_per_second)
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)


def relay(listener, endpoint):
    host, port = endpoint.removeprefix("http://").split(":")
    with contextlib.suppress(OSError):
        while True:
            client, server = listener.accept()[0], socket.create_connection((host, int(port)))
            for source, target, limit in ((client, server, BYTES_PER_SECOND), (server, client, float("inf"))):
                target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=copy, args=(source, target, limit), daemon=True).start()


def test_the_largest_size_is_confirmed(member):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=relay, args=(listener, member.endpoint), daemon=True).start()
        flags = ["--find-max", "--nodes=1", "--duration=1s", "--api-servers=1", "--pods-per-node=0", "--pod-churn=1000", "-w", "json"]
        status, out, _ = ended(begin(KEDGECTL, f"--endpoints=127.0.0.1:{listener.getsockname()[1]}", "check", "kubernetes", *flags), 300)
    report = json.loads(out)
    largest, long_runs = report["max_nodes"], [run for run in report["runs"] if run["seconds"] >= 5]
    check(largest <= BYTES_PER_SECOND / BYTES_PER_NODE, f"more nodes passed than the link carries: {report}")
    # On a busy machine, even one node may fail.
    check_equal("result", (status, report["confirmed"]), (0, True) if largest > 0 else (1, False))
    check_equal("long runs that passed", [run["nodes"] for run in long_runs if run["pass"]], [largest] if largest > 0 else [])


on_one_member(tally.scenarios(globals()))
