"""The Helm chart and the plain manifests on a real kubelet, with the commands of their guides, while a client writes.

Each group in GROUPS has a restricted namespace. Its first scenario creates the cluster, so it runs with any other of the group.
tests/e2e/kubernetes/helm_test.py covers failed restores, reinstalls and buckets, because their many restarts are too slow under emulation.
"""

import base64
import contextlib
import json
import re

import argo
import node
import pytest
import yaml
from tenant import EMULATION, PROBES, Tenant, blocks
from worker_node import WorkerCluster

from harness import tally
from harness.certificates import Authority
from harness.control_plane import Refused
from harness.subjects.chart import HELM
from harness.tally import check, check_equal

pytestmark = [*node.marks("kedge.tar"), pytest.mark.skipif(not HELM, reason="no helm: ./bootstrap helm")]

CHART = "deploy/helm/kedge"
IMAGE = "image.repository=registry.example.com/kedge,image.tag=latest"
MEMBER_LABELS = "app.kubernetes.io/component=member"


def emulated(t, script):
    """Adds the values for emulation wherever the script renders a new release."""
    values = t.write("emulation.json", EMULATION)
    return f'helm() {{ case $1 in install | template) set -- "$@" --values {values} ;; esac; command helm "$@"; }}\n{script}'


def guide(t, tag):
    return t.sh(emulated(t, blocks("guides/helm.md", tag)))


def upgrade(values):
    return f"helm upgrade kedge {CHART} --reuse-values --timeout 20m --set {values}"


def revision(t):
    return max(entry["revision"] for entry in json.loads(t.sh("helm history kedge -o json")) if entry["status"] == "deployed")


def certificates(t):
    return {name: secret["data"] for name, secret in t.objects("secrets").items() if secret["type"] == "kubernetes.io/tls"}


def start_writer_with_client_secret(t):
    for name, value in certificates(t)["kedge-client"].items():
        (t.directory / name).write_bytes(base64.b64decode(value))
    t.start_writer([t.directory / name for name in ("ca.crt", "tls.crt", "tls.key")])


def check_empty_members_refuse_to_bootstrap(t):
    for i in range(3):
        t.wait(f"the refusal of kedge-{i}", lambda i=i: "cannot fetch cluster info" in t.log(f"kedge-{i}"))


def check_all_restarted(t, containers):
    t.wait_for_rollout()
    check_equal("the members that did not restart", dict(containers.items() & t.containers().items()), {})
    t.check_cluster()


def check_members_keep_running(t, containers):
    """Thirty writes take longer than a member needs to stop, and than the preStop hook waits without a reason."""
    t.writer.check_progress(30)
    check_equal("the running members", t.containers(), containers)


@contextlib.contextmanager
def first_member_down(t):
    """Keeps kedge-0 Pending, as the loss of its node does. Yields the containers of the others."""
    volume = t.objects("persistentvolumeclaims")["data-kedge-0"]["spec"]["volumeName"]
    t.cluster.set_reachable(volume, False)
    try:
        t.sh("kubectl delete pod kedge-0 --timeout=10m")
        t.wait("a Pending kedge-0", lambda: "Unschedulable" in str(t.members().get("kedge-0")))
        t.writer.check_progress()
        check_equal("the running members", sorted(t.containers()), ["kedge-1", "kedge-2"])
        yield t.containers()
    finally:
        t.cluster.set_reachable(volume, True)


def check_drain_is_refused(t):
    try:
        output = t.refusal(f"kubectl drain worker --pod-selector={MEMBER_LABELS} --delete-emptydir-data --timeout=20s")
        check("would violate the pod's disruption budget" in output, output)
    finally:
        t.sh("kubectl uncordon worker")


