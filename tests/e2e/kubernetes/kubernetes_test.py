"""What deploy/kubernetes/ describes, run as processes: the StatefulSet's members with their probes, the CronJob's and the Jobs'
own scripts, and the kubectl commands of manifests.md and backup.md from those pages (kubernetes.py stands in for
Kubernetes)."""

import os
import re
import shutil
import subprocess
import time

import pytest
from harness.fakes import buckets, kubernetes
from harness.subjects.chart import CHART
from harness.programs import KEDGE, KEDGECTL, KEDGEUTL, ROOT, begin, environment, run
from harness.tally import check, check_equal, wait_for

DEPLOY = os.path.join(ROOT, "deploy", "kubernetes")


class Cluster:
    """A folder with programs, manifests and state; kubectl works on it."""

    def __init__(self, folder):
        self.folder, self.kube = folder, kubernetes.Kube(folder)
        os.chmod(self.folder, 0o755)  # pods are other users
        self.bin = os.path.join(self.folder, "bin")
        os.mkdir(self.bin)
        for program in (KEDGE, KEDGECTL, KEDGEUTL):
            shutil.copy(program, self.bin)
        self.program("kubectl", self.kube.kubectl_script)
        self.resolve("nothing")
        self.env = os.environ | {"PATH": self.bin + ":" + os.environ["PATH"]}
        self.manifests = os.path.join(self.folder, "manifests")
        shutil.copytree(DEPLOY, self.manifests)

    def sh(self, script, good=True):
        """Runs a shell script at the root of the repository; gives what it printed."""
        done = subprocess.run(["sh", "-ec", script], cwd=ROOT, env=self.env, capture_output=True, text=True, timeout=120,
                              check=False)  # fmt: skip
        check((done.returncode == 0) == good, f"status {done.returncode} of\n{script}\n{done.stdout}{done.stderr}")
        return done.stdout + done.stderr

    def page(self, page, tag="kubernetes"):
        script = subprocess.run([f"{ROOT}/tests/docs/run", "--show", tag, f"{ROOT}/docs/{page}"], check=True,
                                capture_output=True, text=True).stdout  # fmt: skip
        before, change, after = script.partition("kubectl exec kedge-0 -- kedgectl member replace")
        self.sh(before)
        if change:
            self.kube.state["pods"]["kedge-2"]["process"].terminate()  # the page replaces a member that is down
            time.sleep(5.5)  # members are not changed before all have reached each other for five seconds
            self.sh(change + after)

    def ctl(self, member, *words):
        env = environment(ETCDCTL_ENDPOINTS=f"http://{self.kube.address(f'kedge-{member}')}:2379")
        result = run(KEDGECTL, *words, env=env)
        check(result.status == 0, f"{words}: {result}")
        return result.out

    def edit(self, name, old, new):
        path = os.path.join(self.manifests, name)
        with open(path, encoding="utf-8") as f:
            text = f.read()
        assert old in text, (name, old)
        with open(path, "w", encoding="utf-8") as f:
            f.write(text.replace(old, new))

    def claim(self, name, *below):
        return os.path.join(self.folder, "claims", name, *below)

    def backups(self):
        return sorted(f for f in os.listdir(self.claim("kedge-backup")) if not f.endswith(".adopted"))

    def apply(self, kube, name):
        for thing in kubernetes.manifests(os.path.join(self.manifests, name)):
            kube.apply(thing)

    def backup(self, name, good=True):
        """A run of the CronJob as it stands in the folder of manifests; gives its log."""
        kube = self.kube
        self.apply(kube, "backup.yaml")
        status = kube.run_cron_job("kedge-backup", name)
        assert (status == 0) == good, (name, status, kube.log(name))
        return kube.log(name)

    def saved(self, name):
        """The same; gives the name of the file."""
        return re.search("^saved and verified: (.*)$", self.backup(name), re.MULTILINE).group(1)

    def fill_backups(self):
        """Gives the backups. One more would prune the first."""
        self.edit("backup.yaml", 'value: "48"', 'value: "1"')
        self.saved("first")
        self.ctl(0, "put", "after", "first")
        return self.backups()

    def restore(self, file, token, good=True):
        """Runs the three Jobs; gives their logs."""
        kube = self.kube
        jobs = [f"kedge-restore-{i}" for i in range(3)]
        for job in jobs:
            if kube.find("Job", job):
                kubernetes.delete(kube, "job", job)
        data = {"FILE": file, "TOKEN": token}
        kube.apply({"kind": "ConfigMap", "metadata": {"name": "kedge-restore"}, "data": data})
        self.apply(kube, "restore/jobs.yaml")
        for job in jobs:
            assert (kube.state["done"][job] == 0) == good, (job, kube.log(job))
        return [kube.log(job) for job in jobs]

    def scale(self, members):
        kube = self.kube
        statefulset = kube.find("StatefulSet", "kedge")
        statefulset["spec"]["replicas"] = members
        kube.reconcile(statefulset)
        return kube

    def stop_members(self):
        self.scale(0)

    def start_members(self):
        self.scale(3).all_ready()

    def program(self, name, script):
        """Puts a shell script ahead of the image's program of that name."""
        with open(os.path.join(self.bin, name), "w", encoding="utf-8") as f:
            f.write(f"#!/bin/sh\n{script}\n")
        os.chmod(f.name, 0o755)

    def resolve(self, name):
        """Makes this the only name that getent finds. The scripts' pauses become short."""
        self.program("getent", f'[ "$2" = "{name}" ] && echo found')
        self.program("sleep", "exec /bin/sleep 0.05")

    def chart_check(self, replicas, installed=3, **env):
        """Runs the script of the chart's Job kedge-check, for a change from `installed` members to `replicas`."""
        kube = self.kube
        pairs = [f"kedge-{i}=http://{kube.address(f'kedge-{i}')}:2380" for i in range(3)]
        env = {"MEMBERS": ",".join(pairs[:replicas]), "INSTALLED": ",".join(pairs[:installed]), "PEER_DOMAIN": "peers",
               "ETCDCTL_ENDPOINTS": ",".join(f"http://{kube.address(pod)}:2379" for pod in kube.state["pods"]),
               "ETCDCTL_DIAL_TIMEOUT": "1s", "PATH": f"{self.bin}:/usr/bin:/bin"} | env
        with open(os.path.join(CHART, "scripts/members.sh"), encoding="utf-8") as f:
            script = f.read().replace("--wait-timeout 15s", "--wait-timeout 2s")
        return run("sh", "-c", script, "members.sh", "check", env=environment(**env), timeout=120)

    def check_refused(self, reason, *arguments, **env):
        result = self.chart_check(*arguments, **env)
        check(result.status == 1 and reason in result.out, f"expected a refusal with {reason!r}: {result}")


