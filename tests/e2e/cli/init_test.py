"""kedgeutl init: its files, its refusals, renewal and --add. openssl, age and the official etcd judge what it writes.
docs/guides/production.md runs a cluster of three from its files."""

import os
import resource
import shutil
import signal
import time
from pathlib import Path

import pytest

from harness import tally
from harness.cluster import Cluster
from harness.ports import free_port
from harness.programs import ETCD, ETCDCTL, KEDGE, KEDGECTL, kedgeutl, run
from harness.tally import check, check_equal

pytestmark = pytest.mark.quick

MEMBERS = ["a=10.0.0.1", "b=db.example.org:4001", "c=10.0.0.3"]


@pytest.fixture(autouse=True)
def in_an_empty_directory(directory):
    os.chdir(directory)


def init(*arguments):
    result = kedgeutl("init", *arguments)
    check_equal(f"init {arguments}: {result}", result.status, 0)
    return result


def tree():
    return {str(path): path.is_file() and path.read_bytes() for path in Path().rglob("*")}


def refused(cause, *arguments, **how):
    before = tree()
    result = kedgeutl("init", *arguments, **how)
    check(result.status in (1, 128) and cause in result.errors and not result.out, f"{arguments}: expected {cause!r}, got {result}")
    check("hunter2" not in result.errors, f"a secret in {result.errors}")
    check_equal(f"the files after {arguments}", tree(), before)


def bootstrap_files():
    return sorted(str(path) for path in Path("prod").rglob("pending"))


def verifies(ca, certificate, *options):
    return run("openssl", "verify", "-x509_strict", "-CAfile", ca, *options, certificate).status == 0


def test_the_files_are_valid_and_secrets_stay_private():
    os.mkdir("prod")
    result = init("prod/", *MEMBERS, "--backup-dir=/mnt/back ups")
    check_equal("warnings", result.errors, "")
    check("tar -cC prod/members/b --owner=kedge --group=kedge --mode=go= . | ssh root@db.example.org " in result.out, result.out)
    check_equal("a member's files", sorted(os.listdir("prod/members/a")), ["bootstrap", "ca.crt", "kedge.env", "kedge.yaml", "member.crt", "member.key"])
    check_equal("bootstrap files", bootstrap_files(), [f"prod/members/{name}/bootstrap/pending" for name in "abc"])
    for path in Path("prod").rglob("*"):
        check(path.suffix in (".crt", ".yml") or path.name in ("env", ".gitignore") or path.stat().st_mode & 0o77 == 0, f"others can read {path}")
    ca = "prod/ca/ca.crt"
    check(verifies(ca, "prod/members/a/member.crt", "-purpose", "sslclient", "-verify_ip", "10.0.0.1"), "a as a peer")
    check(verifies(ca, "prod/members/b/member.crt", "-purpose", "sslserver", "-verify_hostname", "db.example.org"), "b as a server")
    check(not verifies(ca, "prod/members/a/member.crt", "-verify_ip", "10.0.0.3"), "a can pose as c")
    check(not verifies(ca, "prod/admin/client.crt", "-purpose", "sslserver"), "the client can pose as a server")
    config = Path("prod/members/b/kedge.yaml").read_text()
    check('listen-peer-urls: "https://[::]:4002"' in config and 'backup-dir: "/mnt/back ups"' in config, config)
    check(f'backup-encrypt: "{run("age-keygen", "-y", "prod/backup-key.txt").out.strip()}"' in config, "age derives another public key")
    os.mkdir("other")
    warnings = init("other/prod", *MEMBERS[:2], "--backup-dir=/home/backups").errors
    check("2 members tolerate no more failures than 1" in warnings and "keep backups in /home" in warnings, warnings)
    token = next(line for line in config.splitlines() if line.startswith("initial-cluster-token"))
    check(token in Path("prod/members/c/kedge.yaml").read_text(), "the members have different tokens")
    check(token not in Path("other/prod/members/a/kedge.yaml").read_text(), "two clusters have the same token")


def limit_file_size():
    signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
    resource.setrlimit(resource.RLIMIT_FSIZE, (400, 400))


def test_bad_input_changes_nothing():
    refused("is the current directory", ".", *MEMBERS, "--cluster-name=x")
    init("prod", *MEMBERS)
    refused("prod is not empty", "prod", *MEMBERS)
    refused("must be a directory", *MEMBERS)
    refused("two members have the name a", "new", *MEMBERS, "a=10.0.0.9")
    refused("--cluster-name", "my cluster", *MEMBERS)
    refused("--cert-days", "new", *MEMBERS, "--cert-days=0")
    refused("--backup-dir is empty", "new", *MEMBERS, "--backup-dir=")
    refused("absolute path", "new", *MEMBERS, "--backup-dir=gs://bucket")
    refused("in the data directory", "new", *MEMBERS, "--backup-dir=/var/lib/kedge/backups")
    refused("credentials", "new", *MEMBERS, "--backup-dir=s3://bucket/x?secret=hunter2")
    refused("File too large", "new", *MEMBERS, preexec_fn=limit_file_size)
    refused("only to a new cluster", "prod", "--renew", "--backup-dir=/mnt")
    refused("both use the address", "prod", "--add", "d=10.0.0.1")
    os.rename("prod/ca/ca.key", "ca.key")
    refused("cannot read the CA key prod/ca/ca.key", "prod", "--renew")
    shutil.copy("prod/admin/client.key", "prod/ca/ca.key")
    refused("is not the key of", "prod", "--add", "d=10.0.0.4")


