"""kedge --check-config. For each configuration of a table, its verdict must agree with a real start, and it must change nothing."""

import contextlib
import json
import os
import re
import shutil
import socket
import tempfile
from os.path import expandvars
from types import SimpleNamespace

import pytest

from harness.certificates import Authority, server_flags
from harness.fakes import buckets
from harness.fakes.service_manager import Manager
from harness.member import Member
from harness.ports import free_port
from harness.programs import KEDGE, environment, has_sanitizer, kedgectl, run
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.quick

VALID, DEFECTIVE, REFUSED = "The configuration is valid.", "would start, but it would not work as configured.", "would not start."
# The tables are built before the ports and certificates exist, so they refer to these through variables.
CA = SimpleNamespace(certificate="$CERTS/ca.crt", pair=lambda name: (f"$CERTS/{name}.crt", f"$CERTS/{name}.key"))
CLIENT, PEER = "$CLIENT_PORT", "$PEER_PORT"


@pytest.fixture(scope="module", autouse=True)
def variables(file_scope):
    authority = Authority(tempfile.mkdtemp())
    Authority(authority.folder, "other")
    authority.sign("good")
    authority.sign("expired", days=-1)
    authority.sign("elsewhere", hosts="DNS:elsewhere.invalid", use="serverAuth")
    os.environ.update(CERTS=authority.folder, CLIENT_PORT=str(free_port()), PEER_PORT=str(free_port()))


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
        file.write(expandvars(text))


def checked(directory, flags, verdict, *words, **how):
    result = run(KEDGE, "--check-config", *map(expandvars, flags), cwd=directory, **how)
    check(result.out.endswith(verdict + "\n") and result.status == (verdict != VALID) and result.errors == "", result)
    check(all(word in result.out for word in words), f"{words} in {result.out}")
    for finding in re.findall(r"^error: .*(?:\n  .*)*", result.out, re.MULTILINE):
        check("\n  next: " in finding, f"no next step in {finding}")
    return result.out


@contextlib.contextmanager
def real_start(directory, flags, env=None):
    """Waits until the member reports that it is ready, or exits."""
    with Member() as member:
        manager = Manager(member)
        member.launch(*map(expandvars, flags), cwd=directory, env=(env or environment()) | member.environment)
        wait_for("readiness or an exit", lambda: manager.told(0.01) == "READY=1" or not member.running(), pause=0)
        member.ready = member.running()
        yield member


def agrees(flags, verdict, *words, prepare=lambda directory: None, env=None):
    directory = tempfile.mkdtemp()
    prepare(directory)
    before = tree(directory)
    checked(directory, [*BASE, *flags], verdict, *words, env=env or environment())
    check_equal("the files after the check", tree(directory), before)
    with real_start(directory, [*BASE, *flags], env) as start:
        check_equal("the real start", (start.ready, start.process.poll() in (1, 2)), (verdict != REFUSED, verdict == REFUSED))
        if verdict == REFUSED:
            start.process.may_exit(1, 2)


def with_data(directory, name="data", flags=()):
    with real_start(directory, [*BASE, f"--data-dir={name}", *flags]) as start:
        check(start.ready, "the first start failed")
        start.stop(90)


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
    "another CA": ([*TLS, "--peer-trusted-ca-file=$CERTS/other.crt"], DEFECTIVE, "unknown authority"),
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


@pytest.mark.parametrize("title", TABLE)
def test_flags(title):
    agrees(*TABLE[title])


@pytest.mark.parametrize("title", PREPARED)
def test_files(title):
    prepare, *row = PREPARED[title]
    agrees(*row, prepare=prepare)


def test_a_variable_does_not_ask_for_a_check():
    agrees([], VALID, "KEDGE_CHECK_CONFIG", "ETCD_CHECK_CONFIG", env=environment(KEDGE_CHECK_CONFIG="true", ETCD_CHECK_CONFIG="true"))


def test_a_variable_beside_its_flag():
    agrees([], REFUSED, "conflicting environment variable", "ETCD_NAME", env=environment(ETCD_NAME="m"))


def test_a_missing_value_does_not_start_a_member(directory):
    result = run(KEDGE, *map(expandvars, BASE), "--data-dir", "--check-config", cwd=directory)
    check(result.status == 1 and "flag needs an argument: -data-dir" in result.out, result)


def test_a_port_in_use():
    with socket.create_server(("127.0.0.1", free_port())) as taken:
        agrees([f"--listen-metrics-urls=http://127.0.0.1:{taken.getsockname()[1]}"], REFUSED, "address already in use")


