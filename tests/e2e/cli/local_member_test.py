"""On a member's host, a kedgectl that cannot connect says how to reach the member."""

import json
import shlex
import tempfile
from pathlib import Path

import pytest

from harness.programs import KEDGECTL, environment, run
from harness.tally import check, check_equal
from harness.unedited_cluster import UneditedCluster, on_host

QUICKLY = "--command-timeout=100ms", "--dial-timeout=100ms"


def advice(host, *arguments, **variables):
    """The words of the suggested command, if any. The status and the error must be those of a host without a member."""
    plain, result = (run(*where, KEDGECTL, *QUICKLY, *arguments, env=environment(**variables)) for where in (on_host(tempfile.mkdtemp()), host))
    check(result.status == plain.status != 0 and result.errors.startswith(plain.errors), f"{plain} became {result}")
    added = result.errors.removeprefix(plain.errors).splitlines()
    check(len(added) in (0, 2), added)
    return shlex.split(added[1]) if added else []


def check_works(host, words):
    result = run(*host, KEDGECTL, *words[1:])
    check(words[0] == "kedgectl" and "leader" in result.out, f"{words}: {result}")


def static_pod_host(member):
    root = tempfile.mkdtemp()
    command = ["etcd", f"--advertise-client-urls=https://{member.endpoint}", f"--listen-client-urls=https://{member.endpoint}",
               "--cert-file=/pki/member.crt", "--key-file=/pki/member.key", "--trusted-ca-file=/pki/ca.crt", "--client-cert-auth=true"]
    spec = {"containers": [{"name": "etcd", "command": command, "volumeMounts": [{"name": "pki", "mountPath": "/pki"}]}],
            "volumes": [{"name": "pki", "hostPath": {"path": f"{member.folder}/etc/kedge"}}]}
    manifest = Path(root, "etc/kubernetes/manifests/etcd.yaml")
    manifest.parent.mkdir(parents=True)
    manifest.write_text(json.dumps({"kind": "Pod", "spec": spec}))
    return on_host(root)


@pytest.mark.isolated  # it connects to the default endpoint
def test_the_suggested_command_works(monkeypatch):
    monkeypatch.delenv("SUDO_USER", raising=False)
    cluster = UneditedCluster(1)
    member = cluster.members[0]
    host, pod_host = member.under, static_pod_host(member)
    words = advice(host, "get", "key")
    check_works(host, words)
    check_works(pod_host, advice(pod_host, "member", "list"))
    cluster.enable_authentication()
    check_works(host, words)

    member.kill()
    for arguments in (["status"], ["console"], ["watch", "key"], ["endpoint", "status"], ["get", "key", words[1]]):
        check_equal(arguments, advice(host, *arguments), words)
    result = run(*host, KEDGECTL, *QUICKLY, "snapshot", "save", f"{member.folder}/saved.db")  # its errors have timestamps
    check(shlex.join(words) in result.errors, result)
    complete = [word.replace("/etc/", f"{member.folder}/etc/") for word in words[1:]]
    for arguments in (complete, ["get", "key", "--endpoints=127.0.0.2:2379"], ["get"]):
        check_equal(arguments, advice(host, *arguments), [])

    check_equal("under sudo", advice(host, "status", SUDO_USER="ann"), ["sudo", *words])
    Path(member.folder, "etc/kedge/kedge.yaml").chmod(0)
    unprivileged = [*host, "setpriv", "--bounding-set=-all", "--inh-caps=-all"]
    check_equal("without access", advice(unprivileged, "get", "key"), ["sudo", "kedgectl", "status"])
