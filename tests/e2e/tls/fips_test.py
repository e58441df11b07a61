"""With OpenSSL's FIPS provider, kedge uses no other provider, and refuses what that one cannot do.
FIPS_MODULES is the directory with fips.so. NEW_OPENSSL is a prefix with bin/openssl and lib/ of OpenSSL 3.5."""

import os

import pytest

from harness import programs, versitygw
from harness.certificates import client_flags, server_flags
from harness.cluster import Cluster
from harness.fakes import buckets
from harness.member import Member
from harness.ports import free_port
from harness.programs import kedgeutl
from harness.subjects.archive import KEY, PUBLIC
from harness.tally import check, check_equal

pytestmark = pytest.mark.own_suite("it needs OpenSSL's FIPS provider")

CONFIGURATION = """config_diagnostics = 1
openssl_conf = init
.include {module}
[init]
providers = providers
alg_section = algorithms
[providers]
fips = fips_sect
base = base
[base]
activate = 1
[algorithms]
default_properties = fips=yes
"""


@pytest.fixture(params=["system", "new"])
def fips(request, tmp_path):
    """The variables that put a program into FIPS mode, with the provider's strictest checks."""
    if not {"FIPS_MODULES", "NEW_OPENSSL"} <= set(os.environ):
        pytest.skip("set FIPS_MODULES and NEW_OPENSSL")
    modules, prefix = os.environ["FIPS_MODULES"], os.environ["NEW_OPENSSL"]
    module, configuration = tmp_path / "fipsmodule.cnf", tmp_path / "openssl.cnf"
    passes(programs.run(f"{prefix}/bin/openssl", "fipsinstall", "-pedantic", "-module", f"{modules}/fips.so", "-out", module))
    configuration.write_text(CONFIGURATION.format(module=module))
    variables = {"OPENSSL_CONF": str(configuration), "OPENSSL_MODULES": modules}
    if request.param == "new":
        variables["LD_LIBRARY_PATH"] = f"{prefix}/lib"
    return variables


def passes(result):
    check(result.status == 0, f"status {result.status}: {result.errors}")
    return result.out


def check_refused(result, text):
    check(result.status > 0 and text in result.errors and "FIPS" in result.errors, f"status {result.status}: {result.errors}")


def start_and_exit(fips, tmp_path, *flags):
    return programs.run(programs.KEDGE, f"--data-dir={tmp_path}/data", "--listen-client-urls=unix://client:0",
                        "--advertise-client-urls=unix://client:0", "--listen-peer-urls=unix://peer:0", *flags,
                        cwd=tmp_path, env=programs.environment(**fips))


def test_tls_offers_only_approved_algorithms(fips, authority):
    member = Member(*server_flags(authority), scheme="https")
    member.environment = fips
    member.start()
    check("OpenSSL is in FIPS mode" in member.output(1000), "the member does not log that it is in FIPS mode")
    identity = ["-cert", authority.path("server.crt"), "-key", authority.path("server.key")]
    for port in (member.port, member.peer_port):
        for offer, accepted in (("-groups P-256", True), ("-tls1_2", True), ("-groups X25519", False),
                                ("-ciphersuites TLS_CHACHA20_POLY1305_SHA256", False),
                                ("-tls1_2 -cipher ECDHE-ECDSA-CHACHA20-POLY1305", False)):
            result = programs.run("openssl", "s_client", "-connect", f"127.0.0.1:{port}", *identity, *offer.split(), errors="replace")
            check_equal(f"{offer} is accepted", result.status == 0, accepted)


