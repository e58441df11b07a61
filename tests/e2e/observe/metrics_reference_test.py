"""docs/reference/metrics.md lists exactly the kedge_* metrics that a member exports with every feature turned on."""

import re
from pathlib import Path

import pytest

from harness.clients.metrics_page import Page
from harness.member import Member
from harness.ports import free_port
from harness.programs import ROOT, kedgectl
from harness.tally import check_equal, wait_for

REFERENCE = Path(ROOT) / "docs/reference/metrics.md"


@pytest.mark.quick
def test_the_reference_has_every_metric_with_its_type(directory):
    with Member(f"--backup-dir={directory}", "--backup-log=1s", f"--audit-log={directory}/audit",
                "--enable-distributed-tracing", f"--distributed-tracing-address=127.0.0.1:{free_port()}") as member:
        member.peer_url = member.peer_url.replace("http:", "https:")
        member.initial = f"{member.name}={member.peer_url}"
        member.flags.append("--peer-auto-tls")
        member.start()
        check_equal("put", kedgectl("put", "/a/b", "c", endpoints=member.endpoint).status, 0)
        wait_for("the prefix metrics", lambda: "kedge_prefix_keys" in Page(member).types)
        exported = {(name, kind) for name, kind in Page(member).types.items() if name.startswith("kedge_")}
    documented = set(re.findall(r"^\| `(kedge_\w+)` \| (\w+) \|", REFERENCE.read_text(), re.MULTILINE))
    check_equal("exported but not documented", exported - documented, set())
    check_equal("documented but not exported", documented - exported, set())
