"""The Debian package under a real systemd: it installs, upgrades and removes its service as Debian's policy requires."""

import contextlib

import pytest
from node import BUILT, Node, marks

from harness.tally import check, check_equal

pytestmark = marks("packages/earlier.deb")

PACKAGES = BUILT / "packages"
LINK = "/etc/systemd/system/multi-user.target.wants/kedge.service"
POLICY = "/usr/sbin/policy-rc.d"
WARNING = "the member is not ready"


def install(node, package="current"):
    """dpkg treats the installed version as an upgrade too. Returns its output."""
    return node.run(f"dpkg -i /root/{package}.deb 2>&1")


def show(node, name):
    return node.run(f"systemctl show --value -p {name} kedge").strip()


def state(node):
    return show(node, "UnitFileState"), show(node, "ActiveState")


def start(node):
    node.run("echo ETCD_INITIAL_CLUSTER_STATE=new >>/etc/default/kedge; systemctl start kedge")
    return show(node, "MainPID")


def kedgectl(node, words):
    return node.run(f"kedgectl --dial-timeout=60s --command-timeout=60s {words}")


@pytest.fixture(scope="module")
def machine():
    with contextlib.closing(Node("debian", 1, memory_mb=1024)) as node:
        node.power_on()
        node.wait()
        node.run("systemctl disable --now containerd")
        for package in PACKAGES.rglob("*.deb"):
            node.write(f"/root/{package.relative_to(PACKAGES)}", package.read_bytes())
        node.run("cd /root/depends; for file in *.deb; do dpkg -s ${file%%_*} || dpkg -i $file; done")
        yield node


@pytest.fixture
def node(machine):
    yield machine
    machine.run(f"""rm -rf {POLICY} /etc/systemd/system/kedge.service*; systemctl daemon-reload; systemctl stop kedge || true
                    dpkg --purge kedge; rm -rf /var/lib/kedge {LINK}""")


def test_install_upgrade_remove_and_purge(node):
    install(node)
    check_equal("installed", state(node), ("enabled", "inactive"))
    process = start(node)
    kedgectl(node, "put a 1")
    check(WARNING not in install(node), "a warning after a good upgrade")
    check_equal("upgraded", state(node), ("enabled", "active"))
    check(show(node, "MainPID") != process, "the upgrade did not restart the member")

    node.run("dpkg --remove kedge")
    check_equal("removed", show(node, "ActiveState"), "inactive")
    install(node)
    check_equal("installed again", state(node), ("enabled", "inactive"))
    node.run("systemctl start kedge")
    check_equal("the key", kedgectl(node, "get a --print-value-only"), "1\n")

    node.run("dpkg --purge kedge")
    check_equal("left by the purge", node.run("find /etc /var/lib/systemd -name '*kedge*'"), "")
    node.run("test -d /var/lib/kedge/member")


def test_an_upgrade_keeps_the_unit_disabled_and_stopped(node):
    install(node, "earlier")
    node.run("echo ETCD_INITIAL_CLUSTER_STATE=new >>/etc/default/kedge; systemctl disable kedge")
    for origin in ("the earlier package", "the current package"):
        install(node)
        check_equal(f"upgraded from {origin}", state(node), ("disabled", "inactive"))


def test_an_upgrade_from_the_earlier_package_adopts_its_unit(node):
    install(node, "earlier")
    process = start(node)
    install(node)
    check_equal("upgraded", state(node), ("enabled", "active"))
    check(show(node, "MainPID") != process, "the upgrade did not restart the member")
    node.run("dpkg --purge kedge")
    check_equal("left by the purge", node.run("find /etc /var/lib/systemd -name '*kedge*'"), "")


def test_a_masked_unit_stays_masked(node):
    node.run("systemctl mask kedge")
    for step in ("installed", "upgraded"):
        install(node)
        check_equal(step, state(node), ("masked", "inactive"))
    node.run("systemctl unmask kedge")
    process = start(node)
    node.run("systemctl mask kedge")
    install(node)
    check_equal("the process", show(node, "MainPID"), process)
    node.run("dpkg --purge kedge")
    check_equal("purged", state(node), ("masked", "inactive"))


def test_the_local_policy_can_forbid_a_restart_and_a_stop(node):
    install(node)
    process = start(node)
    node.write(POLICY, "#!/bin/sh\nexit 101\n", "755")
    install(node)
    check_equal("the process after an upgrade", show(node, "MainPID"), process)
    node.run("dpkg --remove kedge")
    check_equal("the process after a removal", show(node, "MainPID"), process)


def test_an_upgrade_without_a_quorum_succeeds_and_warns(node):
    install(node)
    node.write("/etc/systemd/system/kedge.service.d/timeout.conf", "[Service]\nTimeoutStartSec=15\n")
    node.write("/etc/default/kedge", "ETCD_NAME=a\nETCD_INITIAL_CLUSTER=a=http://localhost:2380,b=http://localhost:2480\n")
    node.run("systemctl daemon-reload; systemctl start --no-block kedge")
    check(WARNING in install(node), "no warning")
    check_equal("systemd keeps trying", show(node, "ActiveState"), "activating")
