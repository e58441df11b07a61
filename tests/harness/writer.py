"""A client that writes in the background while a test injects faults."""

import threading

from harness.tally import check, wait_for


class Writer(threading.Thread):
    """Calls write(0), write(1) and so on, from its creation until stop() or the end of `with`.

    `acknowledged` has the result of each call by its number. `errors` has the exceptions of the types in `tolerate`, also by
    number. Any other exception stops the writer, and is raised in the test."""

    def __init__(self, write, pause=0.01, tolerate=()):
        super().__init__(daemon=True)
        self.write, self.pause, self.tolerate = write, pause, tolerate
        self.acknowledged, self.errors, self.failure, self.stopping = {}, {}, None, threading.Event()
        self.start()

    def run(self):
        while not self.failure and not self.stopping.is_set():
            number = len(self.acknowledged) + len(self.errors)
            try:
                self.acknowledged[number] = self.write(number)
            except self.tolerate as error:
                self.errors[number] = error
                self.stopping.wait(0.02)
            except Exception as error:  # noqa: BLE001
                self.failure = error
            self.stopping.wait(self.pause)

    def wait_for_more(self, count):
        goal = len(self.acknowledged) + count
        wait_for("acknowledged writes", lambda: len(self.acknowledged) >= goal or self.failure)
        if self.failure:
            raise self.failure

    def stop(self):
        self.stopping.set()
        self.join(120)
        check(not self.is_alive(), "a write hangs")
        if self.failure:
            raise self.failure

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()
