"""Two administrators change one cluster in turn, each in a clone, with the commands of docs/guides/git.md."""

import pytest

from harness.programs import ROOT, run
from harness.subjects.update import Site
from harness.tally import check, check_equal

pytestmark = pytest.mark.slow("it changes a cluster several times")

GIT = "export GIT_AUTHOR_NAME=admin GIT_COMMITTER_NAME=admin EMAIL=admin@example.org"


def guide(tag):
    return run(f"{ROOT}/tests/docs/run", "--show", tag, f"{ROOT}/docs/guides/git.md").out


def test_two_clones_make_changes_in_turn(stack):
    site = Site(stack)

    def as_admin(name, commands):
        return site.sh(f"{GIT}; export HOME=$PWD/home-{name}; cd {name}\n{commands}")

    def turn(name, edit, flags=""):
        as_admin(name, f"""{guide("git-take")}
            test -z "$(git status --porcelain)"
            {edit}
            kedgeutl init prod --update {flags} | sh
            test -z "$(kedgeutl init prod --update)"
            {guide("git-share")}""")
        check_equal("changes that were not shared", as_admin(name, "git status --porcelain; git log @{upstream}.."), "")

    site.sh("""git init -q --bare origin; git clone -q origin first
        for name in first second; do
            mkdir -p home-$name/.ssh
            age-keygen -o home-$name/.ssh/id_ed25519
            age-keygen -y home-$name/.ssh/id_ed25519 >>first/admins.txt
        done""")
    as_admin("first", f"""kedgeutl init prod m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3 --backup-dir /mnt/backups >../printed
        for file in prod/members/*/kedge.env; do echo AWS_SECRET_ACCESS_KEY=hunter2 >>$file; done
        grep 'tar -cC' ../printed | sh
        . ./prod/admin/env; kedgectl status --wait; kedgectl put greeting hello
        {guide("git-share")}""")
    site.sh("git clone -q origin second; git clone -q origin review")
    quota = r"sed -i 's/^settings:/&\n  quota-backend-bytes: 8GiB/' prod/cluster.yaml"
    check("m2/kedge.yaml: quota-backend-bytes" in as_admin("review", f"{quota}\n{guide('git-review')}"), "the review")

    turn("second", quota, "--renew")
    turn("first", "sed -i 's/m1: 10.0.0.1/m4: 10.0.0.4/' prod/cluster.yaml")
    turn("second", "ssh -n root@10.0.0.4 'systemctl stop kedge; rm -r /etc/kedge /var/lib/kedge'; echo '# m4 was replaced' >>prod/cluster.yaml")
    for name, stage in (("first", "trust"), ("second", "clients"), ("first", "members"), ("second", "drop")):
        turn(name, f"kedgeutl init prod --rotate-ca {stage} --force")
    check("hello" in as_admin("first", f"{guide('git-take')}\nkedgectl get greeting"), "the data")

    as_admin("second", f"echo unshared >prod/backup-key.txt\n{guide('git-take')}\ngrep -x unshared prod/backup-key.txt.~1~")
    shared = site.sh("git -C origin rev-parse HEAD")
    check("nothing was written" in site.sh(f"{GIT}; cd review; cp ../first/admins.txt .\n{guide('git-share')}", fails=True), "no refusal")
    check_equal("the head after a clone without secrets has tried to share", site.sh("git -C origin rev-parse HEAD"), shared)
    check_equal("secrets in git", site.sh("git -C origin log -p | grep -acE 'PRIVATE KEY|AGE-SECRET-KEY|hunter2' || :"), "0\n")
    for i in (2, 3, 4):
        site.on(i, "grep -q hunter2 /etc/kedge/kedge.env && test $(stat -c %a /etc/kedge/member.key) = 600")
