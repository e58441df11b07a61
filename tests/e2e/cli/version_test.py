"""The programs, the metric and the status show one version and commit, and the build finds the commit in every kind of source tree."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from harness.clients.metrics_page import Page
from harness.programs import KEDGE, KEDGECTL, KEDGEUTL, ROOT, run
from harness.tally import check, check_equal

pytestmark = pytest.mark.quick

VERSION = re.search(r'#define VERSION_KEDGE "(.*)"', Path(ROOT, "base/version.h").read_text())[1]


def built_commit():
    return re.search(r"^Git SHA: ([0-9a-f]{7,12}(-dirty)?|unknown)$", run(KEDGE, "--version").out, re.MULTILINE)[1]


def test_all_programs_print_the_version_and_the_commit():
    last = f"Git SHA: {built_commit()}"
    lines = run(KEDGE, "--version").out.splitlines()
    check(lines[0].startswith("etcd Version: 3."), lines)
    check_equal("kedge", lines[1:], [f"kedge Version: {VERSION}", f"OS/Arch: linux/{os.uname().machine}", last])
    for program in (KEDGECTL, KEDGEUTL):
        result = run(program, "--version")
        check_equal(program, (result.status, result.out.splitlines()[2:]), (0, [f"kedge version: {VERSION}", last]))
        check_equal("the version command", run(program, "version").out, result.out)


def test_a_member_reports_them(member):
    commit = built_commit()
    check_equal("kedge_build_info", Page(member).value("kedge_build_info", version=VERSION, commit=commit), 1)
    status = member.get("/status?format=json")
    check(f'"program":"kedge {VERSION} ({commit})"' in status, status)


def test_the_commit_of_a_source_tree(directory):
    tree, exported = Path(directory, "tree"), Path(directory, "tree/exported")
    environment = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1"}

    def git(*words):
        return subprocess.check_output(["git", "-c", "user.name=a", "-c", "user.email=a@example.org", *words], cwd=tree, env=environment)

    def commit(top, **variables):
        return run(str(top / "deploy/dist/source"), "commit", env=environment | variables)

    (tree / "deploy/dist").mkdir(parents=True)
    shutil.copy(Path(ROOT, "deploy/dist/source"), tree / "deploy/dist")
    shutil.copy(Path(ROOT, ".gitattributes"), tree)
    (tree / "deploy/dist/exported-commit").write_text("$Format:%H %ct$\n")
    (tree / "a.c").touch()
    check_equal("without .git", commit(tree).out, "unknown\n")
    check_equal("with KEDGE_COMMIT", commit(tree, KEDGE_COMMIT="0123456789abcdef-dirty").out, "0123456789ab-dirty\n")
    refused = commit(tree, KEDGE_COMMIT='a"b')
    check(refused.status == 1 and "is not a commit" in refused.errors, refused)

    git("init", "-q")
    git("add", ".")
    git("commit", "-qm", "first")
    head = git("rev-parse", "HEAD").decode()[:12]
    (tree / "snapshot.db").touch()
    check_equal("with an unrelated file", commit(tree).out, f"{head}\n")
    (tree / "b.c").touch()
    check_equal("with a new source file", commit(tree).out, f"{head}-dirty\n")
    (tree / "b.c").unlink()
    (tree / "a.c").write_text("int a;\n")
    check_equal("with a modified file", commit(tree).out, f"{head}-dirty\n")

    exported.mkdir()
    subprocess.run(["tar", "-x", "-C", exported], input=git("archive", "HEAD"), check=True)
    git("commit", "-qam", "second")
    check_equal("from git archive, inside another repository", commit(exported).out, f"{head}\n")
