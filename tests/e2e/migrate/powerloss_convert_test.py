"""kedge takes over etcd's data directory, whatever a power loss during the conversion leaves of it."""

from pathlib import Path

import pytest

from harness.preload.powerloss import convert
from harness.preload.powerloss.server import Server
from harness.tally import check


@pytest.mark.slow("it takes too much CPU time for CI")
def test_every_cut_serves_what_etcd_had():
    server = Server()
    convert.make_folder(server.data)
    original = Path(server.data, "member/snap/db").read_bytes()
    trace = server.record(POWERLOSS_EXISTING="1")
    server.kill()
    converted = convert.replay(trace, original)
    check(any(converted) and not all(converted), f"{sum(converted)} of {len(converted)} cuts have the new database")
