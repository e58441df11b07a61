"""Members that come to speak TLS with each other one after the other, as docs/guides/tls.md tells it, while clients write; and members of
etcd's among them, where it has been built."""

import pytest

from harness import certificates, programs
from harness.cluster import Cluster
from harness.programs import kedgectl
from harness.tally import check, check_equal, wait_for
from harness.writer import Writer

pytestmark = pytest.mark.exposed


def peer_flags(authority):
    return [flag for flag in certificates.server_flags(authority) if flag.startswith("--peer-")]


def ids(cluster):
    lines = kedgectl("member", "list", endpoints=cluster.endpoints).out.splitlines()
    return {words[2]: words[0] for words in (line.split(", ") for line in lines)}


def restart(cluster, member):
    member.stop()
    member.start()
    wait_for(f"{member.name} has caught up", lambda: kedgectl("get", "a", endpoints=member.endpoint).status == 0)
    cluster.leader()


@pytest.mark.slow("it takes too much CPU time for CI", sanitizer="any")
def test_from_http_to_https(cluster, authority, stack):
    load = stack.enter_context(Writer(lambda number: kedgectl("put", "a", str(number), endpoints=cluster.endpoints), pause=0.05))
    for member in cluster.members:
        member.flags += peer_flags(authority)
        restart(cluster, member)
    for member in cluster.members:
        member.peer_url = member.peer_url.replace("http:", "https:")
        cluster.change("update", ids(cluster)[member.name], f"--peer-urls={member.peer_url}")
        restart(cluster, member)
    load.stop()
    results = load.acknowledged.values()
    failed = [result for result in results if result.status != 0]
    check(len(results) >= 6 and not failed, f"of {len(results)} puts: {failed[:3]}")
    urls = kedgectl("member", "list", endpoints=cluster.endpoints).out
    check_equal("members at https", urls.count("https://"), 3)
    cluster.same_hash()


@pytest.mark.slow("it takes too much CPU time for CI", sanitizer="any")
@pytest.mark.etcd
@pytest.mark.parametrize("etcds", [1, 2])
def test_beside_etcd(authority, etcds):
    flags = certificates.client_flags(authority)
    cluster = Cluster(3, *certificates.server_flags(authority), scheme="https")
    for member in cluster.members[:etcds]:
        member.program = programs.ETCD
    cluster.start()
    for member in cluster.members:
        member.kill()
        put = [*flags, "put", "a", member.name]
        wait_for("the others write", lambda words=put, all=cluster.endpoints: kedgectl(*words, endpoints=all).status == 0)
        member.start()
        own = kedgectl(*flags, "get", "a", "--print-value-only", endpoints=member.endpoint)
        check_equal(f"what {member.name} has", own.out, f"{member.name}\n")
