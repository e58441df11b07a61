"""Applies a rendered chart as an Argo CD sync does. Argo CD itself does not run.

It follows Argo CD's documented mapping of Helm's hooks: install and upgrade hooks run in every sync, in the order of their weights,
and all other hooks are skipped.
"""

import json

from harness.tally import check

PHASES = ({"pre-install", "pre-upgrade"}, {""}, {"post-install", "post-upgrade"})


def annotation(manifest, name):
    return (manifest["metadata"].get("annotations") or {}).get(f"helm.sh/{name}", "")


def weight(manifest):
    return int(annotation(manifest, "hook-weight") or 0)


def kubectl(tenant, verb, manifests):
    if manifests:
        tenant.sh(f"kubectl {verb} -f -", json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests}))


def delete_hooks(tenant, manifests, policy):
    kubectl(tenant, "delete --ignore-not-found", [m for m in manifests if policy in annotation(m, "hook-delete-policy")])


def wait_until_healthy(tenant, manifest):
    name = manifest["metadata"]["name"]

    def outcome():
        job = tenant.cluster.get(f"/apis/batch/v1/namespaces/{tenant.namespace}/jobs/{name}")
        return {c["type"] for c in job["status"].get("conditions", []) if c["status"] == "True"} & {"Complete", "Failed"}

    if manifest["kind"] == "StatefulSet":
        tenant.wait_for_rollout()
    elif manifest["kind"] == "Job":
        check(tenant.wait(f"the Job {name}", outcome) == {"Complete"}, f"the Job {name} failed")


def sync(tenant, manifests):
    applied = []
    for hooks in PHASES:
        phase = [m for m in manifests if hooks & set(annotation(m, "hook").split(","))]
        for number in sorted(set(map(weight, phase))):
            wave = [m for m in phase if weight(m) == number]
            delete_hooks(tenant, wave, "before-hook-creation")
            kubectl(tenant, "apply", wave)
            applied += wave
            for manifest in wave:
                wait_until_healthy(tenant, manifest)
    delete_hooks(tenant, applied, "hook-succeeded")
