#!/usr/bin/python3
"""--watch-progress with a real member. tests/unit/kv/watch/watch_prompt_test.c has the rules and their timing."""

import contextlib
import queue

import tally
from cluster import Stubs, pb
from member import Member
from tally import check, check_equal

PROGRESS_REQUEST = pb.WatchRequest.FromString(bytes([3 << 3 | 2, 0]))  # the stubs predate this field


def unrequested_notifications(rounds, *flags):
    """Each round writes another key and asks for progress. Returns the first notifications that answer no request."""
    requests = queue.Queue()
    with contextlib.closing(Member(*flags).start()) as member, Stubs(member) as stubs:
        requests.put(pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"quiet", progress_notify=True)))
        stream = stubs.watch.Watch(iter(requests.get, None), timeout=120)
        try:
            check(next(stream).created, "the watch is created")
            found = []
            for _ in range(rounds):
                revision = stubs.kv.Put(pb.PutRequest(key=b"other"), timeout=60).header.revision
                requests.put(PROGRESS_REQUEST)
                while (response := next(stream)).watch_id != -1:
                    found.append(response)
                check_equal("revision of the answer", response.header.revision, revision)
                if found:
                    break
            return found
        finally:
            stream.cancel()
            requests.put(None)


def test_a_request_is_followed_by_notifications_by_default():
    found = unrequested_notifications(1000)
    check(found, "a notification follows a write")
    check_equal("watch and events", (found[0].watch_id, len(found[0].events)), (0, 0))


def test_etcd_mode_only_answers_requests():
    check_equal("notifications", unrequested_notifications(20, "--watch-progress=etcd"), [])


tally.scenario(test_a_request_is_followed_by_notifications_by_default)
tally.scenario(test_etcd_mode_only_answers_requests)
tally.end()
