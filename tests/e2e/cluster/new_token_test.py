"""A new cluster with a new token starts on the addresses of an old one that is still partly running, as in etcd. A member
that has merely lost its data is still refused."""

import shutil

import pytest

from harness.programs import said
from harness.tally import check, check_equal

pytestmark = [pytest.mark.quick, pytest.mark.flags("--initial-cluster-token=old")]


def wipe(member, *flags):
    if member.running():
        member.kill()
    shutil.rmtree(member.data, ignore_errors=True)
    member.flags = list(flags)


def check_refused(member, *flags):
    wipe(member, *flags)
    member.begin()
    check_equal("exit status", member.process.wait(60), 1)
    check("has already been bootstrapped" in member.output(1), member.output())


def test_lost_data_is_no_new_cluster(cluster):
    first, _, old = cluster.members
    said(old, "--command-timeout=60s", "put", "old", "1")
    check_refused(first, "--initial-cluster-token=old")
    check_refused(first)


def test_a_new_token_starts_a_new_cluster(cluster):
    first, second, old = cluster.members
    said(old, "--command-timeout=60s", "put", "old", "1")
    wipe(first, "--initial-cluster-token=new")
    wipe(second, "--initial-cluster-token=new", "--self-heal=off")
    cluster.start(first, second)
    check_equal("the new cluster's keys", said(first, "--command-timeout=60s", "get", "old"), "")
    check_equal("the old cluster's keys", said(old, "get", "old", "--consistency=s"), "old\n1\n")
