"""S3 servers that misbehave in ways that look like success. The result is correct or an error, and nothing is lost."""

import pytest

from harness.fakes import buckets
from harness.member import Member
from harness.programs import kedgectl, kedgeutl, said
from harness.tally import check, check_equal

pytestmark = pytest.mark.exposed

LATEST = "saved/latest.db"


class Handler(buckets.Handler):
    """Misbehaves as `store.quirk` says."""

    def check_signature(self, body):
        if self.store.quirk == "opt-in region" and f"/{self.store.region}/" not in self.headers["Authorization"]:
            raise buckets.Refused(400, "IllegalLocationConstraintException")
        super().check_signature(body)

    def answer(self, status, body=b"", headers=(), length=None):
        named = [("x-amz-bucket-region", self.store.region)] if self.store.quirk == "opt-in region" else []
        super().answer(status, body, [*headers, *named], length)

    def join(self, parts):
        return super().join(parts)[4096 if self.store.quirk == "drops a page" else 0:]

    def do_create(self, key, query, body):
        if key != LATEST and self.store.quirk == "one name":
            raise buckets.Refused(403, "AccessDenied")
        return super().do_create(key, query, body)

    def do_complete(self, key, query, body):
        if key == LATEST and self.store.quirk in ("no result", "no result once"):
            self.store.quirk = self.store.quirk if self.store.quirk == "no result" else None
            return self.done(body=b'<?xml version="1.0"?>\n   ')
        if key == LATEST and self.store.quirk == "forgotten upload":
            raise buckets.Refused(404, "NoSuchUpload")
        return super().do_complete(key, query, body)

    def do_list(self, key, query, body):
        if self.store.quirk == "login page":
            return self.done(body=b"<html><body>Sign in</body></html>")
        if self.store.quirk not in ("version 1", "first page only"):
            return super().do_list(key, query, body)
        marker = query.get("marker", "") if self.store.quirk == "version 1" else ""
        names = sorted(name for name in self.store.objects if name.startswith(query["prefix"]) and name > marker)
        rows = "".join(f"<Contents><Key>{name}</Key><Size>{len(self.store.objects[name])}</Size></Contents>" for name in names[:2])
        return self.done(body=f"<ListBucketResult><IsTruncated>{str(len(names) > 2).lower()}</IsTruncated>{rows}</ListBucketResult>".encode())


@pytest.fixture
def store(stack):
    store = buckets.Store(handler=Handler)
    store.quirk = None
    stack.callback(store.close)
    buckets.keep_to(store, **buckets.keys())
    return store


@pytest.fixture
def member(store):
    """It has saved a snapshot as LATEST."""
    member = Member(f"--backup-dir={store.url('listed')}", "--backup-keep=all").start()
    check_equal("the first save", save(member, store).status, 0)
    return member


def save(member, store, key=LATEST, quirk=None, faults=None):
    """Saves a snapshot that differs from all earlier ones."""
    said(member, "put", "counter", "x")
    store.quirk = quirk
    store.plan(faults or {}, times=1000)
    result = kedgectl("snapshot", "save", store.url(key), endpoints=member.endpoint)
    store.quirk = None
    store.plan({})
    return result


@pytest.mark.quick
def test_a_failed_save_keeps_the_previous_object(member, store):
    previous = store.content(LATEST)
    for how, cause in (({"faults": {"part": "AccessDenied"}}, "permission denied: 403 AccessDenied"),
                       ({"faults": {"complete": "InvalidPart"}}, "InvalidPart"),
                       ({"faults": {"read": "AccessDenied"}}, "AccessDenied"),
                       ({"faults": {"head": "AccessDenied", "read": "AccessDenied"}}, "AccessDenied"),
                       ({"quirk": "drops a page"}, "differs from what was uploaded"),
                       ({"quirk": "no result"}, "no complete CompleteMultipartUploadResult"),
                       ({"quirk": "forgotten upload"}, "NoSuchUpload")):
        result = save(member, store, **how)
        check(result.status != 0 and cause in result.errors, f"{how}: {result}")
        check(store.content(LATEST) == previous, f"{how}: the previous object changed")
        check_equal(f"{how}: leftovers", (store.names("saved"), store.uploads_there()), (["latest.db"], []))


def test_a_policy_for_one_name_still_allows_saving(member, store):
    previous = store.content(LATEST)
    result = save(member, store, quirk="one name")
    check(result.status == 0 and "before it is verified" in result.errors and store.content(LATEST) != previous, result)


def test_a_failed_save_to_a_new_name_leaves_nothing(member, store):
    result = save(member, store, "new/a.db", faults={"read": "AccessDenied"})
    check(result.status != 0 and not store.names("new"), result)


def test_a_completion_without_a_result_is_retried(member, store):
    previous = store.content(LATEST)
    result = save(member, store, quirk="no result once")
    check(result.status == 0 and store.content(LATEST) != previous, result)
    check_equal("objects", store.names("saved"), ["latest.db"])
    check_equal("it is valid", kedgeutl("snapshot", "status", store.url(LATEST)).status, 0)


def test_an_opt_in_region_is_followed(member, store):
    store.region = "af-south-1"
    check_equal("save", save(member, store, quirk="opt-in region").status, 0)
    store.quirk = "opt-in region"
    check_equal("status", kedgeutl("snapshot", "status", store.url(LATEST)).status, 0)


def test_a_long_name(member, store):
    key = "long/kedge-" + "x" * 214
    check_equal("save", save(member, store, key).status, 0)
    check_equal("status", kedgeutl("snapshot", "status", store.url(key)).status, 0)


def test_a_listing_is_complete_or_an_error(member, store):
    for _ in range(3):
        said(member, "put", "counter", "x")
        said(member, "backup", "now")
    whole = said(member, "backup", "list")
    check_equal("backups", whole.count(".db"), 3)
    store.quirk = "version 1"
    check_equal("with markers", said(member, "backup", "list").count(".db"), whole.count(".db"))
    for store.quirk, cause in (("first page only", "is incomplete"), ("login page", "no complete ListBucketResult")):
        result = kedgectl("backup", "list", endpoints=member.endpoint)
        check(result.status != 0 and cause in result.errors, f"{store.quirk}: {result}")


def test_https_to_a_plain_http_server_names_the_fix(member, store):
    url = store.url("a.db", endpoint=store.endpoint.replace("http://", "https://"))
    result = kedgectl("snapshot", "save", url, endpoints=member.endpoint)
    check(result.status != 0 and "use http://" in result.errors, result)
