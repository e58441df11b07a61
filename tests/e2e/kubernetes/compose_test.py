"""The commands, variables and health checks of deploy/compose.yaml, run as processes. No Docker engine is involved: loopback ports
stand in for the containers' addresses, and directories for the volumes."""

import os
import re

import pytest
import yaml

from harness.member import Member
from harness.programs import BIN, ROOT, environment, kedgectl, run
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.quick

with open(os.path.join(ROOT, "deploy/compose.yaml"), encoding="utf-8") as file:
    SERVICES = yaml.safe_load(file)["services"]


def test_ports_are_published_on_loopback_as_advertised():
    check_equal("the members", sorted(SERVICES), ["a", "b", "c"])
    for service in SERVICES.values():
        (published,) = service["ports"]
        check(re.fullmatch(r"127\.0\.0\.1:\d+:2379", published), published)
        check(f"--advertise-client-urls=http://{published.removesuffix(':2379')}" in service["command"], service["command"])
        check(os.path.isfile(os.path.join(ROOT, "deploy", service["build"]["context"], service["build"]["dockerfile"])), service["build"])
    for key in ("ports", "volumes"):
        check_equal(f"distinct {key}", len({service[key][0] for service in SERVICES.values()}), 3)


def test_the_members_form_a_cluster(directory):
    members = {name: Member(name=name, program=os.path.join(BIN, service["command"][0])) for name, service in SERVICES.items()}
    client = {name: member.endpoint for name, member in members.items()}
    peer = {name: f"127.0.0.1:{member.peer_port}" for name, member in members.items()}

    def here(name, text):
        text = re.sub(r"(0\.0\.0\.0|127\.0\.0\.1):\d?2379\b", client[name], text).replace("0.0.0.0:2380", peer[name])
        text = re.sub(r"//(\w+):2380\b", lambda found: "//" + peer[found[1]], text)
        volume, mounted = SERVICES[name]["volumes"][0].split(":")
        return text.replace(mounted, os.path.join(directory, volume))

    def inside(how, name, words):
        variables = {key: here(name, value) for key, value in SERVICES[name]["environment"].items()}
        return how(os.path.join(BIN, words[0]), *(here(name, word) for word in words[1:]), env=environment(**variables))

    for name, service in SERVICES.items():
        inside(lambda _, *flags, name=name, **how: members[name].launch(*flags, **how), name, service["command"])
    wait_for("the health checks", lambda: all(inside(run, name, service["healthcheck"]["test"][1:]).status == 0
                                              for name, service in SERVICES.items()))
    wait_for("a put", lambda: kedgectl("put", "k", "v", endpoints=client["a"]).status == 0)
    wait_for("its value on another member", lambda: kedgectl("get", "k", endpoints=client["c"]).out == "k\nv\n")
    check_equal("the volumes", sorted(os.listdir(directory)), ["data-a", "data-b", "data-c"])
