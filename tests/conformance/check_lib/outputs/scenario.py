"""What the recorded scenario does around its cases.

The cases alone are in output.tsv. Here is the rest: the cases that run until they are interrupted
and what a second client does meanwhile, the steps before and after a case, and which cases change
nothing, so that they may be left out when nobody asked for them.
"""

import json
import shutil
from dataclasses import dataclass

from harness.clients.gateway import post


@dataclass(frozen=True)
class Interrupted:
    """A case that gets SIGINT after `wait` seconds and the actions of a second client."""

    wait: float = 0.6
    actions: tuple = ()  # argument lists of the CLI


INTERRUPTED = {
    "watch-key": Interrupted(actions=(["put", "w1", "a"], ["put", "w1", "b"], ["del", "w1"])),
    "watch-prefix-prev-kv": Interrupted(actions=(["put", "w2", "a"], ["put", "w2", "b"], ["del", "w2"])),
    "watch-rev-history": Interrupted(),
    "watch-exec": Interrupted(actions=(["put", "w3", "x"],)),
    "watch-interactive": Interrupted(wait=1.0, actions=(["put", "w4", "x"],)),
    "watch-hex": Interrupted(actions=(["put", "w5", "x"],)),
    "watch-env-key": Interrupted(actions=(["put", "w6", "x"],)),
    "lease-keep-alive-stream": Interrupted(wait=0.8),
    "lock-hold": Interrupted(),
    "elect-hold": Interrupted(),
    "elect-listen": Interrupted(),
}

# The table shows these arguments escaped, because they are not text.
BINARY_ARGUMENTS = {"put-binary": [b"bin", b'\x01\xff\x7f"q"']}

# A minute of load: only with --slow.
SLOW = {"check-perf"}

READ_ONLY = {
    "version", "get", "watch", "endpoint", "member list", "alarm list", "lease list", "lease timetolive",
    "lease keep-alive", "role get", "role list", "user get", "user list", "auth status", "downgrade validate",
}  # fmt: skip
UNREACHABLE = "--endpoints=127.0.0.1:1"


def changes_state(case):
    """Whether later cases may depend on this one (apart from what a second client does meanwhile)."""
    if case.name in SLOW or UNREACHABLE in case.argv:
        return False
    if case.tool != "etcdctl":
        return True
    return not any(" ".join(case.words[:count]) in READ_ONLY for count in (1, 2))


# ---- steps between cases; each gets the runner


def raise_alarm(kind):
    def step(run):
        request = {"action": "ACTIVATE", "alarm": kind, "memberID": str(run.ids["MEMBER_ID"])}
        post(run.server, "maintenance/alarm", request)

    return step


def leases(run):
    return json.loads(run.client("-w", "json", "lease", "list")).get("leases") or []


def revoke_all_leases(run):
    for lease in leases(run):
        run.client("lease", "revoke", f"{lease['id']:x}")


def note_lease(run):
    run.ids["LEASE_ID"] = leases(run)[0]["id"]


def note_second_member(run):
    members = json.loads(run.client("-w", "json", "member", "list"))["members"]
    run.ids["MEMBER2_ID"] = next(m["ID"] for m in members if m["ID"] != run.ids["MEMBER_ID"])


def allow_first_user(run):
    run.client("role", "grant-permission", "r1", "readwrite", "pre/", "--prefix")
    run.client("user", "grant-role", "u1", "r1")


def copy_snapshot(run):
    shutil.copy(run.folder / "snap.db", run.folder / "snap2.db")


def write_junk(run):
    (run.folder / "junk.db").write_bytes(b"not a database" * 100)


def put_load_key(run):
    run.client("put", "/etcdctl-check-perf/x", "y")


def delete_load_key(run):
    run.client("del", "/etcdctl-check-perf/x")


def add_absent_learner(run):
    """The recording has no lowered cluster version. The leader lowers it on a timer, but only if every member responds."""
    added = post(run.server, "cluster/member/add", {"peerURLs": ["http://127.0.0.1:1"], "isLearner": True})
    run.absent_learner = added["member"]["ID"]


def remove_absent_learner(run):
    post(run.server, "cluster/member/remove", {"ID": run.absent_learner})


BEFORE = {
    "member-list": revoke_all_leases,
    "alarm-list": raise_alarm("NOSPACE"),
    "alarm-corrupt-list": raise_alarm("CORRUPT"),
    "make-mirror-noargs": revoke_all_leases,
    "user-add-root": allow_first_user,
    "downgrade-enable": add_absent_learner,
    "utl-snapshot-status-corrupt": write_junk,
    "utl-defrag": lambda run: run.server.stop(),
    "check-perf-bad-load": lambda run: run.fresh_server("check"),
    "check-perf-prefix-used": put_load_key,
    "check-perf": delete_load_key,
}
AFTER = {
    "lease-grant": note_lease,
    "member-add-learner": note_second_member,
    "downgrade-cancel": remove_absent_learner,
    "snapshot-save": copy_snapshot,
}