def install(t):
    container = {"name": "c", "image": "kedge", "securityContext": {"privileged": True}}
    try:
        t.cluster.post(f"{t.api}/pods?dryRun=All", {"metadata": {"name": "privileged"}, "spec": {"containers": [container]}})
        check(False, "the namespace admitted a privileged pod")
    except Refused as refused:
        check("violates PodSecurity" in str(refused), refused)

    check(f"https://{t.endpoint()}" in guide(t, "helm-install"), "the notes lack the endpoint")
    start_writer_with_client_secret(t)
    t.check_cluster()
    check_equal("the greeting", t.ctl("get greeting").split(), ["greeting", "hello"])


def ports_require_the_right_certificate(t):
    curl, identity = "curl -fsS --cacert ca.crt", "--cert tls.crt --key tls.key"
    t.sh(f"{curl} {identity} https://{t.endpoint()}/version")
    t.refusal(f"{curl} https://{t.endpoint()}/version")
    t.refusal(f"{curl} {identity} https://kedge-0.kedge-peers.{t.namespace}.svc:2380/members")
    t.wait("the refusal", lambda: "rejected connection on peer endpoint" in t.log("kedge-0"))


def upgrade_restarts_one_member_at_a_time(t):
    containers = t.containers()
    guide(t, "helm-upgrade")
    check_all_restarted(t, containers)


def upgrade_and_rollback_refuse_with_a_member_down(t):
    running = revision(t)
    with first_member_down(t) as containers:
        for command in (upgrade("flags.quota-backend-bytes=4294967296"), "helm rollback kedge 1 --timeout 20m"):
            check("kedge-check" in t.refusal(command), f"{command} failed for another reason")
            check("would cost the quorum" in t.log("job/kedge-check"), t.log("job/kedge-check"))
        check_members_keep_running(t, containers)
        check(not any("deletionTimestamp" in pod["metadata"] for pod in t.members().values()), "a pod was deleted")
    t.wait_for_rollout()
    t.sh(f"helm rollback kedge {running} --wait --timeout 20m")
    t.check_cluster()


def drain_and_restart_wait_with_a_member_down(t):
    restart, _, status = blocks("guides/helm.md", "helm-restart").partition("\n")
    with first_member_down(t) as containers:
        check_drain_is_refused(t)
        t.sh(restart)
        t.wait("the deletion of kedge-2", lambda: "deletionTimestamp" in t.members()["kedge-2"]["metadata"])
        check_members_keep_running(t, containers)
    t.sh(status)
    check_all_restarted(t, containers)


def drain_evicts_one_member(t):
    containers = t.containers()
    check_drain_is_refused(t)
    t.wait("the eviction", lambda: t.containers() != containers)
    t.wait_for_rollout()
    check_equal("the members that kept running", len(containers.items() & t.containers().items()), 2)
    t.check_cluster()


def a_lagging_member_holds_up_restarts(t):
    """kedge-0 runs and responds to clients, but gets no entries."""
    address, containers = t.members()["kedge-0"]["status"]["podIP"], t.containers()

    def cut(verb):
        t.cluster.node.run("\n".join(f"iptables {verb} FORWARD {side} {address} -p tcp -m multiport --ports 2380 -j DROP"
                                     for side in ("-s", "-d")))

    cut("-I")
    try:
        t.writer.check_progress(30)
        check("kedge-check" in t.refusal(upgrade("flags.quota-backend-bytes=4294967296")), "the upgrade failed for another reason")
        check("would cost the quorum" in t.log("job/kedge-check"), t.log("job/kedge-check"))
        t.sh("kubectl delete pod kedge-2 --wait=false")
        check_members_keep_running(t, containers)
    finally:
        cut("-D")
    t.wait("the restart of kedge-2", lambda: t.containers().get("kedge-2") not in (None, containers["kedge-2"]))
    t.wait_for_rollout()
    t.check_cluster()


def lost_volume(t):
    old = t.voters()["kedge-2"]
    guide(t, "helm-replace")
    t.wait("a new voter", lambda: t.voters().get("kedge-2", old) != old)
    t.wait_for_rollout()
    t.check_cluster()


