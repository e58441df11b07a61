"""The Helm chart's restores, rollbacks and reinstall, with a real API server and controllers. kubelet.py runs the pods.

tests/packaging/node/helm_test.py runs the rest of docs/guides/helm.md on a real kubelet.
"""

import json
import os
import re
import subprocess

import pytest

from harness import programs, tally
from harness.fakes import buckets, dns
from harness.programs import ROOT
from harness.subjects.chart import CHART
from harness.subjects.chart_site import MARKS, Site
from harness.tally import check, wait_for

pytestmark = MARKS


def install(s):
    check("https://kedge.default.svc:2379" in s.page("helm-install"), "the notes lack the endpoint")
    s.check_data(3, greeting="hello")


def restore(s):
    s.page("helm-backup")
    s.ctl(0, "put after backup")
    s.page("helm-restore")
    s.check_data(3, greeting="hello", after="backup")  # from the WAL archive
    check(json.loads(s.ctl(1, "get size -w json"))["header"]["revision"] > 1_000_000_000, "the revision was not bumped")
    check("data.before-first-" in s.sh("kubectl exec kedge-1 -- ls /var/lib/kedge"), "the old data is gone")
    check("choose a new restore.id" in s.upgrade("restore.backup=other", good=False), "a changed restore was ignored")


def a_failed_restore_changes_nothing(s):
    s.ctl(0, "put after restore")
    s.stop_members()
    s.upgrade("stopped=false,restore.id=bad,restore.from=missing.db --timeout 10s", good=False)
    wait_for("the error", lambda: "missing.db" in s.kubelet.log("kedge-0"))
    s.stop_members()
    check("Nothing new was restored" in s.upgrade("stopped=false,restore.id=first,restore.from="), "an old id restored again")
    s.check_data(3, greeting="hello", after="restore")


def a_reinstall_reuses_the_volumes_only_when_asked(s):
    ca = s.certificates()["kedge-ca"]
    s.sh("helm uninstall kedge")  # Helm 4.2.0's --wait sometimes fails at once, with "still exists"
    wait_for("the end of all members", lambda: not {"kedge-0", "kedge-1", "kedge-2"} & s.objects("pods").keys())
    check("bootstrap=false" in s.sh(f"helm install kedge {CHART}", good=False), "an install over old volumes")
    key = os.path.join(s.folder, "identity")
    subprocess.run(["age-keygen", "-o", key], check=True, capture_output=True)
    literals = " ".join(f"--from-literal={k}={v}" for k, v in buckets.keys().items())
    s.sh(f"kubectl create secret generic bucket-keys {literals}; kubectl create secret generic backup-key --from-file={key}")
    # Without the WAL archive, the later restores return to their backups.
    s.sh(f"helm install kedge {CHART} --set bootstrap=false,backup.walInterval=0s,backup.destination=bucket,backup.bucket.credentialsSecret=bucket-keys "
         f"--set 'backup.bucket.url={s.bucket.url('prod', endpoint=s.bucket.endpoint)}' --set backup.encryptTo={{$(age-keygen -y {key})}}")
    check(s.certificates()["kedge-ca"] == ca, "the CA changed")
    s.check_data(3, greeting="hello", after="restore")


def a_cluster_that_lost_all_volumes_waits_for_a_restore_from_its_encrypted_bucket(s):
    s.page("helm-backup")
    check(any(s.bucket.content(f"prod/{name}").startswith(b"age-encryption") for name in s.bucket.names("prod")), "no encrypted backup")
    s.stop_members()
    s.sh("kubectl delete pvc data-kedge-0 data-kedge-1 data-kedge-2")
    seen = [len(s.kubelet.log(f"kedge-{i}")) for i in range(3)]
    check("post-upgrade" in s.upgrade("stopped=false --timeout 30s", good=False), "the members were not started")
    for i in range(3):
        wait_for("the refusal", lambda i=i: re.search("cannot fetch cluster info", s.kubelet.log(f"kedge-{i}")[seen[i]:]))
    s.stop_members()
    s.upgrade("stopped=false,restore.id=2,restore.identitySecret=backup-key")
    s.check_data(3, greeting="hello", after="restore")


def a_volume_lost_after_a_restore_is_not_restored_again(s):
    s.ctl(0, "put after everything")
    s.sh("kubectl delete secret backup-key")
    s.replace_the_first_volume()
    s.check_data(3, greeting="hello", after="everything")


def an_unfinished_restore_that_is_taken_back_starts_no_second_cluster(s):
    s.sh(f"kubectl create secret generic backup-key --from-file={s.folder}/identity")
    s.page("helm-backup")
    s.ctl(0, "put old cluster")
    s.restore_the_first_member_only("restore.id=half")
    s.await_refusal("kedge-0", "with that restore's values", lambda: s.upgrade("stopped=false,restore.id=2 --timeout 30s", good=False))
    wait_for("the old data", lambda: s.sh("kubectl exec kedge-1 -- kedgectl get old --print-value-only || :") == "cluster\n")
    # A reinstall or an Argo CD sync replaces this record.
    s.await_refusal("kedge-0", "with a new restore.id", lambda: s.sh("kubectl delete configmap kedge-bootstrap; kubectl delete pod kedge-0"))


def a_restore_that_timed_out_finishes_with_the_same_values(s):
    s.restore_the_first_member_only("restore.id=late")
    s.upgrade("stopped=false,restore.id=late")
    s.check_data(3, greeting="hello", after="everything")
    check(s.objects("configmaps")["kedge-finished"]["data"]["FINISHED_TOKEN"].startswith("late-"), "the restore is not recorded")
    s.running = s.revision()