def test_a_file_that_was_saved_on_windows():
    init("prod", *MEMBERS)
    config = Path("prod/members/a/kedge.yaml")
    config.write_bytes(b"\xef\xbb\xbf" + config.read_bytes().replace(b"\n", b"\r\n"))
    check("ssh root@10.0.0.4" in init("prod", "--add", "d=10.0.0.4").out, "the commands for the systemd unit are missing")
    check("initial-cluster-token" in Path("prod/members/d/kedge.yaml").read_text(), "the shared settings are missing")


def test_only_a_new_cluster_gets_bootstrap_files():
    init("prod", *MEMBERS)
    before = bootstrap_files()
    init("prod", "--add", "d=10.0.0.4")
    init("prod", "--renew")
    check_equal("bootstrap files", bootstrap_files(), before)
    for name in "ad":
        config = Path(f"prod/members/{name}/kedge.yaml").read_text()
        check('bootstrap-file: "/etc/kedge/bootstrap/pending"' in config, config)


def test_renewal_keeps_every_file_and_extends_a_ca_that_expires():
    init("prod", *MEMBERS)
    before = tree()
    check("CA certificate" not in init("prod", "--renew").out, "a new CA was extended")
    after = tree()
    check(set(before.values()) <= set(after.values()), "renewal lost a file")
    for path in ("members/c/member.key", "admin/client.crt", "clients/prometheus/client.crt"):
        check(before[f"prod/{path}"] != after[f"prod/{path}"] == after[f"prod/renewal-1/{path}"], f"{path} is not the current one")
    check(verifies("prod/ca/ca.crt", "prod/renewal-1/members/c/member.crt", "-verify_ip", "10.0.0.3"), "the renewed certificate")
    expiring = run("openssl", "x509", "-in", "prod/ca/ca.crt", "-key", "prod/ca/ca.key", "-days", "30").out
    for path in Path("prod").rglob("ca.crt"):
        path.write_text(expiring)
    check("prod/renewal-2/admin/ca.crt is a new certificate" in init("prod", "--renew").out, "the extension was not reported")
    new_ca, new = "prod/renewal-2/members/a/ca.crt", "prod/renewal-2/members/a/member.crt"
    check(verifies("prod/ca/ca.crt", new) and verifies(new_ca, "prod/admin/client.crt"), "old and new do not trust each other")
    later = str(int(time.time()) + 300 * 86400)
    check(verifies(new_ca, new, "-attime", later) and not verifies("prod/ca/ca.crt", new, "-attime", later), "the CA was not extended")


def serving(program, *directories):
    cluster = Cluster(len(directories), program=program)
    for member, directory in zip(cluster.members, directories):
        member.launch("--config-file=kedge.yaml", cwd=directory)
    return cluster


def client(program, *arguments):
    return run("sh", "-c", '. "./it\'s/admin/env" && exec "$@"', "sh", program, "--command-timeout=30s", *arguments)


@pytest.mark.etcd
def test_etcd_joins_with_the_files_of_an_added_member():
    init("it's", f"a=127.0.0.1:{free_port()}:{free_port()}", "--cluster-name=trial", "--config-dir=.", "--data-dir=data")
    with open("it's/members/a/kedge.yaml", "a") as config:
        config.write("strict-reconfig-check: false\n")
    port, peer_port = free_port(), free_port()
    init("it's", "--add", f"b=127.0.0.1:{port}:{peer_port}")
    check("strict-reconfig-check" in Path("it's/members/b/kedge.yaml").read_text(), "the new member lacks an edited setting")
    with serving(KEDGE, "it's/members/a"):
        tally.wait_for("a write through etcdctl", lambda: client(ETCDCTL, "put", "greeting", "hello").status == 0)
        added = client(KEDGECTL, "member", "add", "b", "--learner", f"--peer-urls=https://127.0.0.1:{peer_port}")
        check_equal(f"member add: {added}", added.status, 0)
        with serving(ETCD, "it's/members/b"):
            files = [f"--{flag}=it's/admin/{file}" for flag, file in (("cacert", "ca.crt"), ("cert", "client.crt"), ("key", "client.key"))]
            get = [f"--endpoints=https://127.0.0.1:{port}", *files, "get", "greeting", "--consistency=s"]
            tally.wait_for("the key on etcd", lambda: "hello" in run(KEDGECTL, *get).out)


def test_members_that_lose_their_data_bootstrap_no_second_cluster():
    init("it's", *(f"{name}=127.0.0.1:{free_port()}:{free_port()}" for name in "abc"), "--cluster-name=trial", "--config-dir=.",
         "--data-dir=data")
    members = [Path("it's/members", name) for name in "abc"]

    def bootstrap():
        with serving(KEDGE, *members):
            tally.wait_for("a write", lambda: client(KEDGECTL, "put", "greeting", "hello").status == 0)
            tally.wait_for("the removal of the files", lambda: not any((member / "bootstrap/pending").exists() for member in members))

    bootstrap()
    for lost in (members[:2], members):
        for member in lost:
            shutil.rmtree(member / "data")
        with serving(KEDGE, *lost) as cluster:
            for member in cluster.members:
                tally.wait_for(f"the advice of {member.name}", lambda member=member: "touch ./bootstrap/pending" in member.output(1000))
            check_equal("WAL segments of a second cluster", [path for member in lost for path in member.rglob("*.wal")], [])
    for member in members:
        (member / "bootstrap/pending").touch()
    bootstrap()
