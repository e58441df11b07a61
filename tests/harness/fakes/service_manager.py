"""The socket on which systemd receives the notifications of a unit with Type=notify."""

import socket

from harness import scope


class Manager:
    def __init__(self, member, name=None):
        """A name that starts with @ is an abstract socket."""
        name = member.environment["NOTIFY_SOCKET"] = name or f"{member.folder}/notify"
        self.socket = scope.active[-1].enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        self.socket.bind(name.replace("@", "\0"))

    def told(self, seconds=20):
        """Returns the next notification, or None."""
        self.socket.settimeout(seconds)
        try:
            return self.socket.recv(4096).decode()
        except TimeoutError:
            return None
