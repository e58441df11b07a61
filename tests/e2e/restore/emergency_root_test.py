"""kedgeutl restore and recover run as root, among files that belong to the member's user or to other programs."""

import os
import shutil
from pathlib import Path

import pytest

from harness.init_cluster import InitCluster, done, refused
from harness.ports import free_port
from harness.programs import KEDGEUTL, begin, environment
from harness.subjects.restore import backed_up
from harness.tally import check, check_equal

USER = 65534


@pytest.fixture
def cluster():
    return backed_up(InitCluster(size=1, settings="wal-dir: DATA.wal\n"))


@pytest.fixture
def host(m1):
    m1.wal = Path(f"{m1.data}.wal")
    m1.as_source = m1.data, f"--source-wal-dir={m1.wal}"
    m1.stop()
    return m1


def give_to_user(*directories):
    for directory in directories:
        for path in (Path(directory), *Path(directory).rglob("*")):
            os.lchown(path, USER, USER)


def test_the_environment_file_cannot_load_a_library(cluster, host):
    with open(host.config.with_name("kedge.env"), "a") as file:
        file.write(f"LD_PRELOAD={cluster.top}/planted.so\nKEDGE_BACKUP_KEEP=planted\n")
    refused(host, "--backup-keep", "restore", "--dry-run", *host.as_source)
    result = host.tool("restore", "--dry-run", *host.as_source, env=environment(KEDGE_BACKUP_KEEP="3"))
    check(result.status == 0 and "planted.so" not in result.errors, result)


def test_a_closed_pipe_leaves_no_copy_of_the_data(cluster, host):
    temporary = Path(cluster.top, "tmp")
    temporary.mkdir()
    for command in (("restore", "--dry-run", f"--config-file={host.config}"), ("open", f"--listen=127.0.0.1:{free_port()}")):
        reader, writer = os.pipe()
        os.close(reader)
        tool = begin(KEDGEUTL, *command, *host.as_source, stdout=writer, stderr=writer, env=environment(TMPDIR=str(temporary)))
        os.close(writer)
        tool.wait(60)
        check_equal(f"the temporary files of {command[0]}", list(temporary.rglob("*")), [])


@pytest.mark.root
def test_a_link_to_another_users_files_is_refused(cluster, host):
    other = Path(cluster.top, "other")
    other.mkdir()
    (other / "file").touch()
    give_to_user(host.data, host.wal)
    for link in (host.wal, host.wal / "damaged", Path(host.data, "damaged"), Path(host.data, "member/snap")):
        kept = link.rename(f"{link}.kept") if link.exists() else None
        link.symlink_to(other)
        os.lchown(link, USER, USER)
        refused(host, f"{link} is a symbolic link", "restore", f"--identity={cluster.key}")
        check_equal(f"the target of {link}", os.listdir(other), ["file"])
        link.unlink()
        if kept:
            kept.rename(link)


@pytest.mark.root
def test_other_files_in_the_wal_directory_stay_as_they_are(host):
    give_to_user(host.data, host.wal)
    os.chown(host.wal, 0, USER)
    (host.wal / "other").mkdir()
    others = [host.wal / "notes.tmp", host.wal / "other/secret"]
    for path in others:
        path.touch()
    old = {path.name for path in host.wal.glob("*.wal")} | {path.name for path in host.wal.glob("history-*")}
    done(host, "recover", "--force")
    check_equal("the owners", [path.exists() and path.stat().st_uid == 0 for path in (host.wal, *others)], [True] * 3)
    check_equal("the old WAL", {path.name for path in host.wal.glob("damaged/*/*") if path.suffix != ".tmp"}, old)
    check_equal("the owner of the new WAL", {path.stat().st_uid for path in host.wal.glob("*.wal")}, {USER})


@pytest.mark.root
def test_a_new_wal_disk_is_given_to_the_member(cluster, host):
    give_to_user(host.data)
    shutil.rmtree(host.wal)
    (host.wal / "lost+found").mkdir(parents=True)
    done(host, "restore", f"--identity={cluster.key}")
    check_equal("the owner", host.wal.stat().st_uid, USER)
    cluster.start()
    check_equal("the keys", cluster.keys(host), ["a"])
