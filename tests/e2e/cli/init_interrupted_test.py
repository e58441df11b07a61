"""Changes to the directory of kedgeutl init, with a kill or an error at any file system call. strace injects them.

No private key is ever lost, and --update finishes the job: the directory then agrees with a model."""

import itertools
import os
import random
import shutil
import ssl
from collections import Counter
from pathlib import Path

import pytest

from harness.programs import KEDGEUTL, environment, run
from harness.subjects.init_directory import FILE, address, check_nothing_left, described, editing, files, handshake, init, settings_of
from harness.tally import check, check_equal

STAGES = ["", "trust", "clients", "members", "drop"]
CHANGES = ["setting", "backups", "add", "remove", "move", "replace", "client", "renew", "adopt", "--add", "--renew", "--rotate-ca"]
KILL, ERROR = "signal=KILL", "error=EIO"


def stage():
    return next((i for i, name in enumerate(STAGES) if os.path.exists(f"prod/new-ca-{name}")), 0)


def private_keys():
    """Those that someone may have copied, so not the ones under a temporary name."""
    return {text for path, text in files().items() if path.endswith((".key", "backup-key.txt")) and "/." not in path}


def subjects(path):
    return [ca["subject"] for ca in ssl.create_default_context(cafile=path).get_ca_certs()]


def traced(arguments, *options):
    variables = environment()
    variables["ASAN_OPTIONS"] = variables.get("ASAN_OPTIONS", "") + ":detect_leaks=0"  # the leak checker needs ptrace itself
    return run("strace", "-o", "trace", *options, KEDGEUTL, "init", "prod", *arguments, env=variables)


def copy(source, target):
    shutil.rmtree(target, ignore_errors=True)
    shutil.copytree(source, target)


def faults_of(arguments):
    """Saves the directory, and lists the calls of a trial run. A kill matters only before a call that changes something."""
    copy("prod", "saved")
    result = traced(arguments, "-y", "-e", "trace=%file,read,write,fsync,flock,getdents64")
    check_equal(f"{arguments}: {result}", result.status, 0)
    counts, faults = Counter(), []
    for line in Path("trace").read_text().splitlines():
        call = line.partition("(")[0]
        counts[call] += 1
        if "prod" in line and call != "execve" and "<pipe:" not in line:
            changes = call.startswith(("rename", "mkdir", "write", "unlink", "rmdir")) or "O_CREAT" in line
            faults += [f"{call}:{how}:when={counts[call]}" for how in ([ERROR, KILL] if changes else [ERROR])]
    return faults


