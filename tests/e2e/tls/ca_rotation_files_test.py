"""The files of each stage of kedgeutl init --rotate-ca, as openssl verifies them."""

import os
from pathlib import Path

import pytest

from harness.ports import free_port
from harness.programs import kedgeutl, run
from harness.subjects.rotation import Site
from harness.tally import check, check_equal

pytestmark = pytest.mark.quick


def verifies(ca, certificate):
    return run("openssl", "verify", "-x509_strict", "-CAfile", ca, certificate).status == 0


def test_the_files_stay_consistent_through_renewals_repeats_and_interruptions():
    site = Site()
    site.init("--renew")
    Path("prod/ca/ca.crt").write_text(run("openssl", "x509", "-in", "prod/ca/ca.crt", "-key", "prod/ca/ca.key", "-days", "30").out)
    for arguments in (["--rotate-ca=all"], ["--rotate-ca=trust", "--renew"], ["--renew", "--force"]):
        check_equal(f"the status of {arguments}", kedgeutl("init", "prod", *arguments).status, 128)
    site.refused("drop", "no rotation is in progress")
    for stage, issuers in (("trust", ("ca", "ca")), ("clients", ("new-ca-clients", "ca")), ("members", ("new-ca-members",) * 2)):
        for arguments in ([f"--rotate-ca={stage}", "--force"], [f"--rotate-ca={stage}"], ["--renew"]):
            site.init(*arguments)
        for issuer, certificate in zip(issuers, ("prod/admin/client.crt", "prod/members/m2/member.crt"), strict=True):
            check(verifies(f"prod/{issuer}/ca.crt", certificate), f"{stage}: {issuer} did not issue {certificate}")
            check(verifies("prod/members/m1/ca.crt", certificate), f"{stage}: m1 does not trust {certificate}")
    site.refused("trust", "at the stage members")
    os.rename("prod/new-ca-members", "prod/new-ca-drop")
    check("interrupted" in kedgeutl("init", "prod", "--renew").errors, "a renewal in an interrupted stage")
    site.init("--rotate-ca=drop")
    site.refused("drop", "the rotation is not complete", "does not respond")
    check_equal("the directory", sorted(os.listdir("prod")), [".generated", ".gitignore", "admin", "ca", "clients", "cluster.yaml", "members", "previous", "retired-1"])
    check_equal("what was set aside", sorted(os.listdir("prod/retired-1")), ["ca", "renewal-1"])
    check(not verifies("prod/members/m1/ca.crt", "client/client.crt"), "m1 trusts the old CA")
    site.init("--renew")
    site.init("--add", f"m4=127.0.0.1:{free_port()}")
    for certificate in ("admin/client.crt", "members/m4/member.crt", "renewal-1/members/m1/member.crt"):
        check(verifies("prod/members/m1/ca.crt", f"prod/{certificate}"), f"m1 does not trust {certificate}")
    for path in Path("prod").rglob("*.key"):
        check_equal(f"the permissions of {path}", path.stat().st_mode & 0o77, 0)
