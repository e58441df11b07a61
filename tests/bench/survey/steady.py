"""Keeps a virtual machine's own stalls out of the rows that measure latency.

A guest returns free memory to its host two seconds after it was freed, and in further passes. Its disk can stall for 100 ms or more
during each pass. The survey frees much memory when it evicts or deletes a database, and one stall decides the p99 of a short row.
"""

import os
import tempfile
import time

from meter import Meter

from server import fail

STEADY_SECONDS, SLOW_SYNC_SECONDS, GIVE_UP_SECONDS = 2.5, 0.02, 120


def wait_for_steady_disk(directory: str) -> None:
    with tempfile.TemporaryFile(dir=directory) as file:
        started = steady_since = time.monotonic()
        while (now := time.monotonic()) - steady_since < STEADY_SECONDS:
            if now - started > GIVE_UP_SECONDS:
                fail(f"the disk of {directory} keeps stalling for more than {SLOW_SYNC_SECONDS} s: set TMPDIR to a faster or quieter disk")
            os.pwrite(file.fileno(), b"probe", 0)
            os.fdatasync(file.fileno())
            if time.monotonic() - now > SLOW_SYNC_SECONDS:
                steady_since = time.monotonic()
            time.sleep(0.01)


class SteadyMeter(Meter):
    def begin(self, row: str) -> None:
        if "p99" in row:
            wait_for_steady_disk(self.cluster.folder)
        super().begin(row)
