"""The requests that cost a member's parsers the most, and a cheap way to send many of them at once to a loopback port.

In tests/, `python3 -m harness.clients.costly_requests PORT COUNT SECONDS SHAPE` prints the count of each outcome, as JSON."""

import collections
import gzip
import json
import socket
import struct
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from harness.clients.protobuf_wire import field

MESSAGE_BYTES = 2_000_000  # just below the default limits
BODY_BYTES = 3_700_000
SOCKET_BYTES = 2_600_000
FRAME_BYTES = 16_000
DATA, HEADERS, RST_STREAM, SETTINGS, WINDOW_UPDATE = 0, 1, 3, 4, 8
GRPC_STATUS = bytes.fromhex("9acac8b21234da8f")  # "grpc-status" in HPACK's Huffman code
TXN, PUT, WATCH = "/etcdserverpb.KV/Txn", "/etcdserverpb.KV/Put", "/etcdserverpb.Watch/Watch"

# Sends one request over a connected socket, and returns the outcome.
Sender = Callable[[socket.socket], str]


def nested_txn(depth: int) -> bytes:
    txn = b""
    for _ in range(depth):
        txn = field(2, field(4, txn))
    return txn


def widest_txn(widths: tuple[int, ...] = (48, 40, 22)) -> bytes:
    """By default, about the most fields that --max-txn-ops and --max-request-bytes allow together."""
    txn = b""
    for width in widths:
        txn = (field(2, field(4, txn)) + field(3, field(4, txn))) * width
    return txn


def frame(kind: int, flags: int, stream: int, content: bytes) -> bytes:
    return struct.pack("!I", len(content))[1:] + struct.pack("!BBI", kind, flags, stream) + content


def receive(link: socket.socket, size: int) -> bytes:
    data = b""
    while len(data) < size:
        if not (more := link.recv(size - len(data))):
            raise ConnectionError
        data += more
    return data


def by_grpc(path: str, message: bytes, compress: bool = False, missing: int = 0) -> Sender:
    """missing: this many bytes of the message are never sent."""
    message = gzip.compress(message) if compress else message
    body = struct.pack("!BI", compress, len(message)) + message[:len(message) - missing]
    pieces = [body[at:at + FRAME_BYTES] for at in range(0, len(body), FRAME_BYTES)]
    frames = [frame(DATA, i == len(pieces) - 1 and not missing, 1, piece) for i, piece in enumerate(pieces)]
    headers = [(":method", "POST"), (":scheme", "http"), (":path", path), ("content-type", "application/grpc")]
    headers += [("grpc-encoding", "gzip")] if compress else []
    block = b"".join(bytes([0, len(name)]) + name.encode() + bytes([len(value)]) + value.encode() for name, value in headers)
    opening = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0, b"") + frame(HEADERS, 4, 1, block)

    def send(link: socket.socket) -> str:
        link.sendall(opening)
        windows, sent = [65535, 65535], 0  # of the connection and of the stream
        while True:
            while sent < len(frames) and min(windows) >= len(pieces[sent]):
                link.sendall(frames[sent])
                windows = [window - len(pieces[sent]) for window in windows]
                sent += 1
            head = receive(link, 9)
            kind, content = head[3], receive(link, int.from_bytes(head[:3], "big"))
            if kind == WINDOW_UPDATE:
                windows[head[8]] += int.from_bytes(content, "big")
            elif kind == HEADERS and GRPC_STATUS in content:
                status = content.partition(GRPC_STATUS)[2]
                return f"grpc {status[1:1 + status[0]].decode()}"
            elif kind in (DATA, RST_STREAM):
                return "message" if kind == DATA else "reset"

    return send


def by_post(path: str, body: bytes, missing: int = 0, chunked: bool = False) -> Sender:
    length = f"Transfer-Encoding: chunked\r\n\r\n{len(body):x}" if chunked else f"Content-Length: {len(body)}\r\n"
    request = f"POST /v3/{path} HTTP/1.1\r\nHost: localhost\r\n{length}\r\n".encode() + body + b"\r\n0\r\n\r\n" * chunked
    request = request[:len(request) - missing]

    def send(link: socket.socket) -> str:
        link.sendall(request)
        return f"http {receive(link, 12)[9:].decode()}"

    return send


def by_websocket(message: bytes, missing: int = 0) -> Sender:
    opening = (b"GET /v3/watch HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
               b"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n")
    framed = struct.pack("!BBQI", 0x81, 0xFF, len(message), 0) + message[:len(message) - missing]

    def send(link: socket.socket) -> str:
        link.sendall(opening)
        head = b""
        while not head.endswith(b"\r\n\r\n"):
            head += receive(link, 1)
        link.sendall(framed)
        return "error" if b'{"error"' in receive(link, 16) else "message"

    return send


