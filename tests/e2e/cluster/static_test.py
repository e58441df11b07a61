"""The programs of `make static` in a folder without anything, and in one that has another system's settings for names and for OpenSSL,
of which no library fits them."""

import os
import shutil
import tempfile

import pytest

from harness.fakes import dns
from harness import programs
from harness.certificates import Authority
from harness.member import Member
from harness.tally import check_equal, wait_for

STATIC = os.path.join(programs.BIN, "static")
NAME = "m1.example.test"
pytestmark = [pytest.mark.root, pytest.mark.isolated,
              pytest.mark.skipif(not os.path.exists(f"{STATIC}/kedge"), reason="no static programs: make static")]


class Root:
    """An empty root but for the two programs."""

    def __init__(self):
        self.folder = tempfile.mkdtemp(prefix="kedge-e2e.")
        for program in ("kedge", "kedgectl"):
            shutil.copy(os.path.join(STATIC, program), self.folder)

    def put(self, path, text):
        path = self.folder + path
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)

    def serve(self, scheme, *flags):
        Member(program="/usr/sbin/chroot").launch(
            self.folder, "/kedge", "--data-dir=/data", f"--listen-client-urls={scheme}://127.0.0.1:2379",
            f"--advertise-client-urls={scheme}://{NAME}:2379", *flags, env={})

    def ctl(self, *arguments):
        return programs.run("/usr/sbin/chroot", self.folder, "/kedgectl", *arguments, env={})


def serves(root, scheme):
    endpoint = f"--endpoints={scheme}://{NAME}:2379"
    wait_for("healthy", lambda: root.ctl(endpoint, "endpoint", "health").status == 0, 20)
    check_equal("put", root.ctl(endpoint, "put", "a", "1"), (0, "OK\n", ""))
    check_equal("get", root.ctl(endpoint, "get", "a", "--print-value-only"), (0, "1\n", ""))


def test_with_nothing():
    root = Root()
    root.put("/etc/hosts", f"127.0.0.1 {NAME}\n")
    root.serve("http")
    serves(root, "http")


def test_in_a_foreign_system(folder):
    """Names by a module, and a provider by a library, that are not there; certificates where another system has them."""
    dns.NameServer().records[NAME, dns.A] = ["127.0.0.1"]
    root = Root()
    authority = Authority(folder)
    pair = authority.sign("server", hosts=f"DNS:{NAME},IP:127.0.0.1")
    for path in (*pair, authority.certificate):
        with open(path, encoding="utf-8") as file:
            root.put("/pki/" + os.path.basename(path), file.read())
    shutil.copytree(root.folder + "/pki", root.folder + "/etc/pki/tls/certs")
    os.rename(root.folder + "/etc/pki/tls/certs/ca.crt", root.folder + "/etc/pki/tls/certs/ca-bundle.crt")
    root.put("/etc/resolv.conf", "nameserver 127.0.0.1\n")
    root.put("/etc/nsswitch.conf", "hosts: resolve [!UNAVAIL=return] mymachines\n")
    root.put("/usr/lib/ssl/openssl.cnf", "openssl_conf = a\nconfig_diagnostics = 1\n[a]\nproviders = b\n[b]\nforeign = c\n[c]\nactivate = 1\n")
    root.serve("https", "--cert-file=/pki/server.crt", "--key-file=/pki/server.key")
    serves(root, "https")
