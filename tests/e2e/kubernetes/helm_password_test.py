"""The Helm chart as a dependency with a root password, and the upgrade of a release of chart 0.3.0. kubelet.py runs the pods.

tests/packaging/node/helm_dependency_test.py runs the main procedures on a real kubelet.
"""

import contextlib
import http.client
import shlex
import ssl
import threading
from pathlib import Path

import pytest
import yaml

from harness import programs, tally
from harness.fakes import dns
from harness.programs import ROOT
from harness.subjects.chart import CHART, DEPENDENCY_PAGE, write_parent
from harness.subjects.chart_site import MARKS, Site
from harness.tally import check, check_equal, wait_for

pytestmark = MARKS

ODD_PASSWORD = """-a:b "c" 'd' $e $(HOME) \\n é"""
WAIT = "--wait --wait-for-jobs --render-subchart-notes"


class Stranger(threading.Thread):
    """Keeps trying to read from each member's address without credentials, whether or not the member is ready."""

    def __init__(self, kubelet):
        super().__init__(daemon=True)
        self.kubelet, self.served, self.refused, self.stopping = kubelet, set(), set(), threading.Event()
        self.tls = ssl.create_default_context()
        self.tls.check_hostname, self.tls.verify_mode = False, ssl.CERT_NONE
        self.start()

    def read(self, pod):
        if "--listen-client-urls=https://0.0.0.0:2379" in pod.spec["containers"][0]["args"]:
            connection = http.client.HTTPSConnection(pod.address, 2379, timeout=1, context=self.tls)
        else:
            connection = http.client.HTTPConnection(pod.address, 2379, timeout=1)
        with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
            connection.request("POST", "/v3/kv/range", '{"key": "YQ==", "serializable": true}')
            response = connection.getresponse()
            if response.status == 200:
                self.served.add(pod.name)
            elif b"user name is empty" in response.read():
                self.refused.add(pod.name)

    def run(self):
        while not self.stopping.wait(0.1):
            for pod in list(self.kubelet.pods.values()):
                if pod.name.removeprefix("kedge-").isdigit():
                    self.read(pod)

    def check_refused_by(self, members):
        self.refused.clear()
        wait_for("each member's refusal", lambda: self.served or len(self.refused) == members)
        check_equal("the members that served a stranger", self.served, set())

    def close(self):
        self.stopping.set()
        self.join()


class Shop(Site):
    """Its release is the parent chart. A value without a prefix is the parent's own."""

    stranger = None

    def upgrade(self, values, good=True):
        return self.sh(f"helm upgrade shop ./shop --reuse-values {WAIT} --set {values}", good)

    def stop_members(self):
        self.upgrade("etcd.stopped=true")
        self.sh("kubectl wait --for=jsonpath={.status.replicas}=0 statefulset/kedge --timeout=2m")

    def set_secret(self, password):
        Path(self.cwd, "secret").write_text(password)
        self.sh("kubectl create secret generic kedge-root --from-file=password=secret --dry-run=client -o yaml | "
                "kubectl apply --server-side --force-conflicts -f -")

    def check_refused_upgrade(self, values, cause):
        self.await_refusal("kedge-check", cause, lambda: check("kedge-check" in self.upgrade(values, good=False), "another failure"))

    def await_refusal(self, prefix, words, action):
        """Jobs have pods with random names."""
        def count():
            return sum(log.read_text(errors="replace").count(words) for log in Path(self.folder).glob(f"{prefix}*.log"))

        seen = count()
        action()
        wait_for(f"'{words}' from {prefix}", lambda: count() > seen)

    def restart(self):
        self.sh("kubectl rollout restart statefulset/kedge; kubectl rollout status statefulset/kedge --timeout=3m")

    def check_protected(self, members, **data):
        self.check_data(members, application="ready", **data)
        self.stranger.check_refused_by(members)


@pytest.fixture
def site(stack):
    dns.alone()
    site = Shop()
    stack.callback(site.bucket.close)
    site.start()
    site.cwd = write_parent(site.folder).parent
    site.stranger = stack.enter_context(contextlib.closing(Stranger(site.kubelet)))
    return site