def json_list(before: bytes, item: bytes, after: bytes, size: int) -> bytes:
    return before + (item + b",") * (size // (len(item) + 1)) + item + after


def json_compares(size: int) -> bytes:
    return json_list(b'{"compare":[', b"{}", b"]}", size)


def json_filters(size: int) -> bytes:
    return json_list(b'{"create_request":{"key":"YQ==","filters":[', b"0", b"]}}", size)


def json_watch_key(size: int) -> bytes:
    return b'{"create_request":{"key":"' + b"A" * size + b'"}}'


def json_towers(size: int) -> bytes:
    """Nested as deeply as JSON may be, in a field that nobody asked for."""
    return json_list(b'{"create_request":{"key":"YQ=="},"x":[', b"[" * 9990 + b"]" * 9990, b"]}", size - 20000)


def json_nested_txn(depth: int, size: int) -> bytes:
    put = b'{"success":[{"request_put":{"key":"YQ==","value":"' + b"A" * size + b'"}}]}'
    return b'{"success":[{"request_txn":' * depth + put + b"}]}" * depth


def grpc_filters() -> bytes:
    return field(1, field(1, b"a") + field(5, bytes(MESSAGE_BYTES)))


def grpc_put() -> bytes:
    return field(1, b"a") + field(2, bytes(1_500_000))


SHAPES: dict[str, Callable[[], Sender]] = {
    "grpc-many-fields": lambda: by_grpc(TXN, field(1, b"") * (MESSAGE_BYTES // 2)),
    "grpc-widest-txn": lambda: by_grpc(TXN, widest_txn()),
    "grpc-small-many-fields": lambda: by_grpc(TXN, field(1, b"") * 8000),
    "grpc-small-widest-txn": lambda: by_grpc(TXN, widest_txn((32, 30))),
    "grpc-deep": lambda: by_grpc(TXN, nested_txn(4900) * 50),
    "grpc-large-value": lambda: by_grpc(PUT, grpc_put()),
    "grpc-stream-many-fields": lambda: by_grpc(WATCH, grpc_filters()),
    "grpc-unfinished": lambda: by_grpc(PUT, grpc_put(), missing=1),
    "gzip-bomb": lambda: by_grpc(PUT, bytes(15_000_000), compress=True),
    "gzip-widest-txn": lambda: by_grpc(TXN, widest_txn(), compress=True),
    "gzip-stream-many-fields": lambda: by_grpc(WATCH, grpc_filters(), compress=True),
    "json-many-fields": lambda: by_post("kv/txn", json_compares(3_000_000)),
    "json-small-many-fields": lambda: by_post("kv/txn", json_compares(16000)),
    "json-deep": lambda: by_post("kv/txn", json_nested_txn(140, MESSAGE_BYTES)),
    "json-large-value": lambda: by_post("kv/put", b'{"key":"YQ==","value":"' + b"A" * MESSAGE_BYTES + b'"}'),
    "json-chunked": lambda: by_post("kv/txn", json_compares(3_000_000), chunked=True),
    "json-unfinished": lambda: by_post("kv/txn", json_compares(BODY_BYTES), missing=1),
    "json-stream-many-fields": lambda: by_post("watch", json_filters(MESSAGE_BYTES - 100)),
    "json-stream-deep": lambda: by_post("watch", json_towers(BODY_BYTES)),
    "json-stream-large-value": lambda: by_post("watch", json_watch_key(SOCKET_BYTES)),
    "json-stream-many-requests": lambda: by_post("watch", b"{}" * 50_000 + json_watch_key(4)),
    "websocket-many-fields": lambda: by_websocket(json_filters(MESSAGE_BYTES - 100)),
    "websocket-deep": lambda: by_websocket(json_towers(SOCKET_BYTES)),
    "websocket-large-value": lambda: by_websocket(json_watch_key(SOCKET_BYTES)),
    "websocket-unfinished": lambda: by_websocket(json_watch_key(SOCKET_BYTES), missing=1),
}


def send_all(port: int, sender: Sender, count: int, seconds: float) -> dict[str, int]:
    """Each request has its own connection, which stays open until all have an outcome or the time is over."""
    end = time.monotonic() + seconds

    def outcome(link: socket.socket) -> str:
        try:
            link.settimeout(max(end - time.monotonic(), 0.01))
            return sender(link)
        except TimeoutError:
            return "no response"
        except ConnectionError:
            return "closed"

    links = [socket.create_connection(("127.0.0.1", port), timeout=60) for _ in range(count)]
    try:
        with ThreadPoolExecutor(count) as pool:
            return dict(collections.Counter(pool.map(outcome, links)))
    finally:
        for link in links:
            link.close()


def peak_mib(pid: int) -> int:
    """The largest resident size of a process since the last call."""
    with open(f"/proc/{pid}/status") as status:
        peak = next(int(line.split()[1]) for line in status if line.startswith("VmHWM:"))
    with open(f"/proc/{pid}/clear_refs", "w") as references:
        references.write("5")
    return peak >> 10


if __name__ == "__main__":
    print(json.dumps(send_all(int(sys.argv[1]), SHAPES[sys.argv[4]](), int(sys.argv[2]), float(sys.argv[3]))))
