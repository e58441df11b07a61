"""--watch-progress with real members. tests/unit/kv/watch/watch_prompt_test.c has the rules and their timing."""

import queue

import pytest

from harness.cluster import Stubs, pb
from harness.tally import check, check_equal

PROGRESS_REQUEST = pb.WatchRequest.FromString(bytes([3 << 3 | 2, 0]))  # the stubs predate this field


def unrequested_notifications(rounds, watched, other, read, enough=1):
    """Each round writes a key, calls `read` and asks for progress. Returns the first notifications that answer no request."""
    requests = queue.Queue()
    with Stubs(watched) as watching, Stubs(other) as stubs:
        requests.put(pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"quiet", progress_notify=True)))
        stream = watching.watch.Watch(iter(requests.get, None), timeout=120)
        try:
            check(next(stream).created, "the watch is created")
            found = []
            for _ in range(rounds):
                revision = stubs.kv.Put(pb.PutRequest(key=b"other"), timeout=60).header.revision
                read(stubs)
                answered = 0
                while answered < revision:  # the watched member may be behind
                    requests.put(PROGRESS_REQUEST)
                    while (response := next(stream)).watch_id != -1:
                        found.append(response)
                    answered = response.header.revision
                if len(found) >= enough:
                    break
            return found
        finally:
            stream.cancel()
            requests.put(None)


def get(stubs):
    stubs.kv.Range(pb.RangeRequest(key=b"quiet"), timeout=60)


def get_another_key(stubs):
    stubs.kv.Range(pb.RangeRequest(key=b"another"), timeout=60)


def read_in_a_transaction(stubs):
    stubs.kv.Txn(pb.TxnRequest(success=[pb.RequestOp(request_range=pb.RangeRequest(key=b"another"))]), timeout=60)


def conflict(stubs):
    compare = pb.Compare(key=b"other", target=pb.Compare.MOD, result=pb.Compare.EQUAL, mod_revision=0)
    put = pb.RequestOp(request_put=pb.PutRequest(key=b"other"))
    check(not stubs.kv.Txn(pb.TxnRequest(compare=[compare], success=[put]), timeout=60).succeeded, "the transaction fails")


@pytest.mark.quick
def test_a_read_on_any_member_is_followed_by_a_notification(cluster):
    leader, (first, second) = cluster.leader(), cluster.followers()
    for watched, other, read in (leader, leader, get), (leader, first, get), (first, second, get), (leader, first, conflict):
        found = unrequested_notifications(1000, watched, other, read)
        check(found, f"a notification on {watched.name} after a {read.__name__} on {other.name}")
        check_equal("watch and events", (found[0].watch_id, len(found[0].events)), (0, 0))


@pytest.mark.quick
def test_a_read_of_another_key_causes_no_notification(cluster):
    leader, (first, second) = cluster.leader(), cluster.followers()
    for watched, other in (leader, leader), (first, leader), (first, second):
        for read in get_another_key, read_in_a_transaction:
            # A member that is behind notifies when it reaches the revision of the request, so a few are normal.
            found = unrequested_notifications(60, watched, other, read, enough=30)
            check(len(found) < 30, f"{len(found)} notifications on {watched.name} after {read.__name__} on {other.name}")


@pytest.mark.flags("--watch-progress=etcd")
def test_etcd_mode_only_answers_requests(member):
    check_equal("notifications", unrequested_notifications(20, member, member, get), [])
