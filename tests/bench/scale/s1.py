"""second compaction of a store of many small keys, of which few have changed"""

from lab import compact, fill, start, turns

USUAL, UNIT = 200000, "keys"


def measure(kind, folder, size):
    server = start(kind, folder)
    fill(server, size)
    compact(server)
    fill(server, size // 100)
    if kind == "kedge":
        server.turns()
    before = server.cpu_s()
    compact(server)
    yield "CPU", "s", server.cpu_s() - before
    if kind == "kedge":
        yield from turns(server)
    server.stop()
