"""kedgectl make-mirror between two servers, kedge and (where it has been built) etcd on either side: the keys that are there, in
pages; what changes later, in the source's order; prefixes; a source and a destination that are gone for a while."""

import json
import signal
import time

import pytest

from harness.cluster import Stubs, pb
from harness.member import Member
from harness.programs import ETCD, KEDGECTL, begin, ended, kedgectl, said
from harness.tally import check, check_equal, wait_for

WITH_ETCD_ON_EITHER_SIDE = pytest.mark.parametrize("source, destination", [
    pytest.param(None, None, id="kedge-kedge"),
    pytest.param(ETCD, None, id="etcd-kedge", marks=pytest.mark.etcd),
    pytest.param(None, ETCD, id="kedge-etcd", marks=pytest.mark.etcd),
], indirect=True)


@pytest.fixture
def source(request):
    return Member(program=getattr(request, "param", None)).start()


destination = source


def content(member, prefix=""):
    with Stubs(member) as s:
        found = s.kv.Range(pb.RangeRequest(key=prefix.encode() or b"\0", range_end=prefix.encode() + b"\xff"), timeout=60).kvs
    return {kv.key: kv.value for kv in found}


def revision(member):
    return json.loads(said(member, "get", "x", "-w", "json"))["header"]["revision"]


def put_many(member, prefix, count, size):
    """Puts of a hundred keys at a time."""
    for start in range(0, count, 100):
        lines = [f'put "{prefix}{i:05}" "{"v" * size}{i}"' for i in range(start, min(count, start + 100))]
        said(member, "txn", stdin="\n" + "\n".join(lines) + "\n\n\n")


class Mirror:
    """A make-mirror that goes on."""

    def __init__(self, source, destination, *flags):
        self.process = begin(KEDGECTL, f"--endpoints={source.endpoint}", "make-mirror", *flags, destination.endpoint)

    def failed(self, seconds=20):
        """Its standard error and status, once it has ended by itself."""
        status, _, errors = ended(self.process, seconds)
        return errors, status

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate()


@pytest.mark.slow("it takes too much CPU time for CI")
@WITH_ETCD_ON_EITHER_SIDE
def test_keys_and_changes_arrive(source, destination):
    put_many(source, "all/", 2500, 10)
    said(source, "put", "all/big", stdin="b" * 1_400_000)
    said(source, "put", "all/empty", "")
    with Mirror(source, destination):
        wait_for("the copy", lambda: content(destination) == content(source))
        said(source, "del", "all/000", "--prefix")
        put_many(source, "later/", 300, 1000)
        said(source, "txn", stdin='\nput all/a 1\ndel all/00200\nput all/b 2\n\n\n')
        wait_for("the changes", lambda: content(destination) == content(source))


@WITH_ETCD_ON_EITHER_SIDE
@pytest.mark.quick
def test_prefixes_are_replaced(source, destination):
    said(source, "put", "p/a/p/", "1")
    said(source, "put", "q/a", "1")
    cases = [
        ([], {b"p/a/p/": b"1"}),
        (["--no-dest-prefix"], {b"a/p/": b"1"}),
        (["--dest-prefix=other/"], {b"other/a/p/": b"1"}),
    ]
    for flags, expected in cases:
        with Mirror(source, destination, "--prefix=p/", *flags):
            wait_for(f"{flags}", lambda: content(destination) == expected)
            said(source, "put", "p/b", "2")
            new = {next(iter(expected)).replace(b"a/p/", b"b"): b"2"}
            wait_for(f"a change with {flags}", lambda: content(destination) == expected | new)
        said(source, "del", "p/b")
        said(destination, "del", "", "--prefix")
    with Mirror(source, destination, "--dest-prefix=all/"):
        wait_for("a prefix for all keys", lambda: content(destination) == {b"all/p/a/p/": b"1", b"all/q/a": b"1"})


