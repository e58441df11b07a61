"""The Helm chart without a cluster: helm lint, the values that it refuses, and what its main variants render."""

import base64
import hashlib
import json
import os
import re
import shutil
import tempfile

import pytest
import yaml

from harness import programs
from harness.programs import ROOT
from harness.subjects.chart import CHART, HELM, write_parent
from harness.tally import check, check_equal

pytestmark = [pytest.mark.own_suite("it needs Helm and runs no kedge program, so CI runs it once, as a suite of its own"),
              pytest.mark.skipif(not HELM, reason="no helm: ./bootstrap helm")]

EXISTING = "tls.source=existing,tls.existing.memberSecret=m,tls.existing.adminSecret=a,tls.existing.memberCommonName=peer"
MONITORING = "monitoring.serviceMonitor.enabled=true,monitoring.alerts.enabled=true,monitoring.dashboard.enabled=true"
# Values, and what the error must name.
REFUSED = {
    "replicas=4": "replicas",
    "replica=3": "replica",
    "tls.source=auto": "source",
    "backup.encrypt=true": "encrypt",
    "backup.destination=volume,backup.encryptTo={AGE-SECRET-KEY-1}": "encryptTo",
    "backup.schedule=often": "schedule",
    "flags.initial-cluster-state=new": "initial-cluster-state",
    "storage.size=8": "size",
    "backup.destination=bucket": "needs backup.bucket.url",
    "backup.bucket.url=s3://b/p": "needs backup.destination=bucket",
    "backup.walInterval=30s": "need a backup.destination",
    "backup.keep=7\\,wal=7": "keep",
    "backup.cronJob.keep=0": "keep",
    "backup.cronJob.schedule=6h": "schedule",
    f"backup.cronJob.enabled=true,backup.destination=volume,backup.encryptTo={{age1{'q' * 58}}}": "does not encrypt the CronJob's",
    "restore.id=1,restore.from=a.db": "must be an s3:// URL",
    "tls.source=existing": "must be set together",
    "tls.existing.memberSecret=m": "must be set together",
    "restore.id=1": "needs a backup.destination",
    "restore.from=s3://b/p": "need restore.id",
    "auth.rootPassword=secret": "rootPassword",
    "auth.rootPasswordKey=key": "needs auth.rootPasswordSecret",
    "tls.requireClientCertificates=false": "needs auth.rootPasswordSecret",
    "auth.rootPasswordSecret=s,env[0].name=ETCDCTL_USER,env[0].value=me": "remove it from env",
    "image.digest=latest": "digest",
    "probes.liveness.period=5": "period",
    "affinity.node.a=b": "node",
    "commonLabels.app\\.kubernetes\\.io/name=other": "name",
    "monitoring.alerts.enabled=true": "needs monitoring.serviceMonitor",
}


class StrictLoader(yaml.SafeLoader):
    """Refuses a repeated key, as Kustomize does."""

    def construct_mapping(self, node, deep=False):
        keys = [key.value for key, _ in node.value]
        check(len(keys) == len(set(keys)), f"a key is repeated: {keys}")
        return super().construct_mapping(node, deep)


def helm(*arguments):
    return programs.run(HELM, f"--kubeconfig={os.devnull}", *arguments, timeout=300)


def template(values, *flags):
    # cert-manager is the base, because generating the chart's own RSA keys takes most of the time.
    return helm("template", "kedge", CHART, "--namespace=prod", "--kube-version=1.30.0", f"--set=tls.source=certManager,{values}", *flags)


def render(values, *flags):
    """Lists of objects by kind."""
    result = template(values, *flags)
    check(result.status == 0, result.errors)
    objects = {}
    for thing in filter(None, yaml.load_all(result.out, StrictLoader)):
        # Flux refuses an object that appears twice, and Argo CD keeps only the last.
        name = thing["metadata"]["name"]
        check(name not in named(objects, thing["kind"]), f"{values}: the {thing['kind']} {name} appears twice")
        objects.setdefault(thing["kind"], []).append(thing)
    return objects


