"""Checks tests/prove with a small table: failures, skips, requirements, time limits, interruptions and changed sources."""

import os
import re
import runpy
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
left) # pair 1m waits
    touch build/left; timeout 60 sh -c 'until [ -e build/right ]; do sleep 0.1; done' ;;
right) # pair 1m waits
    touch build/right; timeout 60 sh -c 'until [ -e build/left ]; do sleep 0.1; done'; sleep 0.3; echo "right ended" >>build/ran ;;
alone) # pair 1m
    ;;
code) # ci 1m
    : one

# a comment
    : two ;;
manual) # ci 1m uses:docs
    ;;
guide) # ci 1m uses:helm.md
    ;;
fuzzer) # ci 1m
    [ "${BUDGET:-1}" -lt 9 ] ;;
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
    os.truncate("build/prove/results", os.path.getsize("build/prove/results") - 1)  # as after a power loss
    prove("hangs", status=1, shows=["exceeded its time limit"])
    prove("--status", "first", "hangs", status=1, shows=["not run first", "FAILED hangs"])


def test_a_suite_whose_sources_change_meanwhile_records_nothing():
    prove("undoes", status=1, shows=["is not recorded"])
    prove("first", "edits", status=1, shows=["is not recorded", "0 passed, 2 failed"])
    prove("--status", "edits", status=1)
    Path("new").unlink()
    prove("--status", "undoes", "edits", status=1, shows=["0 passed, 2 not passed"])


def test_a_file_that_was_moved_away_and_back_records_nothing():
    edit_table("touch new", "mv .gitignore build/aside && mv build/aside .gitignore")
    prove("edits", status=1, shows=["changed during edits: .gitignore"])


def test_a_row_that_is_edited_before_its_turn_records_no_pass():
    edit_table("touch new", "sed -i 's/^    . -e build.fixed . ;;/    true ;;/' tests/suites")
    edit_table("alone) # pair 1m\n    ;;", "later) # pair 1m\n    [ -e build/fixed ] ;;")
    commit()
    check_equal("ran", prove("edits", "later", status=1), ["edits", "later"])
    subprocess.run(["git", "checkout", "tests/suites"], check=True)
    prove("--status", "later", status=1, shows=["not run later"])


@pytest.mark.parametrize("log", ["prove.log", "nohup.out"])
def test_a_log_in_the_checkout_is_no_source(log):
    subprocess.run(f"tests/prove first fails >{log}", shell=True, check=False)
    prove("--status", "first", "fails", status=1, shows=["passed first", "FAILED fails"])


def test_a_file_of_results_among_the_sources_is_refused():
    check_equal("ran", prove("--results=results.txt", "first", status=1, shows=["results.txt counts as a source"]), [])


def test_a_failure_survives_a_closed_pipe():
    edit_table("[ -e build/fixed ] ;;", "timeout 60 sh -c 'until [ -e build/closed ]; do sleep 0.1; done'; false ;;")
    subprocess.run("tests/prove fails | { head -1; exec <&-; touch build/closed; }", shell=True, check=False)
    prove("--status", "fails", status=1, shows=["FAILED fails"])


def test_a_failure_survives_a_touched_file_and_another_file_of_results():
    edit_table("touch -d '1 hour' .gitignore", "[ -e build/fixed ] || ! touch -d '1 hour' .gitignore")
    prove("undoes", status=1)
    prove("--results=build/elsewhere", "fails", status=1)
    Path("build/fixed").touch()
    prove("--results=build/elsewhere", "undoes", status=1, shows=["FAILED undoes"])
    prove("fails", status=1, shows=["FAILED fails"])


def test_a_suite_that_the_machine_can_never_run_is_listed_with_the_reason():
    prove("first", "exotic", status=0, shows=["excused exotic needs kernel: not this one", "1 passed, 0 failed, 1 skipped"])
    prove("exotic", status=1)


def write(path, text="text"):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text)


def edit_table(old, new):
    write("tests/suites", Path("tests/suites").read_text().replace(old, new))


ALL = ["code", "manual", "guide", "fuzzer"]


