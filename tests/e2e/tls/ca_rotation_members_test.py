"""A CA rotation while one member is down and another is added."""
# Only in make prove: it waits for a restart and for a new member

import os
import shutil
import tempfile

from harness import tally
from harness.ports import free_port
from harness.subjects.rotation import Site
from harness.tally import wait_for


def test_a_member_that_was_down_and_one_that_is_added_need_one_copy():
    with Site() as site:
        site.stop("m3")
        site.init("--rotate-ca=trust")
        site.copy_to_hosts("m1", "m2")
        site.refused("clients", "m3 does not respond", "--force")
        for stage in ("clients", "members"):
            site.init(f"--rotate-ca={stage}", "--force")
        site.copy_to_hosts()
        site.start("m3")
        site.wait_until_ready()
        site.ports["m4"], peer_port = free_port(), free_port()
        site.init("--add", f"m4=127.0.0.1:{site.ports['m4']}:{peer_port}")
        add = ("member", "add", "m4", "--learner", f"--peer-urls=https://127.0.0.1:{peer_port}")
        wait_for("member add", lambda: site.ctl(*add).status == 0, pause=0.5)
        shutil.copytree("prod/members/m4", "m4")
        site.start("m4")
        site.wait_until_ready()
        site.init("--rotate-ca=drop")


with tempfile.TemporaryDirectory(prefix="kedge-e2e.") as top:
    os.chdir(top)
    tally.scenario(test_a_member_that_was_down_and_one_that_is_added_need_one_copy)
    os.chdir("/")
tally.end()
