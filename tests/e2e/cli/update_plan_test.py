"""The commands that `kedgeutl init --update` prints, on the hosts of the docs test. docs/guides/changes.md has the routine changes."""

import os
from pathlib import Path

import pytest

from harness.subjects.update import Site
from harness.tally import check, check_equal, wait_for

QUOTA = "quota-backend-bytes: 8GiB"


@pytest.fixture
def site(stack):
    return Site(stack)


@pytest.mark.slow("it takes too much CPU time for CI")
def test_a_member_that_is_down_costs_neither_the_quorum_nor_its_data(site):
    site.start()
    ids = site.ids()
    site.set(QUOTA)
    before = site.files()
    comments = site.script("--dry-run")
    check(site.files() == before, "the dry run changed files")
    script = site.script()
    check_equal("the dry run's commands", comments, "".join(f"# {line}\n" for line in script.splitlines()))
    *others, last = (line[-1] for line in script.splitlines() if "--safe-to-stop" in line)
    pids = site.pids(*others)
    site.on(last, "systemctl stop kedge")
    printed = site.sh(script.replace("--safe-to-stop", "--wait-timeout 1s --safe-to-stop"), fails=True)
    check("not safe to stop" in printed, printed)
    for i in others:
        site.on(i, "! grep ^quota /etc/kedge/kedge.yaml")

    host = Path(site.hosts.top, f"10.0.0.{last}/pid")
    away = host.rename(host.with_name("away"))
    check("Cannot reach" in site.sh(site.script(), fails=True), "the script stops at an unreachable host")
    check_equal("the other members' processes", site.pids(*others), pids)

    away.rename(host)
    site.update()
    check_equal("the members", site.ids(), ids)


def test_harmful_changes_and_edits_on_a_host_are_refused(site):
    site.start()
    for old, new, cause in [("m3:", "n3:", "is named m3"), ("/var/lib/kedge", "/var/lib/other", "without its data"),
                            ("\nsettings:", "\nsetings:", "setings"),
                            ("\nsettings:\n", "\nsettings:\n  quota-backend-bytes: 1000\n", "would stop all writes")]:
        site.edit(old, new)
        site.refused(cause)
        site.edit(new, old)
    site.on(2, f"cd /etc/kedge; echo {QUOTA} >>kedge.yaml; echo backup-credentials: hush >>kedge.yaml; echo KEY=hush >>kedge.env")
    site.sh("echo OTHER=1 >>prod/members/m2/kedge.env; kedgeutl init other a=10.0.0.5")
    site.sh("ssh root@10.0.0.2 'cat >>/etc/kedge/ca.crt' <other/ca/ca.crt")
    site.set("max-txn-ops: 200")
    site.refused("was edited on the host", "prod --update --renew --dry-run")
    printed = site.refused("put `quota-backend-bytes: 8589934592` into")
    check("values for KEY" in printed and "extra-cas" in printed and "hush" not in printed and "max-txn-ops is" not in printed, printed)

    site.set("audit-log: /proc/missing/audit")
    check("were not replaced" in site.sh(site.script("--force"), fails=True), "--check-config stops the script")
    site.on(1, "! grep audit-log /etc/kedge/kedge.yaml")


@pytest.mark.slow("it changes a cluster several times")
def test_a_replacement_gets_a_quota_that_was_raised_on_the_hosts(site):
    site.start()
    for i in (1, 2, 3):
        site.on(i, f"echo {QUOTA} >>/etc/kedge/kedge.yaml; echo KEY=hush >>/etc/kedge/kedge.env; systemctl restart kedge")
    site.on(3, "systemctl stop kedge; rm -r /var/lib/kedge/member; systemctl enable --now --no-block kedge")
    site.refused("quota-backend-bytes")
    site.set(QUOTA)
    check("restart" not in site.update(), "the others already run with that quota")
    site.on(3, "grep hush /etc/kedge/kedge.env && test ! -e /etc/kedge/bootstrap/pending")


@pytest.mark.slow("it changes a cluster several times")
def test_a_full_cluster_gets_a_larger_quota(site):
    site.start()
    site.set("quota-backend-bytes: 4MiB")
    site.update()
    site.sh("while yes | head -c 500000 | kedgectl put big; do :; done; kedgectl alarm list | grep NOSPACE")
    site.edit("4MiB", "1GiB")
    site.update()
    site.sh("kedgectl put a b")


