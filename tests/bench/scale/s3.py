"""memory after 80 % of the keys were deleted and compacted, beside what a restart needs"""

import time

from lab import compact, delete, fill, start

# A member that has served requests holds about 5 MB more than a restarted one, which would decide the ratio at a smaller size.
USUAL, UNIT = 400000, "keys"


def measure(kind, folder, size):
    server = start(kind, folder)
    fill(server, size)
    yield "full", "MB", server.memory_mb()[1]
    delete(server, 0, size * 8 // 10)
    fill(server, 100, key_from=size)  # a compaction keeps the tombstones of its own revision
    compact(server)
    time.sleep(45)  # "a minute after it"
    after = server.memory_mb()[1]
    yield "after it", "MB", after
    server.stop()
    server = start(kind, folder)
    restarted = server.memory_mb()[1]
    yield "restarted", "MB", restarted
    yield "after it / restarted", "", after / restarted, 1.2
    server.stop()