def test_a_change_invalidates_only_the_suites_that_test_it():
    check_equal("first run", prove("ci", status=0), ALL)
    for what, change, affected in [
        ("a commit", commit, []),
        ("a page", lambda: write("docs/guides/tls.md"), ["manual"]),
        ("the README", lambda: write("README.md"), ["manual"]),
        ("a page that a suite names", lambda: write("docs/guides/helm.md"), ["manual", "guide"]),
        ("its settings", lambda: write("tests/docs/guides/helm.toml"), ["manual", "guide"]),
        ("a fuzz target", lambda: write("tests/fuzz/target"), ["fuzzer"]),
        ("the end of a row", lambda: edit_table(": two", ": three"), ["code"]),
        ("a duration", lambda: edit_table("ci 1m", "ci 2m"), []),
        ("what the rows share", lambda: edit_table("#!/bin/bash", "#!/bin/bash\nset -e"), ALL),
        ("a new file", lambda: write("raft/a b"), ALL),
        ("its commit", commit, []),
        ("its content", lambda: write("raft/a b", "other"), ALL),
        ("the way back", lambda: write("raft/a b"), []),
        ("its mode", lambda: Path("raft/a b").chmod(0o755), ALL),
        ("its name", lambda: Path("raft/a b").rename("raft/c"), ALL),
    ]:
        change()
        check_equal(what, prove("ci", status=0), affected)
    check_equal("--again", prove("--again", "ci", status=0), ALL)


def test_a_larger_budget_runs_only_the_suites_that_use_it(monkeypatch):
    prove("ci", status=0)
    for budget, status, ran in [("3", 0, ["fuzzer"]), ("2", 0, []), ("9", 1, ["fuzzer"]), ("1", 1, []), ("0.5", 1, [])]:
        monkeypatch.setenv("BUDGET", budget)
        check_equal(budget, prove("ci", status=status), ran)


def write_page(*arguments):
    return subprocess.run(["tests/record/write", *arguments], capture_output=True, text=True, check=False)


def test_a_run_continues_from_the_page_in_another_clone():
    edit_table("exotic) # rare", "exotic) # ci")
    for tier in ("good", "bad", "slow", "dirty", "calm", "pair"):
        edit_table(f"# {tier} ", "# correctness ")
    names = [suite.name for suite in runpy.run_path("tests/prove")["read_table"]()]
    write("tests/record/suites.tsv", "".join(f"{name}\tIt works.\n" for name in names[1:]))
    write("docs/reference/other")
    for path in ("tests/record/write", "deploy/dist/source", "base/version.h"):
        write(path)
        shutil.copy(f"{ROOT}/{path}", path)
    check("only one has first" in write_page().stderr, "a suite without a text was accepted")
    write("tests/record/suites.tsv", "".join(f"{name}\tIt works.\n" for name in names))
    commit()
    prove("--results=build/elsewhere", "code", "manual", "fails", "exotic", status=1)
    check(write_page("build/mistyped").returncode == 1, "a missing file was accepted")
    check("2 have passed. The test machine cannot run 1. Failed: 1." in write_page("build/elsewhere").stdout, "a wrong summary")
    commit()
    subprocess.run("git clone -q . build/clone && mkdir build/clone/build && touch build/clone/build/fixed", shell=True, check=True)
    os.chdir("build/clone")
    check_equal("resumed", prove("ci", status=0), ["guide", "fuzzer"])
    prove("fails", status=1, shows=["passed fails", "FAILED fails"])
    write("stray")
    check("0 have passed" in write_page().stdout, "a new file left the results valid")
    Path("stray").unlink()
    prove("--status", "code", "manual", status=0)
    check("4 have passed" in write_page().stdout, "the earlier passes were lost")
    write("raft/a")
    check("0 have passed" in write_page().stdout, "passes outlived their sources")


@pytest.fixture
def real_suites():
    os.chdir(ROOT)
    return runpy.run_path("tests/prove")["read_table"]()


def test_each_real_suite_says_what_it_shows(real_suites):
    names = [suite.name for suite in real_suites]
    check_equal("texts", len(runpy.run_path("tests/record/write")["read_purposes"](names)), len(names))


