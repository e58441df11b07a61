"""A real kube-apiserver keeps working through a CA rotation, and the rotation waits until it has been restarted."""
# Only in make prove: it needs kube-apiserver

import os
import tempfile
import threading
import types

from harness import control_plane, programs, tally
from harness.subjects.rotation import Site
from harness.tally import check, check_equal, wait_for

CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"


class Creator(threading.Thread):
    """Creates objects through an API server, and never retries."""

    def __init__(self, plane, prefix):
        super().__init__(daemon=True)
        self.plane, self.prefix, self.created, self.error, self.over = plane, prefix, 0, None, threading.Event()
        self.start()

    def run(self):
        try:
            while not self.over.wait(0.05):
                self.plane.once("POST", CONFIG_MAPS, {"metadata": {"name": f"{self.prefix}-{self.created}"}})
                self.created += 1
        except (OSError, control_plane.Refused) as error:
            self.error = error

    def stop(self):
        goal = self.created + 20
        wait_for("more objects", lambda: self.created >= goal or self.error)
        self.over.set()
        self.join()
        check_equal("the error of a request", self.error, None)
        return self.created


def test_kube_apiserver_works_through_a_rotation(site, plane):
    plane.start_server(300)
    wait_for("the default namespace", lambda: "default" in [n["metadata"]["name"] for n in plane.get("/api/v1/namespaces")["items"]])
    creator = Creator(plane, "before")
    site.init("--rotate-ca=trust")
    site.copy_to_hosts()
    site.init("--rotate-ca=clients")
    site.copy_to_client()
    site.refused("members", "serves the client root on 127.0.0.1", "restart it")
    created = creator.stop()
    plane.stop()
    plane.start_server(300)

    creator = Creator(plane, "after")
    for stage in ("members", "drop"):
        site.init(f"--rotate-ca={stage}")
        site.copy_to_hosts()
    site.wait_until_dropped()
    created += creator.stop()

    # Only a new handshake shows that the API server accepts the new certificates.
    for name in list(site.ports):
        site.stop(name)
        site.start(name)
        site.wait_until_ready()
    plane.post(CONFIG_MAPS, {"metadata": {"name": "last"}})
    names = [item["metadata"]["name"] for item in plane.get(CONFIG_MAPS)["items"]]
    check_equal("the objects", sum(name.startswith(("before-", "after-")) for name in names), created)
    check("clients-locked-out" not in site.findings(), site.findings())


if not programs.is_there(control_plane.APISERVER):
    tally.skip_all("kube-apiserver is not built")
with tempfile.TemporaryDirectory(prefix="kedge-e2e.") as top:
    os.chdir(top)
    with Site() as the_site:
        store = types.SimpleNamespace(scheme="https", members=[types.SimpleNamespace(endpoint=f"127.0.0.1:{p}") for p in the_site.ports.values()],
                                      identity=[f"file={top}/client/{file}" for file in ("ca.crt", "client.crt", "client.key")])
        the_plane = control_plane.ControlPlane(store)
        try:
            tally.scenario(test_kube_apiserver_works_through_a_rotation, the_site, the_plane, state=the_plane.last_words)
        finally:
            the_plane.close()
    os.chdir("/")
tally.end()
