"""deploy/systemd/kedge.service as the guides install and configure it: systemd finds nothing wrong with it, and what it starts, with
the variables that it gives, says that it is ready."""

import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
import tempfile

import pytest

from harness import tally
from harness.fakes.service_manager import Manager
from harness.member import Member
from harness.ports import free_port
from harness.programs import KEDGE, ROOT, environment, run
from harness.tally import check_equal


class Machine:
    """The page's commands, done in a folder: who asks for a user or for a start finds that it is done."""

    def __init__(self):
        self.folder = tempfile.mkdtemp(prefix="kedge-e2e.")
        for path in ("bin", "etc/systemd/system", "etc/default", "var/lib/kedge"):
            os.makedirs(os.path.join(self.folder, path))
        for program in ("useradd", "systemctl"):
            os.symlink("/bin/true", os.path.join(self.folder, "bin", program))
        pages = ("docs/guides/install.md", "docs/guides/clustering.md")
        page = "".join(run(os.path.join(ROOT, "tests/docs/run"), "--show", "service", name, cwd=ROOT).out for name in pages)
        page = re.sub("a=http://10.0.0.1:2380,.*", "a=http://10.0.0.1:2380", page)
        for port in ("2379", "2380"):
            page = page.replace(f"10.0.0.1:{port}", f"127.0.0.1:{free_port()}")
        done = run("sh", "-ec", self.here(page), cwd=ROOT, env=environment(PATH=f"{self.folder}/bin:{os.environ['PATH']}"))
        check_equal("the page's commands", (done.status, done.errors), (0, ""))
        self.unit = os.path.join(self.folder, "etc/systemd/system/kedge.service")
        with open(self.unit, encoding="utf-8") as f:
            text = self.here(f.read()).replace("/usr/local/bin/kedge", KEDGE)
        with open(self.unit, "w", encoding="utf-8") as f:
            f.write(text)
        self.settings = dict(re.findall(r"^(\w+)=(.*)$", text, re.MULTILINE))

    def here(self, text):
        return re.sub(r"(?<![\w/])/(etc|var)/", rf"{self.folder}/\1/", text)

    def variables(self):
        words = shlex.split(self.settings["Environment"].replace("%H", socket.gethostname()))
        with open(self.settings["EnvironmentFile"].removeprefix("-"), encoding="utf-8") as f:
            words += shlex.split(f.read())
        return dict(word.split("=", 1) for word in words)


@pytest.fixture
def machine():
    return Machine()


def test_systemd_takes_it(machine):
    if shutil.which("systemd-analyze") is None:
        pytest.skip("no systemd-analyze")
    checked = subprocess.run(["systemd-analyze", "verify", "--man=no", machine.unit], capture_output=True, text=True, check=False)
    about_it = [line for line in checked.stderr.splitlines() if "kedge" in line]
    check_equal("what systemd finds", (checked.returncode, about_it), (0, []))


def test_its_exposure_is_at_most_3(machine):
    if shutil.which("systemd-analyze") is None:
        pytest.skip("no systemd-analyze")
    rated = run("systemd-analyze", "security", "--offline=true", machine.unit)
    level = re.search(r"Overall exposure level for kedge.service: ([\d.]+)", rated.out)
    tally.check(level is not None and float(level[1]) <= 3, rated)


@pytest.mark.quick
def test_it_starts_only_a_member_that_is_set_up(machine):
    with open(machine.unit, encoding="utf-8") as f:
        text = f.read().replace("\\\n", " ").replace("%H", "host")
    condition = shlex.split(re.search("^ExecCondition=(.*)", text, re.MULTILINE)[1])
    defaults = dict(word.split("=", 1) for word in re.search("^Environment=(.*)", text, re.MULTILINE)[1].split())

    def result(**variables):
        return run(*condition, env={"PATH": os.environ["PATH"], **defaults, **variables})

    check_equal("without a setting", (result().status, "kedge is not configured" in result().out), (1, True))
    for name in ("ETCD_CONFIG_FILE", "ETCD_NAME", "ETCD_DATA_DIR", "KEDGE_SELF_HEAL"):
        check_equal(f"with {name}", result(**{name: "x"}).status, 0)
    os.mkdir(f"{machine.folder}/var/lib/kedge/member")
    check_equal("with data", result().status, 0)
    os.rmdir(f"{machine.folder}/var/lib/kedge/member")
    os.mkdir(machine.unit + ".d")
    for line, status in (("LimitNOFILE=65536", 1), ("ExecStart=/usr/bin/kedge --data-dir=/srv/kedge", 0)):
        with open(machine.unit + ".d/override.conf", "w", encoding="utf-8") as f:
            f.write(f"[Service]\n{line}\n")
        check_equal(f"with the drop-in {line}", result().status, status)


def test_what_it_starts_is_ready(machine):
    check_equal("its type", machine.settings["Type"], "notify")
    member = Member(program=machine.settings["ExecStart"])
    member.environment = machine.variables()
    manager = Manager(member)
    member.launch()
    check_equal("what it says", manager.told(), "READY=1")
    check_equal("where its data are", os.listdir(os.path.join(machine.folder, "var/lib/kedge")), ["member"])
    check_equal("its end", member.stop(), -signal.SIGTERM)
