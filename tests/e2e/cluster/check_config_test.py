"""kedge --check-config. For each configuration of a table, its verdict must agree with a real start, and it must change nothing."""

import functools
import json
import os
import re
import shutil
import socket
import subprocess
import tempfile

from harness import tally
from harness.certificates import Authority, server_flags
from harness.fakes import buckets
from harness.ports import free_port
from harness.programs import KEDGE, begin, environment, has_sanitizer, kedgectl, run
from harness.tally import check, check_equal, wait_for

VALID, DEFECTIVE, REFUSED = "The configuration is valid.", "would start, but it would not work as configured.", "would not start."
TOP = tempfile.mkdtemp(prefix="kedge-e2e.")
CA, OTHER_CA = Authority(TOP), Authority(TOP, "other")
CA.sign("good")
CA.sign("expired", days=-1)
CA.sign("elsewhere", hosts="DNS:elsewhere.invalid", use="serverAuth")
CLIENT, PEER = free_port(), free_port()


def urls(scheme="http", client=CLIENT, peer=PEER):
    return [f"--{flag}={scheme}://127.0.0.1:{port}" for flag, port in (
        ("listen-client-urls", client), ("advertise-client-urls", client), ("listen-peer-urls", peer), ("initial-advertise-peer-urls", peer))]


BASE = ["--name=m", "--data-dir=data", "--heartbeat-interval=10", "--election-timeout=50", "--unsafe-no-fsync", *urls()]
TLS = [*urls("https"), *server_flags(CA, "good")]


def tree(directory):
    paths = [os.path.join(above, name) for above, dirs, files in os.walk(directory) for name in (".", *dirs, *files)]
    return {path: (info.st_ino, info.st_mode, info.st_size, info.st_mtime_ns, info.st_ctime_ns) for path in paths for info in [os.lstat(path)]}


def write(directory, name, text=""):
    with open(os.path.join(directory, name), "w", encoding="utf-8") as file:
        file.write(text)


def checked(directory, flags, verdict, *words, **how):
    result = run(KEDGE, "--check-config", *flags, cwd=directory, **how)
    check(result.out.endswith(verdict + "\n") and result.status == (verdict != VALID) and result.errors == "", result)
    check(all(word in result.out for word in words), f"{words} in {result.out}")
    for finding in re.findall(r"^error: .*(?:\n  .*)*", result.out, re.MULTILINE):
        check("\n  next: " in finding, f"no next step in {finding}")
    return result.out


