"""kedgectl status --wait and --safe-to-stop, on kedge and on etcd, and what status says about certificates."""

import json

import pytest

from harness import certificates, programs, tally
from harness.cluster import Cluster
from harness.member import Member
from harness.tally import check, check_equal

QUICK = ("--heartbeat-interval=40", "--election-timeout=400")
WAIT = ("--wait", "--wait-timeout=100s")


def status(endpoints, *arguments):
    return programs.kedgectl("status", *arguments, endpoints=endpoints, timeout=120)


def test_a_rolling_restart(program):
    name = "kedge" if program == programs.KEDGE else "etcd"
    cluster = Cluster(3, *QUICK, program=program)
    waiting = programs.begin(programs.KEDGECTL, f"--endpoints={cluster.endpoints}", "status", *WAIT, "-w", "json")
    cluster.start()
    result = programs.ended(waiting, 120)
    check(result.status == 0, result)
    report = json.loads(result.out)
    check_equal("programs", [m["program"].split()[0] for m in report["members"]], [name] * 3)
    ids = {m["name"]: m["id"] for m in report["members"]}

    stopped, other = cluster.followers()
    for wanted in (stopped.name, ids[stopped.name]):
        result = status(cluster.endpoints, *WAIT, "--safe-to-stop", wanted)
        check(result.status == 0 and result.out.startswith(f"{wanted} is safe to stop."), result)
    result = status(cluster.endpoints, *WAIT, "--safe-to-stop=m9")
    check(result.status != 0 and all(f"{n} ({i})" in result.errors for n, i in ids.items()), result)

    stopped.kill()
    result = status(other.endpoint, "--safe-to-stop", other.name)
    check(result.status == 1 and result.out.startswith(f"{other.name} is not safe to stop."), result)
    result = status(other.endpoint, "--wait", "--wait-timeout=1ms")
    check(result.status == 1 and "still waiting after" in result.errors, result)
    check(status(other.endpoint, *WAIT, "--safe-to-stop", stopped.name).status == 0, "a member that is down is safe to stop")

    waiting = programs.begin(programs.KEDGECTL, f"--endpoints={other.endpoint}", "status", *WAIT)
    check(waiting.stderr.readline().startswith("Waiting: "), "no progress")
    stopped.begin()
    result = programs.ended(waiting, 120)
    check(result.status == 0, result)


@pytest.mark.quick
def test_bad_flags():
    for arguments, text in ((["--wait-timeout=1s"], "needs --wait"), (["--wait", "--wait-timeout=0s"], "greater than 0"),
                            (["--safe-to-stop="], "needs the name or ID")):
        result = status(Member().endpoint, *arguments)
        check(result.status != 0 and text in result.errors, result)


def test_an_ambiguous_name_is_refused():
    cluster = Cluster(2, *QUICK)
    first, second = cluster.start().members
    second.stop()
    second.flags.append(f"--name={first.name}")
    second.start()
    tally.wait_for("the refusal", lambda: "more than one member has" in status(first.endpoint, "--safe-to-stop=m1").errors)


@pytest.mark.quick
def test_a_learner_as_the_only_endpoint():
    cluster = Cluster(1, *QUICK)
    learner = cluster.start().joining()
    cluster.change("add", learner.name, "--learner", f"--peer-urls={learner.peer_url}")
    cluster.members.append(learner)
    learner.begin()
    result = status(learner.endpoint, *WAIT, "-w", "json")
    check(result.status == 0, result)
    check_equal("roles", sorted(m["role"] for m in json.loads(result.out)["members"]), ["leader", "learner"])
    check(status(learner.endpoint, *WAIT, "--safe-to-stop=m2").status == 0, "the learner is not safe to stop")
    check_equal("stopping the only voter", status(learner.endpoint, "--safe-to-stop=m1").status, 1)


@pytest.mark.quick
def test_a_member_that_has_not_joined_does_not_speak_for_the_cluster():
    cluster = Cluster(1, *QUICK)
    first, learner = cluster.members[0], cluster.start().joining()
    cluster.change("add", learner.name, "--learner", f"--peer-urls={learner.peer_url}")
    cluster.members.append(learner)
    learner.flags.append("--listen-peer-urls=http://127.0.0.1:0")  # the leader cannot send it the members
    learner.begin()
    tally.wait_for("the learner's own view", lambda: "not-joined" in status(learner.endpoint, "-w", "json").out)
    for _ in range(10):
        result = status(f"{learner.endpoint},{first.endpoint}", "-w", "json")
        check("not-joined" not in result.out and len(json.loads(result.out)["members"]) == 2, result)


def test_a_url_that_leads_to_another_member_hides_no_outage():
    cluster = Cluster(3, *QUICK)
    first, second, third = cluster.members
    third.flags.append(f"--advertise-client-urls=http://{first.endpoint}")
    cluster.start()
    check(status(cluster.endpoints, *WAIT).status == 0, "the member is not found at --endpoints")
    third.kill()
    result = status(first.endpoint, "--safe-to-stop", second.name)
    check(result.status == 1 and "is not safe to stop" in result.out, result)


def test_the_client_names_a_certificate_that_stops_it(directory):
    authority, stranger = certificates.Authority(directory), certificates.Authority(directory, "stranger")
    authority.sign("server")
    authority.sign("client")
    authority.sign("expired", days=-1)
    member = Member(*QUICK, *certificates.server_flags(authority), scheme="https").start()
    trusting = certificates.client_flags(authority)
    result = status(member.endpoint, *trusting, *WAIT)
    check(result.status == 0 and "Certificates that expire first" in result.out, result)
    for flags, text in (([f"--cacert={stranger.certificate}", *trusting[1:]], "pass the cluster's CA with --cacert"),
                        (certificates.client_flags(authority, "expired"), "check --cert and --key")):
        def is_named(flags=flags, text=text):
            errors = status(member.endpoint, *flags, "--command-timeout=1s").errors
            return "cannot connect because of a certificate" in errors and text in errors

        tally.wait_for(text, is_named)


def test_one_member_with_an_untrusted_certificate_is_not_called_dead(directory):
    authority, stranger = certificates.Authority(directory), certificates.Authority(directory, "stranger")
    authority.sign("server")
    cert, key = stranger.sign("untrusted")
    cluster = Cluster(2, *QUICK, *certificates.server_flags(authority), scheme="https")
    first, second = cluster.members
    second.flags += [f"--cert-file={cert}", f"--key-file={key}"]
    cluster.start()

    def is_named():
        out = status(first.endpoint, *certificates.client_flags(authority, "server"), "-w", "json").out
        return any(f["kind"] == "client-refused" and "unknown authority" in f["sentence"]
                   for f in json.loads(out or "{}").get("findings", []))

    tally.wait_for("the finding", is_named)
