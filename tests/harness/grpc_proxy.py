"""`grpc-proxy start` and `gateway start` of a program, on a free loopback port."""

from harness.member import Member
from harness.tally import check, check_equal, wait_for

DEFAULT_PORT = 23790
DEFAULT_ENDPOINT = f"127.0.0.1:{DEFAULT_PORT}"


class Proxy(Member):
    COMMAND, READY = "grpc-proxy", "started gRPC proxy"

    def __init__(self, program, *flags, endpoint=None):
        super().__init__(program=program, name=self.COMMAND)
        self.endpoint = endpoint or self.endpoint
        # A proxy checks its health at this address, and the default may be another test's port.
        advertise = [f"--advertise-client-url={self.endpoint}"] * (self.COMMAND == "grpc-proxy" and self.endpoint != DEFAULT_ENDPOINT)
        self.launch(self.COMMAND, "start", f"--listen-addr={self.endpoint}", *advertise, *flags, cwd=self.folder)

    def output(self, lines=None):
        with open(self.log.name, encoding="utf-8") as log:
            return super().output(lines) if lines else log.read()

    def __enter__(self):
        wait_for("ready", lambda: self.READY in self.output() or check(self.process.poll() is None, self.output()))
        return self

    def __exit__(self, *_):
        self.process.terminate()
        check_equal("its end", self.process.wait(20), -15)
        self.close()


class Gateway(Proxy):
    COMMAND, READY = "gateway", "ready to proxy client requests"