def named(objects, kind):
    return {thing["metadata"]["name"]: thing for thing in objects.get(kind, [])}


def pod(objects):
    return objects["StatefulSet"][0]["spec"]["template"]["spec"]


def observability(name):
    with open(os.path.join(ROOT, "deploy/observability", name)) as f:
        return f.read()


def test_lint():
    result = helm("lint", "--strict", "--kube-version=1.30.0", CHART)
    check(result.status == 0, result)


@pytest.mark.parametrize("values, cause", REFUSED.items(), ids=REFUSED)
def test_bad_values_are_refused(values, cause):
    result = template(values)
    check(result.status != 0 and cause in result.errors.partition("Error")[2], f"{values}: {result.errors}")


def test_only_an_install_may_bootstrap():
    def states(*arguments):
        return {c.get("data", {}).get("ETCD_INITIAL_CLUSTER_STATE") for c in render(*arguments)["ConfigMap"]} - {None}

    check_equal("an install", states("replicas=3"), {"new", "existing"})
    check_equal("an upgrade", states("replicas=5", "--is-upgrade"), {"existing"})
    check_equal("old volumes", states("bootstrap=false"), {"existing"})
    check_equal("a restore", states("restore.id=1,restore.from=s3://b/p"), {"existing"})


def test_a_later_sync_does_not_bootstrap_again():
    objects = render("replicas=3")
    check_equal("a second rendering", render("replicas=3"), objects)
    maps, member = named(objects, "ConfigMap"), pod(objects)["containers"][0]

    def state(*existing):
        env = {}
        for source in member["envFrom"]:
            if (name := source["configMapRef"]["name"]) in existing:
                env |= maps[name]["data"]
        command = [word.replace("exec kedge", "exec printenv").replace("kedgectl", "false") for word in member["command"]]
        return programs.run(*command, "ETCD_INITIAL_CLUSTER_STATE", env=programs.environment(**env)).out.strip()

    check_equal("without hooks", state("kedge"), "existing")
    check_equal("the first sync", state("kedge", "kedge-bootstrap"), "new")
    check_equal("a later sync", state("kedge", "kedge-bootstrap", "kedge-finished"), "existing")
    check_equal("what deletes the record", maps["kedge-finished"]["metadata"]["annotations"]["helm.sh/hook-delete-policy"],
                "before-hook-creation")


def test_a_finished_restore_is_recorded():
    syncs = [render(f"bootstrap=false,restore.id={n},restore.from=s3://b/p") for n in (1, 2)]
    check(named(syncs[0], "Job").keys() != named(syncs[1], "Job").keys(), "no new Job would add the members after a second restore")
    first, second = (named(objects, "ConfigMap") for objects in syncs)
    check_equal("the record", first["kedge-finished"]["data"]["FINISHED"], first["kedge-bootstrap"]["data"]["ATTEMPT"])
    check(first["kedge-finished"]["data"]["FINISHED"] != second["kedge-bootstrap"]["data"]["ATTEMPT"], "a new id would not restore")
    check("kedge-finished" not in named(render("stopped=true"), "ConfigMap"), "a stopped cluster cannot finish anything")


