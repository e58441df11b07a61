"""The schedules of tests/stress/emergencies: which members fail, which command the operator runs on m1, and how the others return.

A schedule is a list of steps, separated by commas. Each step is a method of emergency_site.Site, with its arguments."""

import random

RELEASES = {"0.2.0": "d7636ac4", "0.3.0": "12e8afd4"}

# The ways in which 0.3.0 ended worse than etcd after a recovery.
KNOWN = {
    "late-link": "found 3, kill m2 m3, recover, boot m1, serve, cut m2 m3, boot m2 m3, wait, link m2 m3",
    "reimaged": "found 3, kill m2 m3, reimage unguarded m2 m3, recover, boot m2 m3, wait, boot m1",
    "removed": "found 3, kill m2 m3, recover, boot m1, serve, remove m2 m3, boot m2 m3, wait, kill m1, wait, boot m1",
    "brief-return": "found 3, kill m2 m3, recover, boot m1, serve, boot m2, wait, sleep 2, kill m2",
    "brief-return-of-0.3.0": "install 0.3.0 m2 m3, found 3, kill m2 m3, recover, boot m1, serve, boot m2, wait, sleep 12, kill m2",
    "brief-return-of-0.2.0": "install 0.2.0 m2 m3, found 3, kill m2 m3, recover, boot m1, serve, boot m2, wait, sleep 12, kill m2",
    "brief-third-member": "install 0.3.0 m2, found 3, kill m2 m3, recover, boot m1, serve, boot m2, sleep 13, boot m3, sleep 5, kill m3",
}


def steps_of(schedule: str) -> list[list[str]]:
    return [step.split() for step in schedule.split(",")]


def releases_in(schedule: str) -> set[str]:
    return {step[1] for step in steps_of(schedule) if step[0] == "install"} & set(RELEASES)


class Draw:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.steps: list[str] = []
        self.size = 5 if self.chance(0.15) else 3
        self.command = self.pick(recover=5, restore=2, restore_majority=2)
        others = [f"m{i}" for i in range(2, self.size + 1)]
        self.random.shuffle(others)
        # The hosts besides m1 that the operator can reach. Only a restore that needs a majority uses them.
        count = self.size // 2 - self.chance(0.25) if self.command == "restore_majority" else 0
        self.reachable, self.old = others[:count], others[count:]
        self.can_serve = self.command != "restore_majority" or count == self.size // 2
        self.failure = self.pick(kill=7, pause=1, cut=2)
        self.empty: list[str] = []
        self.dead: list[str] = []

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def pick(self, **weights: int) -> str:
        return self.random.choices(list(weights), list(weights.values()))[0]

    def some(self, hosts: list[str]) -> list[str]:
        """Members that fail together often share their fate, so this is all of them half of the time."""
        return hosts if self.chance(0.5) else self.random.sample(hosts, self.random.randint(1, len(hosts)))

    def add(self, *words: object) -> None:
        self.steps.append(" ".join(map(str, words)))

    def delay(self) -> None:
        kind = self.pick(none=2, sleep=1, wait=2)
        if kind == "sleep":
            self.add("sleep", self.random.choice([0.3, 1, 2]))
        elif kind == "wait":
            self.add("wait")

    def groups(self, hosts: list[str]) -> list[list[str]]:
        """An empty member bootstraps or exits, depending on whether a peer with data is up. Such a race would make the two
        runs of a schedule differ, so these members start one after the other."""
        if len({host in self.empty for host in hosts}) == 1 and self.chance(0.5):
            return [hosts]
        return [[host] for host in self.random.sample(hosts, len(hosts))]

    def outage(self) -> None:
        if self.chance(0.3):
            self.add("install", self.random.choice([*RELEASES, "etcd"]), *self.some(self.old))
        self.add("found", self.size)
        self.add(self.failure, *self.old)
        if self.failure == "kill" and self.chance(0.35):
            self.empty = self.some(self.old)
            self.add("reimage", self.pick(unguarded=2, guarded=1, pending=1), *self.empty)
        if self.failure == "kill" and self.chance(0.3):
            self.add("clock", self.random.choice([-3600, -5, 5, 3600]), *self.some(self.old))
        self.add(self.command, *self.reachable)

    def start(self) -> None:
        self.add("boot", "m1")
        if self.reachable:
            self.add("boot", *self.reachable)

    def come_back(self, early: bool) -> None:
        """early: some or all of the old members are back before m1 starts."""
        late = self.some(self.old) if self.failure != "cut" and self.chance(0.4) else []
        if late:
            self.add("cut", *late)
        absent_m1 = self.pick(no=6, pause=1, kill=1) if not early else "no"
        if absent_m1 != "no":
            self.add(absent_m1, "m1")
        groups = self.groups(self.old)
        start_after = self.random.choice(groups) if early else None
        brief = self.random.choice(groups)[0] if self.chance(0.2) else None
        if not self.can_serve:
            brief = None  # it could complete the restore's majority, and no protocol survives the loss of that
        for group in groups:
            self.add({"kill": "boot", "pause": "resume", "cut": "link"}[self.failure], *group)
            if brief in group:
                self.add("wait")
                self.add("sleep", 2)
                self.add("kill", brief)
                self.dead.append(brief)
            else:
                self.delay()
            if group is start_after:
                self.start()
        if late or absent_m1 != "no":
            self.add("wait")
        if absent_m1 != "no":
            self.add("resume" if absent_m1 == "pause" else "boot", "m1")
        for group in self.groups(late) if late else []:
            self.add("link", *group)
            self.delay()

    def reboot(self) -> None:
        self.add("wait")
        if self.chance(0.3):
            for step in f"{self.pick(kill=1, stop=1)} m1", "wait", "boot m1":
                self.add(step)
            return
        hosts = [host for host in ["m1", *self.reachable, *self.old] if host not in self.dead]
        self.add(self.pick(kill=2, stop=1), *hosts)
        late = self.chance(0.3)
        if late:
            self.add("cut", "m1")
        for group in self.groups(hosts):
            self.add("boot", *group)
            self.delay()
        if late:
            self.add("wait")
            self.add("link", "m1")

    def schedule(self) -> str:
        self.outage()
        early = self.chance(0.2)
        if not early:
            self.start()
        if not early and self.can_serve:
            self.add("serve")
            if self.chance(0.25):
                self.add("remove", *self.some(self.old))
        self.come_back(early)
        if self.chance(0.5):
            self.reboot()
        return ", ".join(step for before, step in zip(["", *self.steps], self.steps) if step != before)


def draw(seed: int) -> str:
    return Draw(seed).schedule()
