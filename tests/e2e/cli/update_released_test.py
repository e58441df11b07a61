"""`kedgeutl init --update` on a cluster that an earlier release has set up and still runs."""

import os
import shutil

import pytest

from harness.subjects.update import Site
from harness.tally import check, check_equal

pytestmark = pytest.mark.own_suite("it needs earlier releases")


@pytest.mark.parametrize("commit", ["106698b3", "d7636ac4"])
def test_members_that_cannot_report_are_changed_and_moved(stack, commit):
    site, release = Site(stack), os.path.abspath(f"{os.environ.get('RELEASED', 'build/released')}/{commit}")
    shutil.copy(f"{release}/kedge", site.hosts.programs)
    site.start(program=f"{release}/kedgeutl")
    check("cannot report its files" in site.sh("kedgeutl init prod --update"), "the limit is stated")
    site.set("quota-backend-bytes: 8GiB")
    site.edit("10.0.0.3", "10.0.0.4")
    site.sh(site.script())
    check_equal("members with the new quota", site.sh("kedgectl endpoint status -w json").count("8589934592"), 3)


def test_a_directory_and_hosts_of_0_3_0_are_updated_without_running_kedge_env(stack):
    site, release = Site(stack), os.path.abspath(f"{os.environ.get('RELEASED', 'build/released')}/12e8afd4")
    shutil.copy(f"{release}/kedge", site.hosts.programs)
    site.start("--backup-dir /mnt/backups", program=f"{release}/kedgeutl")
    check_equal("the script", site.script(), "")
    site.sh("test -e prod/.gitignore")
    with open(site.top / "prod/members/m1/kedge.env", "a") as file:
        file.write("; a comment\nKEY=a b;>/etc/ran\nKEDGE_AUDIT_LOG='/proc/missing/a b'\n")
    check("/proc/missing/a b" in site.sh(site.script(), fails=True), "the check gets the variables")
    site.sh("sed -i /AUDIT/d prod/members/m1/kedge.env")
    site.update("--renew")
    site.sh("mv /mnt/backups /mnt/away")
    site.set("quota-backend-bytes: 8GiB")
    site.update()
    site.on(1, "test ! -e /etc/ran")
