"""A cluster that runs the files of `kedgeutl init` as they are. Each member sees its own /etc and /var/lib."""

import os
import shutil
import tempfile
from pathlib import Path

from harness.member import Member
from harness.programs import KEDGECTL, Result, environment, kedgeutl, run
from harness.tally import check_equal


def on_host(root: str) -> list[str]:
    """The prefix of a command that runs with ROOT/etc as /etc, and ROOT/lib as /var/lib."""
    for name in ("etc", "lib"):
        Path(root, name).mkdir(exist_ok=True)
    script = 'mount --bind "$0/lib" /var/lib && mount --bind "$0/etc" /etc && exec "$@"'
    return ["unshare", "--mount", *([] if os.geteuid() == 0 else ["--map-root-user"]), "sh", "-c", script, root]


class UneditedCluster:
    """Starts at once. `admin` is the environment after sourcing admin/env."""

    def __init__(self, size: int = 3) -> None:
        self.directory = Path(tempfile.mkdtemp(), "prod")
        self.members = [Member(name=f"m{i + 1}") for i in range(size)]
        result = kedgeutl("init", self.directory, *(f"{m.name}={m.endpoint}:{m.peer_port}" for m in self.members))
        check_equal(f"init: {result}", result.status, 0)
        for member in self.members:
            member.under = on_host(member.folder)
            shutil.copytree(self.directory / "members" / member.name, f"{member.folder}/etc/kedge")
            member.launch("--config-file=/etc/kedge/kedge.yaml")
        variables = run("sh", "-c", '. "$0" && env | grep ^ETCDCTL_', self.directory / "admin/env").out
        self.admin = environment(**dict(line.split("=", 1) for line in variables.splitlines()))
        self.ctl("status", "--wait")

    def ctl(self, *arguments: str) -> Result:
        result = run(KEDGECTL, *arguments, env=self.admin)
        check_equal(f"{arguments}: {result}", result.status, 0)
        return result

    def enable_authentication(self) -> None:
        for command in ("user add root:s3cret", "user grant-role root root", "auth enable"):
            self.ctl(*command.split())
