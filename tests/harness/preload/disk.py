"""What stall.c looks at."""

import os

from harness.preload import library


def make_stallable(*members):
    """Call this before they start."""
    path = library.build("stall")
    for member in members:
        member.environment |= {"LD_PRELOAD": path, "STALL_FILE": os.path.join(member.folder, "stall")}


class Disk:
    """A member's disk, hanging inside `with`; or late by so many milliseconds each time."""

    def __init__(self, member, late_ms=None):
        self.path, self.late_ms = member.environment["STALL_FILE"], late_ms

    def __enter__(self):
        with open(self.path + ".new", "w", encoding="utf-8") as f:
            f.write("" if self.late_ms is None else str(self.late_ms))
        os.rename(self.path + ".new", self.path)

    def __exit__(self, *_):
        os.unlink(self.path)
