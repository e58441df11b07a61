"""Rows of tests/bench/run: what a storm of logins costs."""
import os
import shutil
import subprocess

from server import LOAD, Server, endpoints, load

ROWS = [
    ("logins-alone-p99", "1,000 puts/s without logins: p99 latency", "ms", None, None),
    ("logins-p99", "1,000 puts/s while 200 clients each log in 10 times a second: p99 latency", "ms", None, None),
    ("logins-slower", "1,000 puts/s during logins: increase in p99 latency", "%", ("at most", 20), None),
    ("logins-turn", "1,000 puts/s during logins: CPU of the longest event loop iteration", "ms", ("at most", 2), None),
    ("logins-cpu", "CPU per login", "us", None, None),
]
TEXT = """One member, with one user whose role may write all keys."""

ROOT = {"name": "root", "password": "secret"}


def prepare(server):
    server.post("/v3/auth/user/add", ROOT)
    server.post("/v3/auth/role/add", {"name": "root"})
    server.post("/v3/auth/user/grant", {"user": "root", "role": "root"})
    server.post("/v3/auth/user/add", {"name": "app", "password": "secret"})
    server.post("/v3/auth/role/add", {"name": "app"})
    server.post("/v3/auth/role/grant", {"name": "app", "perm": {"permType": "READWRITE", "key": "AA==", "range_end": "AA=="}})
    server.post("/v3/auth/user/grant", {"user": "app", "role": "app"})


def enable(server):
    """The application's token."""
    server.post("/v3/auth/enable", {})
    return server.post("/v3/auth/authenticate", {"name": "app", "password": "secret"})["token"]


def round_of_logins(kind, figures, folder, seconds):
    data = os.path.join(folder, "logins-" + kind)
    server = Server(kind, data)
    prepare(server)
    load(server, "fill", keys=10000, total=10000)
    token = enable(server)
    steady = {"rate": 1000, "clients": 100, "connections": 10, "seconds": max(seconds, 2) * 2, "token": token}
    alone = load(server, "put", **steady)
    figures.add("logins-alone-p99", kind, alone["p99_us"] / 1000)
    logins = subprocess.Popen([LOAD, "login", *endpoints(server, [server]), "--user=app:secret", "--clients=200", "--connections=200",
                               "--rate=2000", "--seconds=%s" % (steady["seconds"] + 2)], stdout=subprocess.DEVNULL)
    if kind == "kedge":
        server.turns()
    beside = load(server, "put", **steady)
    if kind == "kedge":
        figures.add("logins-turn", kind, server.turns()["longest-us"] / 1000)
    logins.wait()
    figures.add("logins-p99", kind, beside["p99_us"] / 1000)
    figures.add("logins-slower", kind, (beside["p99_us"] / alone["p99_us"] - 1) * 100)
    figures.add("logins-cpu", kind, (beside["cpu_us"] - alone["cpu_us"]) * 1000 / 2000)
    server.stop()
    shutil.rmtree(data)
