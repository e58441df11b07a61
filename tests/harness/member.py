"""A server of the tests: started on free loopback ports with data in a temporary folder, stopped by its process id."""

import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request

from harness import old, processes, programs, scope
from harness.log import Log
from harness.ports import free_port


class Member:
    """One member: by itself, or, with `initial` set before it starts, one of several."""

    def __init__(self, *flags, program=None, name="m1", scheme="http", data=None, ports=None):
        """scheme https: the flags have certificates (certificates.py). data: a data directory that the caller removes, with
        the log beside it. ports: for clients and for peers."""
        self.name, self.scheme = name, scheme
        self.program = program or programs.KEDGE
        self.folder = None if data else tempfile.mkdtemp(prefix=f"kedge-{name}.")
        self.data = data or os.path.join(self.folder, "data")
        self.port, self.peer_port = ports or (free_port(), free_port())
        self.endpoint = f"127.0.0.1:{self.port}"
        self.peer_url = f"{scheme}://127.0.0.1:{self.peer_port}"
        self.pages = None  # where they are, if not at the endpoint
        self.initial, self.state = f"{name}={self.peer_url}", "new"
        self.flags = list(flags)
        if scheme == "https":
            self.pages = f"http://127.0.0.1:{free_port()}"
            self.flags.append(f"--listen-metrics-urls={self.pages}")
        self.environment = {}  # besides this process's own
        self.under = []  # a command that starts it: prlimit, nice
        self.process = None
        self.log = open(f"{data}.log" if data else os.path.join(self.folder, "log"), "ab+")
        if scope.active:
            scope.active[-1].callback(self.close)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def start(self, wait=60):
        self.begin()
        return self.wait_ready(wait)

    def begin(self, client_scheme=None):
        """Starts the process and doesn't wait."""
        if old.is_on() and self.is_founding():
            old.make_data_directory(self.data, self.name, self.initial, self.flags)
        client, peer = f"{client_scheme or self.scheme}://{self.endpoint}", self.peer_url
        self.launch(f"--name={self.name}", f"--data-dir={self.data}", f"--listen-client-urls={client}",
                    f"--advertise-client-urls={client}", f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}",
                    f"--initial-cluster={self.initial}", f"--initial-cluster-state={self.state}", *self.flags)

    def is_founding(self):
        """True before the first start of a kedge member that would bootstrap."""
        return self.process is None and self.state == "new" and self.program == programs.KEDGE and not os.path.exists(self.data)

    def launch(self, *arguments, **how):
        """Starts the process with only these arguments. how: as Popen's."""
        self.process = processes.Server([*self.under, self.program, *arguments], self.log,
                                        **{"env": programs.environment(**self.environment)} | how)

    def config_flag(self):
        """For `kedgeutl restore` and `recover`: writes the member's name, directory and URLs to a configuration file."""
        path, client = f"{self.data}.yaml", f"{self.scheme}://{self.endpoint}"
        with open(path, "w", encoding="utf-8") as file:
            file.write(f"name: {self.name}\ndata-dir: {self.data}\ninitial-cluster: {self.initial}\n"
                       f"initial-advertise-peer-urls: {self.peer_url}\nlisten-peer-urls: {self.peer_url}\n"
                       f"listen-client-urls: {client}\nadvertise-client-urls: {client}\n")
        return f"--config-file={path}"

    def get(self, path, timeout=60):
        """The text of an HTTP page, such as /metrics. Raises OSError unless its status is 200."""
        with urllib.request.urlopen((self.pages or f"http://{self.endpoint}") + path, timeout=timeout) as response:
            return response.read().decode()

    def is_ready(self, timeout=1):
        try:
            self.get("/readyz", timeout)
        except OSError:
            return False
        return True

    def wait_ready(self, wait=60, pause=0.01):
        end = time.monotonic() + wait
        while time.monotonic() < end:
            if self.process.poll() is not None:
                raise RuntimeError(f"the server ended with {self.process.returncode}:\n{self.output()}")
            if self.is_ready():
                return self
            time.sleep(pause)
        raise RuntimeError(f"the server is not ready after {wait} s:\n{self.output()}")

    def running(self):
        return self.process is not None and self.process.poll() is None

    def kill(self):
        self.process.send_signal(signal.SIGKILL)
        self.process.wait()

    def stop(self, wait=30):
        if self.running():
            self.process.send_signal(signal.SIGTERM)
            try:
                self.process.wait(wait)
            except subprocess.TimeoutExpired:
                self.kill()
                raise
        return self.process.returncode if self.process else None

    def anonymous_kb(self):
        """Memory that is no file's."""
        with open(f"/proc/{self.process.pid}/status") as f:
            return next(int(line.split()[1]) for line in f if line.startswith("RssAnon:"))

    def cpu_seconds(self):
        """Of the process, including threads that have exited, in steps of 10 ms."""
        with open(f"/proc/{self.process.pid}/stat") as f:
            fields = f.read().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def turns(self):
        """The statistics of kedge's event loop since the last call."""
        log = Log(self)
        self.process.send_signal(signal.SIGUSR1)
        return log.wait_for("event loop statistics", 60)[0]

    def output(self, lines=30):
        self.log.flush()
        with open(self.log.name, "rb") as f:
            return b"\n".join(f.read().splitlines()[-lines:]).decode(errors="replace")

    def close(self):
        close(self)


def close(*members):
    """Stops the members for good. Under pytest, their files stay until the test has passed."""
    running = [member for member in members if member.running()]
    for member in running:
        # LeakSanitizer runs only in a clean shutdown. It stops the threads, and hangs if SIGCONT arrives just then.
        member.process.send_signal(signal.SIGCONT)
        member.process.send_signal(signal.SIGTERM if member.program == programs.KEDGE and programs.has_sanitizer() else signal.SIGKILL)
    for member in running:
        try:
            member.process.wait(60)
        except subprocess.TimeoutExpired:
            processes.problems.append(f"{member.process} did not stop within a minute")
            member.kill()
    for member in (member for member in members if not member.log.closed):
        member.log.close()
        if member.folder and not scope.active:
            if member.process:
                member.process.verify()
            if processes.problems or isinstance(sys.exc_info()[1], Exception):
                print(f"the log and the data of {member.name} are kept in {member.folder}", file=sys.stderr)
            else:
                shutil.rmtree(member.folder, ignore_errors=True)
