"""With OpenSSL 3.5, members and kedgectl prefer a post-quantum key exchange, and still connect to older libraries.
NEW_OPENSSL is a prefix with bin/openssl and lib/."""

import os
import re
from pathlib import Path

import pytest

from harness import programs
from harness.certificates import client_flags, server_flags
from harness.cluster import Cluster
from harness.member import Member
from harness.ports import free_port
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.own_suite("it needs OpenSSL 3.5")

PREFIX = os.path.abspath(os.environ.get("NEW_OPENSSL", "/usr"))
OPENSSL, LIBRARY = f"{PREFIX}/bin/openssl", {"LD_LIBRARY_PATH": f"{PREFIX}/lib"}
HYBRID = "X25519MLKEM768"


@pytest.fixture
def ca(authority):
    if HYBRID not in programs.run(OPENSSL, "list", "-kem-algorithms").out:
        pytest.skip("set NEW_OPENSSL to the prefix of OpenSSL 3.5 or later")
    return authority


def identity(ca):
    return ["-cert", ca.path("server.crt"), "-key", ca.path("server.key")]


def first_handshake(trace):
    """The group that the server chose, and the number of ClientHellos that it took."""
    hellos = trace.split("EncryptedExtensions")[0]
    return re.findall(r"NamedGroup: (\w+)", hellos)[-1], hellos.count("ClientHello,")


def test_client_and_peer_listeners(ca):
    member = Member(*server_flags(ca), scheme="https")
    member.environment = LIBRARY
    member.start()
    for port in (member.port, member.peer_port):
        connect = [OPENSSL, "s_client", "-trace", "-connect", f"127.0.0.1:{port}", *identity(ca)]
        for groups, expected in (("DEFAULT", (HYBRID, 1)), (f"X25519:{HYBRID}", (HYBRID, 2)), ("X25519", ("ecdh_x25519", 1)),
                                 ("SecP256r1MLKEM768", ("SecP256r1MLKEM768", 1)), ("P-256:X25519", ("secp256r1", 1))):
            check_equal(groups, first_handshake(programs.run(*connect, "-groups", groups, errors="replace").out), expected)
        result = programs.run(*connect, "-tls1_2", errors="replace")
        check(result.status == 0, f"TLS 1.2: {result.errors}")


def check_dialer(ca, dial):
    """dial(url) starts a process that connects. No kind of server may cost it a second round trip."""
    for groups, expected in (("DEFAULT", HYBRID), ("X25519", "ecdh_x25519")):
        address, trace = f"127.0.0.1:{free_port()}", Path(ca.path("trace"))
        with trace.open("w") as file:
            processes = [programs.begin("stdbuf", "-o0", OPENSSL, "s_server", "-www", "-trace", "-accept", address, "-groups", groups,
                                        *identity(ca), stdout=file, stderr=file)]
        processes.append(dial(f"https://{address}"))
        wait_for("a handshake", lambda t=trace: b"EncryptedExtensions" in t.read_bytes(), 30)
        check_equal(groups, first_handshake(trace.read_text(errors="replace")), (expected, 1))
        for process in processes:
            process.kill()
            process.communicate()


def test_kedgectl(ca):
    check_dialer(ca, lambda url: programs.begin(programs.KEDGECTL, f"--endpoints={url}", *client_flags(ca, "server"), "get", "key",
                                                env=programs.environment(**LIBRARY)))


def test_a_member_that_dials_its_peer(ca):
    def dial(url):
        member = Member(*server_flags(ca), scheme="https")
        member.environment, member.initial = LIBRARY, f"{member.initial},m2={url}"
        member.begin()
        return member.process
    check_dialer(ca, dial)


def test_a_cluster_with_both_libraries(ca):
    flags = client_flags(ca, "server")
    cluster = Cluster(3, *server_flags(ca), scheme="https", identity=flags)
    for member in cluster.members[1:]:
        member.environment = LIBRARY
    for member in cluster.start().members:
        check_equal(member.name, programs.kedgectl(*flags, "put", "k", "v", endpoints=f"https://{member.endpoint}").out, "OK\n")
