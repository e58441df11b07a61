"""The programs of the build that is tested, the official ones where they have been built, and how tests run them."""

import collections
import functools
import os
import subprocess
import time

from harness import scope, tally

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BIN = os.path.abspath(os.environ.get("KEDGE_BIN", os.path.join(ROOT, "build")))
KEDGE, KEDGECTL, KEDGEUTL = (os.path.join(BIN, name) for name in ("kedge", "kedgectl", "kedgeutl"))
OFFICIAL = os.path.join(ROOT, "build/interop/bin")
ETCD, ETCDCTL, ETCDUTL = (os.environ.get(name.upper(), os.path.join(OFFICIAL, name)) for name in ("etcd", "etcdctl", "etcdutl"))

Result = collections.namedtuple("Result", "status out errors")


def is_there(program):
    """If not, the test is reported as skipped, so that it cannot silently drop a comparison."""
    if not (found := os.access(program, os.X_OK)):
        tally.skip(f"{os.path.basename(program)} is not built; see tests/interop/build.sh")
    return found


def environment(**more):
    """This process's own without what the programs would read of it."""
    return {k: v for k, v in os.environ.items() if not k.startswith(("KEDGE_", "ETCD"))} | more


def begin(program, *arguments, **how):
    """A process that goes on, at most until the test ends. how: as Popen's, text from pipes without it."""
    how = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True, "env": environment()} | how
    process = subprocess.Popen([program, *arguments], **how)
    if scope.active:
        scope.active[-1].callback(process.wait)
        scope.active[-1].callback(process.kill)
    return process


def ended(process, timeout=60):
    out, errors = process.communicate(timeout=timeout)
    return Result(process.returncode, out, errors)


def run(program, *arguments, stdin=None, timeout=60, **how):
    """One that ends by itself. how: as Popen's."""
    how = {"text": True, "env": environment()} | ({"stdin": subprocess.DEVNULL} if stdin is None else {"input": stdin}) | how
    done = subprocess.run([program, *arguments], capture_output=True, timeout=timeout, check=False, **how)
    return Result(done.returncode, done.stdout, done.stderr)


def kedgectl(*arguments, endpoints, **how):
    return run(KEDGECTL, f"--endpoints={endpoints}", *arguments, **how)


def ctl(member, *arguments, **how):
    return kedgectl(*arguments, endpoints=member.endpoint, **{"timeout": 180} | how)


def kedgeutl(*arguments, **how):
    return run(KEDGEUTL, *arguments, **how)


class Running:
    """A kedgectl that goes on; its output so far is in .text()."""

    def __init__(self, member, *args):
        self.path = os.path.join(member.folder, f"out{time.monotonic_ns()}")
        self.file = open(self.path, "wb")
        self.process = begin(KEDGECTL, f"--endpoints={member.endpoint}", *args, stdin=subprocess.PIPE,
                             stdout=self.file, stderr=subprocess.STDOUT, text=False)

    def text(self):
        with open(self.path, "rb") as f:
            return f.read().decode()

    def say(self, line):
        self.process.stdin.write(line.encode() + b"\n")
        self.process.stdin.flush()

    def close(self):
        self.process.kill()
        self.process.wait()
        self.process.stdin.close()
        self.file.close()


def said(member, *arguments, **how):
    """What kedgectl prints to a command that must succeed."""
    result = kedgectl(*arguments, endpoints=member.endpoint, **how)
    if result.status != 0:
        raise AssertionError(f"{' '.join(arguments)[:200]}: {result}")
    return result.out


def has_failpoints(program=KEDGE):
    return _contains(program, b"failpoint panic")


def has_sanitizer(program=KEDGE):
    """Its runtime and a library that is preloaded exclude each other; times and memory of such a build say nothing."""
    return _contains(program, b"__asan_init", b"__tsan_init")


def has_thread_sanitizer():
    return _contains(KEDGE, b"__tsan_init")


@functools.cache
def _contains(program, *texts):
    with open(program, "rb") as f:
        content = f.read()
    return any(text in content for text in texts)
