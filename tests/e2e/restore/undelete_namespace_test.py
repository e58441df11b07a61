"""kedgectl undelete --namespace and --resource on stored objects of our own. deleted_objects_test.py runs them with Kubernetes."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest

from harness import programs
from harness.programs import said
from harness.subjects import archive, lineages
from harness.subjects.backup import wait_for_first_backup
from harness.subjects.stored_objects import (
    DELETION_TIMESTAMP,
    custom,
    documents,
    envelope,
    managed_fields,
    message,
    metadata,
    owner,
    store,
)
from harness.subjects.undeleting import compact, delete, refused, server, undelete
from harness.tally import check, check_equal, wait_for

pytestmark = [pytest.mark.quick, pytest.mark.exposed]

SHOP = "--namespace=shop"
FAILING_SCRIPT = "echo 'kedgectl undelete failed, so this script restores nothing. Fix its error, and write the script again.' >&2\nexit 1\n"


def namespace(*meta):
    return envelope("v1", "Namespace", metadata("shop", "", *meta), (3, message((1, "Active"))))


def config_map(name, *meta, more=()):
    return envelope("v1", "ConfigMap", metadata(name, "shop", *meta), (2, message((1, "k"), (2, name))), *more)


def fill(m, objects):
    """Returns the last revision."""
    return max(store(m, key, value) for key, value in ({"namespaces/shop": namespace()} | objects).items())


def delete_namespace(m, objects, finish=True):
    """In Kubernetes' order. Returns the revision of the deletionTimestamp."""
    revision = store(m, "namespaces/shop", namespace(DELETION_TIMESTAMP))
    for key in objects:
        delete(m, f"/registry/{key}".encode())
    store(m, "namespaces/shop", namespace(DELETION_TIMESTAMP, managed_fields("controller")))
    if finish:
        delete(m, b"/registry/namespaces/shop")
    return revision


def snapshot(m, name):
    said(m, "snapshot", "save", f"{m.folder}/{name}.db")
    return f"--from={m.folder}/{name}.db"


def names(result, status=0):
    check_equal(f"the exit status of {result}", result.status, status)
    return [o["metadata"]["name"] for o in documents(result.out)]


def owners(result):
    return {o["metadata"]["name"]: [r["name"] for r in o["metadata"]["ownerReferences"]]
            for o in documents(result.out) if "ownerReferences" in o["metadata"]}


def test_objects_are_chosen_and_cleaned():
    objects = {
        "example.com/widgets/shop/top": custom("top", "shop", spec={"n": 1}, status={"ready": True}),
        "configmaps/shop/child": config_map("child", owner("top")),
        "configmaps/shop/grandchild": config_map("grandchild", owner("child")),
        "configmaps/shop/owned": config_map("owned", owner("top", False), DELETION_TIMESTAMP, (10, 30), managed_fields("x")),
        "configmaps/shop/of-tenants": config_map("of-tenants", owner("tenant"), owner("gone", False), owner("leaving", False)),
        "configmaps/shop/of-shop": config_map("of-shop", owner("shop")),
        "configmaps/shop/hen": config_map("hen", owner("egg")),
        "configmaps/shop/egg": config_map("egg", owner("hen")),
        "events/shop/e": b"k8s:enc:kms:v2:x",
        "leases/shop/l": envelope("coordination.k8s.io/v1", "Lease", metadata("l", "shop")),
    }
    others = {"example.com/tenants/tenant": custom("tenant"), "example.com/tenants/gone": custom("gone"),
              "example.com/shop/cluster-scoped": custom("cluster-scoped"), "configmaps/shop2/shop": custom("shop", "shop2")}
    m = server()
    fill(m, objects | others)
    delete_namespace(m, objects)
    backup = snapshot(m, "after")
    store(m, "example.com/tenants/gone", custom("same-name-with-another-uid"))
    last = store(m, "minions/leaving", envelope("v1", "Node", metadata("leaving", "", DELETION_TIMESTAMP)))
    result = undelete(m, SHOP)
    check_equal("the objects", names(result), ["shop", "hen", "egg", "grandchild", "child", "owned", "of-tenants", "of-shop", "top"])
    check_equal("three of them", [documents(result.out)[i] for i in (0, 8, 5)], [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}},
        {"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "top", "namespace": "shop"}, "spec": {"n": 1}},
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "owned", "namespace": "shop"}, "data": {"k": "owned"}}])
    check_equal("only a living owner stays", owners(result), {"of-tenants": ["tenant"]})
    check("0 that a controller creates again, 2 Events and Leases" in result.errors, result.errors)
    check_equal("from a backup", undelete(m, SHOP, backup).out, result.out)
    check_equal("nothing was written", archive.revision_of(m), last)

    m.stop()
    alone = undelete(m, SHOP, backup, "--command-timeout=100ms", "--dial-timeout=100ms")
    check_equal("without a cluster", (names(alone), owners(alone)), (names(result), {}))
    check("cannot ask the cluster" in alone.errors, alone.errors)