def scale_up_and_down(t):
    secrets, containers = certificates(t), t.containers()
    guide(t, "helm-grow")
    t.check_cluster(5)
    check("joining the cluster as a learner" in t.log("kedge-4"), "kedge-4 was no learner")
    check_equal("the restarts of kedge-4", t.members()["kedge-4"]["status"]["containerStatuses"][0]["restartCount"], 0)
    check("cannot be lowered" in t.refusal(upgrade("replicas=3,stopped=true")), "a stopped cluster was scaled down")
    guide(t, "helm-shrink")
    t.check_cluster()
    check(certificates(t) == secrets, "the certificates changed")
    check_equal("the running members", t.containers(), containers)


def unsafe_values_are_refused(t):
    for values, reason in (("restore.id=x", "needs a stopped cluster"), ("tls.source=none", "peer URLs"),
                           ("tls.source=certManager", "a new CA"), ("storage.size=9Gi", "resize"),
                           ("fullnameOverride=other", "a new name")):
        output = t.refusal(upgrade(values))
        check(reason in output, f"{values}: {output}")


def backup_and_restore(t):
    with t.writer.paused():
        guide(t, "helm-backup")
        t.ctl("put /after-backup x")
        guide(t, "helm-restore")
    t.check_cluster()
    check("/after-backup" in t.stored_keys(), "the WAL archive was not restored")
    check(json.loads(t.ctl("get greeting -w json"))["header"]["revision"] > 1_000_000_000, "the revision was not bumped")
    check("data.before-first-" in t.sh("kubectl exec kedge-1 -- ls /var/lib/kedge"), "the old data is gone")
    check("choose a new restore.id" in t.refusal(upgrade("restore.backup=other")), "a changed restore was ignored")


def cron_job_with_tls_takes_a_backup_that_restores(t):
    """The members back up to the same volume, and each side leaves the other's files alone."""
    check("--backup-keep=last=7,hourly=24,daily=7,weekly=4,wal=7d" in t.members()["kedge-0"]["spec"]["containers"][0]["args"], "no WAL limit")
    containers = t.containers()
    t.ctl("put /before-snapshot x")
    with t.writer.paused():
        name = re.search(r"saved and verified: (\S+)", guide(t, "helm-cronjob"))[1]
        check_equal("the running members", t.containers(), containers)
        t.ctl("put /after-snapshot x")
        guide(t, "helm-backup")
        t.sh(blocks("guides/helm.md", "helm-restore").replace("restore.id=first", f"restore.id=snapshot,restore.from={name}"))
    t.check_cluster()
    check_equal("the restored keys", t.stored_keys() & {"/before-snapshot", "/after-snapshot"}, {"/before-snapshot"})


def sync(t):
    values = (f"{IMAGE},tls.source=existing,tls.existing.adminSecret=root,"
              "tls.existing.memberSecret=member,tls.existing.memberCommonName=member")
    (t.directory / "kustomization.yaml").write_text("resources: [rendered.yaml]\n")
    # Like Argo CD, helm template has no access to the cluster.
    script = f"KUBECONFIG=/dev/null helm template kedge {CHART} -n {t.namespace} --set {values} >rendered.yaml\nkustomize build"
    argo.sync(t, list(yaml.safe_load_all(t.sh(emulated(t, script)))))


def argo_sync_forms_a_cluster(t):
    ca = Authority(t.directory)
    for name in ("member", "root"):
        certificate, key = ca.sign(name, f"DNS:*.kedge-peers.{t.namespace}.svc,DNS:kedge.{t.namespace}.svc")
        t.sh(f"kubectl create secret generic {name} --from-file=ca.crt --from-file=tls.crt={certificate} --from-file=tls.key={key}")
    sync(t)
    t.start_writer([ca.certificate, *ca.pair("root")])
    t.check_cluster()


def second_argo_sync_changes_nothing(t):
    containers = t.containers()
    sync(t)
    check_equal("the running members", t.containers(), containers)
    t.check_cluster()


def argo_cluster_bootstraps_only_once(t):
    check("kedge-bootstrap" in t.objects("configmaps"), "a sync no longer leaves the permission to bootstrap")
    t.sh(f"kubectl delete pvc --all --wait=false; kubectl delete pod -l {MEMBER_LABELS} --timeout=10m")
    check_empty_members_refuse_to_bootstrap(t)


