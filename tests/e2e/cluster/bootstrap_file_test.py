"""The bootstrap file from kedgeutl init does not bootstrap a cluster that already has backups."""

import re
import shutil
import socket
import subprocess

import pytest

from harness.init_cluster import InitCluster
from harness.subjects.restore import backed_up, pending
from harness.tally import check, check_equal, wait_for


@pytest.fixture
def cluster():
    return InitCluster()


def test_a_late_founder_joins_and_restores_the_quorum(cluster, m1, m2, m3):
    backed_up(cluster, m1, m2)
    m2.kill()
    cluster.start(m3)
    check_equal("the keys", cluster.keys(m3), ["a"])


def test_a_copied_file_waits_until_the_operator_follows_the_advice(cluster, m1):
    copy = pending(m1).read_text()
    backed_up(cluster).kill()
    for host in cluster.members:
        shutil.rmtree(host.data)
        pending(host).write_text(copy)
        host.log.truncate(0)
        host.begin()
    commands = [wait_for(f"the advice of {host.name}", lambda host=host: re.search("`(touch .*?)`", host.output(200)), 30)[1] for host in cluster.members]
    for command in commands:
        subprocess.run(["sh", "-c", command], check=True)
    check_equal("the keys of the new cluster", cluster.keys(cluster.members[0]), [])


def test_the_backups_of_another_cluster_are_no_obstacle(cluster):
    other = InitCluster(size=1, backups=backed_up(cluster).backups).start()
    check_equal("the first revision", other.put("b"), 2)


def test_a_destination_that_hangs_only_delays_the_bootstrap():
    with socket.create_server(("127.0.0.1", 0)) as silent:
        (host,) = InitCluster(size=1, backups=f"s3://bucket/prod?endpoint=http://127.0.0.1:{silent.getsockname()[1]}").members
        host.environment = {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret"}
        host.begin()
        check("cannot tell from the backups" in host.wait_ready().output(200), host.output())
