"""Writes through a real kube-apiserver, without retries, to the cluster of the directory `prod`, until its input ends.

After each line of input it does what the operator is told: if the endpoints or the client's certificate have changed, it starts
another API server with the new ones, and moves the writes there. It then prints a line. A write that fails ends it.
"""

import re
import shutil
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path
from types import SimpleNamespace

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from harness.control_plane import ControlPlane
from harness.tally import check_equal, wait_for
from harness.writer import Writer

CLIENT = Path("prod/clients/kube-apiserver")
CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"


def start_server(stack, endpoints):
    files = shutil.copytree(CLIENT, tempfile.mkdtemp(dir="."), dirs_exist_ok=True)
    identity = [f"--cacert={files}/ca.crt", f"--cert={files}/client.crt", f"--key={files}/client.key"]
    store = SimpleNamespace(scheme="https", members=[SimpleNamespace(endpoint=each) for each in endpoints], identity=identity)
    plane = ControlPlane(store, "--advertise-address=10.0.0.254")
    stack.callback(plane.close)
    plane.start_server(300)
    wait_for("the default namespace", lambda: "default" in [n["metadata"]["name"] for n in plane.get("/api/v1/namespaces")["items"]])
    return plane


def main():
    planes, used, writer = [], None, None
    with ExitStack() as stack:
        for _ in sys.stdin:
            wanted = re.findall(r"https://([\d.:]+)", Path("prod/admin/env").read_text()), (CLIENT / "client.crt").read_text()
            if wanted != used:
                planes.append(start_server(stack, wanted[0]))
                used = wanted
            writer = writer or Writer(lambda n: planes[-1].once("POST", CONFIG_MAPS, {"metadata": {"name": f"write-{n}"}}), pause=0.02)
            writer.wait_for_more(10)
            for plane in planes[:-1]:
                plane.stop()
            print("writing", flush=True)
        writer.stop()
        stored = sum(item["metadata"]["name"].startswith("write-") for item in planes[-1].get(CONFIG_MAPS)["items"])
        check_equal("the stored objects", stored, len(writer.acknowledged))
        print(f"kube-apiserver: {stored} writes, and none failed", file=sys.stderr)


if __name__ == "__main__":
    main()
