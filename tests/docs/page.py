"""A page's fenced blocks, joined with the scaffolding that readers do not see.

The scaffolding of docs/guides/runbook.md is tests/docs/guides/runbook.toml. A page that has such a file runs in a temporary directory,
with the programs in PATH, and its addresses 10.0.0.N are on loopback. Every key is optional:

    endpoints = "http://10.0.0.1:2379"  # ETCDCTL_ENDPOINTS, instead of the runner's own server
    hosts = ["10.0.0.1"]                # empty hosts in network namespaces, reached with ssh; blocks share their ETCDCTL_ variables
    setup = "production.md"             # the first block of that page runs first
    etcd = true                         # etcd 3.6, etcdctl and etcdutl are in PATH
    s3 = true                           # an S3 server has the empty bucket my-bucket, and the AWS_ variables name it

    [values]                            # what a reader fills in; replaced in the page's commands
    "2026-11-23T03:14:05Z" = "$(cat before)"

    [[step]]                            # a hidden block, which prepares a fault or checks a result
    after = "## A heading"              # text in the page, searched from the previous step's; without it, the step follows that one
    info = "sh background"              # as after a fence; the default is "sh"
    run = "kedge ..."
"""

import re
import sys
import tomllib
from dataclasses import dataclass, field
from pathlib import Path

HERE = Path(__file__).resolve().parent
DOCS = HERE.parents[1] / "docs"
BLOCK = re.compile(r"^```([^\n]*)\n(.*?)(^```$|\Z)", re.MULTILINE | re.DOTALL)


@dataclass
class Scaffolding:
    endpoints: str = ""
    hosts: list[str] = field(default_factory=list)
    setup: str = ""
    etcd: bool = False
    s3: bool = False
    values: dict[str, str] = field(default_factory=dict)
    step: list[dict[str, str]] = field(default_factory=list)


@dataclass
class Block:
    where: str
    offset: int
    info: str
    text: str
    output: str = ""  # of a block `text output` that follows


class Page:
    def __init__(self, name: str | Path) -> None:
        self.path = Path(name)
        self.text = self.path.read_text(encoding="utf-8")
        path = self.path.resolve()
        self.file = (HERE / path.relative_to(DOCS) if path.is_relative_to(DOCS) else path).with_suffix(".toml")
        self.has_scaffolding = self.file.exists()
        self.scaffolding = Scaffolding(**tomllib.loads(self.file.read_text(encoding="utf-8") if self.has_scaffolding else ""))

    def shown(self) -> list[Block]:
        """The blocks as a reader sees them."""
        blocks: list[Block] = []
        for match in BLOCK.finditer(self.text):
            line = self.text.count("\n", 0, match.start()) + 1
            if not match[3]:
                sys.exit(f"{self.path}:{line}: the block has no end")
            if match[1] != "text output":
                blocks.append(Block(f"{self.path}:{line}", match.start(), match[1].strip(), match[2]))
            elif blocks and blocks[-1].info == "sh":
                blocks[-1].output += match[2]
            else:
                sys.exit(f"{self.path}:{line}: this output follows no command that runs")
        return blocks

    def hidden(self) -> list[Block]:
        blocks, offset = [], 0
        for number, step in enumerate(self.scaffolding.step, 1):
            offset = self.text.find(step.get("after", ""), offset)
            if offset < 0 or set(step) - {"after", "info", "run"}:
                sys.exit(f"{self.file}: step {number} has an unknown key, or its place is not in the page")
            blocks.append(Block(f"{self.file}, step {number}", offset, step.get("info", "sh"), step.get("run", "").rstrip("\n") + "\n"))
        return blocks

    def blocks(self) -> list[Block]:
        """Everything that runs, in order."""
        shown = self.shown()
        for example, value in self.scaffolding.values.items():
            if not any(example in block.text for block in shown):
                sys.exit(f"{self.file}: no block has {example}")
            for block in shown:
                block.text = block.text.replace(example, value)
        setup = Page(self.path.parent / self.scaffolding.setup).shown()[:1] if self.scaffolding.setup else []
        return setup + sorted(self.hidden() + shown, key=lambda block: block.offset)


def missing_output(expected: str, printed: str) -> list[str]:
    """The expected lines that were not printed. "..." matches any text, and a word with a digit matches any word."""

    def pattern(word: str) -> str:
        return ".*" if word == "..." else r"\S+" if re.search(r"\d", word) else re.escape(word)

    return [line for line in expected.splitlines() if not re.search(r"\s+".join(map(pattern, line.split())), printed)]
