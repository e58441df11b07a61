"""A cluster that runs on the files of `kedgeutl init`, with a directory in place of each host, for the tests of CA rotation."""

import json
import os
import shutil
import ssl
import tempfile
import urllib.request
from pathlib import Path

from harness.cluster import Cluster
from harness.init_cluster import Host
from harness.programs import KEDGECTL, kedgeutl, run
from harness.tally import check, check_equal, wait_for

CERTIFICATES = ("ca.crt", "member.crt", "member.key")


def context_of(files):
    context = ssl.create_default_context(cafile=f"{files}/ca.crt")
    context.load_cert_chain(f"{files}/client.crt", f"{files}/client.key")
    return context


def identity_of(files):
    return [f"--cacert={files}/ca.crt", f"--cert={files}/client.crt", f"--key={files}/client.key"]


def address_of(host):
    return f"{host.name}={host.endpoint}:{host.peer_port}"


def install(host):
    shutil.copytree(f"prod/members/{host.name}", host.name)
    host.config = Path(host.name, "kedge.yaml").absolute()
    with host.config.open("a") as config:  # an election on a busy machine would fail writes, whatever the certificates are
        config.write(f"election-timeout: 4000\nlisten-metrics-urls: {host.pages}\n")


class Site(Cluster):
    """Changes to a new directory. There the operator has prod/, member NAME has NAME/, and a client has client/."""

    def __init__(self, size=3):
        os.chdir(top := tempfile.mkdtemp())
        super().__init__(members=[Host(top, f"m{i + 1}") for i in range(size)], scheme="https", identity=identity_of(f"{top}/client"))
        self.init(*map(address_of, self.members), "--config-dir=.", "--data-dir=data")
        for host in self.members:
            install(host)
        self.copy_to_client()

    def ctl(self, *arguments, files="prod/admin"):
        urls = ",".join(f"https://{host.endpoint}" for host in self.running())
        return run(KEDGECTL, f"--endpoints={urls}", *identity_of(files), *arguments, timeout=150)

    def wait_until_ready(self):
        result = self.ctl("status", "--wait", "--wait-timeout=120s")
        check_equal(f"status --wait: {result}", result.status, 0)

    def findings(self):
        return {finding["kind"]: finding for finding in json.loads(self.ctl("status", "-w", "json").out)["findings"]}

    def old_ca_users(self):
        """The rows of that table in `kedgectl status`."""
        return self.ctl("status").out.partition("Certificates from an older CA\n")[2].partition("\n\n")[0]

    def init(self, *arguments):
        result = kedgeutl("init", "prod", *arguments)
        check_equal(f"init {arguments}: {result}", result.status, 0)
        return result

    def refused(self, stage, *causes):
        before = {path: path.read_bytes() for path in Path("prod").rglob("*") if path.is_file()}
        result = kedgeutl("init", "prod", f"--rotate-ca={stage}")
        check(result.status == 1 and all(cause in result.errors for cause in causes), f"{stage}: expected {causes}, got {result}")
        check({path: path.read_bytes() for path in Path("prod").rglob("*") if path.is_file()} == before, f"the refused stage {stage} changed files")
        return result.errors

    def copy_to_hosts(self, *names):
        for name in names or [host.name for host in self.members]:
            for file in CERTIFICATES:
                shutil.copy(f"prod/members/{name}/{file}", name)

    def copy_to_client(self):
        shutil.copytree("prod/admin", "client", dirs_exist_ok=True)

    def trusted_cas(self):
        """The subjects of the CAs that the members have loaded."""
        url = f"https://{self.members[0].endpoint}/status?format=json"
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context_of("prod/admin")))
        with opener.open(url, timeout=60) as page:
            members = json.load(page)["members"]
        return [{each["subject"] for each in member.get("said", {}).get("certificates", []) if each.get("position") == "CA"} for member in members]

    def wait_until_dropped(self):
        wait_for("one CA on every member", lambda: all(len(cas) == 1 for cas in self.trusted_cas()), pause=0.3)
