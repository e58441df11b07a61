"""Credentials as AWS' own services give them, by moto on loopback: keys for a token of the platform (STS), and a machine's role (metadata
service). `tests/prove object-storage` installs it."""

import os
import subprocess
import sys

import pytest

from harness.fakes import buckets
from harness.member import Member
from harness.ports import free_port
from harness.programs import ROOT, kedgectl, kedgeutl, said
from harness.subjects import bucket_errors
from harness.subjects.backup import put_some
from harness.tally import check, wait_for

pytestmark = pytest.mark.own_suite("it needs moto, a large download")

MOTO = os.path.join(ROOT, "build/interop/moto")


class Services:
    """As Store of buckets.py, as far as a program's environment needs it."""

    def __init__(self, folder):
        self.port = free_port()
        self.endpoint = f"http://127.0.0.1:{self.port}"
        self.log = open(os.path.join(folder, "log"), "ab")
        self.process = subprocess.Popen([sys.executable, "-m", "moto.server", "-H", "127.0.0.1", "-p", str(self.port)],
                                        env={"PYTHONPATH": MOTO, "PATH": "/usr/bin:/bin", "HOME": folder}, cwd=folder,
                                        stdout=self.log, stderr=self.log, stdin=subprocess.DEVNULL)
        wait_for("the services answer", self.answers, 60)

    def answers(self):
        try:
            return buckets.ask(self.endpoint, "PUT", "/some-bucket")[0] == 200
        except OSError:
            return False

    def close(self):
        self.process.terminate()
        self.process.wait(20)
        self.log.close()


@pytest.fixture
def services(folder, stack):
    if not os.path.isdir(MOTO):
        pytest.skip("moto is not installed (tests/prove object-storage)")
    services = Services(folder)
    stack.callback(services.close)
    buckets.keep_to(services)
    return services


def test_keys_for_a_token_and_of_the_machine(services, member, folder):
    token = os.path.join(folder, "token")
    with open(token, "w") as file:
        file.write("a.web.token")
    web = buckets.environment(services, AWS_ENDPOINT_URL_STS=services.endpoint, AWS_WEB_IDENTITY_TOKEN_FILE=token,
                              AWS_ROLE_ARN="arn:aws:iam::123456789012:role/kedge")
    machine = buckets.environment(services, KEDGE_BACKUP_CREDENTIALS="imds")
    said(member, "put", "a", "1")
    for name, environment in (("by-token.db", web), ("by-machine.db", machine)):
        url = f"s3://some-bucket/folder/{name}"
        result = kedgectl("snapshot", "save", url, endpoints=member.endpoint, env=environment)
        check(result.status == 0, f"{name}: {result}")
        result = kedgeutl("snapshot", "status", url, env=environment)
        check(result.status == 0, f"{name}: {result}")


def test_errors_at_each_request(services, folder, stack):
    """With keys for a token, which are renewed when the store says that they ended."""
    between = buckets.Between(services.endpoint)
    stack.callback(between.close)
    token = os.path.join(folder, "token")
    with open(token, "w") as file:
        file.write("a.web.token")
    member = Member(f"--backup-dir={between.url(bucket_errors.FOLDER)}", "--backup-keep=all", "--backup-compress=zstd")
    member.environment = {"AWS_ENDPOINT_URL_S3": between.endpoint, "AWS_ENDPOINT_URL_STS": services.endpoint,
                          "AWS_WEB_IDENTITY_TOKEN_FILE": token, "AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/kedge"}
    member.start()
    put_some(member, count=20)
    bucket_errors.test_errors_that_pass(member, between)
    bucket_errors.test_errors_that_last(member, between)
