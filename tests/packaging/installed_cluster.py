"""What an installation of kedge must do, for tests/packaging/package and tests/packaging/dist."""

import contextlib

from debian_root import run

from harness import control_plane, programs
from harness.cluster import Cluster
from harness.tally import check, check_equal, wait_for

CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"


def check_cluster(wrapper, directory, *, apiserver=True):
    """Runs the programs in directory through the command wrapper, such as chroot. Three members form a cluster, and serve a
    kube-apiserver that runs on the host. Their data must survive the loss of a member."""
    def ctl(member, *words):
        return run([*wrapper, f"{directory}/kedgectl", f"--endpoints={member.endpoint}", "--command-timeout=60s", *words])

    def read(member, key):
        try:
            return ctl(member, "get", key, "--print-value-only", "--hex")
        except RuntimeError:  # an election is in progress
            return ""

    with Cluster(3, program=f"{directory}/kedge") as cluster, contextlib.ExitStack() as stack:
        for member in cluster.members:
            member.under = wrapper
        first, *others = cluster.start(wait=120).members
        check_equal("members", ctl(first, "member", "list").count(", started, "), 3)
        check_equal("put", ctl(first, "put", "a", "installed"), "OK\n")
        keys, plane = ["a"], None
        if apiserver and programs.is_there(control_plane.APISERVER):
            plane = stack.enter_context(contextlib.closing(control_plane.ControlPlane(cluster))).start_server(300)
            create_and_read(plane, "before")
            keys.append("/registry/configmaps/default/before")

        first.kill()
        if plane:
            create_and_read(plane, "after")
            keys.append("/registry/configmaps/default/after")
        for member in others:
            for key in keys:
                value = wait_for(f"{key} on {member.name}", lambda member=member, key=key: read(member, key), pause=0.2)
                check(b"installed" in bytes.fromhex(value.replace("\\x", "")), f"{key} on {member.name} is {value}")


def create_and_read(plane, name):
    wait_for("the namespace", lambda: "default" in [item["metadata"]["name"] for item in plane.get("/api/v1/namespaces")["items"]])
    plane.post(CONFIG_MAPS, {"metadata": {"name": name}, "data": {"kedge": "installed"}})
    check_equal(f"the ConfigMap {name}", plane.get(f"{CONFIG_MAPS}/{name}")["data"], {"kedge": "installed"})
