#!/usr/bin/python3
"""kedgectl top counts every key and every client."""

import contextlib
import json
import os

import gateway
import programs
import tally
from member import Member
from programs import said
from tally import check, check_equal


def top(member, *arguments):
    return json.loads(said(member, "top", *arguments, "-w", "json"))


def test_json_clients_are_counted(member):
    for _ in range(20):
        gateway.post(member, "kv/put", {"key": gateway.b64("/json/keys/a"), "value": gateway.b64("x" * 500)})
    gateway.post(member, "kv/range", {"key": gateway.b64("/json/keys/a")})
    clients = [c for c in top(member, "--by=clients")["clients"] if c["address"] == "127.0.0.1 (JSON)"]
    check(len(clients) == 1 and clients[0]["calls"] >= 21 and clients[0]["bytes"] > 500, clients)
    group = top(member, "/json/")["groups"][0]
    check(group["read_bytes"] > 500, group)


def test_groups_survive_a_restore_that_bumps_the_revision(member):
    for key in ("/registry/pods/default/a", "/shop/orders/1", "plain"):
        said(member, "put", key, "v")

    def groups():
        return sorted((g.get("name", ""), g["keys"]) for g in top(member)["groups"])

    before, snapshot = groups(), os.path.join(member.folder, "snapshot.db")
    said(member, "snapshot", "save", snapshot)
    with contextlib.closing(Member()) as restored:
        result = programs.kedgeutl("snapshot", "restore", snapshot, f"--data-dir={restored.data}", "--bump-revision=auto",
                                   "--mark-compacted", f"--name={restored.name}", f"--initial-advertise-peer-urls={restored.peer_url}",
                                   f"--initial-cluster={restored.name}={restored.peer_url}")
        check(result.status == 0, result)
        member = restored.start()
        check_equal("groups", groups(), before)


with contextlib.closing(Member()) as one:
    tally.in_turn(tally.scenarios(globals()), one.start())
tally.end()
