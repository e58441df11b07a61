"""start from a warm page cache: after a clean stop, after a kill, and after one while a compaction deletes"""

import time

from lab import cpu_s, fill, revision, start, start_warm

USUAL, UNIT, BAR_S = 500000, "keys", 5


def begin_compaction(server, size):
    """A quarter of the keys has a past; the deletes are on their way when this returns."""
    fill(server, size // 4)
    server.post("/v3/kv/compaction", {"revision": str(revision(server))})
    time.sleep(0.5 + size / 5e6)


def measure(kind, folder, size):
    server = start(kind, folder)
    fill(server, size)
    server.stop()
    for name in ("stopped", "killed", "killed in a compaction"):
        server = start_warm(kind, folder)
        yield name, "s", server.start_s, BAR_S
        yield name + ", CPU", "s", cpu_s(server)
        if name == "killed":
            begin_compaction(server, size)
        server.kill()
