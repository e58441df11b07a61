"""`grpc-proxy start` of a program, on a free loopback port."""

import os
import shutil
import subprocess
import tempfile
import urllib.request

from harness import programs
from harness.ports import free_port
from harness.tally import check, check_equal, wait_for


class Proxy:
    def __init__(self, program, *flags, endpoint=None):
        self.endpoint = endpoint or f"127.0.0.1:{free_port()}"
        self.folder = tempfile.mkdtemp(prefix="kedge-e2e.")
        with open(os.path.join(self.folder, "log"), "wb") as log:
            self.process = subprocess.Popen([program, "grpc-proxy", "start", f"--listen-addr={self.endpoint}", *flags],
                                            stdout=log, stderr=log, cwd=self.folder, env=programs.environment())

    def output(self):
        with open(os.path.join(self.folder, "log"), encoding="utf-8") as log:
            return log.read()

    def page(self, path):
        with urllib.request.urlopen(f"http://{self.endpoint}{path}", timeout=5) as answer:
            return answer.read().decode()

    def __enter__(self):
        wait_for("ready", lambda: "started gRPC proxy" in self.output() or check(self.process.poll() is None, self.output()), 20)
        return self

    def __exit__(self, *_):
        self.process.terminate()
        check_equal("its end", self.process.wait(20), -15)
        shutil.rmtree(self.folder)
