"""kedgectl undelete against a model: random puts, deletes, range deletes, lease revocations and re-creations, on kedge and on
etcd. UNDELETE_SEEDS="1 2 3" chooses the seeds."""

import os
import random

import pytest

from harness import programs
from harness.clients.gateway import post, put
from harness.subjects.undeleting import contents, delete, refused, report, server
from harness.tally import check, check_equal

pytestmark = pytest.mark.slow("it takes minutes in that build", sanitizer="thread")

NAMES = [b"a", b"a\0", b"a\0\0", b"a\n", b"a/1", b"a/2", b"a\xff", b"b", b"b/1", b"b/\xfe\x00", b"c c"]
VALUES = [b"", b"\n", b"text\n", b"\0", b"two words"]


class Model:
    def __init__(self, member, seed):
        self.member, self.random, self.root = member, random.Random(seed), b"seed%d/" % seed
        self.now, self.leases = {}, []  # key -> (value, lease)
        self.states = {}  # revision -> the keys at that revision
        self.deletions = []  # (revision, the keys as they were before it)
        self.record(put(member, b"other", b""))

    def record(self, revision):
        self.states[int(revision)] = dict(self.now)

    def remove(self, revision, keys):
        if keys:
            self.deletions.append((int(revision), {key: self.now.pop(key) for key in keys}))
            self.record(revision)

    def change(self):
        key, lot = self.root + self.random.choice(NAMES), self.random.random()
        if lot < 0.08:
            self.leases.append(int(post(self.member, "lease/grant", {"TTL": 3600})["ID"]))
        elif lot < 0.15 and self.leases:
            lease = self.leases.pop(self.random.randrange(len(self.leases)))
            revision = post(self.member, "lease/revoke", {"ID": lease})["header"]["revision"]
            self.remove(revision, [k for k, (_, its) in self.now.items() if its == lease])
        elif lot < 0.25:
            self.remove(delete(self.member, key), [key] if key in self.now else [])
        elif lot < 0.35:
            prefix = self.root + self.random.choice([b"", b"a", b"a/", b"b"])
            self.remove(delete(self.member, prefix, prefix=True), [k for k in self.now if k.startswith(prefix)])
        else:
            value = self.random.choice([*VALUES, self.random.randbytes(40)])
            self.now[key] = (value, self.random.choice([0, *self.leases]))
            self.record(put(self.member, key, *self.now[key]))

    def expectation(self, inside, revision):
        """The old keys that the command has to restore or to skip, and the revision of their values."""
        if revision:
            gone = {key for at, keys in self.deletions if at > revision for key in keys}
            return {key: old for key, old in self.states[revision].items() if inside(key) and key in gone}, revision
        for at, keys in reversed(self.deletions):
            if found := {key: old for key, old in keys.items() if inside(key)}:
                return found, at - 1
        return {}, 0

    def undelete(self):
        prefix = self.random.random() < 0.75
        key = self.root + self.random.choice([b"", b"", b"a", b"b/"] if prefix else [b"a", b"a\n", b"a\xff", b"b"])
        revision = self.random.choice([0, self.random.choice(list(self.states))])
        args = [key, *(["--prefix"] if prefix else []), *([f"--revision={revision}"] if revision else [])]
        old, source = self.expectation(lambda k: k.startswith(key) if prefix else k == key, revision)
        if revision and self.random.random() < 0.5:
            snapshot = os.path.join(self.member.folder, "snapshot.db")
            programs.said(self.member, "snapshot", "save", snapshot)
            args.append(f"--from={snapshot}")
        if not old:
            refused(self.member, args, "nothing to restore" if revision else "no deletion")
            return 0
        missing = sorted(k for k in old if k not in self.now)
        lost = [k for k in missing if old[k][1] not in (0, *self.leases)]
        wanted = (source, missing, lost, sorted(k for k in old if k in self.now))
        for more in (["--dry-run"], []):
            check_equal("the keys before the run", contents(self.member, self.root), self.now)
            got = report(self.member, *args, *more)
            check_equal(f"{args + more}", (got["revision"], got["restored"], got["lost_lease"], got["skipped"]), wanted)
        self.now |= {k: (old[k][0], 0 if k in lost else old[k][1]) for k in missing}
        check_equal(f"the keys after {args}", contents(self.member, self.root), self.now)
        self.record(put(self.member, b"other", b""))
        return len(missing)


def runs(name, program, seeds, *marks):
    return [pytest.param(program, int(seed), id=f"{name}-{seed}", marks=marks) for seed in os.environ.get("UNDELETE_SEEDS", seeds).split()]


@pytest.mark.parametrize("program, seed", runs("kedge", programs.KEDGE, "1 2 3") + runs("etcd", programs.ETCD, "4", pytest.mark.etcd))
def test_undelete_agrees_with_the_model(program, seed):
    model, restored = Model(server(program=program), seed), 0
    for _ in range(15):
        for _ in range(model.random.randrange(20)):
            model.change()
        restored += model.undelete()
    check(restored > 0, "the seed restored nothing")
