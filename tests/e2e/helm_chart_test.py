#!/usr/bin/python3
# Only in make prove: it needs Helm and runs no kedge program, so CI runs it once, as a suite of its own.
"""The Helm chart without a cluster: helm lint, the values that it refuses, and what its main variants render."""

import json
import os
import re
import shutil
import tempfile

import programs
import tally
import yaml
from chart import CHART, HELM
from programs import ROOT
from tally import check, check_equal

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
    "tls.source=existing": "must be set together",
    "tls.existing.memberSecret=m": "must be set together",
    "restore.id=1": "needs a backup.destination",
    "restore.from=s3://b/p": "need restore.id",
    "image.digest=latest": "digest",
    "affinity.node.a=b": "node",
    "commonLabels.app\\.kubernetes\\.io/name=other": "name",
    "monitoring.alerts.enabled=true": "needs monitoring.serviceMonitor",
}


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
    for thing in filter(None, yaml.safe_load_all(result.out)):
        objects.setdefault(thing["kind"], []).append(thing)
    return objects


def pod(objects):
    return objects["StatefulSet"][0]["spec"]["template"]["spec"]


def observability(name):
    with open(os.path.join(ROOT, "deploy/observability", name)) as f:
        return f.read()


def test_lint():
    result = helm("lint", "--strict", "--kube-version=1.30.0", CHART)
    check(result.status == 0, result)


def test_bad_values_are_refused():
    for values, cause in REFUSED.items():
        result = template(values)
        check(result.status != 0 and cause in result.errors.partition("Error")[2], f"{values}: {result.errors}")


def test_only_an_install_may_bootstrap():
    def states(*arguments):
        return {c.get("data", {}).get("ETCD_INITIAL_CLUSTER_STATE") for c in render(*arguments)["ConfigMap"]} - {None}

    check_equal("an install", states("replicas=3"), {"new", "existing"})
    check_equal("an upgrade", states("replicas=5", "--is-upgrade"), {"existing"})
    check_equal("old volumes", states("bootstrap=false"), {"existing"})
    check_equal("a restore", states("restore.id=1,restore.from=s3://b/p"), {"existing"})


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
        raise tally.Skipped("no promtool")
    with tempfile.NamedTemporaryFile("w") as f:
        yaml.safe_dump(spec, f)
        f.flush()
        result = programs.run("promtool", "check", "rules", f.name)
    check(result.status == 0, result)


if not HELM:
    tally.skip_all("no helm: ./bootstrap helm")
for test in tally.scenarios(globals()):
    tally.scenario(test)
tally.end()
