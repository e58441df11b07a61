"""Runs one cell of the recovery matrix on kedge or on etcd, and checks the result."""

import collections

from harness import programs
from harness.tally import check, until
from stress.matrix_cells import ROTTING
from stress.matrix_operator import Operator
from stress.matrix_site import (
    COLD,
    ELECTION_S,
    PAST,
    PLANTED,
    ctl,
    holds,
    membership,
    offsets,
    overwrite,
    raft_status,
    read,
    served,
    serves,
    store,
    stored_value,
    value,
    wrong_value,
)

# The acknowledged writes, those that a member serves, and those that are served or in a file, before any operator acts.
Outcome = collections.namedtuple("Outcome", "acknowledged served kept")


def start_members(site, cell):
    for index in cell.order:
        member, state = site.members[index], cell.states[index]
        if state == "down":
            continue
        site.start(member, *["--force-new-cluster"] * (state == "forced"))
        alone = len(site.cluster.running()) == 1
        until(lambda member=member: not member.running() or serves(member), (3 if alone else 8) * ELECTION_S, 0.1)
        serving = [other for other in site.members if serves(other)]
        for other in serving:
            site.write(other, site.new_keys(50 if "busy" in cell.options else 3))
            site.write(other, [])
        leaders = [other for other in serving if (cell.states[site.members.index(other)] == "wrong") == ("misled" in cell.options)]
        if cell.count("wrong") and leaders and (status := raft_status(leaders[0])):
            ctl(serving, "move-leader", f"{status.header.member_id:x}")


def patience(cell, program):
    """A replacement starts after 30 election timeouts, and takes 10 more."""
    return (50 if cell.mode == "replace" and program != programs.ETCD else 10) * ELECTION_S


def scrub(site, cell):
    serving = [member for member in site.members if serves(member)]
    for member, state in zip(site.members, cell.states):
        if state == ROTTING:
            for offset in offsets(store(member), COLD):
                overwrite(store(member), offset, b"#")
    if site.members[0].program == programs.ETCD:
        return []
    results = []
    for member in serving:
        process = programs.begin(programs.KEDGECTL, f"--endpoints={member.endpoint}", "scrub")
        until(lambda process=process: process.poll() is not None, 10)
        process.kill()
        results.append(programs.ended(process))
    site.settle(patience(cell, programs.KEDGE))
    if not cell.count("wrong"):  # a wrong member rightly stops serving
        check(not serving or any(map(serves, site.members)), "the scrub cost the quorum")
    return results


def run_without_operator(site, cell, program):
    site.prepare(cell, program)
    held = {member: holds(member) for member in site.members}
    start_members(site, cell)
    site.settle(patience(cell, program))
    if "scrub" in cell.options:
        scrub(site, cell)
    groups = site.clusters()
    serving = set().union(*(served(member) for group in groups for member in group))
    return held, groups, Outcome(set(site.acknowledged), serving, serving | site.kept())


def check_agreement(groups, keys):
    """Check 1."""
    for group in groups:
        seen = {member.name: found for member in group if (found := read(member, 5)) is not None}
        for key in sorted(keys):
            records = {name: found.get(key) for name, found in seen.items()}
            check(len(set(records.values())) <= 1, f"check 1: the members of one cluster disagree about {key}: {records}")


def check_copies(cell, groups):
    """Check 1 for the planted value. Nothing can know of it until hashes are compared, which must happen once it has been copied."""
    for group in groups:
        copies = [member.name for member in group if stored_value(member) not in (value(PLANTED), wrong_value(member))]
        if copies and cell.mode != "off" and any(PLANTED in served(member) for member in group):
            check(until(lambda group=group: ctl(group, "status").status != 0, 10, 0.5),
                  f"check 1: {copies} have copied the wrong value, and status is healthy")


def check_writes(site, held, groups, outcome, ignored):
    """Check 2, also for the writes that were acknowledged during the run."""
    serving = [member for group in groups for member in group]
    explained = set()
    for member in site.members:
        if member not in serving and (member.process is None or site.advice(member)):
            explained |= holds(member)
    missing = (set().union(*held.values()) | (outcome.acknowledged - PAST)) - outcome.served - explained - ignored
    check(not missing, f"check 2: no member serves these writes, or keeps them and says so: {sorted(missing)}")


def check_status(site, groups):
    """Check 3. A member knows of each member that it lists, and of each one with its cluster ID that lists it and so calls it."""
    def is_truthful(group):
        if ctl(group, "status").status != 0:
            return True
        cluster_id, listed = membership(group[0])
        urls = {member.peer_url for now in site.clusters() if group[0] in now for member in now}
        others = [membership(member) for member in site.members if member.peer_url not in urls]
        return set(listed) == urls and not any(other_id == cluster_id and urls & set(called) for other_id, called in others)

    for group in groups:
        check(until(lambda group=group: is_truthful(group), 10, 0.5), f"check 3: {[member.name for member in group]} are \"Healthy.\"")


def check_advice(site, cell, ignored):
    """Check 4. The weekly scrub finds the wrong values that are left. With --self-heal=off, the operator has to compare."""
    operator = Operator(site, cell)
    operator.recover()
    if cell.count("wrong"):
        scrub(site, cell)
        if cell.mode == "off":
            operator.stop_wrong_members()
        operator.recover()
    groups = site.clusters()
    check(len(groups) == 1 and len(groups[0]) == 3, f"check 4: not one cluster after {operator.steps}")
    check_agreement(groups, site.acknowledged)
    lost = operator.owed - served(site.members[0]) - ignored
    check(not lost, f"check 4: {operator.steps} lost {sorted(lost)}, and nothing said so in:\n{operator.printed}")
    site.cluster.same_hash()
    return operator.steps


def run_cell(site, cell, with_etcd):
    """Returns the operator's steps. In a cell with a limit, kedge must only delete nothing and keep what etcd keeps."""
    etcd = run_without_operator(site, cell, programs.ETCD)[2] if with_etcd else None
    held, groups, kedge = run_without_operator(site, cell, programs.KEDGE)
    deleted = set().union(*held.values()) - kedge.kept
    check(not deleted, f"these writes are in no file any more: {sorted(deleted)}")
    if etcd:
        lost = (etcd.kept & etcd.acknowledged & kedge.acknowledged) - kedge.kept
        check(not lost, f"etcd keeps these writes, and kedge does not: {sorted(lost)}")
    steps = []
    if not cell.limit():
        ignored = {PLANTED} if cell.lacks_witness() else set()
        check_agreement(groups, site.acknowledged - {PLANTED} if cell.count("wrong") else site.acknowledged)
        check_copies(cell, groups)
        check_writes(site, held, groups, kedge, ignored)
        check_status(site, groups)
        steps = check_advice(site, cell, ignored)
    return etcd, kedge, steps
