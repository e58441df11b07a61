"""A kube-apiserver that keeps running serves the restored objects after `kedgeutl restore --require-majority`, also from its cache."""

import os

import pytest

from harness import control_plane, programs
from harness.clients import findings
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.own_suite("it needs kube-apiserver")

MAPS = "/api/v1/namespaces/default/configmaps"


def create(plane, name):
    """Returns the resource version."""
    return int(plane.post(MAPS, {"metadata": {"name": name}, "data": {"v": "original"}})["metadata"]["resourceVersion"])


def wait_for_objects(plane, wanted):
    def served(query):
        try:
            return {item["metadata"]["name"]: item["data"]["v"] for item in plane.once("GET", MAPS + query)["items"]}
        except (control_plane.Refused, OSError):  # it is still reconnecting
            return None

    wait_for(f"{wanted} in a consistent list", lambda: served("") == wanted, 180, pause=0.5)
    wait_for(f"{wanted} in the watch cache", lambda: served("?resourceVersion=0") == wanted, 180, pause=0.5)


def test_the_restored_objects_are_served(cluster):
    if not control_plane.is_built():
        pytest.skip("no kube-apiserver: tests/interop/build.sh kubernetes")
    plane = control_plane.ControlPlane(cluster)
    first, *others = cluster.members
    plane.start_server(300)
    wait_for("the namespace", lambda: "default" in [item["metadata"]["name"] for item in plane.get("/api/v1/namespaces")["items"]])
    create(plane, "deleted")
    create(plane, "changed")
    snapshot = os.path.join(first.folder, "snapshot.db")
    cluster.same_hash()
    programs.said(first, "snapshot", "save", snapshot)
    plane.once("DELETE", f"{MAPS}/deleted")
    plane.patch(f"{MAPS}/changed", {"data": {"v": "mistake"}})
    seen = create(plane, "later")
    wait_for_objects(plane, {"changed": "mistake", "later": "original"})

    for member in cluster.members:
        member.stop()
    result = programs.kedgeutl("restore", snapshot, "--require-majority", first.config_flag())
    check_equal(f"the restore: {result}", result.status, 0)
    first.begin()
    wait_for("the restored member", lambda: findings.overview(first), pause=0.1)
    for member in others:
        member.begin()

    wait_for_objects(plane, {"deleted": "original", "changed": "original"})
    version = create(plane, "new")
    check(version > seen, f"the resource version fell from {seen} to {version}")