def test_members_keep_starting_after_a_restore_by_an_earlier_chart():
    """Its volumes have no list of restores, and its record has no token. Each member restarts before this chart replaces the record."""
    objects = render("bootstrap=false,restore.id=first,restore.from=s3://b/p")
    maps = {name: thing["data"] for name, thing in named(objects, "ConfigMap").items()}
    command = [word.replace("exec kedge", "exec true") for word in pod(objects)["containers"][0]["command"]]
    recorded = maps["kedge-finished"]

    def starts(*records, restored_as=""):
        volume = tempfile.mkdtemp()
        os.makedirs(f"{volume}/data/member")
        with open(f"{volume}/data/restored-as", "w") as f:
            f.write(restored_as)
        env = maps["kedge"] | maps["kedge-bootstrap"] | {"VOLUME": volume, "POD_NAME": "kedge-1", "RESTORE_ID": "first"}
        return [programs.run(*command, env=programs.environment(**env | record)).status == 0 for record in records]

    check_equal("a member that joined later", starts({"FINISHED": recorded["FINISHED"]}, recorded), [True, True])
    check_equal("after a timeout", starts({"FINISHED": "older"}, recorded, restored_as=recorded["FINISHED_TOKEN"]), [True, True])
    check_equal("a volume from before the restore", starts(recorded), [False])


def test_the_ca_is_kept_and_checked():
    objects = render("tls.source=helm")
    secrets = named(objects, "Secret")
    check_equal("the policy", secrets["kedge-ca"]["metadata"]["annotations"]["helm.sh/resource-policy"], "keep")
    ca = secrets["kedge-ca"]["data"]["tls.crt"]
    check_equal("the CAs", {s["data"].get("ca.crt", ca) for s in secrets.values()}, {ca})
    env = named(objects, "Job")["kedge-check"]["spec"]["template"]["spec"]["containers"][0]["env"]
    check({"name": "CA_SHA256", "value": hashlib.sha256(base64.b64decode(ca)).hexdigest()} in env, env)


def test_members_stop_as_in_the_plain_manifests():
    def stopping(statefulset):
        spec = statefulset["spec"]["template"]["spec"]
        return (statefulset["spec"]["updateStrategy"], spec["terminationGracePeriodSeconds"],
                [spec["containers"][0][key] for key in ("lifecycle", "startupProbe", "livenessProbe", "readinessProbe")])

    # `helm upgrade --reuse-values` of an older release lacks these values.
    newer = "commonLabels image.digest extraVolumes extraVolumeMounts affinity topologySpreadConstraints probes terminationGracePeriodSeconds"
    objects = render(",".join(f"{name}=null" for name in newer.split()))
    with open(os.path.join(ROOT, "deploy/kubernetes/statefulset.yaml")) as f:
        check_equal("the settings", stopping(objects["StatefulSet"][0]), stopping(yaml.safe_load(f)))
    check({"name": "READY_DOMAIN", "value": "kedge-ready.prod.svc"} in pod(objects)["containers"][0]["env"], pod(objects))
    check("publishNotReadyAddresses" not in named(objects, "Service")["kedge-ready"]["spec"], objects["Service"])


def test_the_grace_period_leaves_karpenter_time_to_honor_the_disruption_budget():
    """Karpenter deletes a pod at the node's deadline minus this period. The guide covers nodes with two hours or more."""
    seconds = pod(render("replicas=3"))["terminationGracePeriodSeconds"]
    check(seconds <= 3600, f"expected at most an hour, got {seconds} s")
    check_equal("an override", pod(render("terminationGracePeriodSeconds=900"))["terminationGracePeriodSeconds"], 900)