def test_objects_that_need_a_manual_step_are_named():
    objects = {
        "persistentvolumeclaims/shop/bound": envelope("v1", "PersistentVolumeClaim", metadata("bound", "shop"), (2, message((3, "volume")))),
        "persistentvolumeclaims/shop/pending": envelope("v1", "PersistentVolumeClaim", metadata("pending", "shop")),
        "secrets/shop/token": envelope("v1", "Secret", metadata("token", "shop"), (3, "kubernetes.io/service-account-token")),
        "serviceaccounts/shop/default": envelope("v1", "ServiceAccount", metadata("default", "shop"), (3, message((1, "registry")))),
        "example.com/widgets/shop/top": custom("top", "shop"),
        "configmaps/shop/child": config_map("child", owner("top")),
        "configmaps/shop/grandchild": config_map("grandchild", owner("child")),
    }
    m = server()
    fill(m, objects)
    delete_namespace(m, objects)
    warnings = [line for line in undelete(m, SHOP).errors.splitlines() if line.startswith("Warning")]
    named = [name for name in ("bound", "pending", "token", "default", "child", "grandchild") if any(f"/shop/{name}" in w for w in warnings)]
    check_equal(f"the objects in {warnings}", named, ["bound", "token", "default"])


def test_the_point_in_time():
    objects = {"configmaps/shop/a": config_map("a"), "configmaps/shop/b": config_map("b")}
    m = server()
    refused(m, [SHOP], "no deletion", "--at")
    last = fill(m, objects)
    refused(m, [SHOP], "no deletion", "--at")
    refused(m, ["--namespace=shoop", f"--revision={last}"], "did not exist", "Check the name")
    before = snapshot(m, "before")
    at = f"--at={archive.next_second()}"
    terminated = delete_namespace(m, ["configmaps/shop/a"], finish=False)
    stuck = undelete(m, SHOP)
    check(names(stuck) == ["shop", "a", "b"] and "still terminating" in stuck.errors, stuck)
    delete(m, b"/registry/configmaps/shop/b")
    delete(m, b"/registry/namespaces/shop")
    after = snapshot(m, "after")
    for args in ([], [at], [before], [after]):
        check_equal(f"with {args}", names(undelete(m, SHOP, *args)), ["shop", "a", "b"])
    check("omit --from" in undelete(m, SHOP, before).errors, "the warning does not mention the cluster's history")
    for source in ([], [after]):
        check_equal("an earlier revision", names(undelete(m, SHOP, *source, f"--revision={last - 1}")), ["shop", "a"])
        refused(m, [SHOP, *source, f"--revision={terminated + 1}"], "already being deleted", "--allow-incomplete")
        left = undelete(m, SHOP, *source, f"--revision={terminated + 1}", "--allow-incomplete")
        check_equal("what was left", names(left), ["shop", "b"])
    refused(m, [SHOP, before, "--revision=999"], "999")

    store(m, "namespaces/shop", namespace())
    check_equal("after it was created again", names(undelete(m, SHOP)), ["a", "b"])
    again = snapshot(m, "again")
    check_equal("and from a backup", names(undelete(m, SHOP, again)), ["a", "b"])
    delete(m, b"/registry/namespaces/shop")
    refused(m, [SHOP, again], "created again", f"--revision {last}")
    refused(m, [SHOP, after], "another deletion", "omit --from", f"--revision {last}")
    check_equal("the earlier deletion", names(undelete(m, SHOP, after, f"--revision={last}")), ["shop", "a", "b"])
    check_equal("the latest deletion", names(undelete(m, SHOP)), ["shop"])


