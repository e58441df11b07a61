"""./bootstrap run starts three members on loopback, or one. Ctrl-C stops them, and the next run finds their data."""

import contextlib
import os
import re
import signal

import pytest

from harness import ports, programs
from harness.member import Member
from harness.programs import kedgectl, run, said
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.skipif(programs.BIN != f"{programs.ROOT}/build", reason="not the plain build")


@pytest.fixture
def port():
    """The first of a dozen free ports."""
    return next(port for port in range(13000, 19000, 12) if all(ports.reserve(port + i) for i in range(12)))


@contextlib.contextmanager
def running(port, directory, *flags):
    script = Member(program="./bootstrap", ports=(port, port + 1))
    script.launch("run", f"--port={port}", f"--data-dir={directory}", *flags, start_new_session=True)
    try:
        wait_for("the instructions", lambda: "Press Ctrl-C to stop" in script.output(1000) or not script.running())
        yield script
    finally:
        os.killpg(script.process.pid, signal.SIGINT)  # as a terminal does
    check_equal("the status after Ctrl-C", script.process.wait(60), 0)
    check_equal("processes that are left", run("pgrep", "-f", directory).out, "")


def refused(text, *flags):
    result = run("./bootstrap", "run", *flags)
    check(result.status != 0 and text in result.errors, result)
    return result.out + result.errors


def test_runs_on_one_directory(port, directory):
    endpoints = ",".join(f"127.0.0.1:{port + i}" for i in (0, 2, 4))
    with running(port, directory) as script:
        check_equal("a put", kedgectl("put", "greeting", "hello", endpoints=endpoints).out, "OK\n")
        check_equal("members", said(script, "member", "list").count(" started"), 3)
        # Even with nothing to do, make would take most of this test's CPU time in the later runs.
        os.symlink("/bin/true", f"{script.folder}/make")
        os.environ["PATH"] = f"{script.folder}:{os.environ['PATH']}"
        refused("already running", f"--port={port}", f"--data-dir={directory}.other")
        victim = int(re.search(r"kill -9 (\d+)", script.output(1000))[1])
        os.kill(victim, signal.SIGKILL)
        wait_for("the exit of m3", lambda: not os.path.exists(f"/proc/{victim}"))
        wait_for("a put without m3", lambda: programs.ctl(script, "put", "greeting", "again").status == 0)
        third = Member(program="sh", ports=(port + 4, port + 5))
        third.launch(f"{directory}/m3.sh")
        check_equal("the key at m3", said(third.wait_ready(), "get", "greeting"), "greeting\nagain\n")
        third.stop()
    with running(port, directory) as script:
        check_equal("the key in the next run", said(script, "get", "greeting"), "greeting\nagain\n")
    for other in f"--port={port + 1}", "--members=5":
        refused("use the same --members and --port", f"--port={port}", f"--data-dir={directory}", other)
    with running(port, directory, "--members=1") as script:
        check("also contains the data of a multi-member cluster" in script.output(1000), script.output())
        said(script, "put", "greeting", "alone")


def test_a_wrong_flag_is_named(port, directory):
    refused("not defined: -no-such-flag", "--port", str(port), "--data-dir", directory, "--no-such-flag")


def test_an_impossible_port_is_refused_before_the_build():
    check("building" not in refused("choose another --port=PORT", "--members=9"), "it built first")
