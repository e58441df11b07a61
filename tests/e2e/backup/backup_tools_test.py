"""kedgeutl backup list, verify and prune on a dead cluster's directory; unreadable manifests; a backup with a wrong time."""

import json
import os
import shutil
import time

import pytest

from harness import programs
from harness.clients.metrics_page import metric
from harness.programs import kedgectl, kedgeutl, said
from harness.subjects.lineages import back_up, check_fails, corrupt, put
from harness.tally import check, check_equal, wait_for

BAD_ARGUMENTS, BAD_FORMAT = 128, 4
NOBODY = 65534


def take_backups(member, count):
    """Returns the manifests, oldest first."""
    manifests = []
    for i in range(count):
        put(member, f"backup{i}-")
        manifests.append(back_up(member))
    return manifests


def manifest_path(site, backup):
    return os.path.join(site.backups, backup["name"].removesuffix(".db") + ".json")


def write_manifest(path, manifest):
    """The last field is the CRC-32C of the lines before it."""
    fields = {name: value for name, value in manifest.items() if name != "checksum"}
    text, crc = json.dumps(fields, indent=2).removesuffix("\n}") + ",\n", 0xFFFFFFFF
    for byte in text.encode():
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 if crc & 1 else 0)
    with open(path, "w", encoding="utf-8") as file:
        file.write(f'{text}  "checksum": "{crc ^ 0xFFFFFFFF:x}"\n}}\n')


@pytest.mark.quick
def test_list_verify_and_prune_after_a_restore(site):
    def tool(command, *flags):
        return kedgeutl("backup", command, site.backups, *flags)

    member = site.member("--backup-keep=2").start()
    old = take_backups(member, 2)
    site.restore(member, "--initial-cluster-token=second")
    dropped, *new = take_backups(member.start(), 3)
    wait_for("retention", lambda: not site.files(dropped["name"]))
    check("2 backups in the destination" in kedgectl("backup", "list", endpoints=member.endpoint).errors, "the old backups are hidden")
    member.stop()
    parent, child = old[0]["lineage"], new[0]["lineage"]

    listing = site.listing()
    check_equal("the default", listing["default"], child)
    check_equal("the lineages", {x["id"]: (x["replacedBy"], [b["name"] for b in reversed(x["backups"])]) for x in listing["lineages"]},
                {parent: (child, [b["name"] for b in old]), child: ("", [b["name"] for b in new])})
    table = tool("list", "-w", "table").out
    for text in (f"Lineage {parent}, replaced by {child}", f"Lineage {child}, the default", f"restore from {parent} at revision 3",
                 "restorable:", *(b["name"] for b in old + new)):
        check(text in table, f"{text!r} is not in\n{table}")
    check(old[0]["name"] not in tool("list", f"--lineage={child}").out, "--lineage shows another lineage")

    check_equal("verify", [line.split()[0] for line in tool("verify").out.splitlines()], ["ok"] * 4)
    corrupt(os.path.join(site.backups, old[0]["name"]))
    verified = tool("verify", "-w", "json")
    check_fails(verified, "1 of 4")
    check_equal("the corrupt backups", [b["name"] for b in json.loads(verified.out)["backups"] if b["error"]], [old[0]["name"]])
    check_equal("verify of the other lineage", tool("verify", f"--lineage={child}").status, 0)
    check_equal("verify of another backup", tool("verify", f"--backup={old[1]['name']}").status, 0)
    check_fails(tool("verify", "--backup=absent.db"), "no backup absent.db")

    files = site.files()
    check_fails(tool("prune"), f"--lineage {parent}", f"--lineage {child}", status=BAD_ARGUMENTS)
    for policy in ("", "0", "weakly=1"):
        check_fails(tool("prune", f"--lineage={parent}", f"--keep={policy}"), "--keep", status=BAD_ARGUMENTS)
    check_fails(tool("prune", f"--lineage={child}"), "latest backups", "--force")
    newest = os.path.join(site.backups, new[1]["name"])
    shutil.copy(newest, site.scratch)
    corrupt(newest)
    check_fails(tool("prune", f"--lineage={parent}"), new[1]["name"], "failed its verification", "--force")
    shutil.copy(os.path.join(site.scratch, new[1]["name"]), newest)
    dry = json.loads(tool("prune", f"--lineage={parent}", "--dry-run", "-w", "json").out)
    check_equal("a dry run", (dry["backups"], len(dry["files"]), dry["dryRun"]), (2, 4, True))
    check_equal("the files after the refusals and the dry run", site.files(), files)
    check("Removed 2 backups" in tool("prune", f"--lineage={parent}").out, "the old lineage was not removed")
    check_fails(tool("prune", f"--lineage={child}"), "only backups", "--force")
    check("Removed 1 backup " in tool("prune", "--keep=1").out, "--keep removed nothing")
    check_equal("what is left", site.files(".db"), [os.path.join(site.backups, new[1]["name"])])
    check_equal("--force", (tool("prune", f"--lineage={child}", "--force").status, site.files()), (0, []))


