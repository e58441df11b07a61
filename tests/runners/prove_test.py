"""Checks tests/prove with a small table: failures, skips, requirements, time limits, interruptions and uncommitted changes."""

import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from harness.programs import ROOT
from harness.tally import check, check_equal, wait_for

TABLE = """#!/bin/bash
[[ $1 = needs-* ]] || echo "$1" >>build/ran
case $1 in
first) # good 1m
    echo "skipped a case: for an allowed reason" ;;
waits) # good 1m
    [ -e build/fixed ] || { setsid bash -c 'echo $$ >build/pid; exec sleep 300' & sleep 300; } ;;
fails) # bad 1m
    [ -e build/fixed ] ;;
skips) # bad 1m
    [ -e build/fixed ] || echo "SKIPPED [1] a_test.py:1: no disk" ;;
counts) # bad 1m
    [ -e build/fixed ] || echo "1 passed, 0 failed, 1 skipped" ;;
exits) # bad 1m
    [ -e build/fixed ] || exit 77 ;;
lacks) # bad 1m fix
    ;;
hangs) # slow 1s
    sleep 300 ;;
edits) # dirty 1m
    touch new ;;
undoes) # dirty 1m
    touch -d '1 hour' .gitignore ;;
busy) # calm 1m background
    sleep 0.5; echo "busy ended" >>build/ran ;;
measures) # calm 1m quiet
    ;;
exotic) # rare 1m kernel fix
    ;;
needs-kernel) echo "not this one"; exit 77 ;;
needs-fix) [ -e build/fixed ] || { echo "fix it"; exit 1; } ;;
esac
"""


def prove(*arguments, status, shows=()):
    """Returns the suites that ran."""
    Path("build/ran").write_text("")
    done = subprocess.run(["tests/prove", *arguments], capture_output=True, text=True, timeout=120, check=False)
    output = " ".join((done.stdout + done.stderr).split())
    check(done.returncode == status and all(text in output for text in shows), f"expected {status} and {shows}, got {done}")
    return Path("build/ran").read_text().splitlines()


def commit():
    subprocess.run("git add -A && git -c user.name=t -c user.email=t@t commit -qm t --allow-empty", shell=True, check=True)


@pytest.fixture(autouse=True)
def project(directory):
    os.chdir(directory)
    subprocess.run("git init -q && mkdir -p build tests/data && echo /build/ >.gitignore", shell=True, check=True)
    shutil.copy(f"{ROOT}/tests/prove", "tests")
    Path("tests/data/allowed-skips").write_text("^good first: .*an allowed reason$\n")
    Path("tests/suites").write_text(TABLE)
    Path("tests/suites").chmod(0o755)
    commit()


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL])
def test_an_interrupted_run_leaves_no_process_and_resumes(number):
    runner = subprocess.Popen(["tests/prove", "good"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, process_group=0)
    pid = int(wait_for("the second suite", lambda: Path("build/pid").exists() and Path("build/pid").read_text()))
    os.killpg(runner.pid, number)
    check(runner.wait() != 0, "an interrupted run exits with 0")
    wait_for("the suite's process to exit", lambda: not Path(f"/proc/{pid}").exists(), 30)
    prove("--status", "good", status=1, shows=["not run waits", "1 passed, 1 not passed"])
    Path("build/fixed").touch()
    check_equal("resumed", prove("good", status=0), ["waits"])
    prove("--status", "good", status=0)
    commit()
    prove("--status", "good", status=1, shows=["0 passed, 2 not passed"])


def test_failures_skips_and_missing_requirements_do_not_pass():
    reasons = ["FAILED fails", "skipped skips", "no disk", "skipped counts", "skipped exits", "missing lacks needs fix", "5 not passed"]
    check_equal("first run", prove("bad", status=1, shows=["fix it; affects lacks start fails"]), ["fails", "skips", "counts", "exits"])
    prove("--status", "bad", status=1, shows=reasons)
    Path("build/fixed").touch()
    check_equal("second run", prove("bad", status=1, shows=["4 passed, 1 failed"]), ["skips", "counts", "exits", "lacks"])
    prove("fails", status=1, shows=["passed fails"])
    prove("--status", "fails", status=1, shows=["FAILED fails", "fails.1.log"])


def test_a_suite_has_a_time_limit():
    prove("first", status=0)
    next(Path("build/prove").glob("*/results")).write_text("first\tpas\0")  # as after a power loss
    prove("hangs", status=1, shows=["exceeded its time limit"])
    prove("--status", "first", "hangs", status=1, shows=["not run first", "FAILED hangs"])


def test_a_changed_tree_records_nothing():
    prove("undoes", status=0, shows=["no more results are recorded"])
    prove("edits", status=0, shows=["no more results are recorded"])
    prove("first", status=0, shows=["no results are recorded"])
    prove("--status", "first", status=1)
    Path("new").unlink()
    prove("--status", "first", "edits", status=1, shows=["0 passed, 2 not passed"])


def test_a_suite_that_the_machine_can_never_run_is_listed_with_the_reason():
    prove("first", "exotic", status=0, shows=["excused exotic needs kernel: not this one", "1 passed, 0 failed, 1 skipped"])
    prove("exotic", status=1)


def head():
    return subprocess.check_output(["git", "rev-parse", "HEAD"], text=True)[:8]


def test_a_later_commit_carries_only_passes_that_still_stand():
    Path("build/fixed").touch()
    prove("first", "fails", "exits", status=0)
    first = head()
    prove(f"--carry={first}", "first", status=1, shows=["an earlier commit"])
    commit()
    Path("build/fixed").unlink()
    prove("fails", status=1)
    commit()
    prove(f"--carry={first}", status=2)
    check_equal("ran", prove(f"--carry={first}", "first", "fails", "skips", status=1, shows=["not run fails", "1 passed"]), [])
    second = head()
    commit()
    prove(f"--carry={second}", "first", "exits", status=1, shows=["not run exits"])
    prove("--status", "first", status=0, shows=[f"passed first at {first}"])


def test_a_quiet_suite_runs_alone():
    check_equal("order", prove("calm", status=0), ["busy", "busy ended", "measures"])