def a_restore_that_finished_after_its_timeout_is_not_repeated_for_a_lost_volume(s):
    s.stop_members()
    s.upgrade("stopped=false,restore.id=once --timeout 5s", good=False)
    s.sh("kubectl rollout status statefulset/kedge --timeout=2m")
    s.ctl(0, "put after once")
    wait_for("three voters", lambda: len(s.voters()) == 3)
    s.replace_the_first_volume()
    s.sh("kubectl delete pod kedge-0; kubectl rollout status statefulset/kedge --timeout=2m")
    wait_for("kedge-0", lambda: s.sh("kubectl exec kedge-0 -- kedgectl get after || :"))
    s.check_data(3, greeting="hello", after="once")


def a_rollback_keeps_that_restore_and_does_not_let_its_id_restore_again(s):
    s.sh(f"helm rollback kedge {s.running} --wait")
    s.stop_members()
    check("Nothing new was restored" in s.upgrade("stopped=false,restore.id=once"), "the id restored again")
    s.check_data(3, greeting="hello", after="once")


def the_job_of_a_failed_upgrade_adds_no_member_to_a_smaller_cluster(s):
    s.stop_members()
    s.kubelet.held = {"kedge-0", "kedge-1", "kedge-2"}
    s.upgrade("stopped=false --timeout 30s", good=False)
    s.stop_members()
    s.kubelet.held = set()
    s.upgrade("stopped=false,replicas=1,restore.id=alone")
    check(not tally.until(lambda: "kedge-1" in s.ctl(0, "member list"), 15, 1), "kedge-1 was added")


def volumes_from_before_a_restore_start_no_second_cluster(s):
    s.ctl(0, "put after alone")
    s.stop_members()
    s.small_and_stopped = s.revision()
    s.await_refusal("kedge-2", "from before the restore alone", lambda: s.upgrade("stopped=false,replicas=3 --timeout 30s", good=False))
    s.sh("kubectl delete pvc data-kedge-1 data-kedge-2 --wait=false; kubectl delete pod kedge-1 kedge-2")
    s.upgrade("stopped=false,replicas=3")
    s.sh("kubectl delete pod kedge-2")
    s.upgrade("replicas=3")
    s.check_data(3, greeting="hello", after="alone")


def a_rollback_to_a_smaller_stopped_revision_removes_members_first(s):
    s.sh(f"helm rollback kedge {s.small_and_stopped}")
    s.stop_members()
    s.upgrade("stopped=false")
    s.check_data(1, greeting="hello", after="alone")


def test_the_life_of_a_release(stack):
    dns.alone()
    site = Site()
    stack.callback(site.bucket.close)
    site.start()
    tally.run_steps([install, restore, a_failed_restore_changes_nothing, a_reinstall_reuses_the_volumes_only_when_asked,
                     a_cluster_that_lost_all_volumes_waits_for_a_restore_from_its_encrypted_bucket,
                     a_volume_lost_after_a_restore_is_not_restored_again,
                     an_unfinished_restore_that_is_taken_back_starts_no_second_cluster,
                     a_restore_that_timed_out_finishes_with_the_same_values,
                     a_restore_that_finished_after_its_timeout_is_not_repeated_for_a_lost_volume,
                     a_rollback_keeps_that_restore_and_does_not_let_its_id_restore_again,
                     the_job_of_a_failed_upgrade_adds_no_member_to_a_smaller_cluster,
                     volumes_from_before_a_restore_start_no_second_cluster,
                     a_rollback_to_a_smaller_stopped_revision_removes_members_first], site)


def test_only_a_new_release_takes_the_default_size_of_its_volumes(stack):
    site = Site()
    stack.callback(site.bucket.close)
    site.store.start()
    site.plane.start_server(300)

    def size_after(command, values=""):
        site.sh(f"helm {command} {CHART} --no-hooks --set tls.source=existing,tls.existing.memberSecret=m,tls.existing.adminSecret=a,"
                f"tls.existing.memberCommonName=peer{values}")
        return site.sh("kubectl get statefulset kedge -o jsonpath={..resources.requests.storage}")

    assert size_after("install kedge --namespace=default --create-namespace") == "12Gi"
    assert size_after("upgrade kedge") == "12Gi"
    site.sh("helm uninstall kedge --no-hooks")
    assert size_after("install kedge", ",storage.size=8Gi") == "8Gi"
    assert size_after("upgrade kedge --reset-values") == "8Gi"


def test_a_release_keeps_the_backup_defaults_that_it_was_created_with(stack):
    limits_wal = "18155c8d"  # its chart limits the WAL archive, but does not turn it on
    if programs.run("git", "-C", ROOT, "cat-file", "-e", limits_wal).status != 0:
        pytest.skip(f"the Git history lacks {limits_wal}")
    site = Site()
    stack.callback(site.bucket.close)
    site.store.start()
    site.plane.start_server(300)
    site.sh(f"git archive {limits_wal} deploy | tar -xC {site.folder}")

    def defaults_after(command):
        site.sh(f"helm {command} --no-hooks --set tls.source=none,backup.destination=volume")
        return re.findall(r"wal=7d|log=30s|compress=zstd", site.sh("kubectl get statefulset kedge -o jsonpath={..args}"))

    assert defaults_after(f"install kedge {site.folder}/deploy/helm/kedge --namespace=default --create-namespace") == ["wal=7d"]
    for flag in ("--reuse-values", "--reset-values"):
        assert defaults_after(f"upgrade kedge {CHART} {flag}") == ["wal=7d"]
    site.sh("helm uninstall kedge --no-hooks")
    for command in ("install", "upgrade"):
        assert defaults_after(f"{command} kedge {CHART}") == ["wal=7d", "log=30s", "compress=zstd"]
