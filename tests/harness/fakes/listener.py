"""TCP servers that last as long as the test."""

import contextlib
import socket
import threading

from harness import scope


class Listener:
    def __init__(self, handle):
        """Calls handle(connection) for one connection after another, and leaves them open."""
        self.sockets, self.handle = [socket.create_server(("127.0.0.1", 0))], handle
        self.endpoint = f"127.0.0.1:{self.sockets[0].getsockname()[1]}"
        threading.Thread(target=self.serve, daemon=True).start()
        scope.active[-1].callback(self.close)

    def serve(self):
        with contextlib.suppress(OSError):
            while True:
                self.sockets.append(self.sockets[0].accept()[0])
                self.handle(self.sockets[-1])

    def close(self):
        for each in self.sockets:
            with each, contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)  # close() alone does not wake a thread


def slow_link(member, delay, response_delay=lambda _: 0):
    """Returns an endpoint that forwards to the member, but delays requests by delay(data) seconds, and responses likewise."""
    def forward(source, target, delay):
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while (data := source.recv(16384)) and not over.wait(delay(data)):
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)

    def connect(client):
        listener.sockets.append(server := socket.create_connection(("127.0.0.1", member.port)))
        for direction in ((client, server, delay), (server, client, response_delay)):
            threading.Thread(target=forward, args=direction, daemon=True).start()

    listener, over = Listener(connect), threading.Event()
    scope.active[-1].callback(over.set)
    return listener.endpoint
