"""Lists a member's entry points from the tables that it serves them from, and calls them over gRPC and HTTP."""

import base64
import collections
import contextlib
import glob
import http.client
import json
import os
import re
import ssl
import threading

import grpc

from harness import programs
from harness.clients.protobuf_wire import message

TIMEOUT = 60
Answer = collections.namedtuple("Answer", "error body")  # error: None if the call succeeded


def source(path):
    with open(os.path.join(programs.ROOT, path), encoding="utf-8") as file:
        return file.read()


def rows(path, table):
    """The rows of a C array, each as a list of its fields."""
    body = re.search(rf"\b{table}\[\] = \{{(.*?)\n\}};", source(path), re.DOTALL)[1]
    body = re.sub(r"/\*.*?\*/", "", body, flags=re.DOTALL)
    return [[field.strip().strip('"') for field in row.split(",")] for row in re.findall(r"\{(.*?)\}", body, re.DOTALL)]


def methods():
    """The gRPC methods that have a row in the access table."""
    return {row[0] for row in rows("grpc/service/access_table.c", "rules")}


def declared_methods():
    """The gRPC methods of the services that a member implements."""
    found = set()
    for path in ["kv/rpc.proto", *glob.glob("grpc/*.proto", root_dir=programs.ROOT)]:
        text = re.sub(r"//.*", "", source(path))
        package = re.search(r"package ([\w.]+);", text)[1]
        for service, body in re.findall(r"service (\w+) \{(.*?)\n\}", text, re.DOTALL):
            found |= {f"/{package}.{service}/{name}" for name in re.findall(r"rpc (\w+)", body)}
    return {method for method in found if not method.startswith("/opentelemetry.")}


def gateway_routes():
    """{path: method}"""
    return {row[0]: row[1] for row in rows("grpc/gateway/gateway_routes.c", "gateway_routes")}


def pages():
    """{(port, path)}"""
    return {(port.lower(), row[0]) for row in rows("grpc/service/access_table.c", "pages") for port in re.findall(r"PORT_(\w+)", row[1])}


# A request is a dict such as {"1 key": b"k"}. Each field has its number and its name, so that it has both encodings.

def protobuf(request):
    return message(*((int(field.split()[0]), protobuf(value) if isinstance(value, dict) else value)
                     for field, values in request.items() for value in (values if isinstance(values, list) else [values])))


def as_json(value):
    if isinstance(value, dict):
        return {field.split()[1]: as_json(inner) for field, inner in value.items()}
    if isinstance(value, list):
        return [as_json(inner) for inner in value]
    return base64.b64encode(value).decode() if isinstance(value, bytes) else value


def contains(body, text):
    """Whether the body has the text, as it is or anywhere inside a base64 string."""
    return text in body or any(base64.b64encode(text[skip:][:(len(text) - skip) // 3 * 3]) in body for skip in range(3))


class Caller:
    """A client with a token, a certificate, both or neither. certificate: (authority, name)."""

    def __init__(self, token=None, certificate=None, headers=None):
        self.token, self.certificate, self.headers = token, certificate, headers or {}
        self.channels, self.context = {}, None
        if certificate:
            authority, name = certificate
            self.context = ssl.create_default_context(cafile=authority.certificate)
            self.context.load_cert_chain(*authority.pair(name))

    def channel(self, address):
        if address not in self.channels:
            options = [("grpc.enable_http_proxy", 0)]
            if self.certificate:
                authority, name = self.certificate
                ca, cert, key = (source(path).encode() for path in (authority.certificate, *authority.pair(name)))
                self.channels[address] = grpc.secure_channel(address, grpc.ssl_channel_credentials(ca, key, cert), options)
            else:
                self.channels[address] = grpc.insecure_channel(address, options)
        return self.channels[address]

    def open(self, address, method, request):
        """On the wire, every kind of method is a stream in both directions."""
        ended = threading.Event()

        def requests():
            yield protobuf(request)
            if method.endswith(("Watch/Watch", "LeaseKeepAlive")):
                ended.wait()

        stream = self.channel(address).stream_stream(method)(requests(), metadata=[("token", self.token)] if self.token else [],
                                                             timeout=10 * TIMEOUT if method.endswith("Watch/Watch") else TIMEOUT)
        stream.add_done_callback(lambda _: ended.set())
        return stream

    def call(self, address, method, request):
        """The first response."""
        stream = self.open(address, method, request)
        try:
            return Answer(None, next(stream))
        except StopIteration:
            return Answer("the stream ended without a response", b"")
        except grpc.RpcError as error:
            return Answer(error.details(), error.details().encode())
        finally:
            stream.cancel()

    def http(self, address, method, path, body=None, headers=None, first_line=False):
        """(status, body)"""
        connection = (http.client.HTTPSConnection(address, timeout=TIMEOUT, context=self.context) if self.context
                      else http.client.HTTPConnection(address, timeout=TIMEOUT))
        try:
            connection.request(method, path, body, self.headers | ({"Authorization": self.token} if self.token else {}) | (headers or {}))
            response = connection.getresponse()
            return response.status, response.readline() if first_line else response.read()
        finally:
            connection.close()

    def is_readable_by(self, origin, address, method, path):
        """Whether a browser would give the response to a page from this origin."""
        with contextlib.closing(http.client.HTTPConnection(address, timeout=TIMEOUT)) as connection:
            connection.request(method, path, headers={"Origin": origin})
            return connection.getresponse().getheader("Access-Control-Allow-Origin") in ("*", origin)

    def post(self, address, path, request):
        """The first response of a gateway route."""
        status, body = self.http(address, "POST", path, json.dumps(as_json(request)), first_line=True)
        if not body:
            return Answer("the stream ended without a response", body)
        return Answer(body.decode() if status != 200 or body.startswith(b'{"error"') else None, body)

    def close(self):
        for channel in self.channels.values():
            channel.close()
