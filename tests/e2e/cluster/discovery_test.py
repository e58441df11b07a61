"""Members that find one another by DNS (--discovery-srv) or in another cluster (--discovery-endpoints), one of them an etcd where
it is built; tools that find them; and what is refused, in etcd's words."""

import json
import time

import pytest

from harness.fakes import dns
from harness import programs
from harness.member import Member
from harness.tally import check, check_equal, wait_for

pytestmark = [pytest.mark.exposed, pytest.mark.root, pytest.mark.isolated]

DOMAIN = "example.test"


def servers():
    return [programs.KEDGE, *filter(programs.is_there, [programs.ETCD])]


def tools():
    return [programs.KEDGECTL, *filter(programs.is_there, [programs.ETCDCTL])]


def three():
    return [Member(name="a"), Member(name="b"), Member(name="c", program=servers()[-1])]


def begin(member, *flags):
    """Not told of the others."""
    member.launch(f"--name={member.name}", f"--data-dir={member.data}", f"--listen-client-urls=http://{member.endpoint}",
                  f"--advertise-client-urls=http://{member.endpoint}", f"--listen-peer-urls={member.peer_url}", *flags)


def are_one_cluster(members):
    for member in members:
        member.wait_ready()
    check_equal("put", programs.kedgectl("put", "k", "v", endpoints=members[0].endpoint).out, "OK\n")
    for member in members:
        found = json.loads(programs.kedgectl("member", "list", "-w", "json", endpoints=member.endpoint).out)
        check_equal("members", sorted(one["name"] for one in found["members"]), ["a", "b", "c"])
        check_equal("get", programs.kedgectl("get", "k", "--print-value-only", endpoints=member.endpoint).out, "v\n")


def refused(program, *flags):
    """The error in the last line of its log; it has ended by itself."""
    with Member(name="a", program=program) as member:
        begin(member, *flags)
        check_equal(f"{program}: its status", member.process.wait(20), 1)
        return member.output(20)


@pytest.mark.slow("it takes too much CPU time for CI", sanitizer="any")
def test_by_dns():
    dns.alone()
    names = dns.NameServer()
    members = three()
    names.service("etcd-server", *[(f"{m.name}.{DOMAIN}", m.peer_port) for m in members])
    names.service("etcd-client", *[(f"{m.name}.{DOMAIN}", m.port) for m in members])
    for m in members:
        begin(m, f"--discovery-srv={DOMAIN}", f"--initial-advertise-peer-urls=http://{m.name}.{DOMAIN}:{m.peer_port}")
    are_one_cluster(members)
    for tool in tools():
        check_equal(tool, programs.run(tool, "--discovery-srv", DOMAIN, "get", "k", "--print-value-only").out, "v\n")
        check_equal(tool, programs.run(tool, "-d", DOMAIN, "put", "k", "v").out, "OK\n")
    members[0].stop()  # who has data asks nobody
    del names.records[f"_etcd-server._tcp.{DOMAIN}", dns.SRV]
    begin(members[0], f"--discovery-srv={DOMAIN}", f"--initial-advertise-peer-urls=http://127.0.0.1:{members[0].peer_port}")
    members[0].wait_ready()


def test_dns_does_not_know():
    dns.alone()
    names = dns.NameServer()
    nothing = "lookup _{0}-ssl._tcp.{1} on 127.0.0.1:53: no such host", "lookup _{0}._tcp.{1} on 127.0.0.1:53: no such host"
    for tool in tools():
        result = programs.run(tool, "-d", DOMAIN, "get", "k")
        text = "dns lookup errors: " + " and ".join(nothing).format("etcd-client", DOMAIN)
        check(result.status == 1 and text in result.errors, result)
    own = "--initial-advertise-peer-urls=http://127.0.0.1:1"
    for server in servers():
        text = refused(server, f"--discovery-srv={DOMAIN}", own)
        for line in nothing:
            check("error querying DNS SRV records for _etcd-server" in text and line.format("etcd-server", DOMAIN) in text, text)
    names.service("etcd-server", (f"a.{DOMAIN}", 2))
    for server in servers():
        text = refused(server, f"--discovery-srv={DOMAIN}", own)
        check(r'cannot find local etcd member \"a\" in SRV records' in text, text)
        text = refused(server, f"--discovery-srv={DOMAIN}", own, "--initial-cluster=a=http://127.0.0.1:1")
        check("multiple discovery or bootstrap flags are set" in text, text)


@pytest.mark.slow("it takes too much CPU time for CI", sanitizer="any")
def test_by_another_cluster():
    registry, members = Member().start(), three()
    found = ["--discovery-token=t1", f"--discovery-endpoints={registry.endpoint}"]
    for server in servers():
        text = refused(server, *found)
        check("failed to join discovery cluster (discovery: size key not found" in text, text)
        check("both --discovery-token and --discovery-endpoints must be set" in refused(server, found[0]), server)
    programs.said(registry, "put", "/_etcd/registry/t1/_config/size", "3")
    for m in members:
        begin(m, *found, f"--initial-advertise-peer-urls={m.peer_url}")
    are_one_cluster(members)
    for server in servers():
        text = refused(server, *found, "--initial-advertise-peer-urls=http://127.0.0.1:1")
        check("failed to join discovery cluster (discovery: cluster is full" in text, text)


@pytest.mark.slow("it takes too much CPU time for CI", sanitizer="any")
def test_tokens_of_the_other_cluster_run_out():
    """Who waits for the others longer than a token lives still learns of them."""
    registry, members = Member("--auth-token-ttl=1").start(), [Member(name=name) for name in "abc"]
    found = ["--discovery-token=t2", f"--discovery-endpoints={registry.endpoint}"]
    programs.said(registry, "put", "/_etcd/registry/t2/_config/size", "3")
    programs.said(registry, "user", "add", "root:pw")
    programs.said(registry, "auth", "enable")
    for user, why in (("root:wrong", "authentication failed, invalid user ID or password"), ("root", "has no password")):
        text = refused(programs.KEDGE, *found, f"--discovery-user={user}")
        check(why in text, text)
    for m in members:
        begin(m, *found, "--discovery-user=root:pw", f"--initial-advertise-peer-urls={m.peer_url}")
        if m is members[0]:
            with open(f"/proc/{m.process.pid}/cmdline", encoding="ascii") as arguments:
                wait_for("its password is hidden", lambda f=arguments: f.seek(0) == 0 and "root:**" in f.read(), 20)
            wait_for("it waits", lambda m=m: "waiting for peers" in m.output(), 20)
            time.sleep(2.5)
    are_one_cluster(members)
