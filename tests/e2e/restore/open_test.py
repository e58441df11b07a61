"""Yesterday on a port: a backup as it was at any revision since its last compaction, restored and served."""

import base64
import glob
import json
import os
import random
import re
import shutil
import signal
import subprocess

import pytest

from harness import programs
from harness.clients.gateway import put
from harness.ports import free_port
from harness.programs import kedgeutl
from harness.subjects.undeleting import compact, delete
from harness.tally import equal, expect, wait


def ctl(member, *args, **how):
    return programs.kedgectl(*args, endpoints=getattr(member, "endpoint", member), **how)


def random_history(member, count):
    """The revision at its end."""
    order = random.Random(8)
    lease = ctl(member, "lease", "grant", "600").out.split()[1]
    for i in range(count):
        key = f"/registry/secrets/{order.choice('ab')}/{order.randrange(6)}"
        if order.random() < 0.3:
            delete(member, key)
        else:
            put(member, key, f"value {i}", int(lease, 16) if order.random() < 0.2 else 0)
    ctl(member, "lease", "revoke", lease)
    return int(json.loads(ctl(member, "get", "x", "-w", "json").out)["header"]["revision"])


@pytest.fixture
def compacted(member):
    revision = random_history(member, 40)
    compact(member, revision)
    return revision


@pytest.fixture
def last(member, compacted):
    return random_history(member, 40)


@pytest.fixture
def backup(member, folder, last):
    backup = os.path.join(folder, "backup.db")
    equal("a backup", ctl(member, "snapshot", "save", backup).status, 0)
    return backup


@pytest.mark.quick
def test_each_revision(member, backup, folder, compacted, last):
    """The history of a cut is the live member's up to there."""
    for revision in range(compacted + 1, last + 1, 7):  # of the compacted one a member remembers another hash
        data = os.path.join(folder, f"at{revision}")
        made = kedgeutl("snapshot", "restore", backup, f"--revision={revision}", f"--data-dir={data}")
        cut = kedgeutl("hashkv", f"{data}/member/snap/db", "-w", "json")
        live = ctl(member, "endpoint", "hashkv", f"--rev={revision}", "-w", "json")
        found = (json.loads(cut.out)["hash"], json.loads(live.out)[0]["HashKV"]["hash"]) if made.status == cut.status == 0 else made
        expect(f"revision {revision} has the hash that the member says", made.status == 0 and found[0] == found[1], found)


def opened(backup, port, temporary, *args, **variables):
    return programs.begin(programs.KEDGEUTL, "open", backup, f"--listen=127.0.0.1:{port}", *args,
                          env=programs.environment(TMPDIR=temporary, **variables))


def web_pages_are_refused(here):
    def ask(header="Accept: */*"):
        return programs.run("curl", "-si", "-H", header, f"http://{here}/v3/kv/range", "-d", '{"key":"bWluZQ=="}').out

    expect("curl can read it", '"count":"1"' in ask(), ask())
    expect("no other origin may read it", "access-control-allow-origin" not in ask("Origin: https://elsewhere.example").lower())
    expect("nor send it a POST", " 403 " in ask("Origin: https://elsewhere.example"))
    expect("nor another host name", " 421 " in ask("Host: elsewhere.example"))
    socket = programs.run("curl", "-si", "-H", "Origin: https://elsewhere.example", "-H", "Connection: Upgrade", "-H", "Upgrade: websocket",
                          "-H", "Sec-WebSocket-Version: 13", "-H", "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==", f"http://{here}/v3/watch")
    expect("nor a websocket", " 403 " in socket.out, socket)


