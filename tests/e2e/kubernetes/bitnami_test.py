"""Runs the commands of docs/guides/bitnami.md against etcd 3.5 and 3.6 in Bitnami's layout, with a real API server and controllers.

tests/data/bitnami-layout is the old chart. It has none of Bitnami's scripts.
"""

import base64
import os
import shutil

import pytest

from harness import programs, tally
from harness.fakes import dns
from harness.programs import ROOT
from harness.subjects.chart_site import MARKS, Site
from harness.tally import check, check_equal, wait_for
from harness.writer import Writer

pytestmark = [*MARKS, pytest.mark.skipif(not all(os.path.exists(f"{programs.OFFICIAL}/etcdutl{version}") for version in (35, 36)),
                                         reason="no older etcd: tests/interop/build.sh older")]

PARENT = os.path.join(ROOT, "tests/data/bitnami-layout")
PASSWORD = "root's pass$word"
OLD, NEW = "http://apisix-etcd-0.apisix-etcd-headless:2379", "http://kedge:2379"


class Refused(Exception):
    """A write was not acknowledged."""


def block(tag):
    script = programs.run(f"{ROOT}/tests/docs/run", "--show", f"bitnami-{tag}", f"{ROOT}/docs/guides/bitnami.md").out
    check(script.strip(), f"bitnami.md has no block {tag}")
    return script


class Move(Site):
    """A site with the old release, whose shell has the guide's variables."""

    def __init__(self, stack, chart, prefix, password, version=35):
        super().__init__()
        stack.callback(self.bucket.close)
        self.stack, self.password, self.writer, self.lease = stack, password, None, None
        self.names = block("names").replace("apisix/apisix", chart).replace("prefix=etcd.", f"prefix={prefix}")
        self.cwd = self.folder
        os.symlink(os.path.join(ROOT, "deploy"), os.path.join(self.folder, "deploy"))
        self.env["ROOT_PASSWORD"] = password
        self.start()
        for name in ("etcd", "etcdutl"):
            shutil.copy(f"{programs.OFFICIAL}/{name}{version}", os.path.join(self.kubelet.programs, name))

    def sh(self, script, good=True):
        return super().sh(self.names + script, good)

    def call(self, endpoint, *words, user=None):
        login = user or (self.password and f"root:{self.password}")
        return programs.kedgectl(*([f"--user={login}"] if login else []), *words, endpoints=endpoint)

    def said(self, endpoint, *words, user=None):
        done = self.call(endpoint, *words, user=user)
        check(done.status == 0, f"{words} at {endpoint}: {done.errors}")
        return done.out

    def write_as_the_application(self, number):
        """It takes the endpoint and the password from the parent chart's current values."""
        client = self.objects("configmaps")["client"]["data"]
        password = base64.b64decode(self.objects("secrets")[client["secret"]]["data"][client["key"]]).decode()
        if self.call(client["endpoint"], "--dial-timeout=1s", "put", f"/app/{number}", "v", user=f"root:{password}").status != 0:
            raise Refused
        return client["endpoint"]

    def await_a_write_to(self, endpoint):
        seen = set(self.writer.acknowledged)
        wait_for(f"a write to {endpoint}", lambda: any(to == endpoint and n not in seen for n, to in dict(self.writer.acknowledged).items()))

    def check_everything(self, endpoint):
        acknowledged = {f"/app/{number}" for number in list(self.writer.acknowledged)}
        check_equal("lost writes", acknowledged - set(self.said(endpoint, "get", "--prefix", "--keys-only", "/app/").split()), set())
        check("/leased" in self.said(endpoint, "lease", "timetolive", "--keys", self.lease), "the lease lost its key")
        self.said(endpoint, "get", "/app/0", user="reader:secret")
        check("permission denied" in self.call(endpoint, "put", "/app/0", "x", user="reader:secret").errors, "a reader can write")
        check("user name is empty" in programs.kedgectl("get", "/app/0", endpoints=endpoint).errors, "authentication is off")

    def go_back(self):
        out = self.sh(block("back"))
        check("0 created, 0 changed, 0 deleted" in out, out)
        self.sh(block("thaw"))


def etcd_has_users_and_an_application_that_keeps_writing(s):
    s.sh('helm install $release $chart --wait --set etcd.replicaCount=3 --set-literal etcd.rootPassword="$ROOT_PASSWORD"')
    for words in (["user", "add", f"root:{PASSWORD}"], ["user", "grant-role", "root", "root"], ["user", "add", "reader:secret"],
                  ["role", "add", "reader"], ["role", "grant-permission", "reader", "read", "--prefix", "/app/"],
                  ["user", "grant-role", "reader", "reader"], ["auth", "enable"]):
        s.said(OLD, *words)
    s.lease = s.said(OLD, "lease", "grant", "3600").split()[1]
    s.said(OLD, "put", f"--lease={s.lease}", "/leased", "v")
    s.writer = s.stack.enter_context(Writer(s.write_as_the_application, pause=0.3, tolerate=Refused))
    s.writer.wait_for_more(3)