@pytest.fixture
def c(folder):
    """Three running members with one key."""
    c = Cluster(folder)
    c.sh(f"kubectl apply -f {c.manifests}; kubectl rollout status")
    c.kube.find("ConfigMap", "kedge")["data"]["ETCD_INITIAL_CLUSTER_STATE"] = "existing"
    c.ctl(0, "put", "kept", "yes")
    return c


def test_the_pages_begin_a_cluster_save_it_and_restore_it(folder):
    c = Cluster(folder)
    c.page("reference/manifests.md")
    c.ctl(0, "put", "kept", "yes")
    # The page's restore is of the page's backup: what comes between the two is lost.
    c.page("guides/backup.md")
    c.page("reference/manifests.md", "kubernetes-restore")
    assert c.ctl(1, "get", "kept", "--print-value-only") == "yes\n"
    left = os.listdir(c.claim("data-kedge-2"))
    assert left == ["data"], left


@pytest.mark.quick
def test_revisions_go_on_far_above_those_before_a_restore(c):
    before = int(c.ctl(0, "get", "kept", "-w", "fields").split('"Revision" : ')[1].split()[0])
    file = c.saved("for-revisions")
    c.stop_members()
    c.sh("""kubectl patch configmap kedge -p '{"data":{"ETCD_INITIAL_CLUSTER_STATE":"new"}}'""")
    assert all("Set ETCD_INITIAL_CLUSTER_STATE to existing" in log for log in c.restore(file, "revisions"))
    c.start_members()
    for member in range(3):
        after = int(c.ctl(member, "get", "kept", "-w", "fields").split('"Revision" : ')[1].split()[0])
        assert after > before + 100_000_000, (before, after)
    assert "compacted" in c.sh(f"kubectl exec kedge-0 -- kedgectl get kept --rev {before}", good=False)
    assert c.saved("after-the-restore").endswith(f"-r{after}.db")