def test_scheduling_volume_label_and_image_values():
    digest = "sha256:" + "a" * 64
    nodes = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [{"matchExpressions": [{"key": "ssd", "operator": "Exists"}]}]}}
    volume, mount = {"name": "audit", "emptyDir": {}}, {"name": "audit", "mountPath": "/audit"}
    values = {"image": {"tag": 20260101, "digest": digest}, "affinity": {"nodeAffinity": nodes}, "extraVolumes": [volume],
              "extraVolumeMounts": [mount], "topologySpreadConstraints": [{"maxSkew": 1, "topologyKey": "rack"}],
              "commonLabels": {"team": "a", "grafana_dashboard": "0"}, "podLabels": {"team": "b"}, "probes": {"liveness": {"periodSeconds": 60}}}
    objects = render(f"{MONITORING},backup.destination=volume,restore.id=1", *(f"--set-json={k}={json.dumps(v)}" for k, v in values.items()))
    for things in objects.values():
        check_equal("labels", {thing["metadata"]["labels"].get("team") for thing in things}, {"a"})
    check_equal("the dashboard's label", named(objects, "ConfigMap")["kedge-dashboard"]["metadata"]["labels"]["grafana_dashboard"], "1")
    statefulset, spec = objects["StatefulSet"][0]["spec"], pod(objects)
    check_equal("the pods' label", statefulset["template"]["metadata"]["labels"]["team"], "b")
    check("team" not in json.dumps([statefulset["selector"], statefulset["volumeClaimTemplates"]]), "an immutable field has the label")
    for other in [spec] + [job["spec"]["template"]["spec"] for job in objects["Job"]]:
        check_equal("the image", other["containers"][0]["image"], f"kedge:20260101@{digest}")
        check_equal("the node affinity", other["affinity"]["nodeAffinity"], nodes)
    check("podAntiAffinity" in spec["affinity"], spec["affinity"])
    check_equal("the spread", spec["topologySpreadConstraints"], [{"maxSkew": 1, "topologyKey": "rack", "labelSelector": statefulset["selector"]}])
    check(volume in spec["volumes"] and all(mount in c["volumeMounts"] for c in spec["containers"] + spec["initContainers"]), spec)
    check_equal("the probe", [spec["containers"][0]["livenessProbe"][key] for key in ("periodSeconds", "failureThreshold")], [60, 6])
    check("in quotes" in template("replicas=3", "--set-json=image.tag=1.10").errors, "the tag 1.10 became 1.1")


def test_cert_manager_issues_the_mounted_secrets():
    objects = render("tls.certManager.issuerRef.name=ours")
    issued = {c["spec"]["secretName"]: c["spec"] for c in objects["Certificate"]}
    check({v["secret"]["secretName"] for v in pod(objects)["volumes"]} <= issued.keys(), issued)
    check(not {"Secret", "Issuer"} & objects.keys(), objects.keys())
    check("*.kedge-peers.prod.svc" in issued["kedge-member"]["dnsNames"], issued)
    check(f"--peer-cert-allowed-cn={issued['kedge-member']['commonName']}" in pod(objects)["containers"][0]["args"], issued)


def test_existing_secrets():
    objects = render(EXISTING)
    check_equal("secrets", [v["secret"]["secretName"] for v in pod(objects)["volumes"]], ["m", "a"])
    check(not {"Secret", "Certificate"} & objects.keys(), objects.keys())


def test_plain_http_and_flags():
    objects = render("tls.source=none,clusterName=Shop,flags.max-learners=3")
    args = pod(objects)["containers"][0]["args"]
    check({"--cluster-name=Shop", "--quota-backend-bytes=2147483648", "--max-learners=3"} <= set(args), args)
    check("https" not in json.dumps(objects) and "/etc/kedge" not in json.dumps(objects), objects)


def test_a_parent_finds_the_service_whatever_the_alias():
    parent = write_parent(tempfile.mkdtemp())

    def rendering(values):
        return helm("template", "shop", str(parent), "--namespace=prod", "--kube-version=1.30.0", f"--set={values}")

    things = {(thing["kind"], thing["metadata"]["name"]): thing for thing in yaml.safe_load_all(rendering("etcd.fullnameOverride=").out) if thing}
    application = things["Job", "application-1"]["spec"]["template"]
    check_equal("the endpoint", application["spec"]["containers"][0]["env"][0]["value"], "http://shop-kedge.prod.svc:2379")
    check_equal("the selector", things["Service", "shop-kedge"]["spec"]["selector"],
                {"app.kubernetes.io/name": "kedge", "app.kubernetes.io/instance": "shop", "app.kubernetes.io/component": "member"})
    clients = things["NetworkPolicy", "shop-kedge"]["spec"]["ingress"][1]["from"]
    check({"podSelector": {"matchLabels": application["metadata"]["labels"]}} in clients, clients)
    disabled = rendering("etcd.enabled=false")
    check_equal("a disabled dependency", (disabled.status, disabled.out.strip()), (0, ""))

    with open(parent / "Chart.yaml", "a") as f:
        f.write('  - {name: kedge, version: ">=0.4.0-0", alias: second}\n')
    twice = rendering("second.fullnameOverride=second,second.tls.source=none")
    check("has the kedge chart twice" in twice.errors, twice.errors)


