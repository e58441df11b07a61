"""What the tests of the archived log share."""

import json
import os
import random
import shutil
import time

from harness.programs import kedgeutl, said
from harness.tally import wait_for

KEY = "AGE-SECRET-KEY-14HLXU30J9PVPVQ8DND5WQJPE5QA63SDT6FPXRTPTVVNLPTLW5YEQWM5GC8"
PUBLIC = "age13y7kwg67xrzpdmkxrf2ujl8skc7fajkf0csm2hkpe3an95hylcvqmprtaj"


def live_hash(member, revision):
    found = json.loads(said(member, "endpoint", "hashkv", f"--rev={revision}", "--command-timeout=50s", "-w", "json"))[0]["HashKV"]
    return found["hash"]


def revision_of(member):
    return json.loads(said(member, "get", "x", "-w", "json"))["header"]["revision"]


def next_second():
    """Waits for the start of a second, and returns it."""
    second = int(time.time()) + 1
    wait_for("the next second", lambda: time.time() > second + 0.1)
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(second))


def write(member, order, count):
    lease = said(member, "lease", "grant", "1000").split()[1]
    for i in range(count):
        key = f"/registry/{order.randrange(12)}"
        if order.random() < 0.25:
            said(member, "del", key, "--prefix")
        else:
            said(member, "put", key, f"value {i}", *([f"--lease={lease}"] if order.random() < 0.2 else []))
    if order.random() < 0.5:
        said(member, "lease", "revoke", lease)


def restored(place, folder, *args):
    """(hash, revision) of what comes back."""
    data = os.path.join(folder, f"data{random.random()}")
    made = kedgeutl("snapshot", "restore", place, f"--data-dir={data}", *args)
    if made.status != 0:
        return made
    cut = json.loads(kedgeutl("hashkv", f"{data}/member/snap/db", "-w", "json").out)
    shutil.rmtree(data)
    return cut["hash"], cut["hashRevision"]


def with_key(folder):
    """The file of the identity."""
    path = os.path.join(folder, "key.txt")
    with open(path, "w", encoding="utf-8") as file:
        file.write(KEY + "\n")
    return path
