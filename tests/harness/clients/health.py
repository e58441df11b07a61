"""How a member says that it is: its pages, and grpc.health.v1.Health."""

import threading
import urllib.error
import urllib.request

import grpc

SERVING, NOT_SERVING = 1, 2


def page(member, path):
    """Status and text."""
    try:
        with urllib.request.urlopen(f"http://{member.endpoint}{path}", timeout=15) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def asked(service):
    """A HealthCheckRequest."""
    return b"" if not service else b"\x0a" + bytes([len(service)]) + service.encode()


def told(response):
    """The status of a HealthCheckResponse, whose only field it is."""
    return response[1] if response else 0


def health(member, service=""):
    with grpc.insecure_channel(member.endpoint) as channel:
        return told(channel.unary_unary("/grpc.health.v1.Health/Check")(asked(service), timeout=10))


class HealthWatch:
    """What a client that watches is told, in a list, as long as `with` lasts."""

    def __init__(self, member):
        self.channel, self.seen = grpc.insecure_channel(member.endpoint), []
        self.stream = self.channel.unary_stream("/grpc.health.v1.Health/Watch")(b"")
        self.thread = threading.Thread(target=self.read)

    def read(self):
        try:
            for response in self.stream:
                self.seen.append(told(response))
        except grpc.RpcError:
            pass  # the end of the watch

    def __enter__(self):
        self.thread.start()
        return self.seen

    def __exit__(self, *_):
        self.stream.cancel()
        self.thread.join()
        self.channel.close()