def no_member_serves_without_a_valid_password(s):
    s.await_refusal("kedge-0", "The key password of the Secret kedge-root is missing or empty",
                    lambda: s.sh(f"helm install shop ./shop {WAIT} --timeout 5s --set etcd.replicas=3,application=false", good=False))
    s.await_refusal("kedge-0", "has a newline", lambda: s.set_secret("secret\n"))
    s.await_refusal("kedge-0", "has an outer space", lambda: s.set_secret("secret "))
    s.await_refusal("kedge-0", "longer than 72 bytes", lambda: s.set_secret("é" * 37))


def the_install_finishes_once_the_secret_is_valid(s):
    s.set_secret(ODD_PASSWORD)
    notes = s.sh(f"helm upgrade shop ./shop {WAIT} --set etcd.replicas=3")
    check("Authentication is enabled" in notes and "backups are not encrypted" in notes and "is not archived" not in notes, notes)
    s.check_protected(3)
    s.sh(f"kubectl exec kedge-0 -- env ETCDCTL_PASSWORD={shlex.quote(ODD_PASSWORD)} kedgectl user list")
    args = s.objects("pods")["kedge-0"]["spec"]["containers"][0]["args"]
    check({"--backup-log=30s", "--backup-compress=zstd", "--backup-keep=last=7,hourly=24,daily=7,weekly=4,wal=7d"} <= set(args), args)


def the_cron_job_and_the_pre_stop_hook_log_in(s):
    s.upgrade("etcd.backup.cronJob.enabled=true")
    s.sh("kubectl create job backup-now --from=cronjob/kedge-backup; kubectl wait --for=condition=complete job/backup-now --timeout=2m")
    hook = s.objects("pods")["kedge-0"]["spec"]["containers"][0]["lifecycle"]["preStop"]["exec"]["command"]
    output = s.sh(f"kubectl exec kedge-0 -- sh -c {shlex.quote(hook[-1].strip() + '; echo $verdict')}")
    check("is safe to stop" in output, output)


def a_wrong_or_missing_secret_stops_upgrades_but_no_member(s):
    s.set_secret("wrong")
    s.check_refused_upgrade("etcd.flags.max-txn-ops=200", "does not have the password of the cluster's user root")
    s.replace_the_first_volume()
    s.sh("kubectl delete secret kedge-root")
    s.check_refused_upgrade("etcd.flags.max-txn-ops=200", "does not have the password of the cluster's user root")
    s.restart()
    s.stranger.check_refused_by(3)
    s.set_secret(ODD_PASSWORD)
    s.upgrade("etcd.flags.max-txn-ops=200")
    s.check_protected(3)


def a_restore_sets_the_current_password_and_keeps_other_users(s):
    s.ctl(0, "user add reader:other")
    s.page("helm-backup")
    change = programs.run(f"{ROOT}/tests/docs/run", "--show", "helm-change-password", f"{ROOT}/docs/{DEPENDENCY_PAGE}").out
    s.sh(change.partition("kubectl rollout restart")[0] + "true")  # an interruption
    s.sh(change)
    s.check_protected(3)
    s.ctl(0, "put after backup")
    backup = max(Path(s.folder).glob("*/**/kedge-*Z-r*.db*"), key=lambda path: path.name)
    volume = s.objects("persistentvolumeclaims")["kedge-backup"]["metadata"]["uid"]
    s.stop_members()
    s.upgrade(f"etcd.stopped=false,etcd.restore.id=1,etcd.restore.from={backup.relative_to(Path(s.folder, volume))}")
    s.check_protected(3)
    s.sh("kubectl exec kedge-1 -- env ETCDCTL_USER=reader ETCDCTL_PASSWORD=other kedgectl member list")


