"""Rows of tests/bench/run: what TLS costs, with certificates on both sides, each verified by the other."""
import os
import shutil
import subprocess
import tempfile
import time

from server import LOAD, MeasuredCluster, Server, certificates, end_with_parent, endpoints, load

QUARTER, EIGHTH = ("ratio", 1 / 4), ("ratio", 1 / 8)
ROWS = [
    ("tls-put", "Put, 1,000 clients: CPU per request", "us", QUARTER, EIGHTH),
    ("tls-range", "Linearizable get, 1,000 clients: CPU per request", "us", QUARTER, EIGHTH),
    ("tls-watch", "10,000 watchers of one key on 100 streams: CPU per event", "us", QUARTER, EIGHTH),
    ("tls-snapshot", "Snapshot of 100,000 keys: CPU", "s", QUARTER, EIGHTH),
    ("tls-seal", "SHA-256 and AES-GCM of a snapshot of 100,000 keys alone, with OpenSSL: CPU", "s", None, None),
    ("tls-idle", "2,000 connections with one watch each: anonymous memory", "MB", QUARTER, None),
    ("tls-connect", "2,000 clients connect at once and send one request: CPU per client", "us", None, None),
    ("tls-sign", "One RSA 2048 signature alone, with OpenSSL: CPU", "us", None, None),
    ("tls-connect-last", "2,000 clients connect at once during 1,000 puts/s: time to the last response", "s", ("ratio", 1), None),
    ("tls-connect-turn", "2,000 clients connect at once during 1,000 puts/s: CPU of the longest event loop iteration", "ms", ("at most", 2), None),
    ("tls-connect-ec", "2,000 clients connect at once, P-256 certificates: CPU per client", "us", None, None),
    ("tls-sign-ec", "One P-256 signature alone, with OpenSSL: CPU", "us", None, None),
    ("tls-cluster-put", "Put, 1,000 clients, three members: CPU per request", "us", QUARTER, EIGHTH),
    ("tls-cluster-range", "Linearizable get, 1,000 clients, three members: CPU per request", "us", QUARTER, EIGHTH),
]
ROUNDS = 3  # at most: one takes a minute and a half
TEXT = """Mutual TLS for clients and peers, with RSA 2048 certificates and one member unless a row says otherwise. Each server uses its default
cipher suites. Puts and gets use 100 connections, whose handshakes are included. With `--quick`, 200 clients connect instead of 2,000."""
KEYS = {"": ("rsa:2048",), "-ec": ("ec", "-pkeyopt", "ec_paramgen_curve:P-256")}


def speed(*what):
    """How many signatures OpenSSL makes in a second, or how many bytes it takes: the first of its figures."""
    done = subprocess.run(["openssl", "speed", "-mr", "-seconds", "1", *what], capture_output=True, text=True, check=True)
    return float(next(line for line in done.stdout.splitlines() if line.startswith("+F")).split(":")[3])


def connect(server, clients):
    return load(server, "get", connections=clients, clients=clients, total=clients, serializable=True)


def connect_beside_puts(server, figures, clients):
    if server.kind == "kedge":
        server.turns()
    beside = subprocess.Popen([LOAD, "put", *endpoints(server, [server]), "--connections=10", "--clients=100", "--rate=1000",
                               "--seconds=600"], stdout=subprocess.DEVNULL, preexec_fn=end_with_parent)
    try:
        time.sleep(1)
        figures.add("tls-connect-last", server.kind, connect(server, clients)["max_us"] / 1e6)
    finally:
        beside.terminate()
        beside.wait()
    if server.kind == "kedge":
        figures.add("tls-connect-turn", server.kind, server.turns()["longest-us"] / 1000)


def stand_idle(server, figures, clients):
    before, sizes = server.memory_mb()[1], []
    watchers = subprocess.Popen([LOAD, "watch", *endpoints(server, [server]), "--connections=%d" % clients, "--clients=%d" % clients,
                                 "--streams=%d" % clients, "--total=1", "--seconds=4"], stdout=subprocess.DEVNULL, preexec_fn=end_with_parent)
    while watchers.poll() is None:
        sizes.append(server.memory_mb()[1])
        time.sleep(0.1)
    figures.add("tls-idle", server.kind, sizes[-20] - before)  # two seconds before the end nothing had happened for two


def stream_snapshots(server, figures):
    """Before any puts: the quicker server would have made more of them, and have more to send."""
    load(server, "snapshot", total=1)  # what is left to do for the keys is done meanwhile
    result = load(server, "snapshot", total=5)
    figures.add("tls-snapshot", server.kind, result["cpu_us"] / 1e6)
    if server.kind == "kedge" and not figures.get("tls-seal", "kedge"):
        figures.add("tls-seal", "kedge", sum(result["bytes"] / result["calls"] / speed("-bytes", "16384", "-evp", kind)
                                             for kind in ("sha256", "aes-128-gcm")))


def one_member(kind, figures, folder, authority, seconds, clients):
    data = os.path.join(folder, "tls-" + kind)
    server = Server(kind, data, authority=authority)
    stand_idle(server, figures, clients)  # first: later the heap has room that other rows have left
    load(server, "fill", keys=100000, total=1000, batch=100, connections=10, clients=20)
    stream_snapshots(server, figures)
    figures.add("tls-put", kind, load(server, "put", seconds=seconds)["cpu_us"])
    figures.add("tls-range", kind, load(server, "get", seconds=seconds)["cpu_us"])
    result = load(server, "watch", connections=10, clients=10000, streams=100, total=int(20 * seconds))
    figures.add("tls-watch", kind, result["cpu_event_us"])
    figures.add("tls-connect", kind, connect(server, clients)["cpu_us"])
    connect_beside_puts(server, figures, clients)
    server.kill()
    shutil.rmtree(data)


def one_member_of_small_keys(kind, figures, folder, authority, clients):
    data = os.path.join(folder, "tls-ec-" + kind)
    server = Server(kind, data, authority=authority)
    figures.add("tls-connect-ec", kind, connect(server, clients)["cpu_us"])
    server.kill()
    shutil.rmtree(data)


def three_members(kind, figures, folder, authority, seconds):
    data = os.path.join(folder, "tls-cluster-" + kind)
    cluster = MeasuredCluster(kind, data, authority=authority)
    load(cluster, "fill", keys=10000, total=100, batch=100, connections=10, clients=20)
    figures.add("tls-cluster-put", kind, load(cluster, "put", seconds=seconds)["cpu_us"])
    figures.add("tls-cluster-range", kind, load(cluster, "get", seconds=seconds)["cpu_us"])
    cluster.kill()
    shutil.rmtree(data)


def authority_of(folder, name):
    os.mkdir(os.path.join(folder, "keys" + name))
    authority = certificates.Authority(os.path.join(folder, "keys" + name), key=KEYS[name])
    for side in ("server", "client"):
        authority.sign(side)
    return authority


def round_of_tls(kind, figures, folder, seconds, quick):
    seconds, clients = min(seconds, 2), 200 if quick else 2000
    with tempfile.TemporaryDirectory(dir=folder) as own:
        authority = authority_of(own, "")
        one_member(kind, figures, own, authority, seconds, clients)
        one_member_of_small_keys(kind, figures, own, authority_of(own, "-ec"), clients)
        three_members(kind, figures, own, authority, seconds)
    if kind == "kedge" and not figures.get("tls-sign", kind):
        figures.add("tls-sign", kind, 1e6 / speed("rsa2048"))
        figures.add("tls-sign-ec", kind, 1e6 / speed("ecdsap256"))