@pytest.mark.quick
def test_bad_input(site):
    for command in ("list", "verify", "prune"):
        check_fails(kedgeutl("backup", command), "one argument", status=BAD_ARGUMENTS)
        check_fails(kedgeutl("backup", command, site.backups, site.backups), "one argument", status=BAD_ARGUMENTS)
        check_fails(kedgeutl("backup", command, f"{site.scratch}/absent"), "absent")
        check_fails(kedgeutl("backup", command, __file__), os.path.basename(__file__))
        check_fails(kedgeutl("backup", command, site.backups, "-w", "fields"), "json", status=BAD_FORMAT)
        check_fails(kedgeutl("backup", command, site.backups, "--lineage=abc"), "no lineage abc")
        for lineage in ("", "0", "latest"):
            check_fails(kedgeutl("backup", command, site.backups, f"--lineage={lineage}"), "hexadecimal", status=BAD_ARGUMENTS)
    check_equal("an empty directory", site.listing()["lineages"], [])
    check_fails(kedgeutl("backup", "verify", site.backups), "no backup")


@pytest.mark.quick
def test_unreadable_manifests(site):
    member = site.member().start()
    older = put(member, "older")
    back_up(member)
    path = manifest_path(site, take_backups(member, 1)[0])
    member.stop()
    os.truncate(path, 20)
    name = os.path.basename(path)
    check_fails(site.restored(), name, "--allow-incomplete")
    check_equal("with --allow-incomplete", site.restored("--allow-incomplete"), older)
    for command in (["list"], ["verify"], ["prune", "--keep=1"]):
        check_fails(kedgeutl("backup", *command, site.backups), name)
    check_equal("files", len(site.files()), 4)

    for path in site.files():
        os.chmod(path, 0)
    for directory in (site.scratch, site.backups):
        os.chmod(directory, 0o755)
    tool, as_user = shutil.copy(programs.KEDGEUTL, site.scratch), ["setpriv", f"--reuid={NOBODY}"] if os.getuid() == 0 else []
    denied = programs.run(*as_user, tool, "snapshot", "restore", site.backups, "--dry-run")
    check(denied.status == 1 and "permission denied" in denied.errors.lower(), denied)


def test_a_backup_from_the_future_is_not_the_newest(site):
    member = site.member("--backup-keep=2").start()
    backup, = take_backups(member, 1)
    member.stop()
    with open(manifest_path(site, backup), encoding="utf-8") as file:
        manifest = json.load(file)
    os.remove(manifest_path(site, backup))
    for field in ("unixTime", "stateTime"):
        manifest[field] += 365 * 86400
    future = time.gmtime(manifest["unixTime"])
    manifest["time"] = time.strftime("%Y-%m-%dT%H:%M:%SZ", future)
    manifest["name"] = time.strftime(f"kedge-%Y%m%dT%H%M%SZ-r{backup['revision']}.db", future)
    os.rename(os.path.join(site.backups, backup["name"]), os.path.join(site.backups, manifest["name"]))
    write_manifest(manifest_path(site, manifest), manifest)
    check_equal("the edited backup", kedgeutl("backup", "verify", site.backups).status, 0)

    newest = put(member.start(), "newest")
    back_up(member)
    check_equal("the latest state", site.restored(), newest)
    check(metric(member, "kedge_backup_last_success_timestamp_seconds") < time.time() + 60, "the last backup is in the future")


def test_u_still_abbreviates_user(member):
    said(member, "u", "add", "alice", "--no-password")
    check_equal("kedgectl u list", said(member, "u", "list"), "alice\n")
