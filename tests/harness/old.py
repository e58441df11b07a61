"""The old mode: with KEDGE_TEST_OLD=1, each founder of a cluster starts on the data directory of chaos/old/old_member.h instead of
bootstrapping. Its index, term and revision are just below 2^32.

The mode does not apply to a test that expects small revisions, a bootstrap, a WAL with its first entry or a founder that runs etcd.
The suite e2e-old lists the files that it applies to."""

import os

from harness import programs
from harness.tally import check

BOUNDARY = 1 << 32
MAKER = os.path.join(programs.BIN, "make-old-member")


def is_on() -> bool:
    return bool(os.environ.get("KEDGE_TEST_OLD"))


def make_data_directory(path: str, name: str, initial_cluster: str, flags: list[str]) -> None:
    """flags: the member's, which may have a cluster token."""
    check(os.access(MAKER, os.X_OK), f"{MAKER} does not exist; run make test-programs")
    tokens = [flag.partition("=")[2] for flag in flags if flag.startswith("--initial-cluster-token=")]
    founders = [part for founder in initial_cluster.split(",") for part in founder.split("=", 1)]
    result = programs.run(MAKER, path, name, tokens[-1] if tokens else "etcd-cluster", *founders)
    check(result.status == 0, f"cannot make an old data directory: {result}")
