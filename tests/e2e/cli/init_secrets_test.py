"""The secrets in the directory of kedgeutl init: git, file modes and the backup key. No cluster runs."""

import os
import re
import shutil
from pathlib import Path

import pytest

from harness.programs import kedgeutl, run
from harness.subjects.init_directory import FILE, address, append, check_nothing_left, create, editing, files, handshake, init, refused
from harness.tally import check, check_equal

pytestmark = pytest.mark.quick

SECRET = re.compile(rb"PRIVATE KEY|AGE-SECRET-KEY|hunter2")
STAGES = ("trust", "clients", "members", "drop")


def git(*arguments):
    result = run("git", "-c", "user.name=admin", "-c", "user.email=admin@example.org", *arguments)
    check_equal(f"git {arguments}: {result}", result.status, 0)
    return result.out


def commit():
    git("add", "prod")
    git("commit", "-qm", "Change prod")


@pytest.fixture(autouse=True)
def in_a_repository(directory):
    os.chdir(directory)
    git("init", "-q", "first")
    os.chdir("first")
    create("--backup-dir=s3://bucket/prod")
    append("prod/members/m1/kedge.env", "AWS_SECRET_ACCESS_KEY=hunter2\n")
    commit()


def enter_a_clone():
    git("clone", "-q", ".", "../second")
    os.chdir("../second")


def take_secrets():
    for path in Path("../first/prod").rglob("*"):
        if path.name.endswith((".key", "kedge.env", "backup-key.txt")):
            shutil.copyfile(path, path.relative_to("../first"))


def test_git_gets_no_secret_and_no_path():
    Path(".gitignore").write_text("*.crt\n")
    with editing() as cluster:
        cluster["members"]["m4"] = address(5)
        del cluster["members"]["m1"]
    for arguments in (["--update"], ["--renew"], *(["--rotate-ca", stage, "--force"] for stage in STAGES)):
        check("Share them" in init(*arguments), f"{arguments} did not announce its secrets")
        commit()
    for copy in ("ca/ca.key.bak", "members/m2/.kedge.env.swp", "members/m2/kedge.env~", "backup-key.txt.old", ".staging/new/x"):
        Path("prod", copy).parent.mkdir(parents=True, exist_ok=True)
        Path("prod", copy).write_text("hunter2")
    git("add", "prod")
    history = git("log", "-p") + git("diff", "--cached")
    check(not SECRET.search(history.encode()) and os.getcwd() not in history, "git has a secret or a path")
    check("prod/members/m4/member.crt" in git("ls-files"), "git lacks a certificate")


def test_a_clone_without_secrets_shows_changes_and_writes_nothing():
    enter_a_clone()
    check("Would write prod/admin/env\nThis is a dry run" in init("--update", "--dry-run"), "a new clone lacks only admin/env")
    refused("prod/admin/client.key", "prod/members/m2/kedge.env", "prod/members/m3/member.key", "--dry-run")
    with editing() as cluster:
        cluster["settings"]["quota-backend-bytes"] = "8GiB"
        cluster["members"] = {"m1": cluster["members"]["m1"], "m4": address(5)}
    before = files()
    said = init("--update", "--dry-run")
    for part in ("m1/kedge.yaml: quota-backend-bytes", "set aside prod/members/m2", "m4/member.crt", "0 failed members instead of 1"):
        check(part in said, f"{part} is not in {said}")
    check(files() == before, "the dry run changed files")


def test_a_clone_with_the_secrets_changes_no_tracked_file_and_makes_them_private():
    enter_a_clone()
    take_secrets()
    os.remove("prod/clients/prometheus/client.key")
    check("would make them private" in init("--update", "--dry-run") and os.stat("prod/ca/ca.key").st_mode & 0o44, "the dry run")
    check("private now" in init("--update"), "the repair was not reported")
    check_equal("changes", git("status", "--porcelain"), "")
    check_equal("open secrets", [path for path, text in files().items() if SECRET.search(text) and os.stat(path).st_mode & 0o77], [])
    check(os.getcwd() in Path("prod/admin/env").read_text(), "admin/env has another clone's path")


