"""A restore or a recovery of three voters, beside a learner. A learner never campaigns, so it keeps naming its last leader."""

import json
import re
import shutil
import signal

import pytest

from harness.init_cluster import InitCluster, done
from harness.subjects.restore import MAJORITY, backed_up, listen, lose_disk, send
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.slow("each scenario starts a cluster")


def change_peers(host, change):
    settings = re.sub(r'(?m)(?<=^initial-cluster: ")[^"]*', lambda found: change(found[0]), host.config.read_text())
    host.config.write_text(settings)


@pytest.fixture
def cluster():
    """m4 is the learner. The voters' settings do not name it."""
    cluster = backed_up(InitCluster(size=4))
    *voters, learner = cluster.members
    lose_disk(learner)
    cluster.said("member", "remove", learner.name)
    cluster.said("member", "add", learner.name, "--learner", f"--peer-urls=https://127.0.0.1:{learner.peer_port}")
    # A learner that joins by its flags does not promote itself.
    learner.config.write_text(learner.config.read_text().replace('state: "new"', 'state: "existing"'))
    learner.begin()
    learner.process.may_exit(1)  # a restore leaves it out
    wait_for("the learner", lambda: learner.name in cluster.member_list(voters[0]), pause=0.3)
    for host in voters:
        change_peers(host, lambda peers: peers.partition(",m4=")[0])
    return cluster


def test_a_learner_claims_no_quorum_for_a_leader_that_has_stepped_down(cluster):
    voters = cluster.members[:3]
    states = {host: cluster.said("endpoint", "status", at=host)[0]["Status"] for host in voters}
    restored, other = [host for host, state in states.items() if state["leader"] != state["header"]["member_id"]]
    lose_disk(restored)
    lose_disk(other)
    done(restored, "restore", MAJORITY, f"--identity={cluster.key}")
    listen(restored)
    other.begin()
    cluster.wait_joined(restored, *voters, voters=True)
    check_equal("the keys", cluster.keys(restored), ["a"])


def test_a_paused_learner_does_not_keep_the_voters_from_joining(cluster):
    m1, m2, m3, learner = cluster.members
    send(signal.SIGSTOP, learner)
    cluster.put("b", at=m1)
    cluster.kill(m1, m2, m3)
    done(m1, "restore", f"--identity={cluster.key}")
    send(signal.SIGCONT, learner)
    learner.get("/metrics", 5)
    listen(m1)
    wait_for("the learner to meet m1", lambda: re.search("refused a member|restarting the member", learner.output(2000)), pause=0.1)
    # The learner dates "b" by when it resumed. Until its first write, m1 may restart for that, and the voters would then miss it.
    cluster.put("new", at=m1)
    m2.begin()
    m3.begin()
    for host in (m2, m3):
        wait_for(f"the new key on {host.name}", lambda host=host: "new" in cluster.keys(host), pause=0.3)


def test_the_writes_of_a_learner_that_was_left_out_are_kept(cluster):
    m1, m2, m3, learner = cluster.members
    cluster.kill()
    done(m1, "recover", "--force")
    cluster.start(m2, m3)
    listen(learner)
    cluster.put("old", at=m2)
    wait_for("the learner's copy", lambda: "old" in cluster.ctl("get", "old", "--consistency=s", at=learner).out)
    cluster.kill()
    cluster.start(m1)
    cluster.put("new", at=m1)
    for host in (m2, m3):
        shutil.rmtree(host.data)
        cluster.start(host)
    cluster.wait_joined(m1, m2, m3, voters=True)
    learner.begin()
    learner.process.may_exit(1)

    def advice():
        findings = json.loads(cluster.ctl("status", "-w", "json", at=m1).out or "{}").get("findings", [])
        return "".join(finding["next"] for finding in findings if "m4 is no longer a member" in finding["sentence"])

    steps = wait_for("the advice", advice, pause=0.3)
    check("then start the others with m4 in --initial-cluster" in steps, steps)
    cluster.kill()
    done(learner, "recover", "--force")
    cluster.start(learner)
    for host in (m1, m2, m3):
        change_peers(host, lambda peers: f"{peers},m4=https://127.0.0.1:{learner.peer_port}")
        host.begin()
    for host in cluster.members:
        wait_for(f"the kept keys on {host.name}", lambda host=host: cluster.keys(host) == ["a", "old"], pause=0.3)
