"""Separate clusters for events and leases behind a real kube-apiserver, as docs/guides/split-storage.md describes them."""

import shutil
from pathlib import Path

import pytest

from harness import certificates, control_plane, programs
from harness.cluster import Cluster
from harness.control_plane import ControlPlane, Refused
from harness.tally import wait_for

pytestmark = [pytest.mark.own_suite("it needs kube-apiserver"),
              pytest.mark.skipif(not control_plane.is_built(), reason="no kube-apiserver: tests/interop/build.sh kubernetes")]

MAPS = "/api/v1/namespaces/kube-system/configmaps"
EVENTS = "/api/v1/namespaces/kube-system/events"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"


@pytest.fixture
def main():
    return Cluster(1).start()


@pytest.fixture
def events():
    return Cluster(1).start()


@pytest.fixture
def leases():
    return Cluster(1).start()


@pytest.fixture
def plane(main, events, leases):
    return ControlPlane(main, overrides(events, leases)).start_server()


def overrides(events, leases):
    def urls(cluster):
        return ";".join(f"{cluster.scheme}://{member.endpoint}" for member in cluster.members)

    return f"--etcd-servers-overrides=/events#{urls(events)},coordination.k8s.io/leases#{urls(leases)}"


def named(name):
    """A ConfigMap, Event or Lease: the API server drops the fields that a kind does not have."""
    return {"metadata": {"name": f"test-{name}"}, "involvedObject": {"namespace": "kube-system"}}


def listed(plane, path):
    names = (item["metadata"]["name"] for item in plane.get(path)["items"])
    return [name.removeprefix("test-") for name in names if name.startswith("test-")]


def resources_in(cluster):
    keys = programs.said(cluster.members[-1], *cluster.identity, "get", "/registry/", "--prefix", "--keys-only")
    return {key.split("/")[2] for key in keys.split()}


def error_of(plane, method, path, body=None):
    try:
        plane.once(method, path, body, raw=True)
    except Refused as refused:
        return str(refused)
    return ""


def test_each_resource_goes_to_its_cluster_with_one_client_certificate(directory):
    main_ca, new_ca = (certificates.Authority(directory, name) for name in ("main-ca", "new-ca"))
    main_ca.sign("client")
    main_ca.sign("main")
    new_ca.sign("new")
    bundle = Path(directory, "bundle.crt")
    bundle.write_text(Path(main_ca.certificate).read_text() + Path(new_ca.certificate).read_text())
    tls = {"scheme": "https", "identity": [f"--cacert={bundle}", *certificates.client_flags(main_ca)[1:]]}
    main = Cluster(1, *certificates.server_flags(main_ca, "main"), **tls).start()
    flags = [*certificates.server_flags(new_ca, "new"), f"--trusted-ca-file={bundle}"]
    events, leases = Cluster(1, *flags, **tls).start(), Cluster(3, *flags, **tls).start()
    plane = ControlPlane(main, overrides(events, leases), "--etcd-compaction-interval=2s").start_server()

    leases.members[0].stop()
    for path in (MAPS, EVENTS, LEASES):
        plane.post(path, named("a"))
        assert listed(plane, path) == ["a"]
    assert listed(plane, "/apis/events.k8s.io/v1/events") == ["a"]
    assert resources_in(main) & {"configmaps", "events", "leases"} == {"configmaps"}
    assert resources_in(events) == {"events"}
    assert resources_in(leases) == {"leases"}
    for cluster in (main, events, leases):
        wait_for("a compaction", lambda c=cluster: "compacted" in programs.ctl(c.members[-1], *c.identity, "get", "a", "--rev=1").errors,
                 pause=0.5)


def test_a_rolling_split_gives_a_lease_two_holders(main, events, leases):
    old = ControlPlane(main).start_server()
    old.post(EVENTS, named("old"))
    version = old.post(LEASES, named("leader") | {"spec": {"holderIdentity": "a"}})["metadata"]["resourceVersion"]
    new = ControlPlane(main, overrides(events, leases)).start_server()
    assert listed(new, EVENTS) == listed(new, LEASES) == []
    new.post(LEASES, named("leader") | {"spec": {"holderIdentity": "b"}})
    assert [server.get(f"{LEASES}/test-leader")["spec"]["holderIdentity"] for server in (old, new)] == ["a", "b"]
    # The new cluster's revisions are lower, so a watch that resumes gets neither the change nor an error.
    assert new.once("GET", f"{LEASES}?watch=1&resourceVersion={version}&timeoutSeconds=5", raw=True) == b""