def test_all_problems_at_once(directory):
    flags = [*BASE, *TLS, "--nmae=m", "--max-wals=x", "--backup-keep=x", "--key-file=none", "--peer-key-file=none", "--audit-log=none/audit",
             "--backup-dir=s3://id:hunter2@bucket/x", "--log-level=loud"]
    out = checked(directory, flags, REFUSED, "9 errors", "ETCD_MAX_TXN_OPS", env=environment(ETCD_MAX_TXN_OPS="x"))
    check("hunter2" not in out, out)


def test_beside_the_running_member(directory):
    with real_start(directory, BASE):
        checked(directory, BASE, VALID, "a running member uses it", "0 errors, 0 warnings")
        checked(directory, [*BASE, "--name=n", f"--initial-cluster=m=http://127.0.0.1:{PEER}"], VALID, "belongs to another member")
        wait_for("a put", lambda: kedgectl("put", "k", "v", endpoints=f"127.0.0.1:{expandvars(CLIENT)}").status == 0)


@pytest.mark.root
def test_permissions(directory):
    os.chmod(directory, 0o755)
    os.mkdir(f"{directory}/data", 0o700)
    program = shutil.copy(KEDGE, directory)  # the checkout, with the sanitizers' files, may be closed to other users
    checked(directory, [*BASE, "--backup-dir=."], REFUSED, "chown -R 65534:65534 data", "cannot write to the destination",
            executable=program, user=65534, group=65534, env=environment(ASAN_OPTIONS="detect_leaks=0", TSAN_OPTIONS=""))
    os.chown(f"{directory}/data", 65534, 65534)
    checked(directory, BASE, VALID, "this check runs as root")


def test_a_bucket_is_only_listed(directory, store):
    flags = [*BASE, f"--backup-dir={store.url('x')}", "--backup-credentials=env"]
    checked(directory, flags, VALID, "can list the bucket", env=buckets.environment(store, **buckets.keys()))
    check_equal("the requests", (len(store.requests), store.objects), (1, {}))
    checked(directory, flags, DEFECTIVE, "SignatureDoesNotMatch", env=buckets.environment(store, **buckets.keys(secret="wrong")))
    checked(directory, flags, DEFECTIVE, "AWS_ACCESS_KEY_ID", env=buckets.environment(store))


def test_no_system_call_writes_or_listens(directory):
    if has_sanitizer():
        pytest.skip("not the plain build")  # a sanitizer's runtime creates files
    with_data(directory)
    flags = [*BASE, *urls("https"), *server_flags(CA, "good")[:4], "--peer-auto-tls", "--log-outputs=log", "--audit-log=audit", "--backup-dir=."]
    traced = run("strace", "-f", "-e", "trace=%file,listen,connect,ftruncate,fallocate,pwrite64,fchmod,fchown", KEDGE, "--check-config",
                 *map(expandvars, flags), cwd=directory)
    check(traced.out.endswith(VALID + "\n") and "snap/db" in traced.errors, traced)
    calls = set(re.findall(r"^(?:\[pid +\d+\] )?(\w+)\(", traced.errors, re.MULTILINE))
    reading = {"execve", "access", "faccessat", "faccessat2", "open", "openat", "stat", "lstat", "newfstatat", "statx", "statfs", "readlink",
               "readlinkat", "getcwd"}
    check_equal("calls that do not only read", calls - reading, set())
    check_equal("files opened for writing", re.findall(r".*O_(?:WRONLY|RDWR|CREAT|TRUNC).*", traced.errors), [])


def test_an_environment_file_is_read_as_systemd_reads_it(directory):
    flags = [expandvars(flag) for flag in BASE]
    write(directory, "env", "; a comment\nKEDGE_BACKUP_DIR='no such;>ran'\nexport ETCD_NAME=hunter2\n")
    result = run(KEDGE, "--check-config", "--env-file=env", *flags, cwd=directory)
    check(result.status == 1 and "no such;>ran" in result.out and "without `export`" in result.out and "hunter2" not in result.out, result)
    check("cannot read the environment file" in run(KEDGE, "--check-config", "--env-file=none", *flags, cwd=directory).out, "a missing file")
    write(directory, "env", "# a comment \\\nKEDGE_BACKUP_DIR=.\n")
    check("env: line 2" in run(KEDGE, "--check-config", "--env-file=env", *flags, cwd=directory).out, "an ambiguous file")
    start = run(KEDGE, "--env-file=env", *flags, cwd=directory)
    check(start.status == 1 and "only with --check-config" in start.errors, start)
    check_equal("the files", os.listdir(directory), ["env"])
