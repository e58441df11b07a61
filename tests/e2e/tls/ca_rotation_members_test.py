"""A CA rotation while one member is down and another is added."""

import os

import pytest

from harness.init_cluster import Host
from harness.subjects.rotation import Site, address_of, install
from harness.tally import wait_for


@pytest.mark.slow("it waits for a restart and for a new member")
def test_a_member_that_was_down_and_one_that_is_added_need_one_copy():
    site = Site().start()
    site.members[2].stop()
    site.init("--rotate-ca=trust")
    site.copy_to_hosts("m1", "m2")
    site.refused("clients", "m3 does not respond", "--force")
    for stage in ("clients", "members"):
        site.init(f"--rotate-ca={stage}", "--force")
    site.copy_to_hosts()
    site.members[2].start()
    site.wait_until_ready()
    site.members.append(new := Host(os.getcwd(), "m4"))
    site.init("--add", address_of(new))
    add = ("member", "add", "m4", "--learner", f"--peer-urls=https://127.0.0.1:{new.peer_port}")
    wait_for("member add", lambda: site.ctl(*add).status == 0, pause=0.5)
    install(new)
    new.begin()
    site.wait_until_ready()
    site.init("--rotate-ca=drop")
