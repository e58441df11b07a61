"""The script of `kedgeutl init --update` on hosts where something else is broken or unusual."""

import os
import re
from pathlib import Path

import pytest

from harness.programs import ROOT
from harness.subjects.update import Site
from harness.tally import check, check_equal

pytestmark = pytest.mark.slow("each test changes a cluster several times")


@pytest.fixture
def site(stack):
    return Site(stack)


def test_repairs_work_while_the_backup_destination_is_down(site):
    site.start("--backup-dir /mnt/backups")
    site.edit("/mnt/backups", "/mnt/typo")
    check("change the backup destination" in site.sh(site.script(), fails=True), "a new destination must work")
    site.edit("/mnt/typo", "/mnt/backups")
    site.sh("mv /mnt/backups /mnt/away")
    site.on(3, "systemctl stop kedge; rm -r /etc/kedge /var/lib/kedge")
    check("To do: m3 cannot take backups" in site.sh(site.script()), "the outage is reported")
    site.on(2, "systemctl stop kedge")
    site.set("quota-backend-bytes: 8GiB")
    site.update()
    check_equal("members with the new quota", site.sh("kedgectl endpoint status -w json").count("8589934592"), 3)
    site.sh("mv /mnt/away /mnt/backups; kedgectl backup now --wait")


def test_kedge_env_is_not_shell_code_and_a_greeting_is_not_a_file(site):
    site.start()
    Path(site.hosts.top, "greeting").write_text("Authorized use only.\nname: gateway\n")
    lines = "; a comment\nAWS_SECRET_ACCESS_KEY=a b;>/etc/ran $(>/etc/ran) `>/etc/ran`\nKEDGE_AUDIT_LOG=/proc/missing/audit\n"
    with open(site.top / "prod/members/m1/kedge.env", "a") as file:
        file.write(lines)
    check("/proc/missing/audit" in site.sh(site.script(), fails=True), "the check gets the variables")
    site.sh("sed -i /AUDIT/d prod/members/m1/kedge.env")
    site.update("--renew")
    site.on(1, "test ! -e /etc/ran && grep -q ran /etc/kedge/kedge.env")


def test_keys_become_private_on_the_hosts(site):
    printed = site.sh("kedgeutl init prod m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3; chmod -R go+rX prod")
    site.first_start(printed)
    exposed = r"find /etc/kedge -perm -o+r \( -name \*.key\* -o -name kedge.env\* \)"
    check_equal("after the first start", site.on(1, exposed), "")
    site.on(2, "chmod -R go+rX /etc/kedge")
    pids = site.pids(1, 2, 3)
    check("copy_certificates m2" in site.update(), "an exposed key is copied again")
    check_equal("after the repair", site.on(2, exposed), "")
    site.on(3, "chmod -R go+rX /etc/kedge")
    site.sh(site.script("--renew").replace(". ./steps.sh", "chmod -R go+rX .; . ./steps.sh"))
    check_equal("after a renewal", site.on(3, exposed), "")
    check_equal("the processes", site.pids(1, 2, 3), pids)


def test_a_dead_host_does_not_keep_the_quorum_from_returning(site):
    site.start()
    for i in (2, 3):
        site.on(i, "systemctl stop kedge")
    os.remove(f"{site.hosts.top}/10.0.0.2/pid")
    check("m2 stays down" in site.sh(site.script().replace("30s", "1s"), fails=True), "the dead host is reported")
    site.sh("kedgectl put a b --command-timeout 60s")


def test_a_lost_directory_is_rebuilt_although_a_host_is_lost_too(site):
    site.start()
    site.on(2, "systemctl stop kedge; rm -r /etc/kedge /var/lib/kedge")
    blocks = re.findall(r"```sh\n(.*?)```", Path(ROOT, "docs/reference/lost-directory.md").read_text(), re.DOTALL)
    site.sh(f"rm -r prod\n{blocks[0].replace('1 2 3', '1 3')}")
    site.sh(site.script().replace("30s", "1s"), fails=True)  # its last command waits for m2
    site.edit("  m3:", "  m2: 10.0.0.2\n  m3:")
    site.sh(blocks[2])
    for stage in ("members", "drop"):
        site.sh(f"kedgeutl init prod --rotate-ca {stage}")
        site.update()
    check_equal("the members", sorted(site.ids()), ["m1", "m2", "m3"])
