"""The tests' store of objects (tests/harness/fakes/buckets.py) for one large upload, as much like another machine as one on loopback can be:
it has what time the others leave, writes to no disk, and neither takes memory nor frees any while it works. A virtual machine that
shares memory with its host stalls for both.

Every few seconds it keeps an answer back, and the backup stands still for as long: so the machine is seen with it and without it in
turns, whatever else happens to it."""

import mmap
import os
import time

from harness.fakes import buckets

PIECE = 64 << 10  # a kernel may let nobody in between while it copies one
WORK_S, PAUSE_S = 4, 1.5


class Handler(buckets.Handler):
    def setup(self):
        os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))  # of this thread
        super().setup()

    def read_body(self):
        if "partNumber=" not in self.path:
            return super().read_body()
        store, size = self.store, int(self.headers["Content-Length"])
        part = store.room[store.used:store.used + size]
        for at in range(0, size, PIECE):
            store.used += self.rfile.readinto(part[at:at + PIECE])
        return part

    def answer(self, status, body=b"", headers=(), length=None):
        store = self.store
        if time.monotonic() > store.next_pause:
            begun = time.monotonic()
            time.sleep(PAUSE_S)
            store.pauses.append((begun, time.monotonic()))
            store.next_pause = time.monotonic() + WORK_S
        super().answer(status, b"", headers, len(body) if length is None else length)
        for at in range(0, len(body), PIECE):
            self.wfile.write(body[at:at + PIECE])

    def join(self, parts):
        """They came once each and in their order, or the member finds its backup damaged."""
        return self.store.room[:self.store.used]


class Bucket(buckets.Store):
    def __init__(self, size):
        room = mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE | mmap.MAP_POPULATE)
        room.madvise(mmap.MADV_DONTFORK)
        self.room, self.used = memoryview(room), 0
        self.pauses, self.next_pause = [], 0  # each from when until when
        super().__init__(handler=Handler)
