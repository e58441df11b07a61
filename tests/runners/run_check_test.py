"""Checks what `./bootstrap check` prints, in a small project with stand-ins for the tests and for apt."""

import contextlib
import os
import pty
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from harness.programs import ROOT
from harness.tally import check, check_equal, wait_for

FILES = {
    "Makefile": "all: build/obj/one.o build/obj/two.o\n"
                "build/obj/%.o: %.c\n\t@mkdir -p $(@D)\n\tgcc -c $< -o $@\n"
                "test-programs:\nunit: build/obj/test.o\n"
                "unit e2e structure docs sim: all\n\t@sh $@.sh\n",
    "one.c": "int one;\n",
    "two.c": "int two;\n",
    "test.c": "int test;\n",
    "unit.sh": "echo 'unit: 7 passed, 0 failed, 0 skipped'\n",
    "e2e.sh": "echo 'passed a_test.py'; echo '5 passed in 61.20s (0:01:01)'\n",
    "structure.sh": "echo 'structure: 12 files, 0 findings'; echo 'links: 3 pages, 0 findings'\n",
    "docs.sh": "echo 'docs/run_test: 9 passed, 0 failed'; echo 'docs: 4 passed, 0 failed'\n",
    "sim.sh": "echo 'sim: 6 saved seeds passed'; echo 'sim: 20 seeds, 1 s of CPU'; echo 'matrix: 10 cells, 0 failed'\n",
    "bin/dpkg-query": "#!/bin/sh\n[ -e missing ] || echo all installed\n",
    "bin/apt-get": "#!/bin/sh\necho \"chatter of apt-get $1\"; ! grep -qx \"$1\" missing\n",
    "bin/sudo": "#!/bin/sh\nexec \"$@\"\n",
}
PASSED = """check: logs in build/check
passed build N s 2 files compiled
passed structure N s 12 files, 0 findings
passed unit N s 7 passed, 0 failed, 0 skipped
passed e2e N s 5 passed
passed sim N s 36 runs
Not included:
    make check-rest the other end-to-end tests and simulations, and the commands in the docs
    .ci/run also linters, sanitizers, fuzzing and comparisons with etcd (needs Go 1.27)
check: 5 passed, 0 failed
"""
WAITS = "echo $$ >pid; echo half way; until [ -e go ]; do sleep 0.05; done\n"


@pytest.fixture(autouse=True)
def project(directory):
    os.chdir(directory)
    for name in ("bin", "tests/runners"):
        os.makedirs(name)
    for name in ("bootstrap", "tests/runners/run-check"):
        shutil.copy(f"{ROOT}/{name}", name)
    for name, text in FILES.items():
        Path(name).write_text(text)
        Path(name).chmod(0o755)


def start(output=subprocess.PIPE, command=("./bootstrap", "check"), **variables):
    environment = {"PATH": f"{os.getcwd()}/bin:{os.environ['PATH']}"} | variables
    return subprocess.Popen(command, stdout=output, stderr=subprocess.STDOUT, text=True, env=environment)


def finish(process, status, shows=(), hides=()):
    """Returns the output, without times and alignment."""
    output = re.sub(r"(?<=\S) +", " ", re.sub(r"\d+ s\b", "N s", process.communicate(timeout=120)[0]))
    check(process.returncode == status, f"expected status {status}, got {process.returncode}:\n{output}")
    check(all(text in output for text in shows), f"expected {shows} in:\n{output}")
    check(not any(text in output for text in hides), f"expected none of {hides} in:\n{output}")
    return output


def test_a_run_that_passes_has_one_line_for_each_step():
    check_equal("the output", finish(start(), 0), PASSED)
    check("passed a_test.py" in Path("build/check/e2e.log").read_text(), "the log is incomplete")


def test_a_failed_step_shows_its_output_and_the_others_run():
    Path("e2e.sh").write_text(r"printf 'FAILED b_test.py\n\377 why\n1 failed, 1 passed in 2.00s\n'; exit 1")
    output = finish(start(), 1, ["FAILED e2e N s 1 failed, 1 passed\n    FAILED b_test.py\n", " why\n", "passed sim"], ["gcc"])
    check_equal("the last line", output.splitlines()[-1], "check: 4 passed, 1 failed")


def test_only_the_compiler_command_that_fails_is_shown():
    Path("two.c").write_text("int two = undeclared;\n")
    finish(start(), 1, ["FAILED build", "two.c:1:11: error", "gcc -c two.c -o build/obj/two.o", "not run",
                        "check: 0 passed, 1 failed"], ["one.c", "FAILED unit"])
    Path("two.c").rename("test.c")
    Path("two.c").write_text(FILES["two.c"])
    finish(start(), 1, ["FAILED unit N s\n", "gcc -c test.c -o build/obj/test.o", "check: 4 passed, 1 failed"], ["two.c"])


def test_skips_are_counted():
    Path("e2e.sh").write_text("echo 'SKIPPED [2] a_test.py:1: no disk'; echo '1 passed, 2 skipped in 2.00s'")
    finish(start(), 0, ["1 passed, 2 skipped\n    build/check/e2e.log lists the skips\n"])


def test_the_second_tier_runs_the_rest():
    rest = subprocess.Popen(["tests/runners/run-check", "rest"], stdout=subprocess.PIPE, text=True, env={"PATH": os.defpath})
    finish(rest, 0, ["passed e2e", "passed docs N s 4 passed", "passed sim"], ["unit", "Not included"])


def test_the_second_tier_can_leave_a_step_out():
    output = finish(start(command=("tests/runners/run-check", "rest"), WITHOUT="exposed sim"), 0)
    check_equal("the steps", re.findall(r"^passed +(\w+)", output, re.MULTILINE), ["build", "e2e", "docs"])


def test_verbose_shows_everything():
    Path("missing").write_text("")
    finish(start(KEDGE_TEST_VERBOSE="1"), 0, ["chatter", "passed a_test.py", "links: 3 pages", "passed e2e N s 5 passed"])


def test_apt_is_shown_only_if_it_fails():
    Path("missing").write_text("")
    finish(start(), 0, ["bootstrap: installing gcc", PASSED], ["chatter"])
    for command in ("update", "install"):
        Path("missing").write_text(command)
        finish(start(), 1, [f"chatter of apt-get {command}", "bootstrap: could not install"], ["check:"])


def test_a_terminal_shows_the_step_that_runs():
    Path("e2e.sh").write_text(WAITS)
    reader, terminal = pty.openpty()
    process, shown = start(terminal), bytearray()
    os.set_blocking(reader, False)

    def shows(pattern):
        with contextlib.suppress(BlockingIOError):
            shown.extend(os.read(reader, 65536))
        return re.search(pattern, shown)

    try:
        wait_for("the progress line", lambda: shows(rb"\rrunning e2e +\d+ s  half way"))
    finally:
        Path("go").touch()
        process.wait(120)
    wait_for("the result in its place", lambda: shows(rb"\r\x1b\[Kpassed  e2e"))


def test_an_interrupted_run_names_its_step_and_stops_it():
    Path("e2e.sh").write_text(WAITS)
    process = start()
    try:
        wait_for("the step", lambda: Path("pid").exists() and "half way" in Path("build/check/e2e.log").read_text())
    finally:
        process.terminate()
    finish(process, 1, ["half way", "interrupted during e2e"], ["passed sim"])
    check(not Path("/proc", Path("pid").read_text().strip()).exists(), "the step still runs")