def test_only_a_password_replaces_client_certificates():
    def required(values):
        return [arg for arg in pod(render(values))["containers"][0]["args"] if arg.endswith(("client-cert-auth", "ca.crt"))]

    peers = ["--peer-trusted-ca-file=/etc/kedge/member/ca.crt", "--peer-client-cert-auth"]
    both = [arg.replace("peer-", "") for arg in peers] + peers
    check_equal("with the values of an older release", required("auth=null,tls.requireClientCertificates=null"), both)
    check_equal("with a password", required("auth.rootPasswordSecret=s"), both)
    check_equal("on request", required("auth.rootPasswordSecret=s,tls.requireClientCertificates=false"), peers)


def test_the_notes_warn_of_unencrypted_backups_and_a_growing_history():
    def warnings(values):
        result = helm("install", "kedge", CHART, "--dry-run=client", f"--set=tls.source=certManager,{values}")
        check(result.status == 0, result.errors)
        return re.findall(r"^WARNING: (.*?)\.", result.out.partition("NOTES:")[2], re.MULTILINE)

    encrypted = f"backup.destination=volume,backup.encryptTo={{age1{'q' * 58}}}"
    compacted = "flags.auto-compaction-retention=1h"
    check_equal("neither", warnings(f"{encrypted},{compacted}"), [])
    for values in ("backup.destination=volume", "backup.cronJob.enabled=true"):
        check_equal(values, warnings(f"{values},{compacted}"), ["the backups are not encrypted"])
    for values in (encrypted, f"{encrypted},flags.auto-compaction-retention=0s"):
        check_equal(values, warnings(values), ["kedge does not compact the history"])


def test_the_cron_job_is_that_of_the_plain_manifests_with_the_releases_settings():
    def job_pod(cron_job):
        return cron_job["spec"]["jobTemplate"]["spec"]["template"]

    with open(os.path.join(ROOT, "deploy/kubernetes/backup.yaml")) as f:
        *_, plain = yaml.safe_load_all(f)
    objects = render("backup.cronJob.enabled=true,backup.cronJob.keep=5,backup.cronJob.schedule=@daily,replicas=5")
    (cron_job,) = objects["CronJob"]
    spec = job_pod(cron_job)["spec"]
    check_equal("the script", spec["containers"][0]["args"], job_pod(plain)["spec"]["containers"][0]["args"])
    check_equal("the schedule", [cron_job["spec"][key] for key in ("schedule", "suspend", "concurrencyPolicy")], ["@daily", False, "Forbid"])
    check_equal("the variables", {entry["name"]: entry["value"] for entry in spec["containers"][0]["env"]}, {
        "BACKUP_DIR": "/backup", "BACKUP_KEEP": "5", "ETCDCTL_CACERT": "/etc/kedge/admin/ca.crt",
        "ETCDCTL_CERT": "/etc/kedge/admin/tls.crt", "ETCDCTL_KEY": "/etc/kedge/admin/tls.key",
        "ETCDCTL_ENDPOINTS": ",".join(f"https://kedge-{i}.kedge-peers.prod.svc:2379" for i in range(5))})
    claim, admin = spec["volumes"]
    check_equal("the claim", [claim["persistentVolumeClaim"]["claimName"]], list(named(objects, "PersistentVolumeClaim")))
    check_equal("the certificate", admin["secret"]["secretName"], "kedge-admin")
    labels = job_pod(cron_job)["metadata"]["labels"].items()
    check(objects["NetworkPolicy"][0]["spec"]["ingress"][1]["from"][0]["podSelector"]["matchLabels"].items() <= labels, "it cannot connect")
    check(not objects["StatefulSet"][0]["spec"]["selector"]["matchLabels"].items() <= labels, "its pod counts as a member")

    # `helm upgrade --reuse-values` of an older release lacks the defaults.
    defaults = "backup.cronJob.enabled=true,stopped=true,tls.source=none"
    (cron_job,) = render(defaults)["CronJob"]
    check_equal("without the defaults", render(f"{defaults},backup.cronJob.keep=null,backup.cronJob.schedule=null")["CronJob"], [cron_job])
    check(cron_job["spec"]["suspend"], "the CronJob of a stopped cluster would only fail")


