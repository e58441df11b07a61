"""Plants one fault in a small test, and checks that pytest fails and names it."""

import os
import re
import shutil
import sys
from pathlib import Path

import pytest

from harness import processes, programs

HEADER = """
import concurrent.futures, os, signal, subprocess, threading, time
import pytest
from harness import processes, programs, tally
from harness.clients.metrics_page import Page
from harness.member import Member

def lose(member, number):
    os.kill(member.process.pid, number)
    tally.wait_for("the exit", lambda: not member.running())
"""
FAULTS = {
    "abort": ("lose(member, signal.SIGABRT)", "crashed with SIGABRT"),
    "awaited_abort": ("member.process.send_signal(signal.SIGABRT); member.process.wait()", "crashed with SIGABRT"),
    "exit": ("lose(member, signal.SIGTERM)", "did not declare"),
    "exit_before_a_restart": ("lose(member, signal.SIGKILL); member.kill(); member.start()", "did not declare"),
    "awaited_kill_from_outside": ("os.kill(member.process.pid, 9); member.process.wait()", "did not declare"),
    "crash_in_a_script": ("programs.run('bash', '-c', 'sh -c \"$0\"; true', 'kill -SEGV $$')", "Segmentation fault"),
    "returned_false": ("return False", "returned"),
    "abort_at_teardown": ("stack.callback(lose, member, signal.SIGABRT)", "crashed with SIGABRT"),
    "crash_of_a_tool": ("subprocess.run(['sh', '-c', 'kill -SEGV $$'])", "crashed with SIGSEGV"),
    "violation": ("os.write(member.log.fileno(), processes.VIOLATION.encode()); member.kill(); member.start()", "has: ignored"),
    "check_in_another_log": ("(stack.directory / 'pod.log').write_text('x.c:1: CHECK failed: x')", "has: x.c"),
    "false_expectation": ("tally.equal('x', 1, 2)", "expected 2, got 1"),
    "false_check_in_a_thread": ("t = threading.Thread(target=tally.check_equal, args=('x', 1, 2)); t.start(); t.join()", "expected 2"),
    "missing_metric": ("Page(member).value('kedge_typo')", "has no kedge_typo"),
}
LEAK = "#include <stdlib.h>\n__attribute__((constructor)) void leak(void) { for (int i = 0; i < 9; i++) *(char *)malloc(77) = 1; }"


@pytest.fixture
def run_pytest(directory):
    for name in ("tests/conftest.py", "pytest.ini"):
        shutil.copy(f"{programs.ROOT}/{name}", directory)

    def run(body, *options, mark="", stdin=None, **variables):
        Path(directory, "planted_test.py").write_text(f"{HEADER}\n{mark}\ndef test_it(member, stack):\n    {body}\n")
        variables |= {"PYTHONPATH": f"{programs.ROOT}/tests", "TMPDIR": directory, "KEDGE_BIN": programs.BIN, "PATH": os.defpath}
        return programs.run(sys.executable, "-m", "pytest", "planted_test.py", *options, cwd=directory, env=variables, stdin=stdin,
                            timeout=200)

    yield run
    shutil.rmtree(directory)  # its logs would fail this test too


def test_declared_exits_pass_and_leave_no_files(run_pytest, directory):
    result = run_pytest("member.stop(); member.start().kill(); member.start().process.may_exit(-9); lose(member, 9)")
    assert result.status == 0, result.out
    assert not list(Path(directory).glob("kedge-*"))


@pytest.mark.parametrize("fault", FAULTS)
def test_a_fault_fails_and_the_files_are_kept(run_pytest, fault):
    body, cause = FAULTS[fault]
    result = run_pytest(body)
    assert result.status == 1 and cause in result.out, result.out
    kept = Path(re.search(r"are kept in -+\n(.*)", result.out)[1])
    assert list(kept.glob("*/log")) and list(kept.glob("*/data/member"))
    assert sum(path.stat().st_blocks * 512 for path in kept.rglob("*")) < 20e6


@pytest.mark.parametrize("body", ["tally.equal('x', 1, 2)", "tally.wait('x', lambda: False, 0)", "tally.check(False, 'x')"])
def test_a_failed_check_shows_the_line_of_its_test(run_pytest, body):
    out = run_pytest(body).out
    line = HEADER.count("\n") + 4
    assert f"planted_test.py:{line}: " in out and "tally.py" not in out, out


def test_the_debugger_finds_the_member_running(run_pytest):
    assert "('running', True)" in run_pytest("assert False", "--pdb", stdin="p 'running', member.running()\ncontinue\n").out


def test_an_expected_failure_hides_no_crash(run_pytest):
    assert run_pytest("lose(member, signal.SIGABRT)", mark="@pytest.mark.xfail").status == 1


def test_a_terminated_run_stops_its_servers(run_pytest):
    result = run_pytest("print('pid', member.process.pid); os.kill(os.getpid(), signal.SIGTERM); time.sleep(150)", "-s")
    assert result.status == pytest.ExitCode.INTERRUPTED, result
    assert not Path("/proc", re.search(r"pid (\d+)", result.out)[1]).exists()


def test_the_server_logs_a_violation_with_the_text_that_we_look_for():
    assert f'"{processes.VIOLATION}"' in Path("base/violation.c").read_text()


@pytest.mark.parametrize("body, cause", [
    ("time.sleep(150)", "Timeout (>3.0s)"),
    ("with concurrent.futures.ThreadPoolExecutor() as pool: pool.submit(time.sleep, 150).result()", "still hangs"),
], ids=["once", "twice"])
def test_a_hang_fails(run_pytest, body, cause):
    result = run_pytest(body, mark="@pytest.mark.timeout(3, func_only=True)")
    assert result.status == 1 and cause in result.out + result.errors, result


@pytest.mark.parametrize("workers", ["-n0", "-n1"])
def test_a_run_in_which_nothing_passes_fails(run_pytest, workers):
    assert run_pytest("pass", workers, "-k", "typo").status == pytest.ExitCode.NO_TESTS_COLLECTED
    result = run_pytest("programs.is_there(programs.ETCD)", workers, ETCD="/nowhere/etcd")
    assert result.status == pytest.ExitCode.NO_TESTS_COLLECTED and "etcd is not built" in result.out, result.out


def test_a_leak_in_a_serving_member_fails(run_pytest, directory):
    if not programs.has_sanitizer() or programs.has_thread_sanitizer():
        pytest.skip("a build without LeakSanitizer")
    assert programs.run("gcc", "-shared", "-fPIC", "-xc", "-", "-o", f"{directory}/leak.so", stdin=LEAK).status == 0
    runtime = programs.run("gcc", "-print-file-name=libasan.so").out.strip()
    result = run_pytest(f"member.stop(); member.environment['LD_PRELOAD'] = '{runtime} {directory}/leak.so'; member.start()")
    assert result.status == 1 and "LeakSanitizer: detected memory leaks" in result.out, result.out
