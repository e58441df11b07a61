"""The script of `kedgeutl init --update` after a mistake: the wrong host, directory, moment or setting."""

import pytest

from harness.subjects.update import Site
from harness.tally import check, check_equal

pytestmark = pytest.mark.slow("each test changes a cluster several times")


@pytest.fixture
def site(stack):
    site = Site(stack)
    site.start()
    return site


def stops(site, script, cause):
    printed = site.sh(script, fails=True)
    check(cause in printed and "Copied" not in printed, printed)


def run_until_first_restart(site):
    """The fake systemctl has no start timeout, so this does not wait for the member."""
    before = site.script().partition("systemctl restart kedge")[0]
    return site.sh(f"{before} 'systemctl stop kedge; systemctl enable --now --no-block kedge'\nEND\n")


def test_another_cluster_at_a_members_address_is_left_alone(site):
    renewal = site.script("--renew")
    site.on(3, "systemctl stop kedge; rm -r /etc/kedge /var/lib/kedge")
    site.sh("kedgeutl init other m3=10.0.0.3 | grep 'tar -cC' | sh")
    pids = site.pids(3)
    site.sh("kedgectl status --wait --safe-to-stop m3")
    stops(site, renewal, "another initial-cluster-token")
    site.edit("  m3: 10.0.0.3\n", "")
    site.update()
    check_equal("the other cluster's process", site.pids(3), pids)


def test_a_stale_copy_of_the_directory_is_refused(site):
    site.sh("cp -a prod old")
    site.update("--renew")
    site.refused("m1: its member.crt did not come from", "old --update --renew")
    site.edit("  m3:", "  m4: 10.0.0.4\n  m3:")
    site.update()
    stops(site, "kedgeutl init old --update | sh", "m4 is a member, but")
    site.sh("sed -i '/m3:/a\\  m4: 10.0.0.4' old/cluster.yaml")
    stops(site, "kedgeutl init old --update | sh", "kedge.yaml did not come from")


def test_a_late_script_stops_at_any_change(site):
    script = site.script("--renew")
    site.on(3, "echo max-txn-ops: 200 >>/etc/kedge/kedge.yaml")
    stops(site, script, "max-txn-ops")
    site.sh("until kedgectl member add m4 --learner --peer-urls https://10.0.0.4:2380; do sleep 1; done")
    stops(site, script, "The members have changed")
    site.sh("kedgeutl init prod --renew")
    stops(site, script, "prod has changed")


def test_a_key_from_elsewhere_needs_force_and_is_kept(site):
    site.sh("cp -a prod copy")
    script = site.script("--renew")
    site.sh("kedgeutl init copy --update --renew | sh")
    stops(site, script, "--force replaces them")
    site.refused("--force replaces them")
    site.update("--force")
    site.sh("ssh -n root@10.0.0.1 cat /etc/kedge/member.key.previous | cmp - copy/members/m1/member.key")


def test_a_bad_setting_reaches_one_host_and_a_revert_regains_the_quorum(site):
    site.set("peer-transport-security: {allowed-cn: [kedge-membr]}")
    check("warning: peer TLS" in run_until_first_restart(site), "the warning is shown")
    spared = [i for i in (1, 2, 3) if "kedge-membr" not in site.on(i, "cat /etc/kedge/kedge.yaml")]
    check_equal("hosts with the old file", len(spared), 2)
    site.sh(f"ssh root@10.0.0.{spared[0]} 'cat >/etc/kedge/kedge.yaml' <prod/members/m{spared[0]}/kedge.yaml")
    site.on(spared[0], "systemctl stop kedge; systemctl enable --now --no-block kedge")
    site.sh("until [ $(kedgectl status -w json | grep -o 'role.:.no leader' | wc -l) = 3 ]; do sleep 0.5; done")
    site.edit("kedge-membr", "kedge-member")
    site.update()


def test_a_silent_member_is_restarted_unless_the_quorum_needs_it(site):
    hidden = 'm2: {address: 10.0.0.2, settings: {listen-client-urls: "https://127.0.0.1:2379"}}'
    site.edit("m2: 10.0.0.2", hidden)
    run_until_first_restart(site)
    site.on(2, "systemctl start kedge")
    site.edit(hidden, "m2: 10.0.0.2")
    script, pids = site.script(), site.pids(2)
    site.on(3, "systemctl stop kedge")
    check("quorum may need it" in site.sh(script.replace("kedgectl status --wait\n", "")), "the restart is left to the operator")
    check_equal("the silent member's process", site.pids(2), pids)
    site.on(3, "systemctl start kedge")
    site.update()
