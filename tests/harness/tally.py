"""Assertions with a description, and waits for a condition."""

import os
import time
import traceback

from harness import processes, scope

__tracebackhide__ = True  # pytest then ends a traceback at the line that made the check


def callers():
    """The line that made a check, after the line of its test if a helper of the harness made it."""
    frames = [frame for frame in traceback.extract_stack() if frame.filename != __file__]
    outside = [frame for frame in frames if not frame.filename.startswith(os.path.dirname(__file__))]
    return ", ".join(dict.fromkeys(f"{os.path.basename(frame.filename)}:{frame.lineno}" for frame in outside[-1:] + frames[-1:]))


def expect(what, good, detail=""):
    """Unlike check, this lets the test go on, and fails it at its end."""
    if not good:
        processes.problems.append(f"{callers()}: {what}: {detail}")


def equal(what, got, wanted):
    expect(what, got == wanted, f"expected {wanted!r}, got {got!r}")


def until(condition, seconds, pause=0.02):
    """What the condition gives when it holds, or after so long."""
    end = time.monotonic() + seconds
    while not (found := condition()) and time.monotonic() <= end:
        time.sleep(pause)
    return found


def wait(what, good, seconds=40):
    found = until(good, seconds)
    expect(what, found, f"not within {seconds} s")
    return found


def check(condition, text):
    if not condition:
        raise AssertionError(text)


def check_equal(what, got, wanted):
    check(got == wanted, f"{what}: expected {wanted!r}, got {got!r}")


def wait_for(what, condition, seconds=90, pause=0.02):
    found = until(condition, seconds, pause)
    check(found, f"{what}: not within {seconds} s")
    return found


def run_steps(steps, *arguments, state=None):
    """Shows the progress of a long test. state: gives the text to print after a failure, if the logs cannot be kept."""
    for step in steps:
        print(time.strftime("%T"), step.__name__, flush=True)
        try:
            step(*arguments)
        except Exception:
            if state:
                print(state(), flush=True)
            raise


def skip(why):
    """Declares that a part of the test cannot run here. The test goes on, and is reported as skipped unless it fails."""
    if scope.active:
        scope.active[-1].skips.append(why)
    else:
        print(f"skipped {why}", flush=True)
