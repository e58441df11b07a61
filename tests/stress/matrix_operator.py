"""An operator who does what kedge prints until the cluster is healthy, and notes which writes the advice said it would lose."""

import os
import re
import shlex
import time

from harness import programs
from harness.tally import check, until
from stress.matrix_site import (
    EARLY,
    ELECTION_S,
    PAST,
    PLANTED,
    ctl,
    holds,
    member_list,
    membership,
    raft_status,
    served,
    serves,
    stored_value,
    value,
)

CONFLICT = re.compile(r"(another|different|other|two) (cluster )?histor|restored from different data", re.IGNORECASE)
DIFFERENCE = re.compile(r"data differs|data of .* differs")
MOST_STEPS = 8


class Operator:
    """The disk of a member that is down never comes back, so that member starts again on an empty one."""

    def __init__(self, site, cell):
        self.site, self.cell, self.steps = site, cell, []
        self.down = [member for member, state in zip(site.members, cell.states) if state == "down"]
        for member in self.down:
            self.move_data_aside(member)
        self.owed = site.acknowledged & set().union(*map(holds, site.members))  # what the healthy cluster must serve
        self.printed = ""

    def recover(self):
        for _ in range(MOST_STEPS):
            if self.is_healthy():
                return
            self.printed += "\n".join(map(self.site.advice, self.site.members))
            self.step()
        check(self.is_healthy(), f"not healthy after {self.steps}: {ctl(self.site.members, 'status').out}")

    def is_healthy(self):
        members = self.site.members
        return all(map(serves, members)) and len(member_list(members[0])) == 3 and \
            until(lambda: all(ctl([member], "status").status == 0 for member in members), 10 * ELECTION_S, 0.3)

    def expect_advice(self, *texts):
        """About a member that is down, kedge can only say that it should be started."""
        check(self.down or any(text in self.printed for text in texts), f"nothing advises {texts[0]!r} in:\n{self.printed}")

    def step(self):
        site = self.site
        if DIFFERENCE.search(self.printed) and self.stop_wrong_members():
            return
        groups = site.clusters()
        self.owed |= site.acknowledged & set().union(*(served(group[0]) for group in groups if len(groups) == 1))
        if not groups:
            self.revive(site.members)
            return
        group = max(groups, key=lambda group: (len(served(group[0]) & PAST), len(group)))
        kept = set().union(*map(served, group))
        others = [member for member in site.members if member not in group]
        if CONFLICT.search(self.printed) and not kept & PAST and any(holds(member) & PAST for member in others):
            self.steps.append("keep the older history")
            for member in group:
                member.stop()
            self.revive([member for member in others if holds(member) & PAST])
            return
        if CONFLICT.search(self.printed) or self.cell.count("restored", "forced"):  # the operator knows of two histories
            self.owed &= kept
        listed = member_list(group[0])
        if others:
            learners = [member for member in others if listed.get(member.peer_url, {}).get("isLearner")]
            member = (learners + [member for member in others if member.peer_url in listed] + others)[0]
            self.replace(group, member) if member.peer_url in listed else self.add(group, member)
        elif named := re.search(r"^Next: (m\d): .*replace this member", ctl(group, "status").out, re.MULTILINE):
            member = next(member for member in group if member.name == named[1])
            self.replace([other for other in group if other is not member], member)
        else:
            time.sleep(5 * ELECTION_S)

    def move_data_aside(self, member):
        member.stop()
        if os.path.exists(member.data):
            os.rename(member.data, f"{member.data}.aside{time.monotonic_ns()}")

    def change(self, group, *arguments):
        """A cluster refuses to grow until its members have been connected for five seconds."""
        results = []
        until(lambda: results.append(ctl(group, "member", *arguments)) or results[-1].status == 0, 20, 0.5)
        check(results[-1].status == 0, f"member {' '.join(arguments)}: {results[-1].errors}")
        return results[-1].out

    def use_settings(self, member, printed):
        settings = dict(re.findall(r'^ETCD_(\w+)="(.*)"$', printed, re.MULTILINE))
        member.initial, member.state = settings["INITIAL_CLUSTER"], settings["INITIAL_CLUSTER_STATE"]

    def join(self, member):
        """A peer that has not applied the change yet makes the member exit, and its supervisor starts it again."""
        for _ in range(3):
            self.site.start(member)
            until(lambda: not member.running() or ((status := raft_status(member)) and status.leader), 30, 0.2)
            if member.running():
                return
        check(False, f"{member.name} does not join: {member.output(1)}")

    def replace(self, group, member):
        self.steps.append(f"replace {member.name}")
        if f"stop {member.name}" not in self.steps:
            self.expect_advice("member replace", "member remove", "replace this member", "replace the member")
        is_stranger = membership(member)[0] not in (None, membership(group[0])[0])
        member.stop()
        printed = self.change(group, "replace", member.name, "--no-wait", f"--peer-urls={member.peer_url}")
        if "--self-heal=off" in member.flags or (is_stranger and "data has another cluster ID" in printed):
            self.move_data_aside(member)
        if "ETCD_" in printed and ("--self-heal=off" in member.flags or "use its usual flags" not in printed):
            self.use_settings(member, printed)
        self.join(member)
        check(len(member_list(member)) > 1, f"check 4: {member.name} has founded a cluster of its own after:\n{printed}")
        if member_list(group[0]).get(member.peer_url, {}).get("isLearner"):
            ctl(group, "member", "replace", member.name)  # this fails if the member has just promoted itself
        check(until(lambda: serves(member), 20, 0.2), f"{member.name} has not joined")

    def add(self, group, member):
        self.steps.append(f"add {member.name}")
        self.move_data_aside(member)
        self.use_settings(member, self.change(group, "add", member.name, f"--peer-urls={member.peer_url}"))
        self.join(member)
        check(until(lambda: serves(member), 20, 0.2), f"{member.name} has not joined")

    def stop_wrong_members(self):
        """Follows "Members have different data" in docs/guides/troubleshooting.md. The operator knows the right value, and otherwise
        keeps one of the wrong ones. Returns false if the members agree."""
        site = self.site
        refused = [member for member in site.members if not member.running() and "checkInitialHashKV failed" in site.advice(member)]
        values = {member: stored_value(member) for member in site.members
                  if holds(member) & PAST and (member_list(member) or member in refused)}
        if len(set(values.values())) < 2:
            return False
        kept = value(PLANTED) if value(PLANTED) in values.values() else min(values.values())
        wrong = [member for member in values if values[member] != kept]
        self.steps += [f"stop {member.name}" for member in wrong]
        for member in wrong:
            self.move_data_aside(member)
            member.process = None  # its supervisor must not start it
        site.settle(10 * ELECTION_S)
        return True

    def revive(self, candidates):
        """No quorum is left."""
        survivors = [member for member in candidates if member_list(member) and holds(member)]
        if survivors:
            self.force(max(survivors, key=lambda member: len(holds(member))))
        else:
            self.restore(max(candidates, key=lambda member: len(holds(member))))

    def force(self, survivor):
        self.steps.append(f"force {survivor.name}")
        self.expect_advice("--force-new-cluster", '"No leader" in docs/')
        for member in self.site.members:
            member.stop()
        self.owed &= holds(survivor)
        self.site.start(survivor, "--force-new-cluster")
        check(until(lambda: serves(survivor), 20, 0.2), f"{survivor.name} does not serve: {survivor.output(1)}")

    def restore(self, first):
        """Runs the command that the member printed, and then those that kedgeutl prints for the other members."""
        site = self.site
        printed = re.findall(r"`(kedgeutl snapshot restore [^`]*)`", site.advice(first))
        if not printed:  # the command of docs/reference/restore.md
            self.expect_advice("restore a backup")
            printed = [(f"kedgeutl snapshot restore BACKUP --name={first.name} --initial-cluster={site.cluster.initial()} "
                        f"--initial-advertise-peer-urls={first.peer_url} --initial-cluster-token=second")]
        from_backup = " BACKUP " in printed[-1]
        self.steps.append("restore the backup" if from_backup else f"rebuild {first.name}")
        self.owed &= set(EARLY) if from_backup else holds(first)
        for member in site.members:
            member.stop()
        restored = {first: self.run_restore(first, printed[-1].replace(" BACKUP ", f" {site.backup} "))}
        for command in re.findall(r"^ +(kedgeutl snapshot restore .*)$", restored[first], re.MULTILINE):
            member = next(member for member in site.members if re.search(f"--name[ =]{member.name}", command))
            restored[member] = self.run_restore(member, command)
        for member in restored:
            member.data += ".restored"
            site.start(member)
        check(until(lambda: all(map(serves, restored)), 20, 0.2), "the restored cluster does not serve")

    def run_restore(self, member, command):
        """All members are on one machine here, so each needs a directory of its own."""
        result = programs.kedgeutl(*shlex.split(command)[1:], f"--data-dir={member.data}.restored")
        check(result.status == 0, f"{command}: {result.errors}")
        return result.errors
