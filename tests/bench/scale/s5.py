"""everything read from a store whose pages are not in memory, values of 4 KB"""

import os

from lab import beside, cool, fill, load, start

USUAL, UNIT = 25000, "keys"


def measure(kind, folder, size):
    server = start(kind, folder)
    fill(server, size, 4096)
    file = os.path.join(folder, "store/member/snap/db")
    works = (("list", lambda: load(server, "list", connections=1, clients=1, total=1)),
             ("snapshot", lambda: load(server, "snapshot", total=1)),
             ("hashkv", lambda: server.post("/v3/maintenance/hash", {})))
    for name, work in works:
        cool(server, file)
        yield from beside(server, name, work)
    server.stop()
