"""Three members with authentication on decide alike, also who got users and permissions with an image, and pass on what only
the leader can do."""

import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness.cluster import Stubs
from harness.programs import kedgectl, said
from harness.tally import check, check_equal, wait_for

ROOT = "--user=root:r"
SHORT_LOGS = ["--snapshot-count=20", "--max-wals=1", "--snapshot-catchup-entries=1"]


def write_more_than_the_log_keeps(cluster):
    with Stubs(cluster.leader()) as s:
        for i in range(150):  # a segment has 64 MB, and the open one stays
            s.kv.Put(pb.PutRequest(key=b"k%d" % (i % 10), value=bytes(1000000)), timeout=20)


def installed(member):
    return member.output(100000).count('"msg":"applied snapshot"')


def hashes(cluster):
    """Of each member's keys at one revision."""
    members = cluster.running()
    revision = said(members[0], ROOT, "get", "x", "-w", "fields").split('"Revision" : ')[1].split("\n")[0]
    return {said(m, ROOT, "--command-timeout=50s", "endpoint", "hashkv", f"--rev={revision}").split(", ")[1] for m in members}


def who_gets_an_image_gets_its_users(cluster):
    """etcd#14571: a member that had caught up by an image went on with the permissions of before."""
    late = cluster.followers()[0]
    said(late, "role", "add", "writer")
    said(late, "role", "grant-permission", "writer", "write", "old")
    before = installed(late)
    late.kill()
    write_more_than_the_log_keeps(cluster)
    there = cluster.running()[0]
    for line in ["user add root:r", "user grant-role root root", "user add amy:a", "user grant-role amy writer",
                 "role revoke-permission writer old", "role grant-permission writer write new", "auth enable"]:  # fmt: skip
        said(there, *line.split())
    late.start()
    wait_for("an image", lambda: installed(late) > before)
    for member in cluster.members:
        check_equal(member.name, kedgectl("--user=amy:a", "put", "new", member.name, endpoints=member.endpoint).out, "OK\n")
        refused = kedgectl("--user=amy:a", "put", "old", member.name, endpoints=member.endpoint)
        check("permission denied" in refused.errors, f"{member.name}: {refused}")
    wait_for("one hash", lambda: len(hashes(cluster)) == 1)
    for question in (["auth", "status"], ["user", "get", "amy", "--detail"], ["role", "get", "writer"]):
        check_equal(question, len({said(m, ROOT, *question) for m in cluster.members}), 1)


def a_follower_passes_a_promotion_on_with_its_caller(cluster):
    """PR20874: the leader was asked by nobody, and refused."""
    learner = cluster.joining()
    cluster.change("add", learner.name, f"--peer-urls={learner.peer_url}", "--learner", ROOT)
    cluster.members.append(learner)
    learner.begin()
    # Each login is an entry. With logs so short, they would outrun a slow snapshot again and again.
    wait_for("the learner's snapshot", lambda: installed(learner))
    follower = next(m for m in cluster.members[:3] if ", true," not in said(m, ROOT, "endpoint", "status"))
    lines = said(follower, ROOT, "member", "list").split("\n")
    number = next(line.split(",")[0] for line in lines if learner.peer_url in line)
    refused = kedgectl("--user=amy:a", "member", "promote", number, endpoints=follower.endpoint)
    check("permission denied" in refused.errors, refused)
    wait_for("the promotion", lambda: kedgectl(ROOT, "member", "promote", number, endpoints=follower.endpoint).status == 0)


@pytest.mark.slow("it takes too much CPU time for CI")
@pytest.mark.flags("--bcrypt-cost=4", *SHORT_LOGS)
def test_members_that_start_from_a_snapshot(cluster):
    who_gets_an_image_gets_its_users(cluster)
    a_follower_passes_a_promotion_on_with_its_caller(cluster)
