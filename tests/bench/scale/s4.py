"""others' puts while a great range is deleted, and until the store has that"""

from lab import beside, delete, fill, rest, start

USUAL, UNIT = 100000, "keys"


def measure(kind, folder, size):
    server = start(kind, folder)
    fill(server, size)
    rest(server)
    yield from beside(server, "deletion", lambda: delete(server, 0, size))
    server.stop()