def test_outdated_keys_are_refused_until_a_renewal_replaces_them():
    enter_a_clone()
    take_secrets()
    os.chdir("../first")
    init("--update", "--renew")
    commit()
    os.chdir("../second")
    git("pull", "-q")
    refused("do not match the files in git", "prod/members/m1/member.key")
    init("--update", "--renew")
    handshake("prod/admin", "prod/members/m1", "127.0.0.2")


def test_a_clone_follows_a_rotation():
    enter_a_clone()
    take_secrets()
    for stage in STAGES:
        os.chdir("../first")
        init("--rotate-ca", stage, "--force")
        commit()
        os.chdir("../second")
        git("pull", "-q")
        refused()
        take_secrets()
        init("--update")
        check_equal(f"changes at the stage {stage}", git("status", "--porcelain"), "")
    init("--rotate-ca", "trust")


def test_an_older_repository_is_adopted():
    Path("prod/.gitignore").write_text("/notes")
    commit()
    said = init("--update")
    check("git tracks" in said and "rotate the CA" in said, said)
    check(Path("prod/.gitignore").read_text().endswith("\n/notes"), "the operator's line is lost")
    before = files()
    check_equal("the printed command", run("sh", "-c", next(line for line in said.splitlines() if "git rm" in line)).status, 0)
    commit()
    check(files() == before and "git tracks" not in init("--update"), "the command deleted a file, or left one in git")
    check_equal("tracked secrets", [path for path in git("ls-files").split() if SECRET.search(Path(path).read_bytes())], [])
    append(FILE, "  discovery-config: {client: {auth: {password: hunter2}}}\n")
    said = init("--update", "--dry-run")
    check("has a password" in said and "hunter2" not in said, said)


def test_a_recipient_that_the_key_cannot_decrypt_gets_a_warning():
    other = run("age-keygen").out
    recipient = other.split("public key: ")[1].split()[0]
    with editing() as cluster:
        own = cluster["settings"]["backup-encrypt"]
        cluster["settings"]["backup-encrypt"] = f"{recipient},{own}"
    check("Warning" not in init("--update"), "a second recipient is harmless")
    with editing() as cluster:
        cluster["settings"]["backup-encrypt"] = recipient
    check_equal("warnings", init("--update", "--dry-run").count(f"Add {own} to that setting"), 1)
    os.rename("prod/backup-key.txt", "safe")
    check(f"drops {own}" in init("--update"), "no warning without the file")
    Path("prod/backup-key.txt").write_text(Path("safe").read_text() + other)
    check("Warning" not in init("--update"), "the file has the new key")
    os.replace("safe", "prod/backup-key.txt")
    with editing() as cluster:
        cluster["settings"]["backup-encrypt"] = own
    append("prod/members/m2/kedge.env", f"KEDGE_BACKUP_ENCRYPT={recipient}\n")
    check("cannot decrypt" in init("--update"), "no warning for a variable")


def test_a_renewal_that_is_due_does_not_need_the_ca_key():
    request = run("openssl", "x509", "-x509toreq", "-in", "prod/members/m1/member.crt", "-key", "prod/members/m1/member.key",
                  "-copy_extensions", "copy")
    Path("request").write_text(request.out)
    run("openssl", "x509", "-req", "-in", "request", "-copy_extensions", "copy", "-CA", "prod/ca/ca.crt", "-CAkey", "prod/ca/ca.key",
        "-days", "9", "-out", "prod/members/m1/member.crt")
    os.remove("prod/ca/ca.key")
    check("m1/member.crt is due for renewal" in init("--update"), "no warning")
    check_nothing_left()


def test_the_flags_need_update():
    for flag in ("--dry-run", "--remove-members"):
        check("only to --update" in kedgeutl("init", "prod", "--renew", flag).errors, flag)
