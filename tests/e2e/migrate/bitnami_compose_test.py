"""The Compose section of docs/guides/bitnami.md, on the data of etcd 3.5. No Docker engine is involved: each service is a process of
its user, with loopback ports for its addresses and a directory for its volume."""

import os
import re
import shutil

import pytest
import yaml

from harness import programs
from harness.member import Member
from harness.programs import ROOT, ctl, said
from harness.tally import wait_for

ETCD35 = os.path.join(programs.OFFICIAL, "etcd35")
PAGE = os.path.join(ROOT, "docs/guides/bitnami.md")
pytestmark = [pytest.mark.own_suite("it needs etcd 3.5"), pytest.mark.root,
              pytest.mark.skipif(not os.path.exists(ETCD35), reason="no etcd 3.5: tests/interop/build.sh older")]

with open(PAGE, encoding="utf-8") as file:
    EDIT = yaml.safe_load(re.search(r"```yaml\n(.*?)```", file.read(), re.DOTALL)[1])
PASSWORD = "s3cret-of-root"
AS_ROOT = f"--user=root:{PASSWORD}"
# What Bitnami's image gives etcd.
IMAGE = {"user": "1001", "working_dir": "/", "command": ["etcd"], "environment": {
    "ETCD_DATA_DIR": "/bitnami/etcd/data", "ETCD_LISTEN_CLIENT_URLS": "http://0.0.0.0:2379", "ETCD_ADVERTISE_CLIENT_URLS": "http://127.0.0.1:2379"}}


class Project:
    def __init__(self, directory, size):
        self.directory = directory
        self.members = [Member(name=f"etcd{i}") for i in range(size)]
        for parent in (directory, os.path.dirname(directory)):
            os.chmod(parent, 0o755)
        shutil.copy(ETCD35, os.path.join(directory, "etcd"))
        shutil.copy(programs.KEDGE, directory)
        for member in self.members:
            os.mkdir(self.volume(member))
            os.chown(self.volume(member), 1001, 0)

    def volume(self, member):
        return os.path.join(self.directory, member.name)

    def variables(self, member):
        """Those of the user's own file."""
        own = {"ETCD_ROOT_PASSWORD": PASSWORD, "ALLOW_NONE_AUTHENTICATION": "no", "ETCD_LISTEN_PEER_URLS": member.peer_url}
        if len(self.members) == 1:
            return own
        return own | {"ETCD_NAME": member.name, "ETCD_INITIAL_ADVERTISE_PEER_URLS": member.peer_url, "ETCD_INITIAL_CLUSTER_STATE": "new",
                      "ETCD_INITIAL_CLUSTER": ",".join(f"{m.name}={m.peer_url}" for m in self.members)}

    def launch(self, member, service):
        def here(text):
            return re.sub(r"//[\w.]+:2379", f"//{member.endpoint}", text).replace("/bitnami/etcd", self.volume(member))

        variables = {key: here(value) for key, value in (self.variables(member) | service["environment"]).items()}
        member.program = os.path.join(self.directory, service["command"][0])
        member.launch(*service["command"][1:], env=programs.environment(**variables), cwd=here(service["working_dir"]),
                      user=int(service["user"]), group=0, extra_groups=[])

    def up(self, service):
        for member in self.members:
            self.launch(member, service)
        for member in self.members:
            member.wait_ready()

    def stop_and_copy(self):
        """Runs the guide's commands for every service."""
        stop, copy = programs.run(f"{ROOT}/tests/docs/run", "--show", "bitnami-compose-stop", PAGE).out.splitlines()
        assert stop == "docker compose stop etcd"
        source = re.fullmatch(r"docker compose cp etcd:/bitnami/etcd/(\S+) \S+", copy)[1]
        for member in self.members:
            member.stop()
            assert os.path.isfile(os.path.join(self.volume(member), source, "member/snap/db"))


@pytest.mark.parametrize("size", [1, 3])
def test_a_service_moves_and_returns_with_all_writes(directory, size):
    project = Project(directory, size)
    first, last = project.members[0], project.members[-1]
    project.up(IMAGE)
    for words in (["user", "add", f"root:{PASSWORD}"], ["user", "grant-role", "root", "root"], ["auth", "enable"]):
        said(first, *words)
    said(first, AS_ROOT, "put", "old", "1")
    project.stop_and_copy()

    logged = os.path.getsize(first.log.name)
    project.up(EDIT)
    assert "user name is empty" in ctl(last, "get", "old").errors
    said(last, AS_ROOT, "put", "new", "2")
    with open(first.log.name, encoding="utf-8") as log:
        log.seek(logged)
        assert PASSWORD not in log.read()
    for member in project.members:
        member.kill()  # as Compose does when a stop takes too long

    project.up(IMAGE)
    assert said(first, AS_ROOT, "get", "--prefix", "").split() == ["new", "2", "old", "1"]


def test_an_empty_volume_is_refused(directory):
    project = Project(directory, 1)
    (member,) = project.members
    project.launch(member, EDIT)
    member.process.may_exit(1)
    wait_for("the refusal", lambda: not member.running())
    assert member.process.returncode == 1
