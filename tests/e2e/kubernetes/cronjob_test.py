"""The scripts of the backup CronJobs: beside other writers, with TLS and authentication, and while the cluster is in trouble.

kubernetes_test.py runs the same scripts from their manifests, and restores their files.
"""

import os
import re
from pathlib import Path

import pytest
import yaml
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import certificates, programs
from harness.cluster import Cluster
from harness.fakes import buckets
from harness.member import Member
from harness.programs import KEDGECTL, KEDGEUTL, ROOT, kedgectl
from harness.tally import check, check_equal, wait_for

slow = pytest.mark.slow("it starts several members, or waits for a timeout")
RELEASED = Path(os.environ.get("RELEASED", "build/released")).absolute()


def script(manifest):
    *_, cron_job = yaml.safe_load_all(Path(ROOT, "deploy/kubernetes", manifest).read_text())
    return cron_job["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"][0]["args"][0]


def ctl(member, *words):
    result = programs.ctl(member, *words)
    check(result.status == 0, f"{words}: {result}")
    return result.out


class Volume:
    """A backup volume, and the Jobs that use it."""

    def __init__(self, folder):
        self.path, self.tools = Path(folder, "backup"), Path(folder, "tools")
        self.path.mkdir()
        self.tools.mkdir()
        (self.tools / "kedgeutl").symlink_to(KEDGEUTL)
        self.before_kedgectl("")

    def before_kedgectl(self, line):
        path = self.tools / "kedgectl"
        path.write_text(f'#!/bin/sh\n{line}\nexec {KEDGECTL} "$@"\n')
        path.chmod(0o755)

    def names(self):
        return {path.name for path in self.path.iterdir() if path.suffix != ".adopted"}

    def run(self, *members, manifest="backup.yaml", keep=48, **env):
        env = programs.environment(PATH=f"{self.tools}:/usr/bin:/bin", BACKUP_DIR=str(self.path), BACKUP_KEEP=str(keep),
                                   ETCDCTL_ENDPOINTS=",".join(f"{m.scheme}://{m.endpoint}" for m in members), **env)
        return programs.run("sh", "-euc", script(manifest), env=env, timeout=120)

    def save(self, *members, **how):
        result = self.run(*members, **how)
        check(result.status == 0, result)
        return re.search("^saved and verified: (.*)$", result.out, re.MULTILINE).group(1)

    def check_refused(self, reason, *members, **how):
        before, result = self.names(), self.run(*members, **how)
        check(result.status != 0 and reason in result.errors, f"expected a failure with {reason!r}: {result}")
        check_equal("the files", self.names(), before)

    def snapshot(self, member, name):
        ctl(member, "snapshot", "save", str(self.path / name))
        return name


@pytest.fixture
def volume(folder):
    return Volume(folder)


def test_both_cron_jobs_choose_their_member_alike():
    def choice(manifest):
        return re.search("# snapshot save also accepts.*?\n\n", script(manifest), re.DOTALL).group()

    check_equal("the bucket's script", choice("bucket/backup.yaml"), choice("backup.yaml"))


def test_it_rotates_its_own_files_and_no_others(volume):
    ours, other = Member(f"--backup-dir={volume.path}").start(), Member().start()
    ctl(ours, "put", "k", "0")
    ctl(ours, "backup", "now", "--wait")
    volume.save(other)
    volume.snapshot(other, "kedge-20200101T000000Z-r1.db")  # from the other cluster's earlier CronJob
    for name in ("kedge-20200101.db", "kedge-1T1Z-r1.db", "kedge-before upgrade.db", ".new-20200101.db", ".new.db.part",
                 f".cronjob-{'0' * 16}-12345678.db"):
        os.utime(volume.path / volume.snapshot(ours, name), (0, 0))
    foreign = volume.names()
    own = [volume.snapshot(ours, f"kedge-2019010{day}T000000Z-r2.db") for day in (1, 2, 3)]  # as up to kedge 0.3
    for i in range(4):
        ctl(ours, "put", "k", str(i))
        own.append(volume.save(ours, keep=3))
        check_equal(f"the files after run {i}", volume.names(), foreign | set(own[-3:]))
        # Since the first run, such a file can only be a user's, or a member's backup without its manifest.
        foreign.add(volume.snapshot(ours, f"kedge-2018010{i + 1}T000000Z-r2.db"))
    check("kept: kedge-20200101T000000Z-r1.db is not from this" in volume.run(ours).errors, "the other cluster's file is not reported")


def test_a_snapshot_of_lost_data_stays_after_the_revision_has_caught_up(volume):
    member = Member().start()
    first = volume.save(member)
    lost = re.sub(r"\d{8}T(.*)-r\d+", r"20200101T\1-r3", first)
    (volume.path / first).rename(volume.path / lost)
    for i in range(3):
        ctl(member, "put", "k", str(i))
        newest = volume.save(member, keep=1)
    check_equal("the snapshots", {name for name in volume.names() if name.endswith(".db")}, {lost, newest})


