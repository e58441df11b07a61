"""A collector of OpenTelemetry for the tests: takes spans by OTLP over gRPC on a free loopback port and keeps them."""

import threading
from concurrent import futures
from dataclasses import dataclass, field

import grpc

from harness import scope
from harness.clients.protobuf_wire import decode
from harness.ports import free_port

EXPORT = "/opentelemetry.proto.collector.trace.v1.TraceService/Export"
KINDS = {1: "internal", 2: "server"}


def all_of(data, number):
    return decode(data)[number]


def one_of(data, number, default=b""):
    return next(iter(all_of(data, number)), default)


def attributes(data, number):
    """Texts, bools and numbers by their keys."""
    found = {}
    for attribute in all_of(data, number):
        kind, [value] = next(iter(decode(one_of(attribute, 2)).items()), (1, [b""]))
        if kind == 3 and value >> 63:
            value -= 1 << 64
        found[one_of(attribute, 1).decode()] = value.decode() if kind == 1 else bool(value) if kind == 2 else value
    return found


@dataclass
class Span:
    scope: str
    name: str
    kind: str
    trace: str
    id: str
    parent: str
    begins: int
    ends: int
    attributes: dict
    events: list
    failure: str  # the text of a status that is an error
    resource: dict = field(repr=False)


def spans_of(request):
    for resource_spans in all_of(request, 1):
        resource = attributes(one_of(resource_spans, 1), 1)
        for scope_spans in all_of(resource_spans, 2):
            scope = one_of(one_of(scope_spans, 1), 1).decode()
            for span in all_of(scope_spans, 2):
                status = one_of(span, 15)
                yield Span(scope, one_of(span, 5).decode(), KINDS[one_of(span, 6, 0)], one_of(span, 1).hex(), one_of(span, 2).hex(),
                           one_of(span, 4).hex(), one_of(span, 7, 0), one_of(span, 8, 0), attributes(span, 9),
                           [one_of(event, 2).decode() for event in all_of(span, 11)],
                           one_of(status, 2).decode() if one_of(status, 3, 0) == 2 else "", resource)


class Collector(grpc.GenericRpcHandler):
    def __init__(self):
        self.spans, self.headers, self.lock = [], {}, threading.Lock()
        self.address = f"127.0.0.1:{free_port()}"
        self.server = grpc.server(futures.ThreadPoolExecutor(2))
        self.server.add_generic_rpc_handlers((self,))
        self.server.add_insecure_port(self.address)
        self.server.start()
        scope.active[-1].callback(self.server.stop, None)

    def service(self, details):
        return grpc.unary_unary_rpc_method_handler(self.take) if details.method == EXPORT else None

    def take(self, request, context):
        with self.lock:
            self.headers = dict(context.invocation_metadata())
            self.spans += spans_of(request)
        return b""

    def named(self, name):
        with self.lock:
            return [span for span in self.spans if span.name == name]
