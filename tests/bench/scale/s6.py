"""others' puts while a snapshot is saved, the server takes a verified backup, and defragments; values of 4 KB"""

import os

from lab import beside, compact, delete, fill, rest, run, start, start_warm

USUAL, UNIT = 25000, "keys"


def measure(kind, folder, size):
    target = os.path.join(folder, "backups")
    os.mkdir(target)
    flags = ["--backup-dir=" + target] if kind == "kedge" else []
    server = start(kind, folder, *flags)
    fill(server, size, 4096)
    server.kill()
    server = start_warm(kind, folder, *flags)
    yield "start after a kill", "s", server.start_s, 5
    rest(server, 3)
    yield from beside(server, "snapshot save", lambda: run(kind, "ctl", server, "snapshot", "save", os.path.join(folder, "saved")))
    if kind == "kedge":
        yield from beside(server, "backup", lambda: run(kind, "ctl", server, "backup", "now"))
    delete(server, 0, size // 2)
    fill(server, 100, key_from=size)  # a compaction keeps the tombstones of its own revision
    compact(server)
    yield from beside(server, "defragment", lambda: server.post("/v3/maintenance/defragment", {}))
    server.stop()
