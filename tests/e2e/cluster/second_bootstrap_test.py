"""A founding member that loses its disk while the whole cluster is down bootstraps again, because no peer can tell it not to."""

import shutil

from harness import programs
from harness.cluster import Cluster
from harness.log import Log
from harness.tally import check, check_equal, wait_for


def test_it_stops_instead_of_voting_when_a_peer_returns(cluster: Cluster) -> None:
    wiped, peer, _ = cluster.members
    programs.said(peer, "put", "key", "value")
    for member in cluster.members:
        member.stop()
    shutil.rmtree(wiped.data)
    wiped_log, peer_log = Log(wiped), Log(peer)
    wiped.begin()
    wiped_log.wait_for("serving peer traffic", 90)
    wiped.process.may_exit(1)
    peer.begin()
    wait_for("the exit", lambda: not wiped.running())
    check_equal("exit status", wiped.process.returncode, 1)
    check("knows it as started" in wiped.output(), "the log does not give the reason")
    check_equal("elections", peer_log.lines("raft.node"), [])