def test_a_cluster_with_users_backs_up_to_a_bucket_and_restores(fips, authority, stack, tmp_path):
    store = versitygw.Gateway(tmp_path)  # the fake store demands Content-MD5
    stack.callback(store.close)
    store.make(buckets.BUCKET)
    variables = buckets.environment(store, **buckets.keys(), **fips)
    flags, where = client_flags(authority, "client"), f"s3://{buckets.BUCKET}/prod"
    token = f"--auth-token=jwt,sign-method=ES256,priv-key={authority.path('server.key')}"
    cluster = Cluster(3, *server_flags(authority), token, f"--backup-dir={where}", "--backup-compress=zstd", scheme="https", identity=flags)
    for member in cluster.members:
        member.environment = variables
    cluster.members[2].environment = buckets.environment(store, **buckets.keys())  # as during a rolling change to FIPS mode
    cluster.start()

    def ctl(*words, member=cluster.members[0]):
        return passes(programs.kedgectl(*flags, "--user=root:secret", *words, endpoints=f"https://{member.endpoint}", env=variables))

    for words in (["user", "add", "root:secret"], ["auth", "enable"]):
        passes(programs.kedgectl(*flags, *words, endpoints=f"https://{cluster.members[0].endpoint}", env=variables))
    for member in cluster.members:
        ctl("put", member.name, "v", member=member)
    ctl("backup", "now", "--wait")
    passes(kedgeutl("snapshot", "restore", where, f"--data-dir={tmp_path}/restored", env=variables))
    restored = Member(data=f"{tmp_path}/restored")
    restored.environment = fips
    keys = passes(programs.ctl(restored.start(), "--user=root:secret", "get", "--prefix", "", "--keys-only"))
    check_equal("the restored keys", keys.split(), [member.name for member in cluster.members])


def test_backup_encryption_is_refused(fips, tmp_path):
    variables, backups, key = programs.environment(**fips), tmp_path / "backups", tmp_path / "key"
    backups.mkdir()
    key.write_text(KEY)
    check_refused(start_and_exit(fips, tmp_path, f"--backup-dir={backups}", f"--backup-encrypt={PUBLIC}"), "--backup-encrypt")
    check_refused(kedgeutl("backup", "verify", backups, "--identity", key, env=variables), "--identity")
    check_refused(kedgeutl("init", tmp_path / "refused", "m1=10.0.0.1", "--backup-dir=/mnt/backups", env=variables), "backup-encrypt")
    check(not (tmp_path / "refused/cluster.yaml").exists(), "a refused init wrote its directory")


def test_init_sets_up_unencrypted_backups(fips, tmp_path):
    variables, prod = programs.environment(**fips), tmp_path / "prod"
    passes(kedgeutl("init", prod, f"m1=127.0.0.1:{free_port()}:{free_port()}", env=variables))
    description = prod / "cluster.yaml"
    description.write_text(description.read_text().replace("settings:\n", 'settings:\n  backup-dir: /mnt/backups\n  backup-encrypt: ""\n'))
    passes(kedgeutl("init", prod, "--update", env=variables))
    settings = (prod / "members/m1/kedge.yaml").read_text()
    check("/mnt/backups" in settings and "age1" not in settings, settings)


def test_short_keys_are_refused(fips, tmp_path, stack):
    secret, rsa = tmp_path / "secret", tmp_path / "rsa.key"
    secret.write_text("short")
    passes(programs.run("openssl", "genrsa", "-out", rsa, "1024"))
    for method, path in (("HS256", secret), ("RS256", rsa)):
        check_refused(start_and_exit(fips, tmp_path, f"--auth-token=jwt,sign-method={method},priv-key={path}"), str(path))
    store = buckets.Store()
    stack.callback(store.close)
    variables = buckets.environment(store, **buckets.keys(secret="short"), **fips)
    check_refused(kedgeutl("backup", "list", f"s3://{buckets.BUCKET}/prod", env=variables), "secret access key")


@pytest.mark.parametrize("fault", ["no module settings", "no module"])
def test_a_broken_configuration_stops_every_program(fips, tmp_path, fault):
    if fault == "no module":
        fips["OPENSSL_MODULES"] = str(tmp_path)
    else:
        (tmp_path / "fipsmodule.cnf").unlink()
    variables = programs.environment(**fips)
    for result in (start_and_exit(fips, tmp_path), kedgeutl("init", tmp_path / "prod", "m1=10.0.0.1", env=variables),
                   programs.kedgectl("get", "key", endpoints=f"https://127.0.0.1:{free_port()}", env=variables)):
        check(result.status == 1 and "OpenSSL's configuration" in result.errors, result)
