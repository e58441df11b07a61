"""What the tests of `kedgeutl restore` and `recover` share. A cluster is an InitCluster."""

import json
import re
import shutil
from http.client import HTTPException

from harness.tally import check, check_equal, wait_for

FAST = "--heartbeat-interval=50", "--election-timeout=500"
MAJORITY = "--require-majority"


def prepare(cluster):
    """The snapshot has the key a, and the cluster also has b."""
    cluster.start()
    cluster.put("a")
    cluster.snapshot = f"{cluster.top}/snapshot.db"
    check_equal("the keys", cluster.keys(cluster.members[0]), ["a"])
    check_equal("snapshot save", cluster.ctl("snapshot", "save", cluster.snapshot, at=cluster.members[0]).status, 0)
    cluster.put("b")
    return cluster


def backed_up(cluster, *hosts):
    """Starts these members, or all. The cluster and its backup have the key a."""
    cluster.start(*hosts)
    cluster.put("a")
    cluster.back_up()
    return cluster


def pending(host):
    return host.config.with_name("bootstrap") / "pending"


def listen(host):
    """Starts a member that may not get ready, and waits for its ports."""
    def responds():
        try:
            return host.get("/metrics", 1)
        except (OSError, HTTPException):  # a member restarts in order to join
            return None

    host.begin()
    wait_for(f"the ports of {host.name}", responds)


def wait_logged(host, text):
    wait_for(f"{text!r} in the log of {host.name}", lambda: text in host.output(2000), pause=0.1)


def last_advice(host, problem):
    check_equal(f"the exit status of {host.name}", host.process.wait(60), 1)
    line = json.loads(host.output(1))
    check(problem in line["msg"], line)
    return line["advice"]


def check_whole(cluster, keys):
    result = cluster.ctl("status", "--wait", "--wait-timeout=50s")
    check_equal(f"status --wait: {result}", result.status, 0)
    for host in cluster.members:
        check_equal(f"the keys of {host.name}", cluster.keys(host), keys)
    voters = [name for name, member in cluster.member_list(cluster.members[0]).items() if not member.get("isLearner")]
    check_equal("the voters", sorted(voters), [host.name for host in cluster.members])


def start_in_order(cluster, first, keys):
    listen(first)
    cluster.start(*(host for host in cluster.members if host is not first))
    check_whole(cluster, keys)


def send(number, *hosts):
    for host in hosts:
        host.process.send_signal(number)


def lose_disk(host):
    host.kill()
    shutil.rmtree(host.data)


def list_only_itself(host):
    host.config.write_text(re.sub(r'(?m)^(initial-cluster: "m1=[^,]*),.*', r'\1"', host.config.read_text()))


def check_result(result, status, *texts):
    check(result.status == status and all(text in result.out + result.errors for text in texts), f"expected {status} and {texts}, got {result}")
    return result


def variables(member):
    return {"ETCD_NAME": member.name, "ETCD_DATA_DIR": member.data, "ETCD_INITIAL_CLUSTER": member.initial,
            "ETCD_INITIAL_ADVERTISE_PEER_URLS": member.peer_url, "KEDGE_BACKUP_DIR": f"{member.folder}/backups"}
