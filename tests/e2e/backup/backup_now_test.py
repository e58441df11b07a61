"""kedgectl backup now on members of a cluster: each writes into its own folder, never two at a time, whoever leads."""

import json
import os
import time

import pytest

from harness.cluster import Cluster
from harness.programs import KEDGECTL, begin, ended, kedgectl
from harness.subjects.backup import backups, check_file, put_some
from harness.tally import expect, wait


@pytest.mark.slow("it takes too much CPU time for CI")
def test_each_in_its_own_folder(folder):
    cluster = Cluster(3)
    for member in cluster.members:
        os.mkdir(os.path.join(folder, member.name))
        member.flags = [f"--backup-dir={os.path.join(folder, member.name)}", "--backup-compress=zstd"]
    cluster.start()
    put_some(cluster.members[0], 40, 100000)
    for member in cluster.members:
        code, out, errors = kedgectl("backup", "now", endpoints=member.endpoint)
        notes = backups(os.path.join(folder, member.name))
        expect("taken by who was asked", code == 0 and [n["member"] for n in notes] == [member.name], out + errors)
        check_file(os.path.join(folder, member.name), notes[0])
    hashes = {backups(os.path.join(folder, m.name))[0]["hash"] for m in cluster.members}
    expect("all have the same content", len(hashes) == 1, hashes)
    clients = [begin(KEDGECTL, f"--endpoints={m.endpoint}", "backup", "now") for m in cluster.members]
    answers = [ended(client) for client in clients]
    refused = [a for a in answers if a[0] != 0]
    expect("one at least is taken", len(refused) < 3, answers)
    expect("who is refused is told why", all("is taking a backup" in a[2] for a in refused), answers)
    waiting = [begin(KEDGECTL, f"--endpoints={m.endpoint}", "backup", "now", "--wait", stdout=None, stderr=None)
               for m in cluster.members * 2]
    codes = [client.wait(120) for client in waiting]
    expect("with --wait, each takes its turn", codes == [0] * 6, codes)
    lines = []
    for member in cluster.members:
        for line in member.output(100000).splitlines():
            if "taking a backup" in line or "took a backup" in line:
                lines.append((json.loads(line)["ts"], "taking" in line))
    at_work = most = 0
    for _, begins in sorted(lines):
        at_work += 1 if begins else -1
        most = max(most, at_work)
    expect("never two at a time", most == 1 and at_work == 0, lines)
    code, out, errors = kedgectl("backup", "list", endpoints=cluster.members[1].endpoint)
    expect("each lists its own", code == 0 and "m2" in out and "m1" not in out, out + errors)


def last_backup(member):
    return int(json.loads(member.get("/status?format=json"))["members"][0]["said"].get("last_backup", 0))


def test_an_interrupted_client(folder):
    """The server goes on with what a client no longer waits for."""
    cluster = Cluster(1, f"--backup-dir={folder}").start()
    client = begin(KEDGECTL, f"--endpoints={cluster.endpoints}", "backup", "now", stdout=None, stderr=None)
    wait("it is there", lambda: len(os.listdir(folder)) > 0 or client.poll() is not None)
    client.kill()
    client.wait()
    wait("it is finished", lambda: len(backups(folder)) == 1)
    # The note is there before its folder is synced, and only then the backup counts.
    wait("the status page knows of it", lambda: abs(last_backup(cluster.members[0]) - time.time()) < 60)
