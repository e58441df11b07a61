"""Each protobuf fixture of k8s.io/api, for every release in its testdata, decodes to the JSON file beside it."""

import json
import os
import re
import shutil
import subprocess
import tempfile
import zipfile
from pathlib import Path

import pytest

from harness import programs, tally
from harness.clients.gateway import b64, post

INTEROP = Path(programs.ROOT, "tests/interop")
GO = shutil.which("go", path=os.environ["PATH"] + ":/usr/local/go/bin")

pytestmark = [pytest.mark.own_suite("it downloads k8s.io/api"), pytest.mark.skipif(not GO, reason="no Go")]


def newest_fixtures(folder):
    """Go downloads a module that needs a newer compiler, but exits with 1 instead of unpacking it."""
    version = re.findall(r'"(v0\.\d+\.\d+)"', (INTEROP / "kubernetes_types/main.go").read_text())[-1]
    module = f"k8s.io/api@{version}"
    done = subprocess.run([GO, "mod", "download", "-json", module], cwd=tempfile.gettempdir(), stdout=subprocess.PIPE, check=False)
    found = json.loads(done.stdout)
    tally.expect(f"{module} is downloaded", "Sum" in found, found)
    with zipfile.ZipFile(found["Zip"]) as archive:
        archive.extractall(folder, [name for name in archive.namelist() if name.startswith(f"{module}/testdata/")])
    return Path(folder, module, "testdata")


def check_release(member, release):
    decoded = 0
    for stored in sorted(release.glob("*.pb")):
        if ".after_roundtrip" in stored.name:  # what the newest release writes after it has read the fixture
            continue
        name, wanted = f"{release.name}/{stored.stem}", json.loads(stored.with_suffix(".json").read_text())
        revision = post(member, "kv/put", {"key": b64(name.encode()), "value": b64(stored.read_bytes())})["header"]["revision"]
        result = programs.ctl(member, "get", name, "-w", "kubernetes")
        if "kind" not in wanted:  # WatchEvent, whose envelope names no type
            tally.equal(f"{name} is refused", (result.status, result.out), (1, ""))
            continue
        if "metadata" in wanted:
            wanted["metadata"]["resourceVersion"] = revision
        tally.equal(name, (result.status, result.errors, json.loads(result.out or "null")), (0, "", wanted))
        decoded += 1
    print(f"{release.name}: {decoded} typed fixtures")
    tally.expect(f"{release.name} has fixtures", decoded > 100, decoded)


def test_the_table_of_types_is_current():
    table = subprocess.check_output([GO, "run", "./kubernetes_types"], cwd=INTEROP)
    committed = (INTEROP / "../../cmd/common/kubernetes/types.def").read_bytes()
    tally.expect("types.def is what its generator prints", table == committed, "see tests/interop/kubernetes_types/main.go")


@pytest.mark.flags("--unsafe-no-fsync")
def test_each_fixture_is_decoded(member, folder):
    releases = sorted(path for path in newest_fixtures(folder).iterdir() if path.is_dir())
    tally.expect("the testdata has earlier releases", len(releases) > 1, releases)
    for release in releases:
        check_release(member, release)
