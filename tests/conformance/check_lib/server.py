"""Starts the server under test: one member, fresh data, free ports on the loopback."""

import contextlib
import hashlib
import json
import os
import subprocess
from pathlib import Path

from harness.member import Member
from harness.ports import free_port, reserve
from harness.tally import until

from .tables import Unusable

HOST = "127.0.0.1"
TOKEN = "facts"
READY_SECONDS = 20


def program(path):
    """The absolute path of an executable that the user named."""
    found = Path(path).resolve()
    if not os.access(found, os.X_OK) or not found.is_file():
        raise Unusable(f"no program {path}")
    return str(found)


def clean_environment(extra=None):
    """Our environment less everything that an etcd program reads (ETCD_*, ETCDCTL_*)."""
    env = {name: value for name, value in os.environ.items() if not name.startswith("ETCD")}
    return env | {"LANG": "C.UTF-8"} | (extra or {})


def is_free(port):
    return reserve(port, reuse=True)


def first_8_bytes_of_sha1(data):
    return int.from_bytes(hashlib.sha1(data).digest()[:8], "big")


def member_id(peer_port, token=TOKEN):
    """The member id that etcd derives from the peer URL and the cluster token."""
    return first_8_bytes_of_sha1(f"http://{HOST}:{peer_port}{token}".encode())


def cluster_id(peer_port, token=TOKEN):
    """The id of the cluster that this one member bootstraps."""
    return first_8_bytes_of_sha1(member_id(peer_port, token).to_bytes(8, "big"))


class Server(Member):
    """A one-member cluster in `folder`, which the caller removes."""

    def __init__(self, binary, folder, peer_port=None):
        Path(folder).mkdir(parents=True, exist_ok=True)
        super().__init__(f"--initial-cluster-token={TOKEN}", program=binary, name="s1", data=str(Path(folder) / "data"),
                         ports=(free_port(), peer_port or free_port()))
        self.environment = {"LANG": "C.UTF-8"}
        self.peer = f"{HOST}:{self.peer_port}"

    def start(self):
        try:
            super().start(READY_SECONDS)
            if not until(self.is_settled, READY_SECONDS, 0.1):
                raise RuntimeError(f"no cluster version after {READY_SECONDS} s:\n{self.output(5)}")
        except (RuntimeError, OSError) as error:
            self.stop()
            raise Unusable(f"{self.program}: {error}") from error

    def is_settled(self):
        """Whether it is past the first seconds, in which the cluster version is not yet decided."""
        versions = json.loads(self.get("/version"))
        return all(versions.get(name, "").startswith("3.7") for name in ("etcdcluster", "storage"))

    def crashed(self):
        """Whether the server ended although nobody stopped it."""
        return self.process is not None and not self.running()

    def stop(self):
        with contextlib.suppress(subprocess.TimeoutExpired):  # it has been killed then
            super().stop()
        self.process = None
