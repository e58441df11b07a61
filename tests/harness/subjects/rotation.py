"""A cluster that runs on the files of `kedgeutl init`, with a directory in place of each host, for the tests of CA rotation."""

import json
import shutil
import ssl
import subprocess
import urllib.request
from pathlib import Path

from harness.ports import free_port
from harness.programs import KEDGE, KEDGECTL, begin, kedgeutl, run
from harness.tally import check, check_equal, wait_for

CERTIFICATES = ("ca.crt", "member.crt", "member.key")


def context_of(files):
    context = ssl.create_default_context(cafile=f"{files}/ca.crt")
    context.load_cert_chain(f"{files}/client.crt", f"{files}/client.key")
    return context


class Site:
    """For `with`, in an empty current directory. The operator has prod/, member NAME has NAME/, and a client has client/."""

    def __init__(self, names=("m1", "m2", "m3")):
        self.ports = {name: free_port() for name in names}
        self.processes = {}
        self.init(*(f"{name}=127.0.0.1:{port}:{free_port()}" for name, port in self.ports.items()), "--config-dir=.", "--data-dir=data")
        for name in names:  # an election on a busy machine would fail writes, whatever the certificates are
            with open(f"prod/members/{name}/kedge.yaml", "a") as config:
                config.write("election-timeout: 4000\n")
        self.copy_to_client()

    def __enter__(self):
        try:
            for name in self.ports:
                shutil.copytree(f"prod/members/{name}", name)
                self.start(name)
            self.wait_until_ready()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for process in self.processes.values():
            process.kill()
            process.wait()

    def start(self, name):
        with open(f"{name}/log", "a") as log:
            self.processes[name] = begin(KEDGE, "--config-file=kedge.yaml", cwd=name, stdout=log, stderr=subprocess.STDOUT)

    def stop(self, name):
        self.processes[name].terminate()
        self.processes[name].wait(60)
        del self.processes[name]

    def urls(self):
        return ",".join(f"https://127.0.0.1:{self.ports[name]}" for name in self.processes)

    def ctl(self, *arguments, files="prod/admin"):
        identity = [f"--cacert={files}/ca.crt", f"--cert={files}/client.crt", f"--key={files}/client.key"]
        return run(KEDGECTL, f"--endpoints={self.urls()}", *identity, *arguments, timeout=150)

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
        before = {path: path.read_bytes() for path in Path("prod").rglob("*.*")}
        result = kedgeutl("init", "prod", f"--rotate-ca={stage}")
        check(result.status == 1 and all(cause in result.errors for cause in causes), f"{stage}: expected {causes}, got {result}")
        check({path: path.read_bytes() for path in Path("prod").rglob("*.*")} == before, f"the refused stage {stage} changed files")
        return result.errors

    def copy_to_hosts(self, *names):
        for name in names or self.ports:
            for file in CERTIFICATES:
                shutil.copy(f"prod/members/{name}/{file}", name)

    def copy_to_client(self):
        shutil.copytree("prod/admin", "client", dirs_exist_ok=True)

    def trusted_cas(self):
        """The subjects of the CAs that the members have loaded."""
        url = f"https://127.0.0.1:{self.ports['m1']}/status?format=json"
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context_of("prod/admin")))
        with opener.open(url, timeout=60) as page:
            members = json.load(page)["members"]
        return [{each["subject"] for each in member.get("said", {}).get("certificates", []) if each.get("position") == "CA"} for member in members]

    def wait_until_dropped(self):
        wait_for("one CA on every member", lambda: all(len(cas) == 1 for cas in self.trusted_cas()), pause=0.3)