def test_a_compacted_revision_is_not_replaced_by_a_later_one():
    objects = {"configmaps/shop/a": config_map("a")}
    m = server()
    fill(m, objects)
    compact(m, delete_namespace(m, objects))
    refused(m, [SHOP], "compacted", "--from", "--at")
    refused(m, [SHOP, snapshot(m, "compacted")], "before its deletion", "--at")


def compact_and_back_up(m, revision=None):
    """Compacts as Kubernetes does, at a revision that is no longer the latest."""
    earlier = store(m, "configmaps/other/tick", custom("tick", "other"))
    store(m, "configmaps/other/tick", custom("tick", "other"))
    compact(m, revision or earlier)
    said(m, "backup", "now")


def with_backups(directory, *flags):
    m = server(f"--backup-dir={directory}", "--backup-keep=all", *flags)
    store(m, "namespaces/other", custom("other"))
    if flags:  # the WAL archive starts with a backup
        wait_for_first_backup(m)
    return m, f"--from={directory}"


@pytest.mark.parametrize("within_deletion", [False, True])
def test_a_compacted_deletion_is_found_in_the_wal_archive(directory, within_deletion):
    m, source = with_backups(directory, "--backup-log=1s")
    objects = {"configmaps/shop/a": config_map("a"), "example.com/widgets/shop/top": custom("top", "shop")}
    fill(m, objects)
    began = delete_namespace(m, objects)
    compact_and_back_up(m, began + 1 if within_deletion else None)

    def found():
        """While the archive lags, the command uses what it has, and warns."""
        result = undelete(m, SHOP, source)
        return result.status == 0 and "Warning" not in result.errors and result

    for _ in range(2):
        result = wait_for("the deletion in the WAL archive", found, pause=0.3)
        check_equal("the objects", names(result), ["shop", "a", "top"])
        check(f"from revision {began - 1} " in result.errors, result.errors)
        compact_and_back_up(m)
    wait_for("the last compaction in the WAL archive", found, pause=0.3)
    for resource in ("widgets/top", "widgets"):
        check_equal(resource, names(undelete(m, f"--resource={resource}", source)), ["shop", "top"])
    refused(m, ["--namespace=shoop", source], "no deletion", "revisions 1 to", "Check the name")


def test_a_compacted_deletion_is_undone_from_an_older_backup(directory):
    m, source = with_backups(directory)
    objects = {"configmaps/shop/a": config_map("a")}
    last = fill(m, objects)
    said(m, "backup", "now")
    delete_namespace(m, objects)
    for _ in range(2):
        compact_and_back_up(m)
    result = undelete(m, SHOP, source)
    check_equal("the objects", names(result), ["shop", "a"])
    check(f"revision {last}" in result.errors and "later changes are not included" in result.errors, result.errors)


def test_the_wal_archive_is_used_up_to_a_gap(directory):
    m, _ = with_backups(directory, "--backup-log=1s")
    copy = Path(m.folder, "copy")  # the member would close a gap in its own destination
    copy.mkdir()

    def copy_files(*patterns):
        for pattern in patterns:
            for path in Path(directory).glob(f"kedge-{pattern}"):
                shutil.copy(path, copy)

    last = fill(m, {"configmaps/shop/a": config_map("a")})
    lineages.archived(m)
    copy_files("*.wal*")
    later = {"configmaps/shop/a": config_map("a"), "configmaps/shop/b": config_map("b")}
    fill(m, later)
    delete_namespace(m, later)
    compact_and_back_up(m)
    copy_files("*.db", "*.json")
    result = undelete(m, SHOP, f"--from={copy}")
    check_equal("the objects", names(result), ["shop", "a"])
    check(f"only up to revision {last}" in result.errors, result.errors)


