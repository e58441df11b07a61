"""A real kube-apiserver keeps working through a CA rotation, and the rotation waits until it has been restarted."""

import pytest

from harness import control_plane
from harness.subjects.rotation import Site
from harness.tally import check, check_equal, wait_for
from harness.writer import Writer

pytestmark = pytest.mark.own_suite("it needs kube-apiserver")

CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"


def start_creating(plane, prefix):
    """Creates objects through an API server, and never retries."""
    return Writer(lambda number: plane.once("POST", CONFIG_MAPS, {"metadata": {"name": f"{prefix}-{number}"}}), pause=0.05)


def finish(creator):
    creator.wait_for_more(20)
    creator.stop()
    return len(creator.acknowledged)


def test_kube_apiserver_works_through_a_rotation(stack):
    if not control_plane.is_built():
        pytest.skip("kube-apiserver is not built")
    site = Site().start()
    plane = control_plane.ControlPlane(site)
    plane.start_server(300)
    wait_for("the default namespace", lambda: "default" in [n["metadata"]["name"] for n in plane.get("/api/v1/namespaces")["items"]])
    creator = stack.enter_context(start_creating(plane, "before"))
    site.init("--rotate-ca=trust")
    site.copy_to_hosts()
    site.init("--rotate-ca=clients")
    site.copy_to_client()
    site.refused("members", "serves the client root on 127.0.0.1", "restart it")
    created = finish(creator)
    plane.stop()
    plane.start_server(300)

    creator = stack.enter_context(start_creating(plane, "after"))
    for stage in ("members", "drop"):
        site.init(f"--rotate-ca={stage}")
        site.copy_to_hosts()
    site.wait_until_dropped()
    created += finish(creator)

    # Only a new handshake shows that the API server accepts the new certificates.
    for member in site.members:
        member.stop()
        member.start()
        site.wait_until_ready()
    plane.post(CONFIG_MAPS, {"metadata": {"name": "last"}})
    names = [item["metadata"]["name"] for item in plane.get(CONFIG_MAPS)["items"]]
    check_equal("the objects", sum(name.startswith(("before-", "after-")) for name in names), created)
    check("clients-locked-out" not in site.findings(), site.findings())
