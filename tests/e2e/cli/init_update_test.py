"""cluster.yaml, and what kedgeutl init --update does to the directory."""

import os
import re
import shutil
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import yaml

from harness.programs import kedgeutl, run
from harness.subjects.init_directory import (
    FILE,
    address,
    append,
    check_nothing_left,
    create,
    described,
    editing,
    files,
    handshake,
    init,
    refused,
    replace,
    settings_of,
)
from harness.tally import check, check_equal

pytestmark = pytest.mark.quick


@pytest.fixture(autouse=True)
def in_a_new_directory(directory):
    os.chdir(directory)
    create()


def test_settings_are_written_as_etcd_reads_them_without_the_ca_key():
    os.rename("prod/ca/ca.key", "ca.key")
    append(FILE, "  quota-backend-bytes: 8GiB\n  corrupt-check-time: 10m\n  election-timeout: '2000'\n  auto-compaction-retention: 1\n")
    init("--update")
    expected = {"quota-backend-bytes": 8 << 30, "corrupt-check-time": 600 * 10**9, "election-timeout": 2000, "auto-compaction-retention": "1"}
    check_equal("m2", {key: settings_of("m2")[key] for key in expected}, expected)
    FILE.write_bytes(b"\xef\xbb\xbf" + FILE.read_bytes().replace(b"\n", b" # why\r\n"))
    check_nothing_left()
    refused("cannot read the CA key", arguments=("--update", "--renew"))
    replace(FILE, "8GiB", "lots")
    refused("prod/cluster.yaml, line ", "quota-backend-bytes")


def test_an_edited_setting_must_move_to_cluster_yaml():
    append("prod/members/m2/kedge.yaml", "quota-backend-bytes: 8GiB\n")
    append(FILE, "  election-timeout: 2s\n")
    refused("members/m2/kedge.yaml was edited", ":\n  quota-backend-bytes: 8GiB\nTo")
    append(FILE, "  quota-backend-bytes: 8589934592\n")
    init("--update")
    check_equal("the other change", settings_of("m2")["election-timeout"], 2000)
    replace("prod/members/m1/kedge.yaml", "  allowed-cn: [kedge-member]\n", "backup-dir: s3://key:hunter2@bucket\n")
    refused("  peer-transport-security:\n    allowed-cn: []\n")
    os.remove("prod/members/m1/kedge.yaml")
    init("--update")
    check_equal("a first member's state", settings_of("m1")["initial-cluster-state"], "new")


def test_added_cas_and_foreign_certificates_are_edits():
    kedgeutl("init", "other", f"m1={address(2)}", "--cluster-name=prod")
    other = Path("other/ca/ca.crt").read_text()
    append("prod/members/m1/ca.crt", other)
    append("prod/admin/ca.crt", other)
    for stage in ("trust", "clients", "members", "drop"):
        init("--rotate-ca", stage, "--force")
    refused("members/m1/ca.crt was edited", "extra-cas: extra-cas.crt")
    append(FILE, "extra-cas: extra-cas.crt\n")
    refused("missing or has no PEM certificate")
    Path("prod/extra-cas.crt").write_text(other)
    shutil.copytree("other/admin", "prod/clients/kube-apiserver", dirs_exist_ok=True)
    check("from another CA" in init("--update", "--renew"), "no warning")
    check_equal("the foreign certificate", files()["prod/clients/kube-apiserver/client.crt"], Path("other/admin/client.crt").read_bytes())
    handshake("prod/clients/kube-apiserver", "prod/members/m3", "127.0.0.4")
    replace(FILE, "extra-cas: extra-cas.crt\n", "")
    init("--update")
    check_equal("who trusts it", [other in Path(f"prod/{name}/ca.crt").read_text() for name in ("members/m1", "admin")], [False, True])


def test_the_operators_lines_stay_while_the_files_follow_the_members_and_the_directory():
    append("prod/admin/env", "export ETCDCTL_DIAL_TIMEOUT=9s\n")
    append("prod/clients/prometheus/prometheus.yml", "rule_files: [alerts.yaml]\n")
    append("prod/members/m1/kedge.env", "AWS_SECRET_ACCESS_KEY=hunter2\n")
    with editing() as cluster:
        cluster["members"]["m4"] = address(5)
    os.renames("prod", "moved/prod")
    os.chdir("moved")
    init("--update")
    env, scrape = Path("prod/admin/env").read_text(), yaml.safe_load(files()["prod/clients/prometheus/prometheus.yml"])
    check("127.0.0.5" in env and env.count("/moved/prod/admin/") == 3 and "9s" in env, env)
    check(len(scrape["scrape_configs"][0]["static_configs"][0]["targets"]) == 4 and "rule_files" in scrape, scrape)
    check_equal("secrets", [b"hunter2" in files()[f"prod/members/m{i}/kedge.env"] for i in (1, 2, 4)], [True, False, True])
    replace("prod/admin/env", "127.0.0.5", "localhost")
    check_nothing_left()
    check("admin/env keeps an edit" in init("--update"), "no warning")


