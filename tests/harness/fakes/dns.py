"""A name server for tests, in a network of their own: port 53 of loopback is nobody else's there, and /etc/resolv.conf leads to it."""

import os
import socket
import struct
import subprocess
import tempfile
import threading

from harness import tally

A, SRV = 1, 33


def alone():
    """Directs lookups to loopback. The test must have the marker `isolated`, or this would change the machine's resolver."""
    tally.check(os.environ.get("KEDGE_TEST_ISOLATED"), "the test lacks the marker isolated")
    with tempfile.NamedTemporaryFile("w", prefix="kedge-e2e.") as file:
        file.write("nameserver 127.0.0.1\noptions timeout:1 attempts:1\n")
        file.flush()
        subprocess.run(["mount", "--bind", file.name, "/etc/resolv.conf"], check=True)


def encoded(name):
    return b"".join(bytes([len(part)]) + part.encode() for part in name.rstrip(".").split(".")) + b"\0"


class NameServer(threading.Thread):
    """records: {(name, type): [data]}, an address for A, (priority, weight, port, host) for SRV."""

    def __init__(self):
        super().__init__(daemon=True)
        self.records = {}
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.1", 53))
        self.start()

    def service(self, name, *hosts):
        """hosts: (host, port), each of loopback."""
        self.records[f"_{name}._tcp.example.test", SRV] = [(0, 0, port, host) for host, port in hosts]
        for host, _ in hosts:
            self.records[host, A] = ["127.0.0.1"]

    def answer(self, question):
        at, parts = 12, []
        while question[at]:
            parts.append(question[at + 1:at + 1 + question[at]].decode())
            at += 1 + question[at]
        kind = struct.unpack(">H", question[at + 1:at + 3])[0]
        name = ".".join(parts).lower()
        found = self.records.get((name, kind), [])
        exists = any(known == name for known, _ in self.records)
        out = question[:2] + struct.pack(">HHHHH", 0x8580 | (0 if exists else 3), 1, len(found), 0, 0) + question[12:at + 5]
        for one in found:
            data = socket.inet_aton(one) if kind == A else struct.pack(">HHH", *one[:3]) + encoded(one[3])
            out += b"\xc0\x0c" + struct.pack(">HHIH", kind, 1, 60, len(data)) + data
        return out

    def run(self):
        while True:
            question, peer = self.socket.recvfrom(4096)
            self.socket.sendto(self.answer(question), peer)
