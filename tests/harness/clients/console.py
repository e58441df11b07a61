"""A running `kedgectl console`, and an HTTP client for it."""

import contextlib
import http.client
import urllib.parse

from harness import programs


class Console:
    """`ticket` is the path of the unused link, and `secret` is the prefix of all pages."""

    def __init__(self, *flags: str, **how: object) -> None:
        self.process = programs.begin(programs.KEDGECTL, "console", *flags, **how)
        self.read_link()
        self.secret = self.get(self.ticket)[2]["Location"].removesuffix("/status")
        self.read_link()

    def read_link(self) -> None:
        if not (line := self.process.stdout.readline()):
            raise AssertionError(programs.ended(self.process))
        link = urllib.parse.urlsplit(line.split()[-1])
        self.address, self.port, self.ticket = link.netloc, link.port, link.path

    def get(self, target: str, method: str = "GET", **headers: str) -> tuple[int, str, http.client.HTTPMessage]:
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=60)) as connection:
            connection.request(method, target, headers=headers)
            response = connection.getresponse()
            return response.status, response.read().decode(), response.headers

    def page(self) -> str:
        return self.get(self.secret + "/status")[1]
