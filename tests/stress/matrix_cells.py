"""The cells of the recovery matrix that run with real processes: a fixed sample, and five known disasters."""

import dataclasses
import itertools
import random

STATES = ("intact", "empty", "corrupt", "wrong", "gap", "cut", "old", "restored", "forced", "down")
ROTTING = "rotting"  # outside the matrix: a value that no client reads goes bad while the member runs
MODES = ("off", "repair", "replace")
ORDERS = tuple(itertools.permutations(range(3)))
OPTIONS = ("check", "scrub", "readable", "busy", "misled")


@dataclasses.dataclass(frozen=True)
class Cell:
    """The options: check (the initial corruption check), scrub (after the starts), readable (--etcd-readable), busy (so many writes
    after each start that a new log outgrows the old one), misled (a wrong member leads; otherwise it follows) and unaided (only a
    rotting member has self-repair, so no peer helps it)."""

    states: tuple[str, ...]
    order: tuple[int, ...] = (0, 1, 2)
    mode: str = "repair"
    origin: str = "together"
    options: tuple[str, ...] = ()

    def __str__(self):
        return "/".join([",".join(self.states), "".join(str(i + 1) for i in self.order), self.mode, self.origin, *self.options])

    @staticmethod
    def parse(text):
        states, order, mode, origin, *options = text.split("/")
        return Cell(tuple(states.split(",")), tuple(int(digit) - 1 for digit in order), mode, origin, tuple(options))

    def count(self, *states):
        return sum(state in states for state in self.states)

    def limit(self):
        """Why no protocol can keep every promise in this cell, or None. The rule never looks at the outcome of a run."""
        alone = self.count("forced") + (self.origin == "grown" and self.states[0] == "empty")
        if self.count("empty", "down") == 3:
            return "no member that starts has a trace of the history"
        if self.count("old") >= 1 and self.count("old", "empty") >= 2:
            return "a majority has forgotten writes and cannot know it"
        if alone >= 2:
            return "two clusters of one member never call each other"
        return None

    def lacks_witness(self):
        """No intact member can show that a wrong database is wrong, so the others may copy it. The checks then ignore that one key."""
        return self.count("wrong") > 0 and self.count("intact", "forced") == 0


EXAMPLES = {
    "the only survivor meets an empty cluster": Cell.parse("intact,empty,empty/231/repair/together/check/busy"),
    "a repair could copy the wrong peer": Cell.parse("intact,wrong,corrupt/213/repair/together/scrub"),
    "an old member meets a restored cluster": Cell.parse("restored,restored,corrupt/312/repair/together/busy"),
    "the first member of a grown cluster is replaced": Cell.parse("down,intact,intact/123/repair/grown"),
    "a scrub could cost the quorum": Cell.parse("intact,rotting,down/123/repair/together/scrub/unaided"),
}


def sample():
    """Each pair of states meets an intact member once, and a random third state twice."""
    rng, cells = random.Random(1), []
    for pair in itertools.combinations_with_replacement(STATES, 2):
        for third in "intact", *rng.sample(STATES[1:], 2):
            cells.append(Cell(tuple(rng.sample([*pair, third], 3)), rng.choice(ORDERS), rng.choices(MODES, [1, 2, 2])[0],
                              rng.choice(["together", "grown"]), tuple(option for option in OPTIONS if rng.random() < 0.3)))
    return list(dict.fromkeys([*EXAMPLES.values(), *cells]))