def the_password_is_in_no_log_argument_or_manifest(s):
    texts = [log.read_text(errors="replace") for log in Path(s.folder).glob("*.log")] + [s.sh("helm get all shop")]
    texts += [Path(f"/proc/{pod.process.pid}/cmdline").read_text() for pod in s.kubelet.pods.values() if pod.ready]
    for password in ("$(HOME)", Path(s.cwd, "root-password").read_text()):
        check(not any(password in text for text in texts), f"{password} has leaked")


def only_the_operator_opens_the_cluster(s):
    s.check_refused_upgrade("etcd.auth.rootPasswordSecret=,application=false", "first run: kedgectl auth disable")
    s.check_protected(3)
    s.stranger.close()
    s.ctl(0, "auth disable")
    s.upgrade("application=true")
    check("Authentication Status: true" in s.ctl(0, "auth status"), "the upgrade left the cluster open")
    s.ctl(0, "auth disable")
    check("Anyone who can reach" in s.upgrade("etcd.auth.rootPasswordSecret=,application=false"), "the notes do not warn")
    s.check_data(3, application="ready")


def test_three_members_without_tls(site):
    tally.run_steps([no_member_serves_without_a_valid_password, the_install_finishes_once_the_secret_is_valid,
                     the_cron_job_and_the_pre_stop_hook_log_in, a_wrong_or_missing_secret_stops_upgrades_but_no_member,
                     a_restore_sets_the_current_password_and_keeps_other_users, the_password_is_in_no_log_argument_or_manifest,
                     only_the_operator_opens_the_cluster], site)


def an_upgrade_of_the_parent_adds_the_cluster_and_its_secret(s):
    s.sh("helm install shop ./shop --set etcd.enabled=false")
    s.sh(f"helm upgrade shop ./shop {WAIT} --set password=first,etcd.tls.source=helm,etcd.tls.requireClientCertificates=false")
    s.check_protected(1)
    s.upgrade("etcd.flags.max-txn-ops=200")
    s.check_protected(1)


def the_only_member_waits_for_a_restore_after_losing_its_volume(s):
    s.page("helm-backup")
    s.ctl(0, "put after backup")
    s.sh("kubectl delete pod kedge-0; kubectl rollout status statefulset/kedge --timeout=2m")  # a member archives its WAL as it stops
    s.await_refusal("kedge-0", "does not start an empty cluster",
                    lambda: s.sh("kubectl delete pvc data-kedge-0 --wait=false; kubectl delete pod kedge-0"))
    s.stop_members()
    s.upgrade("etcd.stopped=false,etcd.restore.id=1")
    s.check_protected(1, after="backup")


def a_lost_password_is_reset_without_a_backup(s):
    s.ctl(0, "user passwd root --interactive=false <shop/Chart.yaml")
    s.stop_members()
    s.upgrade("password=second,etcd.stopped=false,etcd.restore.id=2,etcd.restore.from=/var/lib/kedge/data")
    s.check_protected(1, after="backup")


def new_members_join_with_authentication(s):
    s.upgrade("etcd.replicas=3")
    s.check_protected(3, after="backup")


def enabling_the_dependency_again_starts_no_empty_cluster(s):
    def defaults():
        # {..args} would list the two kinds of containers in random order.
        return s.sh("kubectl get statefulset kedge -o 'jsonpath={..initContainers[*].args}{..containers[*].args}{..requests.storage}'")

    before = defaults()
    s.upgrade("etcd.enabled=false")
    wait_for("the end of all members", lambda: not {"kedge-0", "kedge-1", "kedge-2"} & s.objects("pods").keys())
    check("Nothing new was restored" in s.upgrade("etcd.enabled=true"), "the last restore was repeated")
    s.check_protected(3, after="backup")
    check_equal("the flags and the size", defaults(), before)


def a_restore_refuses_the_values_of_the_last_one(s):
    s.stop_members()
    check("set restore.from= for the latest backup" in s.upgrade("etcd.stopped=false,etcd.restore.id=3", good=False), "another error")
    s.upgrade("etcd.stopped=false,etcd.restore.id=3,etcd.restore.sameAs=2")
    s.check_protected(3, after="backup")
    s.stop_members()
    check("restore.sameAs=3" in s.upgrade("etcd.stopped=false,etcd.restore.id=4", good=False), "sameAs applied twice")


