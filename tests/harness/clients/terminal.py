"""Runs a program on a pseudo-terminal."""

import contextlib
import fcntl
import os
import signal
import struct
import termios

from harness import programs, scope
from harness.tally import check, until


class Terminal:
    """A window of 80x24. It is closed, and `process` is killed, when the test ends."""

    def __init__(self, *command, **how):
        """how: as Popen's. The standard streams that it does not name go to the terminal."""
        self.fd, device = os.openpty()
        os.set_blocking(self.fd, False)
        self.process = None
        self.resize(80, 24)
        self.process = programs.begin(*command, **{"stdin": device, "stdout": device, "stderr": device} | how)
        os.close(device)
        scope.active[-1].callback(os.close, self.fd)

    def resize(self, columns, lines):
        """Also forgets what has been read."""
        self.columns, self.lines, self.output, self.matched = columns, lines, b"", 0
        fcntl.ioctl(self.fd, termios.TIOCSWINSZ, struct.pack("HHHH", lines, columns, 0, 0))
        if self.process is not None:
            self.process.send_signal(signal.SIGWINCH)  # the kernel sends it only for a controlling terminal

    def type(self, text):
        os.write(self.fd, text.encode())

    def read(self):
        """Everything that the terminal has shown so far, including the echo of what was typed. Does not block."""
        with contextlib.suppress(OSError):  # nothing more for now, or the program has exited
            while data := os.read(self.fd, 65536):
                self.output += data
        return self.output.decode(errors="replace")

    def expect(self, text, seconds=60):
        """Waits for the text to appear after the previous match."""
        check(until(lambda: text in self.read()[self.matched:], seconds), f"expected {text!r}, got {self.read()[-3000:]!r}")
        self.matched = self.read().index(text, self.matched) + len(text)

    def echoes(self):
        """False while the program reads a password."""
        return bool(termios.tcgetattr(self.fd)[3] & termios.ECHO)

    def wait(self, seconds=60):
        """Returns the exit status. It keeps reading, because a full terminal blocks the program."""
        def exited():
            self.read()
            return self.process.poll() is not None

        check(until(exited, seconds), f"the program still runs: {self.read()[-3000:]!r}")
        return self.process.returncode
