"""A member's /metrics, as Prometheus reads it."""

import functools
import re

SAMPLE = re.compile(r"([a-z_A-Z0-9]+)(?:\{(.*)\})? (\S+)")
LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')


class Page:
    """types: of each family; rows: (name, labels as a dict, value)."""

    def __init__(self, member, path="/metrics"):
        lines = member.get(path).splitlines()
        self.types = dict(line.split()[2:4] for line in lines if line.startswith("# TYPE"))
        self.samples = [SAMPLE.fullmatch(line).groups("") for line in lines if not line.startswith("#")]

    @functools.cached_property
    def rows(self):
        """Parsing every label is too slow for a test that polls one value."""
        return [(name, dict(LABEL.findall(labels)), float(value)) for name, labels, value in self.samples]

    def value(self, name, **labels):
        """The sum of the rows that have these labels. A family may have no rows yet, but it must exist."""
        if name not in self.types and re.sub("_(bucket|count|sum)$", "", name) not in self.types:
            raise AssertionError(f"/metrics has no {name}")
        return sum(float(v) for n, has, v in self.samples if n == name and labels.items() <= set(LABEL.findall(has)))

    def shape(self, family):
        """Type, names of labels, and a histogram's bounds."""
        rows = [(name, labels) for name, labels, _ in self.rows if name.removesuffix("_bucket") == family]
        return (self.types[family], {tuple(sorted(labels)) for _, labels in rows}, {labels.get("le") for _, labels in rows})


def metric(member, name):
    """The value of a metric without labels, which must exist."""
    return float(re.search(rf"^{name} (\S+)$", member.get("/metrics"), re.MULTILINE)[1])