@pytest.mark.slow("it creates a second directory")
def test_only_a_new_cluster_gets_a_wal_limit():
    shutil.rmtree("prod")
    create("--backup-dir=/mnt/backups")
    keep = settings_of("m1")["backup-keep"]
    check_equal("retention", keep, "last=7,hourly=24,daily=7,weekly=4,wal=7d")
    FILE.write_text(FILE.read_text() + "  backup-keep: daily=3\n")  # as a script for an earlier release does
    init("--update")
    check_equal("the appended retention", settings_of("m1")["backup-keep"], "daily=3")
    FILE.write_text(re.sub(r"  backup-keep:.*\n", "", FILE.read_text()))  # as earlier releases wrote it
    init("--update")
    check("wal=" not in Path("prod/members/m1/kedge.yaml").read_text(), "an update added the limit")


def test_backups_that_are_added_later_are_encrypted():
    append(FILE, "  backup-dir: /mnt/shared/backups\n")
    check("the only key that decrypts" in init("--update"), "the new key was not announced")
    check_equal("the recipient", settings_of("m3")["backup-encrypt"], run("age-keygen", "-y", "prod/backup-key.txt").out.strip())
    check_equal("the schedule", settings_of("m3")["backup-schedule"], "@hourly")
    os.rename("prod/backup-key.txt", "safe")
    check_nothing_left()


def test_certificates_and_a_ca_that_expire_soon_are_renewed_once():
    replace(FILE, "cert-days: 365", "cert-days: 31")
    init("--update", "--renew")
    check_nothing_left()
    expiring = run("openssl", "x509", "-in", "prod/ca/ca.crt", "-key", "prod/ca/ca.key", "-days", "31").out
    for path in Path("prod").rglob("ca.crt"):
        path.write_text(expiring)
    replace(FILE, "cert-days: 31", "cert-days: 90")
    check("admin/ca.crt is a new certificate" in init("--update"), "the extension was not reported")
    for path in ("members/m2/member.crt", "members/m2/ca.crt", "clients/kube-apiserver/client.crt"):
        check_equal(f"{path} in 89 days", run("openssl", "x509", "-in", f"prod/{path}", "-checkend", str(89 * 86400)).status, 0)
    check_nothing_left()


def test_add_follows_edits_by_hand_and_keeps_cluster_yaml_true():
    FILE.write_text(re.sub(r"  m3: (.*)", r"  m3: # far away\n    address: \1", FILE.read_text()))
    for name in ("m1", "m2"):
        replace(f"prod/members/{name}/kedge.yaml", "cluster-name:", f"quota-backend-bytes: 8GiB\nleader-priority: {name[1]}\ncluster-name:")
    shutil.rmtree("prod/members/m3")
    check("m3 did not get the leader-priority of m1" in init("--add", f"m3={(moved := address(9))}"), "a setting was dropped silently")
    check_equal("the quota", settings_of("m3")["quota-backend-bytes"], 8 << 30)
    check(described()["members"]["m3"] == moved and "# far away" in FILE.read_text(), FILE.read_text())
    for name in ("m1", "m2"):
        os.remove(f"prod/members/{name}/kedge.yaml")
    refused("m3/kedge.yaml was edited", "quota-backend-bytes")


def test_cluster_yaml_may_link_to_another_file_system():
    with tempfile.TemporaryDirectory(dir="/var/tmp" if os.stat(".").st_dev == os.stat("/dev/shm").st_dev else "/dev/shm") as repository:
        FILE.symlink_to(shutil.move(FILE, repository))
        init("--add", f"m4={address(5)}")
        check(FILE.is_symlink() and "m4" in described()["members"], FILE.read_text())
        check_equal("the repository", os.listdir(repository), ["cluster.yaml"])


def test_concurrent_runs_take_turns():
    runs = [("--add", f"m{i}={address(i + 1)}") for i in (4, 5, 6)] + [("--update", "--renew"), ("--renew",)]
    with ThreadPoolExecutor(len(runs)) as pool:
        list(pool.map(lambda arguments: init(*arguments), runs))
    check_equal("the members", len(described()["members"]), 6)
    for i in range(1, 7):
        handshake("prod/admin", f"prod/members/m{i}", f"127.0.0.{i + 1}")