@slow
@pytest.mark.parametrize("commit", ["12e8afd4", "d7636ac4"])
def test_members_of_earlier_releases_leave_its_files(volume, commit):
    """They delete a file that is named like a backup, has no manifest, and is a day old but younger than the cluster."""
    libraries = sorted(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))
    if not libraries or not (RELEASED / commit / "kedge").exists():
        pytest.skip(f"it needs libfaketime and {RELEASED / commit}")
    member = Member(f"--backup-dir={volume.path}", "--backup-keep=7", program=str(RELEASED / commit / "kedge"))
    member.environment = {"LD_PRELOAD": str(libraries[0]), "FAKETIME": "-5d", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
    ctl(member.start(), "put", "k", "v")
    name = volume.save(member)
    unfinished = volume.snapshot(member, re.sub("-cronjob-[0-9a-f]+", "", name))
    member.stop()
    member.environment["FAKETIME"] = "+5d"
    ctl(member.start(), "backup", "now", "--wait")
    wait_for("the member's retention", lambda: unfinished not in volume.names())
    member.stop()
    check(name in volume.names(), f"{name} is gone")


@slow
def test_it_saves_at_the_quota(volume):
    member = Member("--quota-backend-bytes=1000000").start()
    wait_for("NOSPACE", lambda: "space exceeded" in programs.ctl(member, "put", "k", os.urandom(50_000).hex()).errors)
    wait_for("the alarm", lambda: "NOSPACE" in ctl(member, "alarm", "list"))
    check_equal("the files", {volume.save(member)}, volume.names())


@slow
def test_it_saves_when_the_last_write_was_a_compacted_deletion(volume, program):
    member = Member(program=program).start()
    for words in ("put", "k", "v"), ("del", "k"), ("compact", "3", "--physical"):
        ctl(member, *words)
    name = volume.save(member)
    check(name.endswith("-r3.db"), name)


@slow
def test_it_saves_with_a_member_down_but_not_without_a_quorum(volume):
    cluster = Cluster(3).start()
    first, second, third = cluster.members
    first.kill()
    wait_for("a write", lambda: programs.ctl(second, "put", "k", "v").status == 0)
    volume.save(*cluster.members)
    second.kill()
    volume.check_refused("no member served a linearizable read", third, keep=1)


@slow
def test_it_discards_the_snapshot_of_a_stale_member_behind_a_service(volume):
    member = Member().start()
    ctl(member, "put", "k", "old")
    stale = volume.snapshot(member, "stale")
    ctl(member, "put", "k", "new")
    volume.before_kedgectl(f'[ "$1" != snapshot ] || exec cp {stale} "$3"')
    volume.check_refused("revision 2, but the cluster had reached 3", member)


@slow
def test_it_skips_a_member_that_responds_without_a_quorum(volume):
    lost, member = Cluster(3).start(), Member().start()
    lost.kill(*lost.members[1:])
    ctl(lost.members[0], "snapshot", "save", str(volume.tools / "possible.db"))
    ctl(member, "put", "k", "v")
    result = volume.run(lost.members[0], member)
    check(result.status == 0 and f"skipped: http://{lost.members[0].endpoint}" in result.errors and "-r2.db" in result.out, result)


@slow
def test_it_saves_nothing_under_a_corrupt_alarm(volume, member, stubs):
    volume.save(member)
    member_id = stubs.maintenance.Status(pb.StatusRequest()).header.member_id
    stubs.maintenance.Alarm(pb.AlarmRequest(action=pb.AlarmRequest.ACTIVATE, memberID=member_id, alarm=pb.CORRUPT))
    volume.check_refused("CORRUPT alarm", member, keep=1)


@slow
def test_it_saves_with_tls_and_authentication(volume, folder):
    authority = certificates.Authority(folder)
    for name in "server", "root", "reader":
        authority.sign(name)
    member = Member(*certificates.server_flags(authority), scheme="https").start()
    for words in "user add root:secret", "user grant-role root root", "user add reader:secret", "auth enable":
        result = kedgectl(*certificates.client_flags(authority, "root"), *words.split(), endpoints=f"https://{member.endpoint}")
        check(result.status == 0, result)

    def identity(name):
        cert, key = authority.pair(name)
        return {"ETCDCTL_CACERT": authority.certificate, "ETCDCTL_CERT": cert, "ETCDCTL_KEY": key}

    volume.save(member, **identity("root"))
    volume.save(member, **identity("reader"), ETCDCTL_USER="root:secret")
    volume.check_refused("permission denied", member, keep=1, **identity("reader"))


@slow
def test_two_clusters_that_save_in_the_same_second_share_a_bucket(volume, stack):
    store = buckets.Store()
    stack.callback(store.close)
    date = volume.tools / "date"
    date.write_text("#!/bin/sh\necho 20260101T004700Z\n")
    date.chmod(0o755)
    for _ in range(2):
        volume.save(Member().start(), manifest="bucket/backup.yaml", BUCKET=store.url("kedge"), AWS_ENDPOINT_URL_S3=store.endpoint,
                    AWS_REGION="us-east-1", **buckets.keys())
    check_equal("the number of snapshots", len(store.names("kedge")), 2)
