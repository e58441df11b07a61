"""kedgeutl restore and recover find a member's settings in variables, environment files and static pod manifests."""

import json
import os
import shlex
import shutil
import socket
import tempfile
from pathlib import Path

import pytest

from harness import certificates
from harness.cluster import Cluster
from harness.member import Member
from harness.programs import KEDGEUTL, ctl, environment, kedgeutl, run, said
from harness.subjects.restore import FAST, check_result, listen, variables
from harness.tally import check, check_equal, wait_for


@pytest.fixture
def member():
    member = Member(*FAST)
    os.mkdir(f"{member.folder}/backups")
    member.flags.append(f"--backup-dir={member.folder}/backups")
    said(member.start(), "put", "key", "old")
    said(member, "backup", "now", "--wait")
    said(member, "snapshot", "save", f"{member.folder}/old.db")
    said(member, "put", "key", "new")
    member.stop()
    return member


def env_file(member):
    return "".join(f'{name}="{value}"\n' for name, value in variables(member).items())


def config_file(member):
    return f"name: {member.name}\ndata-dir: {member.data}\ninitial-advertise-peer-urls: {member.peer_url}\n"


def manifest(member, *flags, shared=None, **container):
    """As on kubeadm's first node, --initial-cluster lists only the member itself. `shared` is mounted at /shared."""
    container = {"name": "etcd",
                 "command": ["etcd", "--name=$(NODE)", f"--initial-cluster=$(NODE)={member.peer_url}"],
                 "args": ["--data-dir", "/shared/etcd/", f"--initial-advertise-peer-urls={member.peer_url}", *flags],
                 "env": [{"name": "NODE", "value": member.name}, {"name": "KEDGE_BACKUP_DIR", "value": "/shared/backups"}],
                 "volumeMounts": [{"name": "data", "mountPath": "/shared/etcd", "subPath": "data"}, {"name": "shared", "mountPath": "/shared/"}]} | container
    volumes = [{"name": "data", "hostPath": {"path": member.folder}}, {"name": "shared", "hostPath": {"path": shared or member.folder}}]
    return json.dumps({"kind": "Pod", "spec": {"containers": [{"name": "sidecar"}, container], "volumes": volumes}})