class Start:
    """A real start, until the member reports that it is ready or exits."""

    def __init__(self, directory, flags, env=None):
        self.manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.manager.bind(os.path.join(tempfile.mkdtemp(dir=TOP), "notify"))
        self.manager.settimeout(0.01)
        self.process = begin(KEDGE, *flags, cwd=directory, env=(env or environment()) | {"NOTIFY_SOCKET": self.manager.getsockname()},
                             stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.ready = False

    def settled(self):
        try:
            self.ready = self.manager.recv(100) == b"READY=1"
        except TimeoutError:
            pass
        return self.ready or self.process.poll() is not None

    def __enter__(self):
        tally.until(self.settled, 90, pause=0)
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.manager.close()


def agrees(flags, verdict, *words, prepare=lambda directory: None, env=None):
    directory = tempfile.mkdtemp(dir=TOP)
    prepare(directory)
    before = tree(directory)
    checked(directory, [*BASE, *flags], verdict, *words, env=env or environment())
    check_equal("the files after the check", tree(directory), before)
    with Start(directory, [*BASE, *flags], env) as start:
        check_equal("the real start", (start.ready, start.process.poll() in (1, 2)), (verdict != REFUSED, verdict == REFUSED))


def with_data(directory, name="data", flags=()):
    with Start(directory, [*BASE, f"--data-dir={name}", *flags]) as start:
        check(start.ready, "the first start failed")
        start.process.terminate()
        start.process.wait(90)


def with_swapped_database(directory):
    with_data(directory)
    with_data(directory, "other", ["--initial-cluster-token=other"])
    os.rename(f"{directory}/other/member/snap/db", f"{directory}/data/member/snap/db")


def with_older_wal(directory):
    with_data(directory)
    os.rename(f"{directory}/data/member/wal", f"{directory}/older")
    run("cp", "-a", "--sparse=always", f"{directory}/older", f"{directory}/data/member/wal")
    with_data(directory)
    shutil.rmtree(f"{directory}/data/member/wal")
    os.rename(f"{directory}/older", f"{directory}/data/member/wal")


def config_file(**more):
    keys = dict(flag[2:].split("=") for flag in ["--name=m", "--data-dir=data", *urls()]) | {"heartbeat-interval": 10, "election-timeout": 50}
    return lambda directory: write(directory, "kedge.yaml", json.dumps(keys | more, indent=1))


TABLE = {
    "everything that a start creates": (
        [*urls("https"), "--auto-tls", "--peer-auto-tls", "--log-outputs=log", "--audit-log=data/audit", "--backup-dir=."], VALID, "first start"),
    "mutual TLS": (TLS, VALID, "expires soon"),
    "an unknown flag": (["--nmae=m"], REFUSED, "not defined: -nmae"),
    "a stray argument": (["start"], REFUSED, '"start" is not a valid flag'),
    "https without certificates": (urls("https"), REFUSED, "--cert-file", "--peer-cert-file", "2 errors"),
    "a short election timeout": (["--election-timeout=20"], REFUSED, "5 times"),
    "a bad recipient": (["--backup-dir=.", "--backup-encrypt=age1x"], REFUSED, "--backup-encrypt"),
    "a name that is not in the cluster": ([f"--initial-cluster=x=http://127.0.0.1:{PEER}"], REFUSED, "couldn't find local name"),
    "a log in the new data directory": (["--log-outputs=data/log"], REFUSED, "open sink"),
    "an audit log without its directory": (["--audit-log=none/audit"], REFUSED, "audit log"),
    "a missing token key": (["--auth-token=jwt,sign-method=RS256,priv-key=none"], REFUSED, "invalid auth options"),
    "one port twice": ([f"--listen-metrics-urls=http://127.0.0.1:{PEER}"], REFUSED, "use the same port"),
    "a socket without its directory": (["--listen-metrics-urls=unix:///nonexistent/s"], REFUSED, "cannot listen"),
    "another certificate's key": ([*TLS, f"--key-file={CA.pair('expired')[1]}"], REFUSED, "error: client TLS", "does not match"),
    "a missing peer CA": ([*TLS, "--peer-trusted-ca-file=none"], REFUSED, "error: peer TLS", "none"),
    "an expired certificate": ([*TLS, *server_flags(CA, "good", "expired")], DEFECTIVE, "expired.crt would be rejected", "has expired"),
    "another CA": ([*TLS, f"--peer-trusted-ca-file={OTHER_CA.certificate}"], DEFECTIVE, "unknown authority"),
    "wrong names and usage": ([*TLS, *server_flags(CA, "elsewhere")], DEFECTIVE, "alternative name 127.0.0.1", "usage clientAuth"),
    "a missing CRL and backup directory": ([*TLS, "--client-crl-file=none", "--backup-dir=none"], DEFECTIVE, "CRL", "error: backups", "2 errors"),
}
PREPARED = {
    "a file as the data directory": (lambda directory: write(directory, "data"), [], REFUSED, "not a directory"),
    "existing data, whatever the initial cluster": (with_data, [f"--initial-cluster=x=http://127.0.0.1:{PEER}"], VALID, "holds member"),
    "a wrong WAL directory": (with_data, ["--wal-dir=wal"], REFUSED, "omit --wal-dir"),
    "another member's database": (with_swapped_database, [], REFUSED, "belongs to another member"),
    "an older copy of the WAL": (with_older_wal, [], REFUSED, "ends before the database"),
    "a file, which overrides flags": (config_file(), ["--config-file=kedge.yaml", "--election-timeout=1"], VALID),
    "a key does not ask for a check": (config_file(**{"check-config": True}), ["--config-file=kedge.yaml"], VALID, "key: check-config"),
    "two bad keys": (config_file(**{"max-wals": "x", "pre-vote": 3}), ["--config-file=kedge.yaml"], REFUSED, "line 10 ", "line 11 ", "2 errors"),
    "a missing file": (lambda directory: None, ["--config-file=kedge.yaml"], REFUSED, "open kedge.yaml", "1 error,"),
}


def test_a_variable_does_not_ask_for_a_check():
    agrees([], VALID, "KEDGE_CHECK_CONFIG", "ETCD_CHECK_CONFIG", env=environment(KEDGE_CHECK_CONFIG="true", ETCD_CHECK_CONFIG="true"))


def test_a_variable_beside_its_flag():
    agrees([], REFUSED, "conflicting environment variable", "ETCD_NAME", env=environment(ETCD_NAME="m"))


def test_a_missing_value_does_not_start_a_member():
    result = run(KEDGE, *BASE, "--data-dir", "--check-config", cwd=TOP)
    check(result.status == 1 and "flag needs an argument: -data-dir" in result.out, result)


def test_a_port_in_use():
    with socket.create_server(("127.0.0.1", free_port())) as taken:
        agrees([f"--listen-metrics-urls=http://127.0.0.1:{taken.getsockname()[1]}"], REFUSED, "address already in use")


def test_all_problems_at_once():
    flags = [*BASE, *TLS, "--nmae=m", "--max-wals=x", "--backup-keep=x", "--key-file=none", "--peer-key-file=none", "--audit-log=none/audit",
             "--backup-dir=s3://id:hunter2@bucket/x", "--log-level=loud"]
    out = checked(TOP, flags, REFUSED, "9 errors", "ETCD_MAX_TXN_OPS", env=environment(ETCD_MAX_TXN_OPS="x"))
    check("hunter2" not in out, out)


def test_beside_the_running_member():
    directory = tempfile.mkdtemp(dir=TOP)
    with Start(directory, BASE):
        checked(directory, BASE, VALID, "a running member uses it", "0 errors, 0 warnings")
        checked(directory, [*BASE, "--name=n", f"--initial-cluster=m=http://127.0.0.1:{PEER}"], VALID, "belongs to another member")
        wait_for("a put", lambda: kedgectl("put", "k", "v", endpoints=f"127.0.0.1:{CLIENT}").status == 0)


def test_permissions():
    if os.getuid() != 0:
        raise tally.Skipped("only root can be somebody else")
    with tempfile.TemporaryDirectory(prefix="kedge-e2e.") as directory:
        os.chmod(directory, 0o755)
        os.mkdir(f"{directory}/data", 0o700)
        program = shutil.copy(KEDGE, directory)  # the checkout, with the sanitizers' files, may be closed to other users
        checked(directory, [*BASE, "--backup-dir=."], REFUSED, "chown -R 65534:65534 data", "cannot write to the destination",
                executable=program, user=65534, group=65534, env=environment(ASAN_OPTIONS="detect_leaks=0", TSAN_OPTIONS=""))
        os.chown(f"{directory}/data", 65534, 65534)
        checked(directory, BASE, VALID, "this check runs as root")


def test_a_bucket_is_only_listed():
    store = buckets.Store()
    try:
        flags = [*BASE, f"--backup-dir={store.url('x')}", "--backup-credentials=env"]
        checked(TOP, flags, VALID, "can list the bucket", env=buckets.environment(store, **buckets.keys()))
        check_equal("the requests", (len(store.requests), store.objects), (1, {}))
        checked(TOP, flags, DEFECTIVE, "SignatureDoesNotMatch", env=buckets.environment(store, **buckets.keys(secret="wrong")))
        checked(TOP, flags, DEFECTIVE, "AWS_ACCESS_KEY_ID", env=buckets.environment(store))
    finally:
        store.close()


def test_no_system_call_writes_or_listens():
    directory = tempfile.mkdtemp(dir=TOP)
    with_data(directory)
    flags = [*BASE, *urls("https"), *server_flags(CA, "good")[:4], "--peer-auto-tls", "--log-outputs=log", "--audit-log=audit", "--backup-dir=."]
    traced = run("strace", "-f", "-e", "trace=%file,listen,connect,ftruncate,fallocate,pwrite64,fchmod,fchown", KEDGE, "--check-config", *flags,
                 cwd=directory)
    check(traced.out.endswith(VALID + "\n") and "snap/db" in traced.errors, traced)
    calls = set(re.findall(r"^(?:\[pid +\d+\] )?(\w+)\(", traced.errors, re.MULTILINE))
    reading = {"execve", "access", "faccessat", "faccessat2", "open", "openat", "stat", "lstat", "newfstatat", "statx", "statfs", "readlink",
               "readlinkat", "getcwd"}
    check_equal("calls that do not only read", calls - reading, set())
    check_equal("files opened for writing", re.findall(r".*O_(?:WRONLY|RDWR|CREAT|TRUNC).*", traced.errors), [])


try:
    for title, row in TABLE.items():
        tally.scenario(agrees, *row, name=title)
    for title, (preparation, *row) in PREPARED.items():
        tally.scenario(functools.partial(agrees, prepare=preparation), *row, name=title)
    for test in tally.scenarios(dict(globals())):
        if test is not test_no_system_call_writes_or_listens or not has_sanitizer():  # a sanitizer's runtime creates files
            tally.scenario(test)
finally:
    shutil.rmtree(TOP, ignore_errors=True)
tally.end()
