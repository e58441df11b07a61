"""What pytest does around every test: the markers of pytest.ini, the check for crashes, and the report of a failure."""

import faulthandler
import gc
import os
import random
import re
import signal
import sys
import threading

import pytest

from harness import processes, programs, scope
from harness.fixtures import *

ISOLATE = ["unshare", "--net", "--mount", "sh", "-c", 'ip link set lo up && KEDGE_TEST_ISOLATED=1 exec "$@"', "sh"]


def pytest_sessionstart():
    if not os.access(programs.KEDGE, os.X_OK):
        raise pytest.UsageError(f"{programs.KEDGE} does not exist; run make first")
    if threading.current_thread() is threading.main_thread():  # xdist does not promise that
        signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the fixtures stop their servers
        # A background job and nohup ignore these, and the programs under test would inherit that.
        for number in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT):
            if signal.getsignal(number) == signal.SIG_IGN:
                signal.signal(number, lambda *_: None)


def pytest_keyboard_interrupt():
    for process in list(processes.unverified):
        if isinstance(process, processes.Server):
            process.may_exit(-signal.SIGINT, -signal.SIGTERM)  # the whole process group may have got the signal


def is_left_out(item):
    builds = {None: True, "any": programs.has_sanitizer(), "thread": programs.has_thread_sanitizer()}
    slow = any(builds[mark.kwargs.get("sanitizer")] for mark in item.iter_markers("slow"))
    return item.get_closest_marker("own_suite") or (slow and not item.config.option.keyword)


def pytest_collection_modifyitems(session, config, items):
    if not os.environ.get("KEDGE_TEST_ALL"):
        slow = [item for item in items if is_left_out(item) and not session.isinitpath(item.path)]
        config.hook.pytest_deselected(items=slow)
        items[:] = [item for item in items if item not in slow]


def run_isolated(item):
    if programs.run(*ISOLATE, "true").status != 0:
        pytest.skip("no network namespaces here")
    with programs.begin(*ISOLATE, sys.executable, "-m", "pytest", "-q", f"{item.path}::{item.name}", env=None) as process:
        try:
            result = programs.ended(process, None)
        finally:
            process.terminate()  # unlike SIGKILL, this lets it stop its servers
    if result.status == pytest.ExitCode.NO_TESTS_COLLECTED and (skip := re.search(r"SKIPPED .*?: (.*)", result.out)):
        pytest.skip(skip[1])
    if result.status != 0:
        pytest.fail(result.out + result.errors, pytrace=False)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    if item.get_closest_marker("etcd") and not os.access(programs.ETCD, os.X_OK):
        item.add_marker(pytest.mark.skip("etcd is not built; run tests/interop/build.sh"))
    if item.get_closest_marker("root") and os.geteuid() != 0:
        item.add_marker(pytest.mark.skip("needs root"))
    if item.get_closest_marker("failpoints") and not programs.has_failpoints():
        item.add_marker(pytest.mark.skip("a build without failpoints"))
    if item.get_closest_marker("isolated") and not os.environ.get("KEDGE_TEST_ISOLATED"):
        item.setup, item.runtest = lambda: None, lambda: run_isolated(item)


@pytest.fixture(scope="module", autouse=True)
def file_scope(request):
    with scope.Scope() as stack:
        # urllib, gRPC and curl send even requests for loopback to the user's proxy. The other tests may need it for downloads.
        if request.path.parent.parent.name == "e2e" and not request.node.get_closest_marker("own_suite"):
            for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
                del os.environ[name]
        os.chdir(programs.ROOT)
        random.seed(1)
        stack.callback(gc.collect)  # closes forgotten gRPC channels, which would reconnect to another test's ports
        stack.callback(processes.kill_all)
        yield


@pytest.fixture(autouse=True)
def stack():
    """An ExitStack that lasts as long as the test."""
    with scope.Scope() as stack:
        random.seed(1)
        yield stack


@pytest.hookimpl(trylast=True)
def pytest_runtest_call():
    """Runs after a test that has raised nothing."""
    processes.verify()
    if skips := sorted({why for each in scope.active for why in each.skips}):
        pytest.skip(f"passed only in part: {'; '.join(skips)}")


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_protocol(item):
    """pytest-timeout raises one exception. That is not enough for a test that then hangs again, for example to join a thread."""
    def abort():
        item.config.pluginmanager.getplugin("capturemanager").suspend()
        print(f"FAILED {item.nodeid} still hangs; its files are in", *(each.directory for each in scope.active), file=sys.stderr)
        faulthandler.dump_traceback()
        for process in list(processes.unverified):
            process.kill()
        os._exit(1)

    processes.last_lines.clear()
    mark, option = item.get_closest_marker("timeout"), item.config.option.timeout
    limits = [*mark.args[:1], mark.kwargs.get("timeout")] if mark else []
    seconds = float(next(limit for limit in (*limits, option, item.config.getini("timeout")) if limit is not None))
    timer = threading.Timer(1.2 * seconds + 3, abort)
    if seconds and not item.config.option.usepdb:
        timer.start()
    yield
    timer.cancel()


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    report = (yield).get_result()
    if report.when == "setup":
        item.directories = [each.directory for each in scope.active]
    if report.skipped:
        report.longrepr = (str(item.path), item.location[1] + 1, report.longrepr[2])  # the test, not the helper that skipped it
    if report.failed:
        scope.fail()
        for process in list(processes.unverified):
            process.verify()
        for path, lines in list(processes.last_lines.items())[-6:]:
            report.sections.append((f"the end of {path}", "\n".join(line.rstrip()[:400] for line in lines)))
        if kept := [str(path) for path in item.directories if any(path.glob("*"))]:
            report.sections.append(("logs and data are kept in", "\n".join(kept)))


def pytest_sessionfinish(session):
    """A run in which everything was skipped has shown nothing."""
    config, empty = session.config, pytest.ExitCode.NO_TESTS_COLLECTED
    if not hasattr(config, "workerinput") and not config.option.collectonly:
        terminal = config.pluginmanager.getplugin("terminalreporter")
        if session.exitstatus == pytest.ExitCode.OK and terminal.stats.get("skipped") and not terminal.stats.get("passed"):
            session.exitstatus = empty
        if session.exitstatus == empty:
            terminal.write_line("\nThis run fails because no test passed. Check the selection, and the reasons for any skips.")
