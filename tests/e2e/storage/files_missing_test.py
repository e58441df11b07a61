"""Files are deleted, moved or replaced under a running member. It stops accepting writes and says why, its clients move to
another member, and a snapshot can still save the data."""

import glob
import os
import shutil
import urllib.request
from pathlib import Path

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb
from etcd3.etcdrpc import rpc_pb2_grpc as stubs

from harness import programs
from harness.clients.health import page
from harness.member import Member
from harness.tally import check, check_equal, wait_for

CAUSE = "data files were deleted or moved"


def refuses(member):
    return CAUSE in programs.kedgectl("put", "probe", "v", endpoints=member.endpoint).errors


def accepts(member):
    return programs.kedgectl("put", "probe", "v", endpoints=member.endpoint).status == 0


def replace_with_a_copy(path):
    shutil.copy(path, path + ".copy")
    os.rename(path + ".copy", path)


@pytest.mark.quick
def test_the_only_member_keeps_its_data_for_a_snapshot(member):
    programs.said(member, "put", "k", "precious")
    programs.said(member, "user", "add", "root:secret")
    programs.said(member, "user", "grant-role", "root", "root")

    segment = max(glob.glob(f"{member.data}/member/wal/*.wal"))
    os.rename(segment, segment + ".moved")
    wait_for("a refusal without the WAL segment", lambda: refuses(member))
    os.rename(segment + ".moved", segment)
    wait_for("writes with the segment back", lambda: accepts(member))

    programs.said(member, "auth", "enable")
    shutil.rmtree(member.data)
    wait_for("a failing /health", lambda: page(member, "/health")[0] == 503)
    root = ("--user", "root:secret")
    status = programs.kedgectl(*root, "status", endpoints=member.endpoint)
    check("deleted or moved" in status.out and "snapshot save" in status.out, f"the status: {status}")
    programs.said(member, *root, "alarm", "list")
    file = os.path.join(member.folder, "saved.db")
    programs.said(member, *root, "snapshot", "save", file)
    with open(file, "rb") as saved:
        check(b"precious" in saved.read(), "the snapshot lacks the data")
    member.stop()


def test_the_clients_of_a_leader_without_its_database_move(cluster):
    leader = cluster.leader()
    create = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"k"))
    with grpc.insecure_channel(leader.endpoint) as channel, urllib.request.urlopen(
            f"http://{leader.endpoint}/v3/watch", b'{"create_request": {"key": "aw=="}}', timeout=60) as gateway:
        watch = stubs.WatchStub(channel).Watch(iter([create]), timeout=60, metadata=[("hasleader", "true")])
        check(next(watch).created, "the watch was not created")
        replace_with_a_copy(f"{leader.data}/member/snap/db")
        try:
            check(False, f"the watch got {next(watch)}")
        except grpc.RpcError as error:
            check_equal("the end of the watch", (error.code(), CAUSE in error.details()), (grpc.StatusCode.UNAVAILABLE, True))
        check(CAUSE in gateway.read().decode(), "the watch through the gateway ended without the cause")
    check(cluster.leader() is not leader, "it is still the leader")
    for _ in range(6):
        moved = programs.kedgectl("put", "k", "v", endpoints=cluster.endpoints)
        check(moved.status == 0, f"a write through all endpoints: {moved}")
    status = programs.kedgectl("status", endpoints=cluster.endpoints)
    check(f"The data files of {leader.name} were deleted or moved" in status.out, f"the status: {status}")


def test_a_password_user_gets_the_cause_and_a_snapshot(cluster):
    leader = cluster.leader()
    programs.said(leader, "put", "k", "precious")
    programs.said(leader, "user", "add", "root:secret")
    programs.said(leader, "user", "grant-role", "root", "root")
    broken = cluster.followers()[0]
    programs.said(leader, "auth", "enable")
    root = ("--user", "root:secret")
    programs.said(broken, *root, "get", "k")
    shutil.rmtree(broken.data)
    wait_for("a failing /health", lambda: page(broken, "/health")[0] == 503)
    status = programs.kedgectl(*root, "status", endpoints=cluster.endpoints)
    check(f"The data files of {broken.name} were deleted or moved" in status.out, f"the status: {status}")
    for member in cluster.members:
        shutil.rmtree(member.data, ignore_errors=True)
    for member in cluster.members:
        wait_for("a failing /health", lambda member=member: page(member, "/health")[0] == 503)
    file = os.path.join(broken.folder, "saved.db")
    programs.said(broken, *root, "snapshot", "save", file)
    with open(file, "rb") as saved:
        check(b"precious" in saved.read(), "the snapshot lacks the data")
    wrong = programs.kedgectl("--user", "root:wrong", "snapshot", "save", file, endpoints=broken.endpoint)
    check("authentication failed" in wrong.errors, f"a wrong password: {wrong}")


def contents(top):
    return {path: (path.stat().st_ino, path.stat().st_mtime_ns) for path in Path(top).rglob("*")}


@pytest.mark.quick
@pytest.mark.parametrize("moved, flags", [("", ["--etcd-readable=always"]), ("/member", [])], ids=["data", "member"])
def test_a_directory_restored_to_the_same_path_is_left_alone(moved, flags):
    member = Member(*flags)
    file = os.path.join(member.folder, "saved.db")
    programs.said(member.start(), "put", "k", "wanted")
    programs.said(member, "snapshot", "save", file)
    programs.said(member, "put", "k", "mistake")
    os.rename(member.data + moved, f"{member.data}.old")
    result = programs.kedgeutl("snapshot", "restore", file, f"--data-dir={member.data}", f"--name={member.name}",
                               f"--initial-cluster={member.initial}", f"--initial-advertise-peer-urls={member.peer_url}")
    check_equal(f"the restore: {result}", result.status, 0)
    restored = contents(member.data)
    for command in ("defrag", "scrub"):
        check_equal(f"the status of {command}", programs.ctl(member, command).status, 1)
    member.stop()
    check_equal("the restored files", contents(member.data), restored)
    check_equal("the key", programs.said(member.start(), "get", "k"), "k\nwanted\n")
