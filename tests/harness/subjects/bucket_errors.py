"""Each error of a store at each request of a backup gives a good backup, or none and an error that names the cause. For the tests' own
store, and for others with one between that has the errors (buckets.Between)."""

import itertools
import json
import os

from harness.fakes.buckets import LASTING, PASSING
from harness.programs import kedgectl
from harness.tally import check, check_equal, wait_for

ALL = os.environ.get("BUCKET_ALL")  # each error at each request, which takes minutes
FOLDER = "one/cluster"
# The requests of a backup, in their order.
KINDS = ("list", "create", "part", "complete", "read", "put")


def whole(store, folder=FOLDER):
    """The notes; each has its object. One without a note was not finished, and goes after a day."""
    notes = [json.loads(store.content(f"{folder}/{name}")) for name in store.names(folder) if name.endswith(".json")]
    for note in notes:
        check_equal("size", len(store.content(f"{folder}/{note['name']}")), note["storedSize"])
    return notes


def now(member):
    """A backup that failed is cleaned up behind the answer."""
    while "cleaning up" in (result := kedgectl("backup", "now", endpoints=member.endpoint)).errors:
        pass
    return result


def test_errors_that_pass(member, store):
    """Each backup meets another one at each of its requests."""
    passing = [error for error in PASSING if error != "moved" or store.behind is None]  # another store's region is its own
    for i in range(0, len(passing), 1 if ALL else len(KINDS)):
        errors = {kind: passing[(i + k) % len(passing)] for k, kind in enumerate(KINDS)}
        before = len(whole(store))
        store.plan(errors)
        result = kedgectl("backup", "now", endpoints=member.endpoint)
        check(result.status == 0 and store.faults == len(KINDS), f"{store.faults} of {errors}: {result}")
        check_equal(f"after {errors}", len(whole(store)), before + 1)
        check(not store.uploads_there() or errors["create"] in ("lost answer", "half an answer"), f"{errors} leave no upload")
        store.forget_uploads()


def test_errors_that_last(member, store):
    """A backup ends with the first, or with its name; all pairs with BUCKET_ALL, else each error at one of the requests."""
    for i, (error, at) in enumerate(itertools.product(LASTING, KINDS)):
        if not ALL and i // len(KINDS) != i % len(KINDS):
            continue
        before = whole(store)
        store.plan({at: error}, times=1000)
        result = now(member)
        store.fault = lambda kind: None
        check(result.status == 1 and (error if error != "too large" else "413") in result.errors, f"{error} at {at}: {result}")
        wait_for(f"{error} at {at} leaves no upload", lambda: not store.uploads_there(), 20)
        check_equal(f"backups after {error} at {at}", len(whole(store)), len(before))