def test_a_gap_may_hide_a_later_deletion(directory):
    m, source = with_backups(directory)
    objects = {"configmaps/shop/a": config_map("a")}
    fill(m, objects)
    delete_namespace(m, objects)
    said(m, "backup", "now")
    fill(m, objects)
    delete_namespace(m, objects)
    for _ in range(2):
        compact_and_back_up(m)
    result = undelete(m, SHOP, source)
    check(result.status == 0 and "has a gap" in result.errors, result)


def test_a_deletion_before_a_restore_names_the_parent_lineage():
    site = lineages.Site()
    m, source = site.member().start(), f"--from={site.backups}"
    objects = {"configmaps/shop/a": config_map("a")}
    fill(m, objects)
    delete_namespace(m, objects)
    parent = f"--lineage {lineages.back_up(m)['lineage']}"
    site.restore(m, "--bump-revision=1000", "--mark-compacted")
    lineages.back_up(m.start())
    refused(m, [SHOP, source], "no deletion", parent)
    refused(m, ["--resource=configmap/a", source], "no objects", parent)
    refused(m, ["/registry/configmaps/shop/a", "--force", source], "no deletion", parent)
    check_equal("the objects", names(undelete(m, SHOP, source, *parent.split())), ["shop", "a"])


def test_an_older_backup_does_not_stand_in_for_a_later_deletion(directory):
    m, source = with_backups(directory)
    for name in ("first", "second"):
        objects = {f"configmaps/shop/{name}": config_map(name)}
        fill(m, objects)
        began = delete_namespace(m, objects)
        compact_and_back_up(m, began + 1 if name == "second" else 2)
    compact(m, store(m, "configmaps/other/tick", custom("tick", "other")))
    refused(m, [SHOP, source], "before its deletion", "--at")


def test_objects_that_cannot_be_decoded_are_listed():
    objects = {
        "secrets/shop/encrypted": b"k8s:enc:aescbc:v1:key:x",
        "configmaps/shop/newer": config_map("newer", more=[(99, 1)]),
        "configmaps/shop/child": config_map("child", owner("newer")),
        "pods/shop/newer-status": envelope("v1", "Pod", metadata("newer-status", "shop"), (3, message((999, 1)))),
    }
    m = server()
    fill(m, objects)
    delete_namespace(m, objects)
    result = undelete(m, SHOP)
    check_equal("the objects", (names(result, 1), owners(result)), (["shop", "child", "newer-status"], {}))
    for text in ("shop/encrypted is encrypted", "shop/newer has a field", "lacks 2 objects", "--allow-incomplete"):
        check(text in result.errors, f"wanted {text!r}: {result.errors}")
    check_equal("allowed", names(undelete(m, SHOP, "--allow-incomplete"), 1), ["shop", "child", "newer", "newer-status"])
    result = undelete(m, SHOP, "--script")
    check_equal("a script that fails without the Secret", (result.status, result.out), (1, FAILING_SCRIPT))

    for args, text in ((["--namespace="], "lowercase"), (["--namespace=a/b"], "lowercase"), ([SHOP, "key"], "not both"),
                       ([SHOP, "--prefix"], "not both"), ([SHOP, "--dry-run"], "only prints"), ([SHOP, "--force"], "only prints"),
                       ([SHOP, "-w", "table"], "always prints JSON"), (["key", "--allow-incomplete"], "needs --from")):
        refused(m, args, text)
    with open("/dev/full", "w") as full:
        process = programs.begin(programs.KEDGECTL, f"--endpoints={m.endpoint}", "undelete", SHOP, stdout=full)
    result = programs.ended(process)
    check(result.status == 1 and "cannot write" in result.errors, result)