@pytest.mark.parametrize("path, users, others", [
    ("tests/bench/server.py", "survey scale kubernetes-load feature-costs old-destination", "soak fault-matrix etcd-robustness"),
    ("tests/bench/survey/results.py", "survey random-mixes", "kubernetes-load old-destination static-analyzer"),
    ("tests/bench/kubernetes", "kubernetes-load kubernetes-gets kubernetes-file-systems kubernetes-cloud", "survey backup-upload"),
    ("tests/bench/fill.c", "backup-upload static-analyzer", "soak"),
    ("tests/stress/scenario.py", "old-destination e2e-all upgrades", "survey soak"),
    ("tests/unit/server/config/print_config.c", "etcd-interop unit-all", "fault-matrix-clients etcd-robustness object-storage"),
    ("chaos/sim/net.c", "simulation simulation-short recovery-matrix diagnosis canaries unit-all debian-12", "kubeadm e2e-all soak"),
    ("chaos/old/main.c", "simulation e2e-old e2e-all", ""),
    ("tests/interop/history/check.go", "membership fault-matrix-clients canaries-processes soak etcd-interop", "kubeadm e2e-thread survey"),
    ("tests/interop/faults/main.go", "mixed-clusters failover-time fault-matrix canaries-processes etcd-interop", "soak e2e-thread"),
    ("tests/interop/canaries/plant.c", "canaries-processes soak-aged kubernetes-cached-reads", "soak e2e-thread"),
    ("tests/interop/differential/main.go", "differential differential-older etcd-interop", "soak e2e-thread"),
    ("tests/interop/clients/clients_test.go", "go-client large-snapshot etcd-interop", "fault-matrix-clients e2e-thread"),
    ("tests/interop/cacher/cacher_test.go", "kubernetes-cached-reads", "kubernetes e2e-thread"),
    ("tests/interop/leases/leases_test.go", "many-leases", "mixed-clusters e2e-thread"),
    ("tests/interop/migrate/trial_test.go", "etcd-interop", "bitnami e2e-thread"),
    ("tests/interop/robustness/run", "etcd-robustness", "etcd-interop e2e-thread"),
    ("tests/interop/run", "etcd-interop", "etcd-robustness e2e-thread"),
    ("tests/interop/cluster/node.go", "fault-matrix soak survey many-leases kubernetes-traffic", "kubeadm e2e-thread"),
    ("tests/interop/member/member.go", "differential-older go-client canaries-processes kubernetes-gets", "kubeadm e2e-thread"),
    ("tests/interop/go.mod", "kubeadm e2e-thread survey soak", "simulation"),
    ("tests/interop/soak/main.go", "soak soak-aged", "kubeadm e2e-all"),
    ("tests/interop/workloads/main.go", "survey random-mixes kubernetes-gets kubernetes-cloud", "kubeadm soak"),
])
def test_a_real_suite_depends_on_the_test_code_that_it_runs(path, users, others, real_suites):
    affected = {suite.name for suite in real_suites if suite.inputs({path: ("", 0)})}
    check_equal(path, affected & set(f"{users} {others}".split()), set(users.split()))


def test_a_real_suite_depends_on_what_its_go_packages_import(real_suites):
    imports = {(str(file), f"{package}/any.go") for file in Path("tests/interop").rglob("*.go")
               for package in re.findall(r'"kedge/(tests/interop/[\w/]+)"', file.read_text())}
    check(len(imports) >= 20, "the pattern finds too few imports")
    untied = {(suite.name, imported) for suite in real_suites for file, imported in imports
              if suite.inputs({file: ("", 0)}) and not suite.inputs({imported: ("", 0)})}
    check_equal("untied", untied, set())


def test_a_real_suite_depends_on_each_benchmark_that_its_row_names(real_suites):
    named = {(suite.name, path): suite for suite in real_suites
             for path in re.findall(r"tests/bench/\S+", suite.commands.replace("make scale", "tests/bench/scale/run"))}
    check(len(named) >= 10, "the pattern finds too few benchmarks")
    check_equal("untied", [key for key, suite in named.items() if not suite.inputs({key[1]: ("", 0)})], [])


def test_only_suites_that_wait_run_side_by_side():
    check_equal("the end", prove("pair", status=0)[2:], ["right ended", "alone"])


def test_a_quiet_suite_runs_alone():
    check_equal("order", prove("calm", status=0), ["busy", "busy ended", "measures"])
