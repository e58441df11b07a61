"""kedgeutl init --update in a directory of an earlier release. The suite `upgrades` runs the real programs."""

import os
import shutil
from pathlib import Path

import pytest

from harness.programs import KEDGEUTL, kedgeutl
from harness.subjects.init_directory import (
    FILE,
    address,
    append,
    check_nothing_left,
    create,
    described,
    files,
    handshake,
    init,
    refused,
    replace,
    settings_of,
)
from harness.tally import check, check_equal

RELEASED = Path(os.environ.get("RELEASED", "build/released")).absolute()
STAGES = ("trust", "clients", "members", "drop")
REAL = [pytest.param(commit, stages, marks=pytest.mark.own_suite) for commit, stages in [("106698b3", 0), *(("d7636ac4", n) for n in range(5))]]


def imitate_an_earlier_release():
    """Those left the first certificates in place after a renewal."""
    FILE.unlink(missing_ok=True)
    if Path("prod/previous/1").exists():
        shutil.copytree("prod/previous/1", "prod", dirs_exist_ok=True)
    for name in (".generated", "clients", "previous"):
        shutil.rmtree(f"prod/{name}", ignore_errors=True)


@pytest.mark.slow("it takes too much CPU time for CI")
@pytest.mark.parametrize(("commit", "stages"), [(None, 0), (None, 2), *REAL])
def test_edits_members_renewals_and_rotations_are_adopted(directory, commit, stages):
    os.chdir(directory)
    old = RELEASED / commit / "kedgeutl" if commit else KEDGEUTL
    create("--backup-dir=/mnt/backups", "--config-dir=/opt/kedge", program=old)
    for path in Path("prod/members").glob("*/kedge.yaml"):
        replace(path, '"@hourly"', '"@daily"')
        replace(path, 'backup-log: "30s"\n', "")
        replace(path, "#auto-compaction", "auto-compaction")
    append("prod/members/m2/kedge.yaml", "leader-priority: 0\n")
    replace("prod/members/m2/kedge.yaml", 'advertise-client-urls: "https://127.0.0.3', 'advertise-client-urls: "https://localhost')
    replace("prod/members/m2/kedge.yaml", "backup-encrypt", "#backup-encrypt")
    shutil.rmtree("prod/members/m3")
    for arguments in (["--add", f"m4={address(5)}"], ["--renew"], ["--renew", "--cert-days=200"], ["--add", f"m3={address(9)}"]):
        if not commit:
            imitate_an_earlier_release()
        init(*arguments, program=old)
    for stage in STAGES[:stages]:
        init("--rotate-ca", stage, "--force", "--cert-days=200", program=old)
    init("--add", f"m5={address(6)}")
    renewed = "prod" if stages else "prod/renewal-2"
    kedgeutl("init", "other", f"m1={address(2)}")
    append(f"{renewed}/members/m1/ca.crt", other := Path("other/ca/ca.crt").read_text())
    append("prod/members/m4/kedge.yaml", "quota-backend-byte: 4000000000\n")
    refused("members/m4/kedge.yaml, line ", "did you mean quota-backend-bytes?")
    replace("prod/members/m4/kedge.yaml", "-byte:", "-bytes:")

    before, settings = files(), {f"m{i}": settings_of(f"m{i}") for i in range(1, 6)}
    init("--update")
    after = files()
    for name, expected in settings.items():
        check_equal(name, settings_of(name) | {"initial-cluster": ""}, expected | {"initial-cluster": "", "backup-log": 0})
        check_equal(f"{name} trusts the other CA", other.encode() in after[f"prod/members/{name}/ca.crt"], name == "m1")
    for source, path in ((renewed, "members/m2/member.key"), (renewed, "admin/client.key"), ("prod", "members/m3/member.key")):
        check(after[f"prod/{path}"] == before[f"{source}/{path}"], f"{path} is not that of {source}")
    check_equal("lost files", [path for path, text in before.items() if text not in after.values() and ".generated" not in path], [])
    check_equal("shared", (described()["settings"]["backup-schedule"], described()["cert-days"]), ("@daily", 200))
    check(b"127.0.0.9" in after["prod/admin/env"], "admin/env lacks an added member")
    check_nothing_left()
    for stage in STAGES[stages:]:
        init("--rotate-ca", stage, "--force")
        handshake("prod/clients/prometheus", "prod/members/m3", "127.0.0.9")
