"""A member that has lost its quorum says so, where no restart helps: readiness and gRPC health fail, liveness does not. The pages say
what an official etcd's say, if there is one."""

from concurrent.futures import ThreadPoolExecutor

from harness.clients.health import NOT_SERVING, SERVING, HealthWatch, health, page
from harness.cluster import Cluster
from harness.programs import ETCD, is_there
from harness.tally import check_equal, wait_for

PAGES = ("/livez", "/readyz", "/health", "/health?serializable=true")


def lose_quorum(cluster):
    """What the last member's pages say before and after."""
    left = cluster.members[0]
    before = [page(left, path) for path in PAGES]
    cluster.kill(*cluster.members[1:])
    wait_for("no leader", lambda: page(left, "/health")[0] == 503)
    return before, [page(left, path)[0] for path in PAGES]


def test_a_lost_quorum():
    clusters = [Cluster(3, program=program).start() for program in ([None, ETCD] if is_there(ETCD) else [None])]
    left = clusters[0].members[0]
    with HealthWatch(left) as seen, ThreadPoolExecutor() as at_once:
        wait_for("the state now", lambda: seen == [SERVING], 10)
        said = list(at_once.map(lose_quorum, clusters))
        check_equal("after", said[0][1], [200, 503, 503, 200])
        if len(clusters) > 1:
            check_equal("as etcd", said[-1], said[0])
        wait_for("not serving", lambda: health(left) == NOT_SERVING, 20)
        check_equal("liveness", health(left, "liveness"), SERVING)
        clusters[0].members[1].start()
        wait_for("serving again", lambda: health(left) == SERVING, 20)
        wait_for("a client that watches hears of it", lambda: seen == [SERVING, NOT_SERVING, SERVING], 10)