@pytest.mark.quick
def test_backups_are_pruned_to_the_number_wanted_oldest_first(c):
    c.edit("backup.yaml", 'value: "48"', 'value: "3"')
    for _ in range(10):
        c.ctl(0, "put", "n", "")
    # More than one digit of revision more, and names of others.
    cluster = c.saved("for-the-name").split("-")[3]
    for name in (f"kedge-20200101T000000Z-cronjob-{cluster}-r9.db", f"kedge-20200101T000001Z-cronjob-{cluster}-r10.db"):
        with open(c.claim("kedge-backup", name), "w", encoding="utf-8") as f:
            f.write("old")
    for name in ("notes.txt", "kedge-before-upgrade.db"):
        with open(c.claim("kedge-backup", name), "w", encoding="utf-8") as f:
            f.write("not a scheduled one")
    names = []
    for i in range(4):
        c.ctl(0, "put", "n", str(i))
        names.append(c.saved(f"prune-{i}"))
    assert c.backups() == sorted([*names[1:], "notes.txt", "kedge-before-upgrade.db"]), c.backups()
    for name in names[1:]:
        assert os.stat(c.claim("kedge-backup", name)).st_mode & 0o777 == 0o600


def test_backups_of_a_cluster_that_was_further_are_not_pruned(c):
    cluster = c.fill_backups()[0].split("-")[3]
    name = f"kedge-20200101T000000Z-cronjob-{cluster}-r900000000000000.db"
    with open(c.claim("kedge-backup", name), "w", encoding="utf-8") as f:
        f.write("from before the data was lost")
    assert f"kept: {name} is not older" in c.backup("reborn")


def test_a_number_that_is_none_removes_nothing(c):
    before = c.fill_backups()
    last = 'value: "1"'
    for bad in ("0", "", "-1", "3x"):
        c.edit("backup.yaml", last, f'value: "{bad}"')
        last = f'value: "{bad}"'
        assert "how many backups are kept" in c.backup(f"number{bad}", good=False)
    assert c.backups() == before


def test_a_backup_that_fails_changes_nothing(c):
    before = c.fill_backups()
    c.edit("backup.yaml", ".svc:2379", ".svc:1")
    kube = c.kube
    kube.apply({"kind": "Secret", "metadata": {"name": "kedge-client"}, "stringData": {"ETCDCTL_COMMAND_TIMEOUT": "1s"}})
    c.backup("unreachable", good=False)
    assert c.backups() == before


def test_a_backup_that_does_not_verify_gets_no_name(c):
    before = c.fill_backups()
    # In kedgectl's place: it writes a file that is almost right.
    os.rename(os.path.join(c.bin, "kedgectl"), os.path.join(c.bin, "kedgectl.real"))
    c.program("kedgectl", '"$0.real" "$@" && { [ "$1" != snapshot ] || printf x | dd of="$3" bs=1 seek=5000 conv=notrunc; }')
    assert "Snapshot saved" in c.backup("damaged", good=False)
    assert c.backups() == before


def test_a_backup_removes_the_file_of_a_killed_pod_but_not_that_of_a_running_one(c):
    cluster = c.saved("for-the-name").split("-")[3]
    killed, running = (c.claim("kedge-backup", f".cronjob-{cluster}-{name}.db.part") for name in ("killed00", "running0"))
    for path in (killed, running):
        with open(path, "w", encoding="utf-8") as f:
            f.write("the start of a snapshot")
    os.utime(killed, (0, time.time() - 3600))
    c.backup("beside-another")
    assert [f for f in c.backups() if f.startswith(".")] == [os.path.basename(running)], c.backups()