def test_the_cron_job_is_off_by_default_and_restarts_no_member():
    objects = render("backup.cronJob=null")
    check(not {"CronJob", "PersistentVolumeClaim"} & objects.keys(), objects.keys())
    check_equal("the defaults", render("replicas=3"), objects)
    check_equal("the members", render("backup.cronJob.enabled=true")["StatefulSet"], objects["StatefulSet"])


def test_a_restore_reads_the_cron_jobs_volume():
    spec = pod(render("backup.cronJob.enabled=true,backup.volume.existingClaim=mine,restore.id=1,restore.from=a.db"))
    check({"name": "backup", "persistentVolumeClaim": {"claimName": "mine"}} in spec["volumes"], spec["volumes"])
    (restore,) = spec["initContainers"]
    check_equal("the source", restore["args"], ["/backup/a.db"])
    check({"name": "backup", "mountPath": "/backup", "readOnly": True} in restore["volumeMounts"], restore["volumeMounts"])


def test_the_alerts_watch_the_releases_cron_job():
    objects = render(f"{MONITORING},backup.cronJob.enabled=true,fullnameOverride=shop")
    rules = [rule for group in objects["PrometheusRule"][0]["spec"]["groups"] for rule in group["rules"] if "kube_" in rule["expr"]]
    check_equal("alerts", [rule["alert"] for rule in rules], ["NoBackups", "BackupCronJobFailed", "BackupCronJobMissed"])
    check_equal("selectors", {selector for rule in rules for selector in re.findall(r"kube_\w+({.*?})", rule["expr"])},
                {'{namespace="prod", cronjob="shop-backup"}'})


def test_monitoring_comes_from_the_shipped_files():
    objects = render(f"{MONITORING},monitoring.alerts.runbookURL=https://wiki.example.com/kedge")
    check_equal("the dashboard", [c["data"]["kedge.json"] for c in objects["ConfigMap"] if "kedge.json" in c.get("data", {})],
                [observability("dashboard.json")])
    job = objects["ServiceMonitor"][0]["spec"]["endpoints"][0]["relabelings"][0]["replacement"]
    spec = objects["PrometheusRule"][0]["spec"]
    rules = [rule for group in spec["groups"] for rule in group["rules"]]
    shipped = [rule for group in yaml.safe_load(observability("alerts.yaml"))["groups"] for rule in group["rules"]]
    check_equal("alerts", [r["alert"] for r in rules], [r["alert"] for r in shipped if re.search(r"\b(up\{|etcd_|kedge_)", r["expr"])])
    for rule in rules:
        check(not re.search(rf'\b(up|etcd_\w+|kedge_\w+)\b(?!{{job="{job}")', rule["expr"]), f"not limited to {job}: {rule}")
        check("localhost" not in rule["annotations"].get("runbook_url", ""), rule)
    if not shutil.which("promtool"):
        pytest.skip("no promtool")
    with tempfile.NamedTemporaryFile("w") as f:
        yaml.safe_dump(spec, f)
        f.flush()
        result = programs.run("promtool", "check", "rules", f.name)
    check(result.status == 0, result)
