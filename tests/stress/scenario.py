"""Gives a scenario of a stress program the checks and the cleanup that pytest gives a test."""

import time
import traceback

from harness import scope


def passes(name, scenario, *arguments):
    """Runs it, and prints the result. A process can run only one at a time."""
    started, own = time.monotonic(), scope.Scope()
    try:
        with own:
            own.push(lambda error, *_: error and scope.fail())
            scenario(*arguments)
    except Exception:  # noqa: BLE001 - the other scenarios still run
        print(f"FAILED {name}: {traceback.format_exc()}logs and data are kept in {own.directory}", flush=True)
        return False
    print(f"{name}: {time.monotonic() - started:.1f} s", flush=True)
    return True
