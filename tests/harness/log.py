"""What a member's log says."""

import json
import os
import re

from harness import tally

UNITS = {"h": 3600, "m": 60, "s": 1, "ms": 1e-3, "µs": 1e-6, "ns": 1e-9}


class Log:
    """From now on."""

    def __init__(self, member):
        self.path, self.at = member.log.name, os.path.getsize(member.log.name)

    def lines(self, message):
        """Those whose message begins so."""
        with open(self.path, encoding="utf-8") as f:
            f.seek(self.at)
            return [json.loads(line) for line in f if f'"msg":"{message}' in line and line.endswith("\n")]

    def wait_for(self, message, seconds=10):
        return tally.wait_for(message, lambda: self.lines(message), seconds)


def seconds(duration):
    """Of Go's text: "1m2.5s"."""
    return sum(float(n) * UNITS[unit] for n, unit in re.findall(r"([0-9.]+)(ms|µs|ns|s|m|h)", duration))
