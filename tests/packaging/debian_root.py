"""A bare Debian 12 in a directory, for tests that install kedge outside the checkout. Needs root and mmdebstrap."""

import os
import shutil
import subprocess
import sys
import tempfile

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
UNSHARE = ["unshare", "--mount", "--propagation", "private"]  # no mount outlives its command


def run(argv, **options):
    """Returns the standard output, or raises RuntimeError with all output."""
    done = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace", check=False, **options)
    if done.returncode != 0:
        raise RuntimeError(f"{argv}: status {done.returncode}\n{done.stdout[-3000:]}{done.stderr[-3000:]}")
    return done.stdout


def require_root():
    if subprocess.run([*UNSHARE, "true"], capture_output=True, check=False).returncode != 0:
        sys.exit("needs root and mount namespaces")


def mirror():
    for line in run(["apt-get", "indextargets", "--format", "$(REPO_URI) $(RELEASE) $(COMPONENT)", "Created-By: Packages"]).splitlines():
        if line.split()[1:] == ["bookworm", "main"]:
            return line.split()[0]
    sys.exit("apt's sources name no mirror of bookworm")


class DebianRoot:
    def __init__(self, parent):
        self.path = tempfile.mkdtemp(prefix="debian.", dir=parent)
        os.chmod(self.path, 0o755)
        run(["mmdebstrap", "--quiet", "--variant=apt", "bookworm", self.path, mirror()])
        shutil.copyfile("/etc/hosts", f"{self.path}/etc/hosts")

    def command(self, script):
        """The command line that runs a shell script in the root. Only proxy settings are inherited."""
        proxies = [f"{name}={value}" for name, value in os.environ.items() if name.endswith("_proxy")]
        return ["chroot", self.path, "env", "-i", f"PATH={PATH}", "HOME=/root", "DEBIAN_FRONTEND=noninteractive", *proxies,
                "sh", "-c", script]

    def run(self, script):
        """Runs a shell script with /proc and /dev, which builds and package installations need."""
        mounts = 'mount -t proc proc "$0/proc" && mount --bind /dev "$0/dev" && exec "$@"'
        return run([*UNSHARE, "sh", "-c", mounts, self.path, *self.command(script)])
