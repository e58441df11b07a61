"""Reads the fact tables, which lie in tests/data/etcd."""

from pathlib import Path

ETCD = Path(__file__).resolve().parent.parent.parent / "data" / "etcd"


class Unusable(Exception):
    """The check cannot run at all (a table, a program or a server is missing): exit code 2."""


def read_table(name):
    """All rows of `name`.tsv as dicts, values exactly as they stand in the file."""
    path = ETCD / f"{name}.tsv"
    if not path.is_file():
        raise Unusable(f"no table {path}")
    lines = path.read_text(encoding="utf-8").split("\n")
    header = lines[0].split("\t")
    return [dict(zip(header, line.split("\t"), strict=True)) for line in lines[1:] if line]


def unescape(value):
    r"""Turns the two-character \n and \t of a table value into newline and tab."""
    return value.replace("\\n", "\n").replace("\\t", "\t")
