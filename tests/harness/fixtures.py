"""The fixtures that every test can use. A file overrides one by defining its own with the same name."""

import tempfile

import pytest

from harness.certificates import Authority
from harness.cluster import Cluster, Stubs
from harness.fakes import buckets
from harness.member import Member
from harness.programs import ETCD, KEDGE
from harness.subjects import lineages


def flags_of(request):
    """The flags of the file come first, so that those of a test override them."""
    return [flag for mark in reversed(list(request.node.iter_markers("flags"))) for flag in mark.args]


@pytest.fixture
def member(request):
    """A running cluster of one."""
    return Member(*flags_of(request)).start()


@pytest.fixture
def stubs(member):
    """A gRPC connection to `member`."""
    with Stubs(member) as stubs:
        yield stubs


@pytest.fixture
def cluster(request):
    """A running cluster of three."""
    with Cluster(3, *flags_of(request)) as cluster:
        yield cluster.start()


@pytest.fixture
def m1(cluster):
    return cluster.members[0]


@pytest.fixture
def m2(cluster):
    return cluster.members[1]


@pytest.fixture
def m3(cluster):
    return cluster.members[2]


@pytest.fixture(params=[pytest.param(KEDGE, id="kedge"), pytest.param(ETCD, id="etcd", marks=pytest.mark.etcd)])
def program(request):
    """Runs the test once with each server."""
    return request.param


@pytest.fixture
def authority():
    """A CA that has signed the certificates "server" and "client"."""
    authority = Authority(tempfile.mkdtemp())
    authority.sign("server")
    authority.sign("client")
    return authority


@pytest.fixture
def site():
    """A backup directory, with methods to back up to it and restore from it."""
    return lineages.Site()


@pytest.fixture
def store(stack):
    """A fake S3 server. The programs that start after it get its endpoint and keys from the environment."""
    store = buckets.Store()
    stack.callback(store.close)
    buckets.keep_to(store, **buckets.keys())
    return store


@pytest.fixture
def directory():
    """The path of an empty directory."""
    return tempfile.mkdtemp()


@pytest.fixture
def folder(directory):
    """The same, for the files in tests/lint/exempt-files."""
    return directory