def test_one_object_or_one_resource_is_selected():
    crd = "apiextensions.k8s.io/customresourcedefinitions/widgets.example.com"
    spec = {"names": {"kind": "Widget", "shortNames": ["wg"]}}
    objects = {"example.com/widgets/shop/top": custom("top", "shop"), "configmaps/shop/child": config_map("child", owner("top")),
               "example.com/widgets/depot/top": custom("other", "depot"), crd: custom("crd", spec=spec),
               "configmaps/shop/alone": config_map("alone")}
    m = server()
    last = fill(m, objects | {"example.org/widgets/kept": custom("kept")})
    before = snapshot(m, "before")
    store(m, crd, custom("crd", spec=spec, metadata={"deletionTimestamp": "2026-01-01T00:00:00Z"}))
    for key in objects:
        delete(m, f"/registry/{key}".encode())
    after = snapshot(m, "after")
    for source in ([], [before], [after]):
        for resource in ("wg", "crd/widgets.example.com"):
            check_equal(f"{resource} {source}", names(undelete(m, f"--resource={resource}", *source)), ["crd", "child", "top", "other"])
        check_equal("one with its dependents", names(undelete(m, SHOP, "--resource=wg/top", *source)), ["crd", "child", "top"])
        refused(m, ["--resource=wg/top", *source], "--namespace shop", "--namespace depot")
    check_equal("one alone", names(undelete(m, "--resource=cm/alone")), ["alone"])
    check_equal("a series", names(undelete(m, "--resource=cm", f"--revision={last}")), ["child", "alone"])
    for resource, text in (("widgets", "widgets.example.org"), ("gadgets", "found no objects"), ("cm/none", "no deletion"),
                           ("cm", "several deletions"), ("cm/", "TYPE/NAME"), ("cm,wg", "TYPE/NAME"), ("", "TYPE/NAME")):
        refused(m, [f"--resource={resource}"], text)
    refused(m, ["--resource=widgets.example.org", f"--revision={last}"], "was not deleted")
    refused(m, [SHOP, "--resource=crd"], "cluster-scoped")
    result = undelete(m, "key", "--script")
    check(result.status != 0 and "for Kubernetes objects" in result.errors and result.out == FAILING_SCRIPT, result)


def test_a_job_that_finished_after_the_chosen_revision_does_not_run_again():
    m = server()
    chosen = fill(m, {"jobs/shop/j": custom("j", "shop", spec={}), "example.com/widgets/shop/w": custom("w", "shop")})
    for key in ("jobs/shop/j", "example.com/widgets/shop/w"):
        store(m, key, custom(key[-1], "shop", spec={}, status={"conditions": [{"type": "Complete", "status": "True"}]}))
    delete_namespace(m, ["jobs/shop/j", "example.com/widgets/shop/w"])
    for source in ([], [snapshot(m, "after")]):
        result = undelete(m, SHOP, f"--revision={chosen}", *source)
        check_equal(f"with {source}", (names(result), documents(result.out)[1]["spec"]), (["shop", "j"], {"suspend": True}))
    refused(m, ["--resource=widgets"], "finished work")
    check_equal("a request that is named", names(undelete(m, "--resource=widgets/w")), ["shop", "w"])


def test_the_script_goes_on_after_a_failure_and_tries_once_more():
    m = server()
    fill(m, {"configmaps/shop/a": config_map("a"), "deployments/shop/web": custom("web", "shop")})
    delete_namespace(m, ["configmaps/shop/a", "deployments/shop/web"])
    script = 'kubectl() { [ "$1" != create ] || cat >&2; return 1; }\n' + undelete(m, SHOP, "--script").out
    done = subprocess.run(["sh"], input=script, capture_output=True, text=True, check=False)
    sent = [json.loads(line)["metadata"]["name"] for line in done.stderr.splitlines() if line.startswith("{")]
    check_equal(f"the status and the attempts of {done}", (done.returncode, sent), (1, ["shop", "a", "web"] * 2))
    check("incomplete" in done.stderr and "configmaps/a --namespace shop was not created" in done.stderr, done)


