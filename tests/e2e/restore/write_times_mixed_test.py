"""Times of writes in a cluster with etcd, whose proposals carry none: a member that missed the writes refuses."""

import pytest

from harness import programs
from harness.cluster import Cluster
from harness.programs import kedgectl, said
from harness.subjects.archive import next_second
from harness.subjects.lineages import check_fails, state_of
from harness.tally import check, check_equal, wait_for


@pytest.mark.etcd
def test_a_member_that_missed_writes_of_etcd_refuses_their_time(site):
    cluster = Cluster(3)
    kedge, etcd = cluster.members[:2]
    kedge.flags += [f"--backup-dir={site.backups}", "--backup-log=1h"]
    for member in cluster.members[1:]:
        member.program = programs.ETCD
    cluster.start()
    said(kedge, "put", "/c/a", "old")
    check_equal("etcd applies a proposal that has a time", said(etcd, "get", "/c/a").split(), ["/c/a", "old"])
    own_id = said(kedge, "endpoint", "status").split(", ")[1]
    wait_for("kedge as the leader, which a backup needs",
             lambda: kedgectl("move-leader", own_id, endpoints=cluster.endpoints).status == 0)
    said(kedge, "put", "/leased", "x", "--lease", said(kedge, "lease", "grant", "3").split()[1])
    wait_for("etcd to apply a revocation that is marked as an expiry", lambda: said(etcd, "get", "/leased") == "", pause=0.2)
    wait_for("the first backup", lambda: site.files(".json"))
    kedge.stop()
    said(etcd, "put", "/c/a", "new")
    at = next_second()
    said(etcd, "del", "/c/a")
    state = state_of(kedge.start())
    check_fails(kedgectl("undelete", "/c/a", f"--at={at}", endpoints=kedge.endpoint), "does not know the times")
    check(said(kedge, "get", "/c/a") == "", "a refused undelete wrote the key")
    kedge.stop()
    check_fails(site.restored(f"--at={at}"), "did not know their times")
    check_equal("the latest state", site.restored(), state)
