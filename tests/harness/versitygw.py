"""A store of objects that others have made, versitygw, on loopback: `tests/interop/build.sh versitygw` builds it."""

import os
import re
import subprocess

from harness.fakes import buckets
from harness.ports import free_port
from harness.programs import OFFICIAL, is_there
from harness.tally import check, wait_for

PROGRAM = os.path.join(OFFICIAL, "versitygw")


def is_built():
    return is_there(PROGRAM)


class Gateway:
    """As Store of buckets.py, as far as a program's environment needs it."""

    def __init__(self, folder, *under, host="127.0.0.1"):
        """under: a command that starts it, such as nice."""
        self.port = free_port()
        self.endpoint = f"http://{host}:{self.port}"
        self.log = open(os.path.join(folder, "log"), "ab")
        for name in ("data", "versions"):
            os.mkdir(os.path.join(folder, name))
        self.process = subprocess.Popen(
            [*under, PROGRAM, "--port", f"{host}:{self.port}", "--access", buckets.ID, "--secret", buckets.SECRET,
             "posix", "--versioning-dir", os.path.join(folder, "versions"), os.path.join(folder, "data")],
            stdout=self.log, stderr=self.log, stdin=subprocess.DEVNULL)
        wait_for("the store answers", self.answers, 20)

    def answers(self):
        try:
            return buckets.ask(self.endpoint, "GET", "/")[0] == 200
        except OSError:
            return False

    def make(self, bucket, **headers):
        status, text = buckets.ask(self.endpoint, "PUT", f"/{bucket}", **headers)
        check(status == 200, f"{bucket}: {status} {text}")

    def versions(self, bucket):
        text = buckets.ask(self.endpoint, "GET", f"/{bucket}?versions=")[1]
        return re.findall(r"<Version>.*?<Key>([^<]+\.db)</Key>", text, re.DOTALL)

    def close(self):
        self.process.terminate()
        self.process.wait(20)
        self.log.close()