@pytest.mark.quick
def test_a_damaged_file_is_not_restored(c):
    good = c.saved("good")
    c.ctl(0, "put", "kept", "still")
    with open(c.claim("kedge-backup", good), "rb") as f:
        data = bytearray(f.read())
    data[len(data) // 2] ^= 1
    with open(c.claim("kedge-backup", "bad.db"), "wb") as f:
        f.write(data)
    os.chmod(c.claim("kedge-backup", "bad.db"), 0o644)
    c.stop_members()
    c.restore("bad.db", "damaged", good=False)
    c.restore("missing.db", "missing", good=False)
    c.start_members()
    assert c.ctl(2, "get", "kept", "--print-value-only") == "still\n"


def test_a_restore_beside_a_running_member_is_refused(c):
    good = c.saved("good")
    c.ctl(0, "put", "kept", "still")
    logs = c.restore(good, "running", good=False)
    assert all("runs on this volume" in log for log in logs), logs
    assert c.ctl(0, "get", "kept", "--print-value-only") == "still\n"


def test_a_restore_done_twice_is_done_once(c):
    good = c.saved("good")
    c.stop_members()
    c.restore(good, "twice")
    c.start_members()
    c.ctl(0, "put", "after", "restore")
    c.stop_members()
    assert all("already" in log for log in c.restore(good, "twice"))
    assert all("choose a new TOKEN" in log for log in c.restore("another.db", "twice", good=False))
    for file, token in (good, ""), ("", "no-file"):
        assert all("must not be empty" in log for log in c.restore(file, token, good=False))
    c.start_members()
    assert c.ctl(1, "get", "after", "--print-value-only") == "restore\n"
    c.stop_members()
    c.restore(good, "a-new-token")
    c.start_members()
    assert c.ctl(1, "get", "", "--prefix") == "kept\nyes\n"


def test_a_restore_that_was_cut_off_goes_through_the_next_time(c):
    c.ctl(0, "put", "after", "restore")
    good = c.saved("cut")
    c.stop_members()
    # Between the old data's leaving and the new data's coming, and before that.
    os.rename(c.claim("data-kedge-0", "data"), c.claim("data-kedge-0", "data.before-cut"))
    shutil.copytree(c.claim("data-kedge-0", "data.before-cut"), c.claim("data-kedge-0", "restoring"))
    os.mkdir(c.claim("data-kedge-1", "restoring"))
    if os.getuid() == 0:
        for folder in (c.claim("data-kedge-0", "restoring"), c.claim("data-kedge-1", "restoring")):
            subprocess.run(["chown", "-R", "65532:65532", folder], check=True)
    c.restore(good, "cut")
    c.start_members()
    assert c.ctl(0, "get", "after", "--print-value-only") == "restore\n"
    assert len(set(line.split(", ")[1] for line in c.ctl(0, "endpoint", "hashkv", "--cluster").splitlines())) == 1


def test_a_member_alone_lives_and_is_not_ready(c):
    c.stop_members()
    kube = c.scale(1)
    (pod,) = kube.state["pods"].values()
    end = time.monotonic() + 30
    while not kube.probe(pod, "startupProbe"):
        assert time.monotonic() < end, kube.log("kedge-0")
        time.sleep(0.1)
    assert kube.probe(pod, "livenessProbe") and not kube.probe(pod, "readinessProbe")
    c.start_members()


@pytest.mark.quick
def test_a_bucket_that_pods_open_by_their_tokens(c, stack):
    store = buckets.Store(region="eu-central-1")
    stack.callback(store.close)
    store.web_token = "sts.amazonaws.com/kedge-backup"
    c.edit("bucket/backup.yaml", "s3://my-bucket/kedge", store.url("kedge"))
    c.edit("bucket/backup.yaml", "  # For other providers",
           f"  AWS_ENDPOINT_URL_S3: {store.endpoint}\n  AWS_ENDPOINT_URL_STS: {store.endpoint}/sts\n  # For other providers")
    c.ctl(0, "put", "in-a-bucket", "yes")
    kube = c.kube
    c.apply(kube, "bucket/backup.yaml")
    status = kube.run_cron_job("kedge-bucket-backup", "bucket")
    assert status == 0 and "sts" in store.requests, kube.log("bucket")
    url = re.search("^saved and verified: (.*)$", kube.log("bucket"), re.MULTILINE).group(1)
    c.stop_members()
    with open(os.path.join(c.manifests, "restore", "jobs.yaml"), encoding="utf-8") as f:
        text = f.read()
    projected = re.search("For a bucket: (projected: .*)$", text, re.MULTILINE).group(1)
    c.edit("restore/jobs.yaml", "persistentVolumeClaim: {claimName: kedge-backup, readOnly: true}", projected)
    c.restore(url, "bucket")
    c.start_members()
    assert c.ctl(2, "get", "in-a-bucket", "--print-value-only") == "yes\n"


def test_a_missing_config_map_keeps_a_restore_from_starting(c):
    c.ctl(0, "put", "after", "restore")
    c.sh(f"kubectl apply -f {c.manifests}/restore/jobs.yaml")
    assert "CreateContainerConfigError" in c.sh("kubectl logs job/kedge-restore-0")
    assert c.ctl(0, "get", "after", "--print-value-only") == "restore\n"


def test_a_deleted_pod_keeps_running_while_the_quorum_needs_it(c):
    c.resolve("kedge-ready.default.svc")
    kube = c.kube
    kube.stop("kedge-0")
    c.ctl(1, "status", "--wait", "--safe-to-stop", "kedge-0")
    with open(kube.log_path("hook"), "w", encoding="utf-8") as log:
        hook = kube.pre_stop("kedge-2", log)
        wait_for("more rounds than the hook may miss", lambda: hook.poll() is not None or kube.log("hook").count("found") > 6)
        check(hook.poll() is None, f"the hook ended while kedge-0 was down: {kube.log('hook')}")
        c.resolve("nothing")
        check_equal("the hook's status when no pod stays", hook.wait(60), 0)
        c.resolve("kedge-ready.default.svc")
        hook = kube.pre_stop("kedge-2", log)
        c.start_members()
        check_equal("the hook's status when kedge-0 is back", hook.wait(60), 0)


def test_the_chart_refuses_a_change_that_would_cost_the_quorum(c):
    c.kube.stop("kedge-0")
    c.check_refused("would cost the quorum", 3)
    c.check_refused("kedge-0 would remain", 1)
    check_equal("members", len(c.ctl(1, "member", "list").splitlines()), 3)
    c.start_members()


def test_the_chart_refuses_what_argo_cd_cannot_see_when_it_renders(c):
    c.resolve("peers")
    c.check_refused("needs a stopped cluster", 3, RESTORE_ATTEMPT="b", ATTEMPT="a", FINISHED="a")
    c.check_refused("would replace the CA", 3, CA_SHA256="0" * 64, ETCDCTL_CACERT=os.path.join(c.manifests, "config.yaml"))
    c.check_refused("Turning TLS on or off", 3, INSTALLED="kedge-0=https://kedge-0:2380")
    c.check_refused("would not run", 1, 1)
    for state in {"ATTEMPT": "b", "FINISHED": "a"}, {"ATTEMPT": "b", "FINISHED": "b"}:
        result = c.chart_check(3, RESTORE_ATTEMPT="b", **state)
        check(result.status == 0, f"a second sync of a restore, with {state}: {result}")


@pytest.mark.quick
def test_the_charts_scripts_wait_for_membership_and_stop_on_sigterm(c):
    kube, volume = c.kube, os.path.join(c.folder, "empty")
    os.mkdir(volume)
    endpoint = f"http://{kube.address('kedge-0')}:2379"
    env = environment(PATH=f"{c.bin}:/usr/bin:/bin", VOLUME=volume, POD_NAME="kedge-3", CLUSTER_ENDPOINT=endpoint,
                      ETCD_INITIAL_CLUSTER_STATE="existing")
    restoring = {"RESTORE_ID": "a", "RESTORE_TOKEN": "a-1", "PEER_URL": "http://kedge-3:2380", "ETCDCTL_ENDPOINTS": endpoint}
    for script, more in ("start.sh", {}), ("restore.sh", restoring):
        process = begin("sh", os.path.join(CHART, "scripts", script), "--version", env=env | more)
        check(process.stdout.readline().startswith("Waiting until"), f"{script} does not wait")
        process.terminate()
        # As process 1 of a container, a script without a handler would ignore the signal.
        check_equal(f"the status of {script}", process.wait(30), 1)
        process.communicate()


def test_the_chart_repairs_the_last_member_and_scales_down(c):
    c.kube.stop("kedge-2")
    result = c.chart_check(3)
    check(result.status == 0, f"only the member that restarts first is down: {result}")
    c.program("sleep", "exec /bin/sleep 0.5")
    c.kube.state["pods"]["kedge-1"]["process"].may_exit(0)  # it is removed
    result = c.chart_check(1)
    check(result.status == 0, result)
    check_equal("members", [line.split(", ")[2] for line in c.ctl(0, "member", "list").splitlines()], ["kedge-0"])
    c.resolve("kedge-ready.default.svc")
    with open(c.kube.log_path("hook"), "w", encoding="utf-8") as log:
        check_equal("the hook's status for the only member", c.kube.pre_stop("kedge-0", log).wait(60), 0)
