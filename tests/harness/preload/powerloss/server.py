"""Power loss under a whole server: records kedge at work, then starts it on what cuts of the trace leave.

A client does numbered rounds (a transaction that puts a key of its own and the counter, now and then a delete and a
compaction) and notes each one that was acknowledged, while other clients write noise beside it. On each cut the server
must start, hold a counter not below the last acknowledged round, hold exactly the rounds up to the counter, and take a
write. The trace begins with an empty folder, so the first writes of the store's own file are cut and torn too
(etcd#16596).
"""
import base64
import http.client
import json
import os
import random
import struct
import subprocess
import sys
import time

from harness.clients.gateway import b64
from harness.member import Member
from harness.preload import library
from harness.programs import ROOT
from harness.tally import check
from harness.writer import Writer

SEED = int(os.environ.get("POWERLOSS_SEED", "1"))
ROUNDS, CHOICES = 60, 2


class Server(Member):
    def __init__(self, *flags):
        super().__init__("--snapshot-count=25", "--backend-batch-interval=20ms", *flags, name="one")

    def record(self, **variables):
        """Starts under the recorder, and returns the path of the trace."""
        self.environment = library.recorder(self.data) | variables
        return self.start().environment["POWERLOSS_TRACE"]


class Client:
    def __init__(self, port):
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=20)

    def call(self, path, body):
        self.connection.request("POST", path, json.dumps(body))
        response = self.connection.getresponse()
        answer = json.loads(response.read())
        if response.status != 200:
            raise RuntimeError(f"{path}: {response.status} {answer}")
        return answer


# --- the work: a function of the round's number, so that the check knows what must be there ---

def value_of(number):
    return f"{number}:" + "v" * (number * 7919 % 3000)


def deleted_by(number):
    """The round whose key round `number` deletes, or None."""
    return number - 5 if number % 6 == 0 and number > 5 else None


def do_round(client, number):
    operations = [{"requestPut": {"key": b64(f"round/{number:06}"), "value": b64(value_of(number))}},
                  {"requestPut": {"key": b64("counter"), "value": b64(str(number))}}]
    if deleted_by(number) is not None:
        operations.append({"requestDeleteRange": {"key": b64(f"round/{deleted_by(number):06}")}})
    answer = client.call("/v3/kv/txn", {"success": operations})
    if number % 15 == 0:
        client.call("/v3/kv/compaction", {"revision": answer["header"]["revision"]})


def make_noise(port, seed):
    client, chance = Client(port), random.Random(seed)
    return Writer(lambda _: client.call("/v3/kv/put", {"key": b64(f"noise/{chance.randrange(50)}"),
                                                       "value": b64("n" * chance.randrange(2000))}), pause=0.003)


def work(*flags):
    """The client, too, is preloaded with the recorder: its notes are part of the trace."""
    server = Server(*flags)
    trace = server.record()
    code = f"from {__name__} import note_rounds; note_rounds({server.port}, {server.data!r})"
    subprocess.run([sys.executable, "-c", code], cwd=f"{ROOT}/tests", env=os.environ | server.environment, check=True)
    server.kill()
    return trace


def note_rounds(port, folder):
    client = Client(port)
    acked = os.open(os.path.join(folder, "acked"), os.O_WRONLY | os.O_CREAT, 0o600)
    with make_noise(port, SEED), make_noise(port, SEED + 1):
        for number in range(1, ROUNDS + 1):
            do_round(client, number)
            os.write(acked, struct.pack("=Q", number))
            time.sleep(0.005 * (number % 3))


# --- the check ---

def rows(client, prefix):
    end = prefix[:-1] + chr(ord(prefix[-1]) + 1)
    answer = client.call("/v3/kv/range", {"key": b64(prefix), "range_end": b64(end)})
    return {base64.b64decode(kv["key"]).decode(): base64.b64decode(kv.get("value", "")).decode()
            for kv in answer.get("kvs", [])}


def what_is_wrong(client, acked):
    counter = int(rows(client, "counter").get("counter", "0"))
    if counter < acked:
        return f"counter {counter}, acknowledged {acked}"
    expected = {f"round/{n:06}": value_of(n) for n in range(1, counter + 1)}
    for n in range(1, counter + 1):
        if deleted_by(n) is not None:
            del expected[f"round/{deleted_by(n):06}"]
    got = rows(client, "round/")
    if got != expected:
        missing, extra = sorted(set(expected) - set(got)), sorted(set(got) - set(expected))
        return f"counter {counter}: missing {missing[:5]}, too many {extra[:5]}, or other values"
    client.call("/v3/kv/put", {"key": b64("after"), "value": b64("loss")})
    return None if rows(client, "after").get("after") == "loss" else "a put after the start is not there"


def check_cut(server, acked):
    try:
        return what_is_wrong(Client(server.start().port), acked)
    except (OSError, RuntimeError, http.client.HTTPException) as error:
        server.process.may_exit(1)  # the caller gets a refused start as the result
        return str(error)
    finally:
        server.kill()


def cuts(trace, folder, every):
    """Each cut, while it is in the folder: its description, and a number of the recording's own."""
    program = library.gcc("powerloss/cuts_pipe", "tests/harness/preload/powerloss/cuts.c",
                          "base/bytes.c", "base/check.c", "base/crc32c.c", "base/random.c")
    numbers = (str(n) for n in (SEED, CHOICES, os.environ.get("POWERLOSS_EVERY", every)))
    with subprocess.Popen([program, trace, folder, *numbers], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as pipe:
        for line in pipe.stdout:
            number, event, noted, kind = line.rstrip("\n").split(" ", 3)
            yield f"cut {number} after {event} events ({kind})", int(noted)
            pipe.stdin.write("ok\n")
            pipe.stdin.flush()
    check(pipe.returncode == 0, f"cuts_pipe ended with {pipe.returncode}")


def replay(trace, every):
    """Returns what is wrong with the first bad cut, or None."""
    server, acked = Server(), 0
    for cut, acked in cuts(trace, server.data, every):
        if (wrong := check_cut(server, acked)) is not None:
            return f"{cut}: {wrong}; {acked} rounds acknowledged"
    check(acked > 0, "no cut has an acknowledged round")
    return None