@pytest.mark.quick
def test_open(member, backup, folder):
    keys = ctl(member, "get", "--prefix", "/registry/", "--keys-only").out
    before = int(json.loads(ctl(member, "get", "x", "-w", "json").out)["header"]["revision"])
    ctl(member, "put", "/registry/leased", "1", "--lease=" + ctl(member, "lease", "grant", "1").out.split()[1])
    ctl(member, "del", "--prefix", "/registry/secrets/")
    equal("a backup behind the mistake", ctl(member, "snapshot", "save", backup).status, 0)
    temporary, port = os.path.join(folder, "tmp"), free_port()
    os.mkdir(temporary)
    view = opened(backup, port, temporary, f"--revision={before}", ETCD_CONFIG_FILE=os.path.join(folder, "absent.yml"),
                  ETCD_NAME="real", KEDGE_BACKUP_DIR=os.path.join(folder, "real-backups"), KEDGE_BACKUP_LOG="1s")
    equal("it says where", view.stdout.readline(), f"Revision {before} is at http://127.0.0.1:{port} until Ctrl-C\n")
    here = f"127.0.0.1:{port}"
    equal("all keys are there again", ctl(here, "get", "--prefix", "/registry/", "--keys-only").out, keys)
    equal("and it may be written to", ctl(here, "put", "mine", "1").status, 0)
    web_pages_are_refused(here)
    expect("a member's variables do not reach its server", not os.path.exists(os.path.join(folder, "real-backups")))
    equal("one folder is in use", len(glob.glob(f"{temporary}/kedge-open.*")), 1)

    killed = opened(backup, free_port(), temporary)
    expect("another one beside it", "until Ctrl-C" in killed.stdout.readline())
    killed.kill()
    killed.wait()
    wait("its server ends with it", lambda: "open" not in subprocess.run(
        ["pgrep", "-f", f"{temporary}/kedge-open.*data"], capture_output=True, text=True, check=False).stdout and len(
        subprocess.run(["pgrep", "-f", f"data-dir={temporary}"], capture_output=True, text=True, check=False).stdout.split()) == 1, 30)
    third = opened(backup, free_port(), temporary)
    expect("a third one", "until Ctrl-C" in third.stdout.readline())
    equal("removes what the killed one left", len(glob.glob(f"{temporary}/kedge-open.*")), 2)
    for process in (view, third):
        process.send_signal(signal.SIGINT)
        equal("Ctrl-C ends it well", process.wait(30), 0)
        programs.ended(process)  # searches its output for bugs
    equal("and nothing is left", os.listdir(temporary), [])


def test_silent_server(backup, folder):
    """It has taken the port and says nothing: it is ended before its folder goes."""
    programs_there, temporary, port = os.path.join(folder, "bin"), os.path.join(folder, "silent"), free_port()
    os.mkdir(programs_there)
    os.mkdir(temporary)
    shutil.copy(programs.KEDGEUTL, programs_there)
    fake = os.path.join(programs_there, "kedge")
    with open(fake, "w", encoding="utf-8") as script:
        script.write(f"""#!/usr/bin/env python3
import os, signal, socket, sys
data = [a for a in sys.argv if a.startswith("--data-dir=")][0].partition("=")[2]
def end(*_):
    with open("{folder}/silent.log", "w") as log:
        log.write(str(os.path.exists(data)))
    os._exit(0)
signal.signal(signal.SIGTERM, end)
port = socket.create_server(("127.0.0.1", {port}))
while True:
    signal.pause()
""")
    os.chmod(fake, 0o755)
    result = programs.run(os.path.join(programs_there, "kedgeutl"), "open", backup, f"--listen=127.0.0.1:{port}", "--wait=2s",
                          env=programs.environment(TMPDIR=temporary))
    expect("a server that says nothing is given up", result.status != 0 and "timed out waiting for the server" in result.errors, result)
    equal("nothing is left", os.listdir(temporary), [])
    with open(f"{folder}/silent.log", encoding="utf-8") as log:
        equal("it was ended while its folder was there", log.read(), "True")


