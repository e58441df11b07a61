"""What the rows share: a filled server, others who put meanwhile, the wait until a server rests."""

import base64
import glob
import os
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "../.."), os.path.dirname(HERE)]
from server import LOAD, ROOT, Server, fail, json, load

UNLIMITED = "--quota-backend-bytes=%d" % (64 << 30)
OTHERS = 10 ** 12  # the first key of those who put beside what is measured


def start(kind, folder, *flags, name="store"):
    """A member on a store of this name in the folder: a new one, or what was left there."""
    return Server(kind, os.path.join(folder, name), flags=(UNLIMITED, *flags))


def start_warm(kind, folder, *flags):
    """Some machines take pages out of their cache that nobody has used for some seconds."""
    subprocess.run(["cat", *glob.glob(folder + "/store/member/snap/db*")], stdout=subprocess.DEVNULL, check=True)
    return start(kind, folder, *flags)


def fill(server, keys, size=32, key_from=0):
    """Many keys a txn: the quickest way to a store of so many. Long values go in smaller ones, or calls time out."""
    batch = 100 if size < 1000 else 10
    load(server, "fill", keys=keys, total=max(keys // batch, 1), batch=batch, size=size, key_from=key_from,
         connections=10, clients=100)


def key(number):
    """As the load program writes it, for the JSON gateway."""
    return base64.b64encode(b"/registry/bench/%016d" % number).decode()


def revision(server):
    return int(server.post("/v3/kv/range", {"key": key(0), "count_only": True})["header"]["revision"])


def compact(server):
    """All history up to now, and what follows from it."""
    answer = server.post("/v3/kv/compaction", {"revision": str(revision(server)), "physical": True})
    if "header" not in answer:
        fail("compaction: %s" % answer)
    rest(server)


def delete(server, first, end):
    answer = server.post("/v3/kv/deleterange", {"key": key(first), "range_end": key(end)})
    if int(answer.get("deleted", 0)) != end - first:
        fail("deletion of %d keys: %s" % (end - first, answer))


def rest(server, pause=0.5, busy=0.05):
    """Until the server has used less than this part of a core for a while."""
    used = server.cpu_s()
    while True:
        time.sleep(pause)
        before, used = used, server.cpu_s()
        if used - before < busy * pause:
            return


class Others:
    """Others, used as a context: 1,000 small puts a second, each counted from when it was due. Afterwards p99_ms and
    longest_ms have what they waited."""

    def __init__(self, server):
        self.endpoint = server.endpoint

    def __enter__(self):
        self.process = subprocess.Popen(
            [LOAD, "put", "--endpoint=" + self.endpoint, "--rate=1000", "--connections=10", "--clients=2000", "--size=32",
             "--keys=1000", "--key-from=%d" % OTHERS, "--seconds=3600"], stdout=subprocess.PIPE)
        time.sleep(0.3)
        return self

    def __exit__(self, *unused):
        self.process.terminate()
        result = json.loads(self.process.communicate()[0])
        if result["errors"] > 0:
            fail("a put beside it: %s" % result["error"])
        self.p99_ms, self.longest_ms = result["p99_us"] / 1000, result["max_us"] / 1000


def turns(server, name=""):
    figures = server.turns()
    yield name + "longest turn, CPU", "ms", figures["longest-us"] / 1000, 2
    yield name + "turns above 2 ms", "of 1,000", figures["above-2ms"] * 1000 / figures["turns"]
