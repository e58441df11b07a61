"""Reads a member's /status, for the tests of findings."""

import json

from harness.member import Member
from harness.tally import check, until


def overview(member: Member) -> dict:
    """Empty while the page does not respond."""
    try:
        return json.loads(member.get("/status?format=json", 20))
    except OSError:
        return {}


def vitals(member: Member) -> dict:
    """What the member reports about itself."""
    return next((m.get("said", {}) for m in overview(member).get("members", []) if m["name"] == member.name), {})


def kinds(member: Member) -> list[str]:
    return [finding["kind"] for finding in overview(member).get("findings", [])]


def wait_for_finding(member: Member, kind: str, seconds: int = 60) -> None:
    if not until(lambda: kind in kinds(member), seconds, pause=0.1):
        check(False, f"no finding {kind}: {overview(member).get('findings')}\n{vitals(member) | {'seconds': None}}")
