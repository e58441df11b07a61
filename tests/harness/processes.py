"""Every process that a test starts, and whether one has crashed, exited unexpectedly or logged a bug.

tests/conftest.py calls verify() after each test. A script gets the same check when it exits."""

import atexit
import collections
import os
import re
import signal
import subprocess
import sys
import threading

CRASHES = (signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV, signal.SIGSYS, signal.SIGTRAP)
STOPS = (signal.SIGINT, signal.SIGKILL, signal.SIGTERM)
VIOLATION = "ignored invalid input from a peer"  # base/violation.c
# What dash and bash print, because a script may ignore the status of its command.
SHELL_REPORT = rf"(^|: line \d+: +\d+ )({'|'.join(map(signal.strsignal, CRASHES))})($|  | \(core dumped)"
BUG = re.compile(rf"{VIOLATION}|{SHELL_REPORT}|CHECK failed: |(ERROR|WARNING|SUMMARY): \w+Sanitizer|:\d+: runtime error: ")

problems = []
unverified = set()
last_lines = {}  # of each server's log, by its path


def find_bugs(source, lines):
    problems.extend(f"{source} has: {line.strip()[:1000]}" for line in list(filter(BUG.search, lines))[:5])


class Process(subprocess.Popen):
    """A process that may exit with any status, but must not crash."""

    def __init__(self, *arguments, **how):
        super().__init__(*arguments, **how)
        self.merges_output = how.get("stderr") == subprocess.STDOUT
        unverified.add(self)

    def communicate(self, *arguments, **how):
        out, errors = super().communicate(*arguments, **how)
        find_bugs(f"the output of {self}", os.fsdecode((out if self.merges_output else errors) or "").splitlines())
        self.verify()
        return out, errors

    def verify(self):
        if self.poll() is not None and self in unverified:
            unverified.discard(self)
            # A shell reports the signal of its command as 128 plus the number.
            if (number := -self.returncode if self.returncode < 0 else self.returncode - 128) in CRASHES:
                problems.append(f"{self} crashed with {signal.Signals(number).name}")
            elif not self.exit_was_declared():
                problems.append(f"{self} exited with {self.returncode}, which the test did not declare")

    def exit_was_declared(self):
        return True

    def __str__(self):
        return f"process {self.pid} ({str(self.args)[:200]})"


class Server(Process):
    """A process that must keep running. A test declares an exit in one of three ways: it sends a signal that stops the server,
    it calls wait() for a server that is to exit on its own, or it calls may_exit()."""

    def __init__(self, command, log, **how):
        """log: the open file for its output."""
        self.statuses, self.awaited, self.lock = set(), False, threading.Lock()
        # An open file stays readable if the test deletes its directory.
        self.reader = open(log.name if os.path.isfile(log.name) else os.devnull, errors="replace")  # noqa: SIM115
        self.reader.seek(0, os.SEEK_END)
        super().__init__(command, stdout=log, stderr=log, **how)

    def may_exit(self, *statuses):
        """May be called before or after the exit."""
        self.statuses.update(statuses)

    def send_signal(self, number):
        if number in STOPS and self.poll() is None:
            self.may_exit(-number)
        elif number in STOPS:
            self.may_exit(None)  # it has exited already, and the wait() that follows must not excuse that
        super().send_signal(number)

    def wait(self, timeout=None):
        super().wait(timeout)
        self.awaited |= not self.statuses and self.returncode >= 0
        return self.poll()

    def poll(self):
        if super().poll() is not None:
            self.read_log()
        return self.returncode

    def exit_was_declared(self):
        return self.awaited or self.returncode in self.statuses

    def read_log(self):
        with self.lock:
            if not self.reader.closed:
                if os.fstat(self.reader.fileno()).st_size < self.reader.buffer.tell():  # truncated
                    self.reader.seek(0)
                exited, lines = self.returncode is not None, self.reader.readlines()
                find_bugs(self.reader.name, lines)
                last_lines.setdefault(self.reader.name, collections.deque(maxlen=12)).extend(lines)
                if exited:
                    self.reader.close()

    def verify(self):
        self.read_log()
        super().verify()

    def __str__(self):
        return f"server {self.pid} ({self.reader.name})"


subprocess.Popen = Process  # so that no process escapes the check, however a test starts it


def kill_all():
    for process in list(unverified):
        process.kill()
        process.wait()


def verify():
    """Raises the problems that are new since the last call."""
    for process in list(unverified):
        process.verify()
    found, problems[:] = problems[:], []
    if found:
        raise AssertionError("\n".join(found))


@atexit.register
def verify_at_exit():
    kill_all()
    try:
        verify()
    except AssertionError as error:
        sys.stdout.flush()
        print(f"FAILED: {error}", file=sys.stderr, flush=True)
        os._exit(1)  # sys.exit() has no effect here