def kustomize_forms_a_cluster(t):
    guide(t, "helm-kustomize")
    t.start_writer()


def plain_manifests_form_a_cluster(t):
    path = t.directory / "deploy/kubernetes/statefulset.yaml"
    manifest = yaml.safe_load(path.read_text())
    pod = manifest["spec"]["template"]["spec"]
    del pod["affinity"]
    container = pod["containers"][0]
    container["args"] += [f"--{flag}={value}" for flag, value in EMULATION["flags"].items()]
    container["env"] += EMULATION["env"]
    for name, fields in PROBES.items():
        container[f"{name}Probe"] |= fields
    path.write_text(json.dumps(manifest))
    t.sh(blocks("reference/manifests.md", "kubernetes").partition("kubectl exec kedge-0 -- kedgectl member replace")[0])
    t.start_writer()
    t.check_cluster()


def cron_job_takes_a_backup_that_restores(t):
    t.sh("""kubectl patch cronjob kedge-backup -p '{"spec": {"schedule": "* * * * *"}}'""")
    t.wait("a scheduled backup", lambda: t.sh("kubectl get cronjob kedge-backup -o jsonpath={.status.lastSuccessfulTime}"))
    t.sh("""kubectl patch cronjob kedge-backup -p '{"spec": {"suspend": true}}'""")
    t.wait("the end of the scheduled backups", lambda: not t.sh("kubectl get cronjob kedge-backup -o jsonpath={.status.active}"))
    backup, restore = blocks("guides/backup.md", "kubernetes"), blocks("reference/manifests.md", "kubernetes-restore")
    with t.writer.paused():
        t.sh(backup)
        t.ctl("put /after-backup x")
        t.sh(restore)
    t.check_cluster()
    check("/after-backup" not in t.stored_keys(), "nothing was restored")


GROUPS = {
    "guide": [install, ports_require_the_right_certificate, upgrade_restarts_one_member_at_a_time,
              upgrade_and_rollback_refuse_with_a_member_down, drain_and_restart_wait_with_a_member_down, drain_evicts_one_member,
              a_lagging_member_holds_up_restarts, lost_volume, scale_up_and_down, unsafe_values_are_refused, backup_and_restore],
    "cronjob": [install, cron_job_with_tls_takes_a_backup_that_restores],
    "argo": [argo_sync_forms_a_cluster, second_argo_sync_changes_nothing, argo_cluster_bootstraps_only_once],
    "plain": [plain_manifests_form_a_cluster, drain_and_restart_wait_with_a_member_down, cron_job_takes_a_backup_that_restores],
    "kustomize": [kustomize_forms_a_cluster, Tenant.check_cluster],
}


def prepare(cluster):
    cluster.node.load_image("kedge.tar")
    cluster.node.run("ctr -n k8s.io images tag registry.example.org/kedge:test "
                     "registry.example.com/kedge:latest docker.io/library/kedge:latest")
    cluster.add_volumes(30, "12Gi", "ReadWriteOnce")
    cluster.add_volumes(3, "50Gi", "ReadWriteMany")


@pytest.fixture(scope="module")
def cluster():
    with contextlib.closing(WorkerCluster()) as cluster:
        cluster.start()
        prepare(cluster)
        yield cluster


@pytest.fixture(scope="module")
def t(request, cluster):
    with contextlib.closing(Tenant(cluster, request.param)) as t:
        tally.run_steps(GROUPS[t.namespace][:1], t, state=t.state)
        yield t


# pytest runs tests with an equal parameter together. A step names its group, so that a shared scenario does not mix two groups.
@pytest.mark.parametrize("t, step", [pytest.param(name, (name, one), id=f"{name}-{one.__name__}")
                                     for name, group in GROUPS.items() for one in group[1:]], indirect=["t"], scope="module")
def test_on_a_kubelet(t, step):
    _, scenario = step
    tally.run_steps([scenario], t, state=t.state)
