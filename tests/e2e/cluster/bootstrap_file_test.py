"""The bootstrap file from kedgeutl init does not bootstrap a cluster that already has backups."""

import re
import shutil
import socket
import subprocess

from harness import tally
from harness.init_cluster import InitCluster
from harness.tally import check, check_equal, wait_for


def pending(host):
    return host.config.with_name("bootstrap") / "pending"


def test_a_late_founder_joins_and_restores_the_quorum(cluster):
    m1, m2, m3 = cluster.hosts
    cluster.file = pending(m1).read_text()
    cluster.start(m1, m2)
    cluster.put("a")
    cluster.back_up()
    m2.kill()
    cluster.start(m3)
    check_equal("the keys", cluster.keys(m3), ["a"])


def test_a_copied_file_waits_until_the_operator_follows_the_advice(cluster):
    cluster.kill()
    for host in cluster.hosts:
        shutil.rmtree(host.data)
        pending(host).write_text(cluster.file)
        host.log.truncate(0)
        host.begin()
    commands = [wait_for(f"the advice of {host.name}", lambda host=host: re.search("`(touch .*?)`", host.output(200)), 30)[1] for host in cluster.hosts]
    for command in commands:
        subprocess.run(["sh", "-c", command], check=True)
    check_equal("the keys of the new cluster", cluster.keys(cluster.hosts[0]), [])


def test_the_backups_of_another_cluster_are_no_obstacle(cluster):
    with InitCluster(size=1, backups=cluster.backups) as other:
        other.start()
        check_equal("the first revision", other.put("b"), 2)


def a_destination_that_hangs_only_delays_the_bootstrap(host):
    check("cannot tell from the backups" in host.wait_ready().output(200), host.output())


def main():
    with (socket.create_server(("127.0.0.1", 0)) as silent, InitCluster() as cluster,
          InitCluster(size=1, backups=f"s3://bucket/prod?endpoint=http://127.0.0.1:{silent.getsockname()[1]}") as other):
        (delayed,) = other.hosts
        delayed.environment = {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret"}
        delayed.begin()  # its timeout passes during the other scenarios
        tally.in_turn(tally.scenarios(globals()), cluster, state=cluster.last_words)
        tally.scenario(a_destination_that_hangs_only_delays_the_bootstrap, delayed)
    tally.end()


if __name__ == "__main__":
    main()