@pytest.mark.quick
def test_diff(member, backup, last):
    """Between two revisions of a backup, and from a backup to a live server."""
    def diff(*args):
        result = kedgeutl("diff", *args, "-w", "json")
        equal(f"diff {args}", result.status, 0)
        found = json.loads(result.out)["changes"]
        return {base64.b64decode(c["key"]).decode(): c["change"] for c in found}

    live = f"http://{member.endpoint.removeprefix('http://')}"
    equal("nothing has changed since", diff(backup, live), {})
    kept = ctl(member, "get", "--prefix", "/registry/", "--limit=1", "--keys-only").out.split()[0]
    ctl(member, "put", kept, stdin=ctl(member, "get", kept, "--print-value-only").out.removesuffix("\n"))
    equal("what was written again as it was", diff(backup, live), {})
    ctl(member, "put", "/registry/new", "hidden")
    ctl(member, "put", "/other/new", "1")
    gone = ctl(member, "get", "--prefix", "/registry/secrets/", "--keys-only").out.split()[0]
    ctl(member, "del", gone)
    changes = {"/registry/new": "created", gone: "deleted"}
    equal("what was made and deleted", diff(backup, live, "--prefix=/registry/"), changes)
    equal("the other way round", diff(live, backup, "--prefix=/registry/"), {"/registry/new": "deleted", gone: "created"})
    equal("a server in its own past", diff(f"{live}@{last}", live, "--prefix=/registry/"), changes)
    before, now = ({line for line in ctl(member, "get", "--prefix", "", "--keys-only", f"--rev={r}").out.split() if line}
                   for r in (last - 20, last))
    found = diff(f"{backup}@{last - 20}", backup)
    equal("two revisions of one backup", {k for k, c in found.items() if c != "changed"}, before ^ now)
    text = kedgeutl("diff", backup, live)
    expect("a kedge says when it was", re.search(r"deleted  \S+  last modified at \d+, deleted at \d+  20\d\d-\S+Z\n", text.out), text.out)
    expect("for people", "created  /registry/new" in text.out and "hidden" not in text.out, text)
    expect("with values only when asked", "+ hidden" in kedgeutl("diff", backup, live, "--values").out)
    ctl(member, "put", "/text/\x1b[2J", "a\ndeleted  /forged")
    text = kedgeutl("diff", backup, live, "--values", "--prefix=/text/").out
    expect("keys and values stay text", "/text/\\x1b[2J" in text and "+ a\\ndeleted  /forged\n" in text, text)
    result = kedgeutl("diff", backup, live.removeprefix("http://"))
    expect("a server without http://", f"use its URL: {live}" in result.errors, result)
    result = kedgeutl("diff", backup, f"http://127.0.0.1:{free_port()}", timeout=10)
    expect("a server that is not there", "connection refused" in result.errors, result)
    result = kedgeutl("diff", f"{backup}@{last + 1000}", backup)
    expect("a revision that it has not", result.status != 0 and "it covers revisions" in result.errors, result)


def test_refusals(backup, folder, compacted, last):
    for revision in (compacted - 1, last + 1000):
        result = kedgeutl("snapshot", "restore", backup, f"--revision={revision}", f"--data-dir={folder}/none")
        expect(f"revision {revision} is refused with the reach", result.status != 0 and f"it covers revisions {compacted} to" in result.errors,
               result.errors)
        expect("and nothing is made", not os.path.exists(f"{folder}/none"))
    for name, why in (("junk", "snapshot missing hash"), ("bare", "pass --skip-hash-check")):
        with open(backup, "rb") as whole, open(f"{folder}/{name}", "wb") as file:
            file.write(b"{}" if name == "junk" else whole.read()[:-32])
        result = kedgeutl("snapshot", "restore", f"{folder}/{name}", f"--data-dir={folder}/none")
        expect(f"{name} is told to be that", result.status == 1 and why in result.errors, result)
    result = kedgeutl("diff", folder, backup)
    expect("a folder without backups is no moment", "has no good backup" in result.errors, result)
    for address in ("0.0.0.0:12379", "10.0.0.1:1", "localhost", "127.0.0.1:99999"):
        result = kedgeutl("open", backup, f"--listen={address}")
        expect(f"{address} is refused", result.status != 0 and "loopback" in result.errors, result.errors)