def wait_for_leaders(plane):
    """Returns the processes that hold a lease."""
    names = ("kube-controller-manager", "kube-scheduler")
    wait_for("the leaders", lambda: not any(error_of(plane, "GET", f"{LEASES}/{name}") for name in names), pause=0.5)
    return [plane.processes[name] for name in names]


def test_leaders_exit_during_a_split_and_while_the_leases_are_down(main, events, leases):
    plane = ControlPlane(main).start()
    plane.post(MAPS, named("kept"))
    leaders = wait_for_leaders(plane)
    plane.processes["kube-apiserver"].kill()
    assert [leader.wait(90) for leader in leaders] == [1, 1]

    plane.flags = [overrides(events, leases)]
    leaders = wait_for_leaders(plane.start())
    for prefix in ("/registry/events/", "/registry/leases/"):
        assert int(programs.said(main.members[0], "del", prefix, "--prefix")) > 0
    assert listed(plane, MAPS) == ["kept"]
    assert resources_in(leases) == {"leases"}

    leases.kill()
    assert [leader.wait(90) for leader in leaders] == [1, 1]
    assert "[-]etcd-override-1" in error_of(plane, "GET", "/livez")
    plane.once("POST", MAPS, named("later"))


def test_a_cluster_that_is_down_fails_the_probes_and_a_start(plane, events):
    events.kill()
    for probe in ("/livez", "/readyz"):
        wait_for(f"a failure of {probe}", lambda probe=probe: "[-]etcd-override-0" in error_of(plane, "GET", probe), pause=0.5)
    assert error_of(plane, "GET", "/livez?exclude=etcd") == ""
    assert error_of(plane, "GET", "/readyz?exclude=etcd-override-0&exclude=etcd-override-readiness-0") == ""
    assert error_of(plane, "POST", f"{EVENTS}?timeout=1s", named("down")).startswith("50")
    for path in (MAPS, LEASES):
        plane.once("POST", path, named("a"))

    events.start()
    plane.post(EVENTS, named("back"))
    wait_for("readiness", plane.ready, pause=0.5)

    plane.stop()
    events.kill()
    with pytest.raises(AssertionError, match="not ready"):
        plane.start_server()
    assert plane.processes["kube-apiserver"].wait(1) != 0


def test_an_empty_replacement_needs_a_restart_of_the_api_server(plane, events, leases):
    for path in (EVENTS, LEASES):
        plane.post(path, named("lost"))
    for seconds in range(1, 100):  # so that the new cluster does not reach the old revision during the test
        plane.patch(f"{LEASES}/test-lost", {"spec": {"leaseDurationSeconds": seconds}})
    assert listed(plane, LEASES) == ["lost"]
    for cluster in (events, leases):
        cluster.kill()
        shutil.rmtree(cluster.members[0].data)
        cluster.start()

    assert "lease not found" in error_of(plane, "POST", EVENTS, named("refused"))
    plane.post(LEASES, named("new"))
    assert listed(plane, LEASES) == ["lost"]
    wait_for("readiness", plane.ready, pause=0.5)

    plane.stop()
    plane.start_server()
    plane.post(EVENTS, named("new"))
    assert listed(plane, EVENTS) == listed(plane, LEASES) == ["new"]


def test_each_cluster_is_restored_alone_under_a_running_api_server(plane, main, events, leases):
    members = {MAPS: main.members[0], EVENTS: events.members[0], LEASES: leases.members[0]}
    for path, member in members.items():
        plane.post(path, named("before"))
        programs.said(member, "snapshot", "save", f"{member.data}.db")
        plane.post(path, named("later"))
    for path, member in members.items():
        assert listed(plane, path) == ["before", "later"]
        member.stop()
        result = programs.kedgeutl("restore", f"{member.data}.db", member.config_flag())
        assert result.status == 0, result
        member.start()
        plane.ask("POST", path, named("new"), wait=120)  # an event may need an etcd lease that the snapshot lacks
        for query in ("", "?resourceVersion=0"):
            wait_for(f"the restored {path}{query}", lambda url=path + query: listed(plane, url) == ["before", "new"], pause=0.5)
