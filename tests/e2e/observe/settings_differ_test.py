"""Members compare their settings, wherever those come from, and reveal no secret."""

import json
import shutil
from pathlib import Path

from harness import certificates
from harness.clients.findings import overview, vitals
from harness.cluster import Cluster
from harness.member import Member
from harness.programs import kedgectl
from harness.tally import check, check_equal, wait_for

QUICK = ("--heartbeat-interval=40", "--election-timeout=400")
WAIT = ("--wait", "--wait-timeout=50s")
RECIPIENT = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"


def status(cluster, *arguments):
    result = kedgectl("status", "-w", "json", *WAIT, *arguments, endpoints=cluster.endpoints)
    check(result.status == 0, result)
    return json.loads(result.out)


def differences(report):
    return [f["sentence"] for f in report.get("findings", []) if f["kind"] == "settings-differ"]


def hashes(member):
    return {line for line in member.get("/metrics").splitlines() if line.startswith('kedge_setting_hash{agree="must"')}


def test_plaintext_backups_are_a_warning_until_a_restart_fixes_them(directory):
    cluster = Cluster(3, *QUICK, f"--backup-dir={directory}")
    first, second, third = cluster.members
    first.flags += [f"--backup-encrypt={RECIPIENT}", "--self-heal=off", "--leader-priority=0"]
    second.environment = {"KEDGE_BACKUP_ENCRYPT": RECIPIENT, "ETCD_QUOTA_BACKEND_BYTES": str(2 << 30)}
    cluster.start()
    sentence = f"The setting backup-encrypt differs: {RECIPIENT[:16]} on m1 and m2; none (plaintext backups) on m3."
    report = status(cluster)
    check_equal("status", (report["healthy"], differences(report)), (False, [sentence]))
    wait_for("the console", lambda: sentence in first.get("/status?format=html"), pause=0.2)
    check_equal("hashes that differ", [len(hashes(first) - hashes(m)) for m in (second, third)], [0, 1])

    status(cluster, "--safe-to-stop=m3")
    third.stop()
    file = Path(directory, "kedge.yaml")
    file.write_text(json.dumps({
        "name": "m3", "data-dir": third.data, "heartbeat-interval": 40, "election-timeout": "400ms", "quota-backend-bytes": "2GiB",
        "listen-client-urls": f"http://{third.endpoint}", "advertise-client-urls": f"http://{third.endpoint}",
        "listen-peer-urls": third.peer_url, "initial-advertise-peer-urls": third.peer_url,
        "backup-dir": f"{directory}/", "backup-encrypt": RECIPIENT}))
    third.launch(f"--config-file={file}")
    report = status(cluster)
    check_equal("findings", differences(report), [])
    check_equal("notes", [note for note in report["notes"] if "differs" in note],
                ["The setting self-heal differs: off on m1; repair on m2 and m3."])


def test_certificates_and_keys_are_compared_by_content(directory):
    authority, other = certificates.Authority(directory), certificates.Authority(directory, "other")
    _, key = authority.sign("server")
    identity = certificates.client_flags(authority, "server")
    cluster = Cluster(3, *QUICK, *certificates.server_flags(authority), f"--backup-dir={directory}", scheme="https")
    first, second, third = cluster.members
    for member, path in zip(cluster.members, (key, shutil.copy(key, f"{key}.copy"), other.path("other.key")), strict=True):
        member.flags.append(f"--auth-token=jwt,sign-method=ES256,priv-key={path}")
    bundle = Path(directory, "bundle")
    bundle.write_text(Path(authority.certificate).read_text() * 2)
    second.flags.append(f"--trusted-ca-file={bundle}")
    third.flags += ["--client-cert-auth=false", "--trusted-ca-file="]
    private = Path(directory, "private-name")
    private.mkdir()
    third.flags.append(f"--backup-dir={private}")
    cluster.start()
    report = status(cluster, *identity)
    auth = "The setting client-cert-auth differs: true on m1 and m2; false on m3."
    check_equal("findings", differences(report), [auth, f"The setting backup-dir differs: {directory} on m1 and m2; {private} on m3."])
    check(any("auth-token differs" in note and "on m1 and m2; jwt (ES256, public key " in note for note in report["notes"]), report)

    hidden = [auth, "The setting backup-dir differs: one value on m1 and m2; another value on m3."]
    wait_for("the findings without a certificate", lambda: differences(overview(first)) == hidden, pause=0.2)
    check(private.name not in json.dumps(overview(first)) + third.get("/metrics"), "the destination is visible")

    with bundle.open("a") as file:
        file.write(Path(other.certificate).read_text())
    wait_for("the added CA", lambda: any("CN=other" in sentence for sentence in differences(overview(first))), pause=0.2)


def test_nothing_depends_on_a_shared_secret(directory):
    reports = []
    for secret in ("hunter2", "swordfish"):
        Path(directory, secret).write_text(secret)
        with Member(*QUICK, f"--auth-token=jwt,sign-method=HS256,priv-key={directory}/{secret}").start() as member:
            reports.append(vitals(member)["settings"])
    check_equal("the settings", *reports)