def test_one_member_with_tls_and_no_client_certificates(site):
    tally.run_steps([an_upgrade_of_the_parent_adds_the_cluster_and_its_secret, the_only_member_waits_for_a_restore_after_losing_its_volume,
                     a_lost_password_is_reset_without_a_backup, new_members_join_with_authentication,
                     enabling_the_dependency_again_starts_no_empty_cluster, a_restore_refuses_the_values_of_the_last_one], site)


def test_an_upgrade_after_a_timeout_revokes_the_permission_to_bootstrap(site):
    site.page("helm-password", DEPENDENCY_PAGE)
    site.kubelet.held = {"kedge-0"}
    site.sh(f"helm install shop ./shop {WAIT} --timeout 3s --set application=false", good=False)
    site.kubelet.held = set()
    site.sh("kubectl rollout status statefulset/kedge --timeout=2m")
    site.kubelet.held = {"kedge-1", "kedge-2"}
    site.sh(f"helm upgrade shop ./shop {WAIT} --timeout 3s --set application=false,etcd.replicas=3", good=False)
    records = site.objects("configmaps")
    check(records["kedge-finished"]["data"]["FINISHED"] != records["kedge-bootstrap"]["data"]["FINISHED_BEFORE"], records)


def test_rendered_manifests_enable_authentication_without_hooks(site):
    site.page("helm-password", DEPENDENCY_PAGE)
    site.sh("kubectl create configmap kedge-bootstrap --from-literal=ETCD_INITIAL_CLUSTER_STATE=new\n"
            "KUBECONFIG=/dev/null helm template shop ./shop -n default --no-hooks | kubectl apply -f -\n"
            "kubectl wait --for=condition=complete job/application-1 --timeout=2m")
    site.check_protected(1)


def behavior(s):
    """The release's objects, without the scripts and what names the chart's version or revision."""
    def settings(value):
        if isinstance(value, list):
            return [settings(item) for item in value]
        if not isinstance(value, dict):
            return value
        ignored = {"command", "helm.sh/chart", "app.kubernetes.io/version", "kedge/installed"}
        return {key: settings(item) for key, item in value.items() if key not in ignored}

    things = filter(None, yaml.safe_load_all(s.sh("helm get manifest kedge")))
    return {(thing["kind"], thing["metadata"]["name"]): settings(thing) for thing in things if thing["kind"] != "Job"}


def test_a_release_of_chart_0_3_0_keeps_its_behavior_until_it_gets_a_password(site):
    if programs.run("git", "-C", ROOT, "cat-file", "-e", "12e8afd4").status != 0:
        pytest.skip("the Git history lacks release 0.3.0")
    values = "--wait --set image.tag=latest,backup.destination=volume"
    site.sh(f"git -C {ROOT} archive 12e8afd4 deploy | tar -x; helm install kedge deploy/helm/kedge {values}")
    site.ctl(0, "put greeting hello")
    before = behavior(site)
    for flags in ("--wait --reuse-values", values):
        check("The WAL is not archived" in site.sh(f"helm upgrade kedge {CHART} {flags}"), "the notes do not offer the WAL archive")
        check_equal(f"the objects after {flags}", behavior(site), before)
    check("Authentication Status: false" in site.ctl(0, "auth status"), "the upgrade enabled authentication")

    site.ctl(0, "user add root --no-password")
    site.page("helm-password", DEPENDENCY_PAGE)
    upgrade = f"helm upgrade kedge {CHART} --wait --reuse-values --set"
    site.sh(f"{upgrade} auth.rootPasswordSecret=kedge-root,tls.requireClientCertificates=false")
    site.stranger.check_refused_by(3)
    for values in ("tls.requireClientCertificates=true", "auth.rootPasswordSecret="):
        site.sh(f"{upgrade} {values}")
        site.check_data(3, greeting="hello")
        check("Authentication Status: true" in site.ctl(0, "auth status"), f"{values} disabled authentication")
