"""deploy/observability/rsyslog.conf between a member and a collector of the test's own: each line arrives, with its host, and warnings
are in a file of their own."""

import json
import shutil
import socket
import subprocess
from pathlib import Path

import pytest

from harness.member import Member
from harness.programs import ROOT, begin
from harness.tally import check, check_equal, wait_for

CONFIG = Path(ROOT) / "deploy/observability/rsyslog.conf"


def settled(config, folder, port):
    """The example with this test's places; none of its own may be left."""
    for own, ours in (("/var/log/kedge", folder), ("logs.example.com", "127.0.0.1"), ("6514", str(port))):
        check(own in config, f"{own} is not in the example")
        config = config.replace(own, ours)
    return f'global(workDirectory="{folder}")\n' + config


def test_lines_arrive(stack):
    if shutil.which("rsyslogd") is None:
        pytest.skip("there is no rsyslogd (package rsyslog)")
    member = Member("--max-snapshots=5")  # which is worth a warning
    member.flags += [f"--log-outputs=stderr,{member.folder}/kedge.log"]
    collector = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
    path = Path(member.folder) / "rsyslog.conf"
    path.write_text(settled(CONFIG.read_text(), member.folder, collector.getsockname()[1]))
    checked = subprocess.run(["rsyslogd", "-N1", "-f", path], capture_output=True, text=True, check=False)
    check_equal("the configuration", checked.returncode, 0)
    begin("rsyslogd", "-n", "-f", path, "-i", f"{member.folder}/pid", stdout=member.log, stderr=member.log)
    member.start()
    collector.settimeout(30)
    connection, _ = collector.accept()
    connection.settimeout(30)
    with connection, connection.makefile() as lines:
        found = next(line for line in map(json.loads, lines) if line["msg"] == "ready to serve client requests")
    check(found["host"] and found["level"] == "info" and "ts" in found, found)
    warnings = Path(member.folder) / "warnings.log"
    wait_for("a warning", lambda: warnings.exists() and "--max-snapshots is deprecated" in warnings.read_text(), 20)
    check_equal("levels", {json.loads(line)["level"] for line in warnings.read_text().splitlines()}, {"warn"})