class Model:
    def __init__(self, seed, size):
        self.random, self.numbers = random.Random(seed), itertools.count(2)
        self.ports = address(1).partition(":")[2]
        self.members = dict(self.new_member() for _ in range(size))
        self.clients, self.settings = ["admin", "prometheus"], {}
        init(*(f"{name}={at}" for name, at in self.members.items()))
        self.save()
        init("--update")

    def new_member(self):
        return f"m{(number := next(self.numbers))}", f"127.0.0.{number}:{self.ports}"

    def save(self):
        with editing() as cluster:
            cluster |= {"members": self.members, "clients": self.clients, "settings": cluster["settings"] | self.settings}

    def change(self, kind):
        """Edits what an operator would, and returns the arguments of init."""
        victim, (name, at) = self.random.choice(sorted(self.members)), self.new_member()
        if kind in ("add", "replace", "--add"):
            self.members[name] = at
        if kind in ("remove", "replace") and len(self.members) > 1:
            del self.members[victim]
        if kind.startswith("--"):
            return [kind, *{"--add": [f"{name}={at}"], "--renew": [], "--rotate-ca": [STAGES[stage() + 1], "--force"]}[kind]]
        if kind == "move":
            self.members[victim] = at
        elif kind == "setting":
            self.settings["quota-backend-bytes"] = self.random.randrange(1 << 30, 8 << 30)
        elif kind == "backups":
            self.settings["backup-dir"] = f"/mnt/{name}"
        elif kind == "client":
            self.clients[2:] = [*self.clients[3:], f"app-{name}", f"job-{name}"][-2:]
        self.save()
        if kind == "adopt":
            FILE.unlink()
            shutil.rmtree("prod/.generated")
        return ["--update", "--renew"] if kind == "renew" else ["--update"]

    def interrupt(self, arguments, fault):
        print(arguments, fault)
        copy("saved", "prod")
        keys = private_keys()
        result = traced(arguments, "-e", f"trace={fault.partition(':')[0]}", "-e", f"inject={fault}")
        check(result.status in ((-9,) if KILL in fault else (0, 1)), f"{fault}: {result}")
        check(keys <= (interrupted := private_keys()), "the interrupted run lost a key")
        if result.status == 0 and "--add" not in arguments:
            self.check_directory()
        elif result.status != 0 and "--add" in arguments and described()["members"] != self.members:  # it had no effect
            init(*arguments)
        init("--update")
        check(interrupted <= private_keys(), "the next run lost a key")
        self.check_directory()

    def check_directory(self):
        check_equal("cluster.yaml", described()["members"], self.members)
        check_equal("members/", set(os.listdir("prod/members")), set(self.members))
        check_equal("clients/", set(os.listdir("prod/clients")), set(self.clients[1:]))
        hosts, (port, peer_port) = {name: at.partition(":")[0] for name, at in self.members.items()}, self.ports.split(":")
        expected = dict(self.settings)
        if "backup-dir" in expected:
            expected["backup-encrypt"] = Path("prod/backup-key.txt").read_text().split()[3]
        for name in hosts:
            settings = settings_of(name)
            check_equal(name, {key: settings.get(key) for key in expected}, expected)
            check_equal("its peers", set(settings["initial-cluster"].split(",")), {f"{n}=https://{h}:{peer_port}" for n, h in hosts.items()})
            check(os.path.exists(f"prod/members/{name}/kedge.env"), f"{name} has no kedge.env")
        for path in ("prod/admin/env", "prod/clients/prometheus/prometheus.yml"):
            text = Path(path).read_text()
            check(text.count("127.0.0.") == len(hosts) and all(f"{host}:{port}" in text for host in hosts.values()), text)
        self.check_certificates(hosts)

    def check_certificates(self, hosts):
        cas = subjects("prod/ca/ca.crt") + (subjects(f"prod/new-ca-{STAGES[stage()]}/ca.crt") if stage() else [])
        for name, client in itertools.zip_longest(hosts, self.clients):
            member, user = name or min(hosts), "root" if client in (None, "admin") else client
            pair = "prod/admin" if user == "root" else f"prod/clients/{user}", f"prod/members/{member}"
            of_client, of_member = handshake(*pair, hosts[member])
            check_equal("the user", of_client["subject"], ((("commonName", user),),))
            check_equal(f"the issuers of {pair}", (of_client["issuer"], of_member["issuer"]), (cas[stage() >= 2], cas[stage() >= 3]))
            for each in pair:
                check_equal(f"the CAs of {each}", sorted(subjects(f"{each}/ca.crt")), sorted(cas))


@pytest.mark.parametrize(("seed", "steps"), [(0, 8), *(pytest.param(seed, 30, marks=pytest.mark.slow("long")) for seed in range(1, 5))])
def test_random_changes(directory, seed, steps):
    os.chdir(directory)
    model = Model(seed, size=2)
    for _ in range(steps):
        arguments = model.change(model.random.choice(CHANGES + ["--rotate-ca"] * 4))
        faults = faults_of(arguments)
        renames = [fault for fault in faults if fault.startswith("rename")]
        model.interrupt(arguments, model.random.choice(renames if renames and model.random.random() < 0.7 else faults))
        check_nothing_left()


@pytest.mark.own_suite
@pytest.mark.parametrize(("kind", "stages"), [*((kind, 0) for kind in CHANGES), *(("--rotate-ca", n) for n in (1, 2, 3))])
def test_every_call(directory, kind, stages):
    os.chdir(directory)
    model = Model(0, size=1 + (kind == "remove"))
    for _ in range(stages):
        init(*model.change("--rotate-ca"))
    arguments = model.change(kind)
    faults = faults_of(arguments)
    # A case can have a thousand errors, most of them in reads.
    errors = [fault for fault in faults if ERROR in fault]
    chosen = random.sample(errors, min(len(errors), 100 * int(os.environ.get("BUDGET", "1"))))
    for fault in [fault for fault in faults if KILL in fault] + chosen:
        model.interrupt(arguments, fault)