@pytest.mark.slow("it changes a cluster several times")
def test_a_machine_with_a_new_address_keeps_its_member(site):
    site.start()
    ids = site.ids()
    site.on(3, "ip address add 10.0.0.9/24 dev eth0; ip route replace 10.0.0.0/24 dev eth0 src 10.0.0.9")
    os.symlink("10.0.0.3", f"{site.hosts.top}/10.0.0.9")
    site.edit("10.0.0.3", "10.0.0.9")
    site.edit("10.0.0.2", "10.0.0.2:3379:2380")
    site.update()
    check_equal("the members", site.ids(), ids)


@pytest.mark.slow("it changes a cluster several times")
def test_several_changes_at_once_with_a_dead_host_and_then_down_to_one_member(site):
    site.start()
    site.on(3, "systemctl stop kedge")
    os.remove(f"{site.hosts.top}/10.0.0.3/pid")
    site.edit("10.0.0.3", "10.0.0.4\n  m5: 10.0.0.5")
    site.edit("  m1: 10.0.0.1\n", "")
    site.set(QUOTA)
    site.update("--renew")
    site.edit("  m3: 10.0.0.4\n  m5: 10.0.0.5\n", "")
    site.refused("pass --remove-members")
    check("tolerates 0 failed members instead of 1" in site.update("--remove-members").splitlines()[1], "the script starts with a warning")
    site.edit("  m2:", "  m1: 10.0.0.1\n  m2:")
    site.update()
    check_equal("the members", sorted(site.ids()), ["m1", "m2"])


@pytest.mark.slow("it changes a cluster several times")
def test_a_cluster_that_does_not_respond_is_started_but_never_bootstrapped(site):
    site.sh("kedgeutl init prod m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3 --data-dir '/var/lib/my data'")
    site.sh(site.script().replace("30s", "1s"), fails=True)
    site.on(1, "test ! -e /etc/kedge")
    site.first_start(site.sh("kedgeutl init prod --update"))
    site.sh("kedgeutl init other m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3")
    check("another initial-cluster-token" in site.sh("kedgeutl init other --update --force | sh", fails=True), "another cluster")
    for i in (2, 3):
        site.on(i, f"systemctl stop kedge; echo {QUOTA} >>/etc/kedge/kedge.yaml")
    check("quota-backend-bytes" in site.sh(site.script(), fails=True), "the edit is named")
    check("member remove" not in site.update("--force"), "no membership change without a quorum")


@pytest.mark.slow("it changes a cluster several times")
def test_expired_certificates_are_replaced_without_a_restart(site):
    site.start()
    pids = site.pids(1, 2, 3)
    site.sh("""for i in 1 2 3; do
        openssl x509 -x509toreq -in prod/members/m$i/member.crt -key prod/members/m$i/member.key -copy_extensions copy |
            openssl x509 -req -copy_extensions copy -CA prod/ca/ca.crt -CAkey prod/ca/ca.key -days -1 -out expired
        cp expired prod/members/m$i/member.crt
        ssh root@10.0.0.$i 'cat >/etc/kedge/member.crt' <expired
    done""")
    wait_for("refused certificates", lambda: "started" not in site.sh("kedgectl member list --command-timeout 1s || :"))
    site.update()
    check_equal("the processes", site.pids(1, 2, 3), pids)


@pytest.mark.slow("it changes a cluster several times")
def test_another_configuration_directory_with_authentication_and_a_new_variable(site):
    for i in (1, 2, 3, 4):
        site.on(i, "mkdir /etc/default; ln -s /etc/store/kedge.env /etc/default/kedge")
    site.sh("kedgeutl init prod m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3 --config-dir /etc/store")
    site.first_start(site.sh("kedgeutl init prod --update"))
    site.sh("kedgectl user add root --no-password; kedgectl auth enable; echo KEY=1 >>prod/members/m2/kedge.env")
    site.edit("10.0.0.3", "10.0.0.4")
    check_equal("restarts", site.update().count("systemctl restart"), 1)
    site.on(2, "grep -q KEY=1 /proc/$(cat /etc/kedge.run/pid)/environ")


@pytest.mark.slow("it changes a cluster several times")
def test_a_move_resumes_after_every_command_that_changes_the_cluster(site):
    site.start()
    site.edit("10.0.0.3", "10.0.0.4")
    for command in ("member add", "10.0.0.4 systemctl enable", "promote", "retire"):
        script = site.script()
        end = script.index("\n", script.rindex(command))
        site.sh(f"{script[:end]}; exit{script[end:]}")
    site.update()
    site.on(3, "! systemctl is-enabled --quiet kedge")
