"""A restored directory that 0.3.0 could not start any more, after one start with --force-new-cluster."""

import os
import shutil

import pytest

from harness.cluster import put
from harness.member import Member
from harness.programs import KEDGE, KEDGEUTL, run, said
from harness.subjects.restore import check_result
from harness.tally import check_equal

pytestmark = pytest.mark.own_suite("it needs earlier releases")


def test_it_starts_after_the_upgrade():
    member = Member().start()
    put(member, b"a", b"kept")
    said(member, "snapshot", "save", f"{member.folder}/snapshot.db")
    member.stop()
    shutil.rmtree(member.data)
    check_result(run(KEDGEUTL, "snapshot", "restore", f"{member.folder}/snapshot.db", f"--data-dir={member.data}", f"--name={member.name}",
                     f"--initial-cluster={member.initial}", f"--initial-advertise-peer-urls={member.peer_url}"), 0)
    member.program = os.path.abspath(f"{os.environ.get('RELEASED', 'build/released')}/12e8afd4/kedge")
    member.flags.append("--force-new-cluster")
    member.begin()
    check_equal("the exit status of 0.3.0", member.process.wait(60), 1)
    member.program = KEDGE
    check_equal("the key", said(member.start(), "get", "a"), "a\nkept\n")
