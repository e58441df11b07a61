"""The directory prod of `kedgeutl init`, without a running cluster. PyYAML and Python's TLS judge its files."""

import contextlib
import ssl
from pathlib import Path

import yaml

from harness.ports import free_port
from harness.programs import KEDGEUTL, run
from harness.subjects.rotation import context_of
from harness.tally import check, check_equal

FILE = Path("prod/cluster.yaml")


def address(host):
    return f"127.0.0.{host}:{free_port()}:{free_port()}"


def init(*arguments, program=KEDGEUTL):
    result = run(program, "init", "prod", *arguments)
    check_equal(f"init {arguments}: {result}", result.status, 0)
    return result.out + result.errors


def create(*arguments, program=KEDGEUTL):
    return init(*(f"m{i}={address(i + 1)}" for i in (1, 2, 3)), *arguments, program=program)


def files():
    return {str(path): path.read_bytes() for path in Path("prod").rglob("*") if path.is_file()}


def refused(*causes, arguments=("--update",)):
    before = files()
    result = run(KEDGEUTL, "init", "prod", *arguments)
    check(result.status == 1 and all(cause in result.errors for cause in causes), f"expected {causes}, got {result}")
    check("hunter2" not in result.errors, f"a secret in {result.errors}")
    check(files() == before, f"files changed despite {result.errors}")


def check_nothing_left():
    before = files()
    said = init("--update")
    check(files() == before, f"another --update changed files: {said}")


def replace(path, old, new):
    text = Path(path).read_text()
    check(old in text, f"{path} lacks {old!r}")
    Path(path).write_text(text.replace(old, new, 1))


def append(path, text):
    Path(path).write_text(Path(path).read_text() + text)


def described():
    return yaml.safe_load(FILE.read_text())


@contextlib.contextmanager
def editing():
    yield (cluster := described())
    FILE.write_text(yaml.safe_dump(cluster, sort_keys=False))


def settings_of(name):
    return yaml.safe_load(Path(f"prod/members/{name}/kedge.yaml").read_text())


def handshake(client, member, host):
    """Connects two directories with mutual TLS, in memory. Returns the client's certificate and the member's."""
    server = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=f"{member}/ca.crt")
    server.load_cert_chain(f"{member}/member.crt", f"{member}/member.key")
    server.verify_mode = ssl.CERT_REQUIRED
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = [server.wrap_bio(there, back, server_side=True), context_of(client).wrap_bio(back, there, server_hostname=host)]
    for end in ends * 3:
        with contextlib.suppress(ssl.SSLWantReadError):
            end.do_handshake()
    return [end.getpeercert() for end in ends]