def a_wrong_password_freezes_nothing(s):
    s.sh(block("install"))
    wrong = block("freeze").replace("kedgectl", "env ETCDCTL_PASSWORD=wrong kedgectl")
    check("authentication failed" in s.sh(wrong, good=False), "a wrong password was accepted")
    s.writer.wait_for_more(3)


def a_freeze_can_be_ended(s):
    s.sh(block("freeze"))
    check("corrupt cluster" in s.call(OLD, "del", "/leased").errors, "etcd is not frozen")
    s.sh(block("thaw"))
    s.writer.wait_for_more(3)


def a_second_attempt_on_the_old_volumes_claims_no_restore(s):
    s.sh(block("freeze") + block("restore") + block("thaw") + "helm uninstall kedge")
    s.writer.wait_for_more(3)
    wait_for("the end of all members", lambda: not {"kedge-0", "kedge-1", "kedge-2"} & s.objects("pods").keys())
    install = block("install")
    s.sh(install[install.index("helm install"):].replace("--wait", "--wait --set bootstrap=false"))
    check("Nothing new was restored" in s.sh(block("freeze") + block("restore")), "Helm claims a restore")
    s.sh(block("thaw") + "helm uninstall kedge; kubectl delete pvc data-kedge-0 data-kedge-1 data-kedge-2; kubectl delete secret kedge-root")
    s.sh(block("install"))
    s.writer.wait_for_more(3)


def the_move_loses_no_write(s):
    s.sh(block("freeze"))
    check("The backup is restored" in s.sh(block("restore")), "Helm does not print what the guide promises")
    s.sh(block("switch"))
    s.await_a_write_to(NEW)
    check_equal("voters", len(s.voters()), 3)
    s.check_everything(NEW)
    check("compacted" in s.call(NEW, "watch", "--rev=2", "--prefix", "/app/").errors, "a resumed watch is not told to reload")


def repeated_steps_keep_the_new_writes(s):
    s.sh(block("install"), good=False)
    s.sh(block("freeze"), good=False)
    check("Nothing new was restored" in s.sh(block("restore")), "the snapshot was restored again")
    s.await_a_write_to(NEW)
    s.check_everything(NEW)


def an_upgrade_that_brings_etcd_back_finds_it_frozen(s):
    s.sh("helm upgrade $release $chart -f before.yaml")
    wait_for("etcd's refusal", lambda: "corrupt cluster" in s.call(OLD, "put", "k", "v").errors)
    s.sh(block("switch"))
    s.await_a_write_to(NEW)


def the_way_back_loses_no_write(s):
    s.said(NEW, "user", "add", "newcomer:secret")
    s.go_back()
    s.await_a_write_to("http://apisix-etcd:2379")
    s.check_everything(OLD)
    check("newcomer" in s.said(OLD, "user", "list"), "a new user is lost")
    check_equal("etcd's members", s.said(OLD, "member", "list").count(", started, "), 3)
    check("corrupt cluster" in s.call("http://kedge-0.kedge-peers:2379", "put", "k", "v").errors, "kedge is not frozen")


def a_repeated_way_back_keeps_the_new_writes(s):
    check(" 0 created, " not in s.sh(block("back")), "the comparison misses the new writes")
    s.await_a_write_to("http://apisix-etcd:2379")
    s.check_everything(OLD)


def test_a_dependency_with_a_password_moves_and_returns(stack):
    dns.alone()
    tally.run_steps([etcd_has_users_and_an_application_that_keeps_writing, a_wrong_password_freezes_nothing, a_freeze_can_be_ended,
                     a_second_attempt_on_the_old_volumes_claims_no_restore, the_move_loses_no_write, repeated_steps_keep_the_new_writes,
                     an_upgrade_that_brings_etcd_back_finds_it_frozen,
                     the_way_back_loses_no_write, a_repeated_way_back_keeps_the_new_writes], Move(stack, PARENT, "etcd.", PASSWORD))


def test_one_member_of_etcd_36_without_a_parent_or_a_password_moves_and_returns(stack):
    dns.alone()
    s = Move(stack, os.path.join(PARENT, "charts/etcd"), "", "", version=36)
    s.sh("helm install $release $chart --wait")
    s.said(OLD, "put", "old", "1")
    install = block("install")
    s.sh(install[install.index("helm install"):].replace("auth.rootPasswordSecret=kedge-root,", ""))
    s.sh(block("freeze") + block("restore") + "kubectl delete statefulset $old")
    wait_for("a write to kedge", lambda: s.call(NEW, "put", "new", "2").status == 0)
    s.check_data(3, old="1", new="2")
    s.sh(block("downgrade"))
    s.go_back()
    s.said(OLD, "put", "returned", "3")
    check_equal("etcd's data", s.said(OLD, "get", "--prefix", "").split(), ["new", "2", "old", "1", "returned", "3"])
