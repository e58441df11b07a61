"""The resources of one test, or of the fixtures that the tests of a file share."""

import contextlib
import os
import shutil
import tempfile
from pathlib import Path

from harness import ports, processes

TEMPORARY = tempfile.gettempdir()
SANITIZERS = {"ASAN_OPTIONS": "", "TSAN_OPTIONS": "", "UBSAN_OPTIONS": ":print_summary=1"}  # gcc's writes only that to the file

active = []  # empty in a script


class Scope(contextlib.ExitStack):
    """Temporary files go to its directory, which is kept after a failure. It closes its members, and restores the environment."""

    def __enter__(self):
        # pytest's tmp_path is private, and some servers run as other users.
        self.directory = Path(tempfile.mkdtemp(prefix="kedge-test.", dir=TEMPORARY))
        self.directory.chmod(0o1777)
        self.failed, self.skips = False, []
        self.before = dict(os.environ), os.getcwd(), tempfile.tempdir, ports.reserved()
        os.environ["TMPDIR"] = tempfile.tempdir = str(self.directory)
        for name, more in SANITIZERS.items() if not active else ():
            os.environ[name] = f"{os.environ.get(name, '')}:log_path={self.directory}/sanitizer{more}"
        active.append(self)
        return self

    def __exit__(self, *error):
        try:
            super().__exit__(*error)
            self.verify()
        except BaseException:
            fail()
            raise
        finally:
            active.pop()
            environment, cwd, tempfile.tempdir, reserved = self.before
            os.environ.clear()
            os.environ.update(environment)
            os.chdir(cwd)
            ports.release(ports.reserved() - reserved)
            if not self.failed or not any(self.directory.iterdir()):
                shutil.rmtree(self.directory, ignore_errors=True)
            else:
                free_preallocated(self.directory)

    def verify(self):
        for report in active[0].directory.glob("sanitizer.*"):
            if processes.BUG.search(text := report.read_text(errors="replace")):
                processes.problems.append(text.lstrip("=\n")[:20000])
                report.rename(self.directory / f"report-of-{report.name}")
        # These are the files of --log-outputs, and the logs of servers that a script has started.
        for directory, _, names in os.walk(self.directory):
            for path in (Path(directory, name) for name in names if name.endswith("log")):
                if str(path) not in processes.last_lines and path.is_file() and os.access(path, os.R_OK):
                    processes.find_bugs(path, path.read_text(errors="replace").splitlines())
        processes.verify()


def free_preallocated(directory):
    """Each member preallocates 128 MB of WAL, so a run with many failures would fill the disk. The contents stay the same."""
    for path in (*directory.rglob("*.wal"), *directory.rglob("[01].tmp")):
        if path.is_file() and os.access(path, os.R_OK | os.W_OK):
            content = path.read_bytes()
            os.truncate(path, len(content.rstrip(b"\0")))
            os.truncate(path, len(content))


def fail():
    for scope in active:
        scope.failed = True
