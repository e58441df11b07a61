"""docs/reference/performance.md as tests/bench/run writes it: its tables are made anew, all of them or some; what stands below the marker line
is kept."""
import os

MARKER = "<!-- below this line: by hand, kept when the page is made again -->"
HEAD = """# Performance

kedge beside etcd 3.7.1, three members and one, taking turns on the same machine under the same load program
(`tests/bench/load`), values of 256 B. This page is made by

```sh bench
tests/bench/run --write docs/reference/performance.md
```

`make bench` prints the same without writing it; `tests/bench/run --quick` is one short round; with `--only=tls` one table is made
anew. Absolute figures are of that machine; what counts is the ratio. "Bar" is what has to be met, "target" what the design aims at.
"""


def sections(text):
    """What stands before the first title, and the text below each, by title."""
    before, *rest = ("\n" + text).split("\n## ")
    return before.strip(), {part.split("\n", 1)[0]: part.split("\n", 1)[1].strip() for part in rest}


def write(path, lines, titles, whole):
    """lines: the report. titles: of all tables, in their order. whole: what it doesn't have goes."""
    before, tables = sections("\n".join(lines))
    kept = "\n"
    if os.path.exists(path):
        with open(path) as f:
            old, marker, kept_there = f.read().partition(MARKER)
        kept = kept_there if marker else kept
        if not whole:
            rounds = before.split(". ")[0]
            before, tables = sections(old[old.index("\nMedians of "):])[0], {
                **sections(old)[1], **{title: rounds + ".\n\n" + text for title, text in tables.items()}}
    body = [before] + ["## %s\n\n%s" % (title, tables[title]) for title in titles if title in tables]
    with open(path, "w") as f:
        f.write(HEAD + "\n" + "\n\n".join(body) + "\n\n" + MARKER + kept)