def write(directory, name, text):
    path = Path(directory, name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    return str(path)


def dry_run_on_host(files, *arguments, **more):
    """Runs a restore on a host whose /etc has only these files, and whose /var/lib is empty."""
    unshare = "unshare", "--mount", *([] if os.geteuid() == 0 else ["--map-root-user"])
    if run(*unshare, "true").status != 0:
        pytest.skip("no mount namespaces here")
    etc = tempfile.mkdtemp()
    for name, text in files.items():
        write(etc, name, text)
    script = 'mount -t tmpfs none /var/lib && mount --bind "$0" /etc && exec "$@"'
    return run(*unshare, "sh", "-c", script, etc, KEDGEUTL, "restore", "--dry-run", *arguments, env=environment(**more))


def test_the_only_source_on_a_host_is_found(member):
    backups, lost = f"KEDGE_BACKUP_DIR={member.folder}/backups\n", f"KEDGE_BACKUP_DIR={member.folder}/lost\n"
    for files, source in [
        ({"default/kedge": lost + env_file(member)}, "/etc/default/kedge"),
        ({"kedge/kedge.env": env_file(member) + lost, "default/kedge": backups}, "/etc/kedge/kedge.env and /etc/default/kedge"),
        ({"kedge/kedge.yaml": config_file(member), "kedge/kedge.env": lost + backups}, "/etc/kedge/kedge.yaml and /etc/kedge/kedge.env"),
        ({"kedge/kedge.yaml": config_file(member), "kedge/kedge.env": "ETCD_CONFIG_FILE=/etc/kedge/kedge.yaml\n" + lost, "default/kedge": backups},
         "/etc/kedge/kedge.yaml, /etc/kedge/kedge.env and /etc/default/kedge"),
        ({"m.yaml": config_file(member), "default/kedge": "ETCD_CONFIG_FILE=/etc/m.yaml\n" + backups}, "/etc/m.yaml and /etc/default/kedge"),
        *(({f"kubernetes/{path}": manifest(member), "default/kedge": "#ETCD_NAME=a\n"}, f"/etc/kubernetes/{path}")
          for path in ("manifests/etcd.yaml", "stopped/etcd.yaml", "etcd.yaml")),
    ]:
        check_result(dry_run_on_host(files), 0, f"Using the settings in {source}: member m1, data directory {member.data}.")
    check_result(dry_run_on_host({}, **variables(member)), 0, "Using the settings in the environment: member m1")
    check_result(dry_run_on_host({}), 1, "found no member's settings", "--manifest")


def test_the_unit_supplies_defaults(member):
    files = {"default/kedge": env_file(member).split("\n", 3)[3] + "export ETCD_NAME=other\n"}
    check_result(dry_run_on_host(files), 0, f"member {socket.gethostname()}, data directory /var/lib/kedge.", "systemd ignores ETCD_NAME")
    drop_in = "systemd/system/kedge.service.d/override.conf"
    check_result(dry_run_on_host(files | {drop_in: "[Service]\nNice=-5\n"}), 0)
    for line in ("ExecStart=/usr/bin/kedge --name=x", 'Environment="ETCD_NAME=x"', "EnvironmentFile=/etc/x"):
        check_result(dry_run_on_host(files | {drop_in: f"[Service]\n{line}\n"}), 1, drop_in, "--env-file")


def test_a_comment_that_only_some_versions_of_systemd_continue_is_refused(member):
    hidden = "# old \\\nETCD_CONFIG_FILE=/etc/m.yaml\n"
    for files, path in [({"default/kedge": hidden, "m.yaml": config_file(member)}, "/etc/default/kedge"),
                        ({"kedge/kedge.yaml": config_file(member), "kedge/kedge.env": "# old \\\nA=1\n"}, "/etc/kedge/kedge.env")]:
        check_result(dry_run_on_host(files), 1, f"{path}: line 2 ", "Remove the backslash")


def test_several_sources_need_a_flag(member):
    files = {"kedge/kedge.yaml": config_file(member), "kubernetes/etcd.yaml": manifest(member)}
    result = dry_run_on_host(files, "--config-file=", ETCD_NAME="other", KEDGE_BACKUP_DIR=f"{member.folder}/backups")
    check_result(result, 0, "settings in /etc/kedge/kedge.yaml")  # as in 0.2.0
    check_result(dry_run_on_host(files | {"default/kedge": env_file(member)}), 1, "several sources")
    files = {"default/kedge": env_file(member), "kubernetes/etcd.yaml": manifest(member), "kubernetes/old/etcd.yaml": manifest(member)}
    choices = check_result(dry_run_on_host(files), 1, "several sources").errors.splitlines()[1:]
    check_equal("the number of choices", len(choices), len(files))
    for flag, path in map(str.split, choices):
        check_result(dry_run_on_host(files, flag, path, ETCD_NAME="other"), 0, f"settings in {path}", "member m1")
    check_result(dry_run_on_host(files, "--from-env", *choices[0].split()), 1, "several sources")
    files = {"default/kedge": env_file(member)}
    check_result(dry_run_on_host(files, **variables(member)), 0)
    check_result(dry_run_on_host(files, ETCD_DATA_DIR="/var/lib/other"), 1, "--env-file /etc/default/kedge or --from-env")


@pytest.mark.quick
def test_unusable_settings_name_the_cause(member):
    unknown = {"valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}
    doubling = [{"name": "A", "value": "$(A)$(A)"}] * 40
    nested = [{"name": "shared", "mountPath": "/shared"}, {"name": "data", "mountPath": "/shared/etcd/member/wal"}]
    for flag, text, cause in [
        ("manifest", config_file(member), "not the manifest of a Pod"),
        ("manifest", manifest(member, name="other"), "must be named etcd or kedge"),
        ("manifest", manifest(member, command=["sh", "-c", "etcd"]), 'runs "sh"'),
        ("manifest", manifest(member, command="etcd"), "command must be a list"),
        ("manifest", manifest(member, env=[{"name": "NODE"} | unknown]), "valueFrom"),
        ("manifest", manifest(member, env=[{"name": "ETCD_WAL_DIR"} | unknown]), "ETCD_WAL_DIR depends on valueFrom"),
        ("manifest", manifest(member, envFrom=[{}]), "envFrom"),
        ("manifest", manifest(member, env=doubling), "more than 1 MiB"),
        ("manifest", manifest(member, volumeMounts=nested), "on another volume"),
        ("manifest", manifest(member, "--wal-dir=/shared2"), "/shared2 is not on a hostPath volume"),
        ("manifest", manifest(member, "--wal-dri=/x"), "not defined: -wal-dri"),
        ("manifest", manifest(member, "--backup-dir=/shared"), "both a flag and a variable"),
        ("env-file", "export " + env_file(member), '"export" precedes it'),
        ("env-file", "\ufeff" + env_file(member), "byte-order mark"),
        ("env-file", "\0".join(env_file(member)), "UTF-8"),
        ("env-file", "ETCD_NAME=m1\n", "data-dir must be an absolute path"),
    ]:
        check_result(kedgeutl("restore", "--dry-run", f"--{flag}", write(member.folder, "bad", text)), 1, cause)
    for flag in ("--env-file", "--manifest"):
        check_result(kedgeutl("recover", "--dry-run", flag, ""), 1, f"{flag} is empty")


def test_a_pod_can_have_a_configuration_file(member):
    write(member.folder, "pod-config.yaml", config_file(member).replace(member.data, "/shared/etcd"))
    path = write(member.folder, "pod.yaml", manifest(member, command=None, args=["--config-file=/shared/pod-config.yaml"]))
    check_result(kedgeutl("restore", "--dry-run", "--manifest", path), 0, f"data directory {member.data}.")
    check_result(kedgeutl("restore", "--dry-run", "--manifest", path, env=environment(KEDGE_BACKUP_DIR=f"{member.folder}/moved")), 1, "/moved")


@pytest.mark.quick
def test_each_source_restores_undoes_and_recovers(member):
    def value():
        try:
            return said(member.start(), "get", "key", "--print-value-only").strip()
        finally:
            member.stop()

    for flags, env in [(["--from-env"], environment(**variables(member))),
                       (["--env-file", write(member.folder, "my settings", env_file(member))], environment()),
                       (["--manifest", write(member.folder, "etcd.yaml", manifest(member))], environment())]:
        out = check_result(kedgeutl("restore", *flags, f"{member.folder}/old.db", env=env), 0).out
        check_equal(f"the value after a restore with {flags}", value(), "old")
        check_result(kedgeutl(*shlex.split(out.split("undo")[1].split("kedgeutl ")[1].splitlines()[0]), env=env), 0)
        check_equal(f"the value after the undo with {flags}", value(), "new")
        check_result(kedgeutl("recover", "--force", *flags, env=env), 0)
        check_equal(f"the value after a recovery with {flags}", value(), "new")


@pytest.mark.slow("it takes too much CPU time for CI")
def test_one_node_restores_a_kubeadm_cluster():
    shared = tempfile.mkdtemp()
    os.mkdir(f"{shared}/backups")
    authority = certificates.kubeadm(shared)
    tls, identity = certificates.server_flags(authority, peer="peer"), certificates.client_flags(authority, "healthcheck-client")
    cluster = Cluster(3, *FAST, *tls, f"--backup-dir={shared}/backups", scheme="https", identity=identity)
    def done(member, *arguments):
        def attempt():
            check(member.running(), cluster.last_words())
            result = ctl(member, *identity, *arguments)
            return result.status == 0 and result.out

        return wait_for(arguments, attempt, pause=0.2)

    first = cluster.start().members[0]
    done(first, "put", "key", "old")
    done(first, "backup", "now", "--wait")
    done(first, "put", "key", "new")
    path = write(shared, "etcd.yaml", manifest(first, *(flag.replace(shared, "/shared") for flag in tls), shared=shared))
    check_result(kedgeutl("recover", "--dry-run", "--manifest", path), 1, "m3           running, Raft index")
    for member in cluster.members:
        member.stop()
        member.initial = f"{member.name}={member.peer_url}"
    emptied = cluster.members[2]
    emptied.initial, emptied.state = f"{emptied.initial},{first.initial}", "existing"
    for member in (first, emptied):
        shutil.rmtree(member.data)
    for _ in range(2):  # an operator may repeat the step
        check_result(kedgeutl("restore", "--require-majority", "--manifest", path), 0)
    listen(first)
    for member in cluster.members[1:]:
        member.begin()
    for member in cluster.members:
        check_equal(f"the value on {member.name}", done(member, "get", "key", "--print-value-only"), "old\n")