@WITH_ETCD_ON_EITHER_SIDE
@pytest.mark.quick
def test_a_given_revision_copies_only_what_came_then(source, destination):
    said(source, "put", "r/old", "1")
    first = revision(source) + 1
    said(source, "put", "r/new", "1")
    with Mirror(source, destination, "--prefix=r/", f"--rev={first}"):
        wait_for("the change", lambda: content(destination) == {b"r/new": b"1"})
    said(source, "put", "r/newer", "1")
    said(source, "compaction", str(revision(source)))
    with Mirror(source, destination, "--prefix=r/", f"--rev={first}") as mirror:
        compacted = ("Error: etcdserver: mvcc: required revision has been compacted\n", 1)
        check_equal("a compacted revision", mirror.failed(), compacted)


@pytest.mark.quick
def test_large_changes_come_in_pieces(source, destination):
    put_many(source, "t/", 300, 5)
    with Mirror(source, destination, "--max-txn-ops=7"):
        wait_for("the copy", lambda: content(destination) == content(source))
        before = revision(destination)
        said(source, "del", "t/", "--prefix")
        wait_for("the deletions", lambda: content(destination) == {})
        check_equal("transactions", revision(destination) - before, 43)  # 300 / 7


def test_it_goes_on_after_a_restart_of_either_side(source, destination):
    with Mirror(source, destination):
        said(source, "put", "g/0", "0")
        wait_for("the first", lambda: content(destination) == content(source))
        for place, member in enumerate((source, destination)):
            member.kill()
            member.start()
            put_many(source, f"g/{place}/", 50, 5)
            wait_for(f"changes after restart {place}", lambda: content(destination) == content(source))


def test_keys_deleted_meanwhile_are_told_and_deleted_if_asked_for(source, destination):
    """Many, few and no others in the destination's pages, below a prefix of its own beside keys that are not the mirror's."""
    put_many(source, "s/", 2600, 5)
    flags = ["--prefix=s/", "--dest-prefix=d/"]
    for key in ("c/x", "d", "d0", "e"):
        said(destination, "put", key, "other")
    with Mirror(source, destination, *flags):
        wait_for("the copy", lambda: len(content(destination, "d/")) == 2600)
    put_many(destination, "d/00001/more/", 1500, 5)
    for key in ("d/", "d/01500a", "d/9"):
        said(destination, "put", key, "stale")
    for prefix in ("s/005", "s/02599"):
        said(source, "del", prefix, "--prefix")
    expected = {key.replace(b"s/", b"d/", 1): value for key, value in content(source, "s/").items()}
    with Mirror(source, destination, *flags) as mirror:
        line = "The destination has 1604 keys that the source does not have; --delete deletes them\n"
        check_equal("without the flag", mirror.process.stderr.readline(), line)
        check_equal("keys that stay", len(content(destination, "d/")), 2600 + 1503)
    with Mirror(source, destination, *flags, "--delete") as mirror:
        line = "Deleted in the destination: 1604 keys that the source does not have\n"
        check_equal("with the flag", mirror.process.stderr.readline(), line)
        check_equal("keys", content(destination, "d/"), expected)
        said(source, "put", "s/last", "x")
        wait_for("a change behind it", lambda: content(destination, "d/l") == {b"d/last": b"x"})
    check_equal("others' keys", [len(content(destination, key)) for key in ("c/x", "d0", "e")], [1, 1, 1])
    said(source, "del", "", "--prefix")
    with Mirror(source, destination, *flags, "--delete") as mirror:
        errors, status = mirror.failed()
        check(status == 1 and 'no keys with the prefix "s/": check the source' in errors, f"{status} {errors}")
    check_equal("keys that stay", len(content(destination, "d/")), len(expected) + 1)
    with Mirror(destination, destination, "--prefix=d/", "--no-dest-prefix", "--delete") as mirror:
        errors, status = mirror.failed()
        check(status == 1 and "are the same cluster" in errors, f"{status} {errors}")
    check_equal("keys that stay", len(content(destination)), len(expected) + 5)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_stopped_mirror_tells_where_to_go_on(source, destination, number):
    end = -number
    said(source, "put", "h/a", "1")
    said(source, "put", "h/b", "1")
    with Mirror(source, destination) as mirror:
        wait_for("the copy", lambda: content(destination) == content(source))
        said(source, "put", "h/c", "1")
        wait_for("a change", lambda: content(destination) == content(source))
        time.sleep(0.1)  # its answer is on the way
        mirror.process.send_signal(number)
        errors, status = mirror.failed()
    check_equal("the end", (status, errors), (end, f"To resume from here: --rev={revision(source) + 1}\n"))
    said(source, "del", "h/b")
    said(source, "put", "h/d", "1")
    with Mirror(source, destination, errors.split()[-1]):
        wait_for("what changed meanwhile", lambda: content(destination) == content(source))


