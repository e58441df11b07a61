"""Prometheus scrapes a cluster from `kedgeutl init` with the configuration that `init` wrote."""

import json
import shutil
import subprocess
import tempfile
import time
import urllib.parse
import urllib.request

import pytest

from harness.ports import free_port
from harness.programs import begin
from harness.tally import wait_for
from harness.unedited_cluster import UneditedCluster

pytestmark = pytest.mark.own_suite("it needs Prometheus")


def scraped_since(address, since):
    query = urllib.parse.quote(f'timestamp(etcd_server_has_leader{{job="kedge"}}) > {since}')
    try:
        with urllib.request.urlopen(f"http://{address}/api/v1/query?query={query}", timeout=10) as response:
            return {series["metric"]["instance"] for series in json.load(response)["data"]["result"]}
    except OSError:  # Prometheus is starting
        return set()


def test_all_members_are_scraped_without_and_with_authentication():
    cluster, address, folder = UneditedCluster(), f"127.0.0.1:{free_port()}", tempfile.mkdtemp()
    shutil.move(cluster.directory / "clients/prometheus", f"{folder}/kedge")
    begin("prometheus", f"--config.file={folder}/kedge/prometheus.yml", f"--storage.tsdb.path={folder}/data",
          f"--web.listen-address={address}", stdout=subprocess.DEVNULL, stderr=None)
    members = {member.endpoint for member in cluster.members}
    wait_for("all members", lambda: scraped_since(address, 0) == members, 150, pause=1)
    cluster.enable_authentication()
    enabled = time.time()
    wait_for("all members, with authentication", lambda: scraped_since(address, enabled) == members, 150, pause=1)
