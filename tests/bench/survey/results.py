"""The survey's targets, and its table."""

import collections
import statistics
from collections.abc import Iterable, Iterator

SIZES = {"N": 0.1, "10N": 1.0}
TIME, CPU = 0, 1  # the fields of a sample
MAX_GROWTH = 15
DECIDING_ROUNDS = 7
MAX_SPREAD = 1.25  # no spread excuses a time that exceeds its limit by more than this factor
# The ratios to etcd that differ from 1. docs/reference/performance.md explains those above 1, in "Where kedge gains little".
LIMITS = {
    ("20,000 puts, 1,000 clients", CPU): 0.25,
    ("20,000 gets, 1,000 clients", CPU): 0.25,
    ("Restart, catch up by snapshot", TIME): 1.5,
    ("Cold restart, catch up 2,000 entries", TIME): 1.25,
    ("Keys only, before that revocation", TIME): 2,
    ("Keys only, before that revocation", CPU): 2,
    ("Renew a lease, leader", CPU): 2,
    ("Renew a lease, follower", TIME): 2,
    ("10 puts of 1 MB from 20 ms away", TIME): 1.25,
    ("Get 1 MB from 20 ms away", TIME): 1.25,
    ("Put 10 KB beside 100,000 free pages", CPU): 2,
    ("50 puts of 1 MB", CPU): 1.25,
    ("500 clients connect and watch", TIME): 1.5,
    ("500 clients connect and watch", CPU): 1.5,
}
# These replace LIMITS at the size N.
SMALL_LIMITS = {("Cold restart, catch up 2,000 entries", TIME): 1.4}
# kedge waits for one round trip of 2 ms here, and etcd for none, so their ratio rises with the CPU's speed. A second round trip fails.
EXTRA_SECONDS = {"Renew a lease, leader": 0.003}
# The same section explains why these rows grow faster.
GROWTH_LIMITS = dict.fromkeys(("List", "List in pages, old revision", "RangeStream", "Sort by version", "Sort by value",
                               "Keys only, before that revocation", "Cold compaction"), 25)
GROWTH_LIMITS |= dict.fromkeys(("Create 20,000 range watchers", "Resume them", "Revoke that lease"), 20)
GROWTH_LIMITS |= dict.fromkeys(("Newest 10", "Txn: compare all values", "Put 10 KB beside 100,000 free pages"), 35)


class Row:
    def __init__(self, name: str) -> None:
        self.name = name
        self.samples: dict[tuple[str, str], list[tuple[float, float]]] = collections.defaultdict(list)  # by store and size

    def values(self, kind: str, size: str, field: int) -> list[float]:
        return [sample[field] for sample in self.samples[kind, size] if sample[field] > 0]

    def ratio(self, size: str, field: int) -> float | None:
        """The median of the rounds' ratios, or None if etcd has no such figure."""
        ratios = [own / etcd for own, etcd in zip(self.values("kedge", size, field), self.values("etcd", size, field))]
        return statistics.median(ratios) if ratios else None

    def growth(self) -> float | None:
        small, large = (self.values("kedge", size, CPU) for size in SIZES)
        return statistics.median(large) / statistics.median(small) if small and large else None

    def worst(self) -> float:
        return max(self.ratio(size, field) or 0 for size in SIZES for field in (TIME, CPU))

    def limit(self, size: str, field: int) -> float:
        etcd = self.values("etcd", size, field)
        if field == TIME and self.name in EXTRA_SECONDS and etcd:
            return round(1 + EXTRA_SECONDS[self.name] / statistics.median(etcd), 2)
        if size == "N" and (self.name, field) in SMALL_LIMITS:
            return SMALL_LIMITS[self.name, field]
        return LIMITS.get((self.name, field), 1.0)

    def misses(self, share: float = 1) -> Iterator[str]:
        for size in SIZES:
            for field, label in ((TIME, "time"), (CPU, "CPU")):
                ratio, limit = self.ratio(size, field), self.limit(size, field)
                if ratio is None or ratio <= limit * share:
                    continue
                # Both stores wait for the same disk and network, so a time counts only if it is outside the spread of the rounds.
                overlaps = min(self.values("kedge", size, field)) <= limit * max(self.values("etcd", size, field))
                if field == CPU or share < 1 or not overlaps or ratio > limit * MAX_SPREAD:
                    yield f"{self.name}: {label} at {size} is {ratio:.2f} of etcd's, and the limit is {limit:g}"
        if (growth := self.growth() or 0) > share * (limit := GROWTH_LIMITS.get(self.name, MAX_GROWTH)):
            yield f"{self.name}: CPU at 10N is {growth:.1f} times that at N, and the limit is {limit}"

    def line(self) -> str:
        times, growth = self.values("kedge", "10N", TIME), self.growth()
        ms = 1000 * statistics.median(times or [0])
        cells = [self.name, "" if not times else f"{ms:.2g}" if ms < 10 else f"{ms:,.0f}"]
        for field in (TIME, CPU):
            ratios = filter(None, (self.ratio(size, field) for size in SIZES))
            cells.append("/".join(f"{ratio:.2f}" if ratio >= 0.01 else f"{ratio:.1g}" for ratio in ratios))
        return f"| {' | '.join([*cells, f'{growth:.1f}' if growth else ''])} |"


def is_decided(rows: Iterable[Row], done: int, planned: int) -> bool:
    """A row's CPU varies twofold between rounds on a shared host, so the median of more rounds decides a miss.

    All of those rounds run. Stopping at the first median within the limit would favor kedge.
    """
    if done >= DECIDING_ROUNDS:
        return True
    return done == planned and not any(miss for row in rows for miss in row.misses())


def table(groups: dict[str, list[Row]]) -> str:
    lines = ["| Operation | kedge, ms | Time ratio | CPU ratio | Growth |", "|---|--:|--:|--:|--:|"]
    for title, rows in groups.items():
        lines += [f"| **{title}** |||||", *(row.line() for row in rows)]
    return "\n".join(lines)