def test_a_pod_that_outlived_its_job_suspends_it():
    m = server()
    chosen = fill(m, {"jobs/shop/j": custom("j", "shop", spec={})})
    store(m, "pods/shop/p", envelope("v1", "Pod", metadata("p", "shop", owner("j"))))
    delete(m, b"/registry/jobs/shop/j")
    result = undelete(m, "--resource=job/j")
    check("a Pod that still exists" in result.errors, result)
    store(m, "pods/shop/p", envelope("v1", "Pod", metadata("p", "shop", owner("j")), (3, message((1, "Succeeded")))))
    delete(m, b"/registry/pods/shop/p")
    for args in ([], [f"--revision={chosen}"], [snapshot(m, "after")]):
        check_equal(f"with {args}", documents(undelete(m, "--resource=job/j", *args).out)[0]["spec"], {"suspend": True})


def test_earlier_deletions_are_named_with_their_revisions():
    m = server()
    whole = fill(m, {"configmaps/shop/a": config_map("a"), "pods/shop/p": envelope("v1", "Pod", metadata("p", "shop", owner("a")))})
    delete(m, b"/registry/configmaps/shop/a")
    delete(m, b"/registry/pods/shop/p")
    first = delete_namespace(m, [])
    for source in ([], [snapshot(m, "after")]):
        check_equal("the warnings", undelete(m, SHOP, *source).errors.splitlines()[:-1], [
            f"Warning: /registry/configmaps/shop/a was deleted earlier, and is left out. To include it, pass --revision {whole}"])
    check_equal("with that revision", names(undelete(m, SHOP, f"--revision={whole}")), ["shop", "a"])
    fill(m, {})
    delete_namespace(m, [])
    errors = undelete(m, SHOP).errors
    check(f"instead, pass --revision {first - 1}\n" in errors and "shop/a" not in errors, errors)
    compact(m, first)
    result = undelete(m, SHOP)
    check(names(result) == ["shop"] and "instead, pass --from" in result.errors, result)


def test_the_script_checks_the_cluster_when_it_runs():
    objects = {"persistentvolumeclaims/shop/c": envelope("v1", "PersistentVolumeClaim", metadata("c", "shop"), (2, message((3, "v")))),
               "configmaps/shop/a": config_map("a", owner("tenant")), "configmaps/shop/b": config_map("b", owner("web")),
               "deployments/shop/web": custom("web", "shop")}
    m = server()
    fill(m, objects | {"example.com/tenants/tenant": custom("tenant"), "persistentvolumes/v": custom("v")})
    delete_namespace(m, objects)
    script = undelete(m, SHOP, "--script").out
    uid = documents(custom("tenant"))[0]["metadata"]["uid"]
    for change, error in (("", ""), ("*tenants*) echo new;;", "deleted or replaced"),
                          ("*claimRef*) echo PersistentVolume/depot/c/;;", "another claim"), ("*claimRef*) ;;", "volume is gone"),
                          ("*managedFields*) false;;", "needs a step that failed"),
                          ("get*go-template*) echo new;;", "configmaps/a --namespace shop exists with other data")):
        # Every object exists already, and the script has created none.
        kubectl = f"""kubectl() {{ case "$*" in {change} *tenants*) echo {uid};; *claimRef*) echo PersistentVolume/shop/c/;;
            get*go-template* | *dry-run*) echo old;; *kind}}/*) echo Kind/;; create*) false;; patch*) echo patched;; esac; }}\n"""
        done = subprocess.run(["sh"], input=kubectl + script, capture_output=True, text=True, check=False)
        check_equal(f"the status of {done}", done.returncode, 1 if error else 0)
        check(error in done.stderr and ("write a new script" in done.stderr) == bool(error) and "patched" not in done.stdout, done)


def test_only_its_owner_can_read_a_saved_script():
    m = server()
    fill(m, {})
    delete_namespace(m, {})
    script = Path(m.folder, "restore.sh")
    with script.open("w") as out:
        script.chmod(0o644)
        subprocess.run([programs.KEDGECTL, "undelete", SHOP, "--script", f"--endpoints={m.endpoint}"], stdout=out, check=True,
                       env=programs.environment(), timeout=60)
    check_equal("the mode", oct(script.stat().st_mode & 0o777), "0o600")
