"""start from a warm page cache: after a clean stop, after a kill, and after one while a compaction deletes"""

import time

from lab import fail, fill, revision, start, start_warm
from harness.clients.metrics_page import metric

USUAL, UNIT, BAR_S = 500000, "keys", 5


def begin_compaction(server, size):
    """A quarter of the keys has a past; some of the deletes are stored when this returns."""
    fill(server, size // 4)
    server.post("/v3/kv/compaction", {"revision": str(revision(server))})
    most = 0
    for _ in range(6000):
        in_use = metric(server, "etcd_mvcc_db_total_size_in_use_in_bytes")
        most = max(most, in_use)
        if in_use < 0.98 * most:
            return
        time.sleep(0.05)
    fail("the compaction has deleted nothing in five minutes")


def measure(kind, folder, size):
    server = start(kind, folder)
    fill(server, size)
    server.stop()
    for name in ("stopped", "killed", "killed in a compaction"):
        server = start_warm(kind, folder)
        yield name, "s", server.start_s, BAR_S
        yield name + ", CPU", "s", server.cpu_seconds()
        if name == "killed":
            begin_compaction(server, size)
        server.kill()
