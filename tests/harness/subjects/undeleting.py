"""What the tests of kedgectl undelete share: binary keys through the JSON gateway, and the command's JSON report."""

import base64
import json
from typing import Any

from harness import programs
from harness.clients.gateway import b64, post
from harness.member import Member
from harness.tally import check


def server(*flags: str, program: str | None = None) -> Member:
    return Member("--unsafe-no-fsync", *flags, program=program).start()


def span(prefix: bytes) -> dict[str, str]:
    return {"key": b64(prefix), "range_end": b64(prefix[:-1] + bytes([prefix[-1] + 1]))}


def delete(member: Member, key: bytes, prefix: bool = False) -> int:
    """Returns the revision."""
    return int(post(member, "kv/deleterange", span(key) if prefix else {"key": b64(key)})["header"]["revision"])


def compact(member: Member, revision: int) -> None:
    post(member, "kv/compaction", {"revision": revision, "physical": True})


def contents(member: Member, prefix: bytes) -> dict[bytes, tuple[bytes, int]]:
    """Each key's value and lease."""
    return {base64.b64decode(kv["key"]): (base64.b64decode(kv.get("value", "")), int(kv.get("lease", 0)))
            for kv in post(member, "kv/range", span(prefix)).get("kvs", [])}


def undelete(member: Member, *args: str | bytes) -> programs.Result:
    return programs.kedgectl("undelete", *args, endpoints=member.endpoint)


def report(member: Member, *args: str | bytes) -> dict[str, Any]:
    """The report of a run that must succeed, with plain keys in its lists."""
    result = undelete(member, *args, "-w", "json")
    check(result.status == 0, f"undelete {args}: {result}")
    return {name: [base64.b64decode(kv["key"]) for kv in value] if isinstance(value, list) else value
            for name, value in json.loads(result.out).items()}


def refused(member: Member, args: list[str | bytes], *texts: str) -> None:
    result = undelete(member, *args)
    check(result.status != 0 and all(text in result.errors for text in texts), f"undelete {args}: wanted {texts}: {result}")
