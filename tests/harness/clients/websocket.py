"""A websocket to the JSON gateway, as a browser opens one."""

import base64
import json
import os
import socket
import struct


class Websocket:
    def __init__(self, member, path, *protocols, origin=None, cookie=None):
        self.link = socket.create_connection(("127.0.0.1", member.port), timeout=20)
        lines = [f"GET /v3/{path} HTTP/1.1", f"Host: {member.endpoint}", "Connection: keep-alive, Upgrade", "Upgrade: websocket",
                 "Sec-WebSocket-Version: 13", f"Sec-WebSocket-Key: {base64.b64encode(bytes(range(16))).decode()}"]  # fmt: skip
        lines += [f"Sec-WebSocket-Protocol: {', '.join(protocols)}"] if protocols else []
        lines += [f"Origin: {origin}"] if origin else []
        lines += [f"Cookie: {cookie}"] if cookie else []
        self.link.sendall("\r\n".join([*lines, "", ""]).encode())
        self.input = self.link.makefile("rb")
        self.status = int(self.input.readline().split()[1])
        self.headers = {}
        while line := self.input.readline().strip().decode():
            name, value = line.split(": ", 1)
            self.headers[name.lower()] = value

    def send(self, message, kind=1, last=True):
        """message: JSON, or bytes as they are."""
        data = message if isinstance(message, bytes) else json.dumps(message).encode()
        mask = os.urandom(4)
        size = struct.pack("!B", 128 | len(data)) if len(data) < 126 else struct.pack("!BH", 254, len(data))
        self.link.sendall(bytes([kind | 128 * last]) + size + mask + bytes(b ^ mask[i % 4] for i, b in enumerate(data)))

    def frame(self):
        """Kind and content, with its continuation frames; None: the connection has ended."""
        head = self.input.read(2)
        if len(head) < 2:
            return None
        size = head[1]
        if size > 125:
            size = int.from_bytes(self.input.read(2 if size == 126 else 8), "big")
        content = self.input.read(size)
        return head[0] & 15, content if head[0] & 128 else content + self.frame()[1]

    def receive(self):
        frame = self.frame()
        return json.loads(frame[1]) if frame and frame[0] == 1 else frame

    def close(self):
        self.input.close()
        self.link.close()