def test_a_side_that_is_away_is_told_and_waited_for(source, destination):
    said(source, "put", "i/a", "1")
    for name, member in (("destination", destination), ("source", source)):
        member.kill()
        with Mirror(source, destination) as mirror:
            for value in ("2", "3"):
                line = mirror.process.stderr.readline()
                check(line.startswith(f"The {name} is unavailable, waiting for it: ") and "connection refused" in line, line)
                time.sleep(3)  # longer than a hundred tries in a row
                member.start()
                said(source, "put", "i/a", value)
                wait_for("the change", lambda: content(destination) == content(source))
                check_equal("its return", mirror.process.stderr.readline(), f"The {name} is available again\n")
                if value == "2":
                    member.kill()
                    if member is destination:
                        said(source, "put", "i/b", "x")


@pytest.mark.parametrize("flags", [["--delete"], []], ids=["delete", "keep"])
def test_a_history_that_is_gone_is_made_good_for(source, destination, flags):
    """The destination is away while the source forgets: with --delete all is compared again, without it's an error."""
    said(source, "put", "j/a", "1")
    said(source, "put", "j/b", "1")
    with Mirror(source, destination, *flags) as mirror:
        wait_for("the copy", lambda: content(destination) == content(source))
        mirror.process.send_signal(signal.SIGSTOP)
        source.kill()  # so that the mirror has to ask anew
        source.start()
        said(source, "del", "j/b")
        said(source, "put", "j/a", "2")
        said(source, "compaction", str(revision(source)))
        mirror.process.send_signal(signal.SIGCONT)
        if flags:
            wait_for("the keys", lambda: content(destination) == {b"j/a": b"2"})
            said(source, "put", "j/c", "3")
            wait_for("a change", lambda: content(destination) == content(source))
        else:
            check(mirror.failed()[0].endswith("Error: etcdserver: mvcc: required revision has been compacted\n"), "no error")


@pytest.mark.quick
def test_what_cannot_be_is_refused(source, destination):
    cases = [
        (["make-mirror"], 128, "make-mirror takes one destination argument"),
        (["make-mirror", destination.endpoint, source.endpoint], 128, "make-mirror takes one destination argument"),
        (["make-mirror", destination.endpoint, "--dest-prefix=a", "--no-dest-prefix"], 128,
         "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one"),
        (["make-mirror", destination.endpoint, "--delete", "--rev=3"], 128, "choose one"),
        (["make-mirror", f"https://{destination.endpoint}", "--dest-cert=c"], 128, "--dest-cert and --dest-key must be given together"),
        (["make-mirror", destination.endpoint, "--max-txn-ops=-1"], 1, 'parsing "-1": invalid syntax'),
    ]  # fmt: skip
    for args, status, text in cases:
        result = kedgectl(*args, endpoints=source.endpoint, timeout=20)
        check(result.status == status and text in result.errors, f"{args}: expected {status} {text!r}, got {result}")
