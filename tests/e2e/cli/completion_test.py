"""Completion as a user at a terminal gets it: bash, and zsh and fish where they are installed, each with the script that kedgectl
prints; and kedgectl's answers to shells beside those of the official etcdctl, where that has been built."""

import os
import shutil

import pytest

from harness.clients.terminal import Terminal
from harness.programs import BIN, ETCDCTL, KEDGECTL, run
from harness.tally import check

# What is typed before the tabulator, and what must stand on the line, or be offered, after it.
TYPED = [
    ("kedgectl lea", "kedgectl lease"),
    ("kedgectl lease gr", "kedgectl lease grant"),
    ("kedgectl get --write-out=js", "kedgectl get --write-out=json"),
    ("kedgectl get --write-out js", "kedgectl get --write-out json"),
    ("kedgectl get --consi", "kedgectl get --consistency"),
    ("kedgectl member ", "promote"),
    ("kedgectl snapshot save ./kedge-compl", "kedgectl snapshot save ./kedge-completion."),
]  # fmt: skip

# Word lists that both programs are asked about: kedgectl may offer more, and orders names in its own way.
ASKED = [
    [""], ["le"], ["lease", ""], ["lease", "gr"], ["lease", "grant", ""], ["le", "gr", ""], ["get", "--"], ["get", "-"],
    ["get", "--con"], ["get", "--consistency", ""], ["get", "--consistency="], ["-w", ""], ["--write-out", ""],
    ["get", "k", "--prefix", "--"], ["completion", ""], ["help", ""], ["help", "lease", ""], ["check", "perf", "--load", ""],
    ["snapshot", ""], ["snapshot", "save", ""], ["user", "add", "--"], ["lease", "--"], ["get", "--prefix="],
    ["put", "--lease="], ["get", "a", ""], ["--endpoints", ""], ["watch", "a", "--", ""], ["lease", "grant", "--help", ""],
    ["endpoint", ""], ["endpoint", "status", "--"], ["role", ""], ["make-mirror", "--dest-"], ["nosuch", ""], ["--", ""],
]  # fmt: skip

SHELLS = {
    "bash": (["--norc", "--noprofile"], "PS1='> '; source <(kedgectl completion bash)"),
    "zsh": (["-f"], "autoload -U compinit; compinit -u -D; unsetopt automenu; PS1='> '; source <(kedgectl completion zsh)"),
    "fish": (["--no-config"], "kedgectl completion fish | source"),
}


@pytest.mark.slow("it takes too much CPU time for CI")
@pytest.mark.parametrize("shell", [pytest.param("bash", marks=pytest.mark.quick), "zsh", "fish"])
def test_at_a_terminal(shell, folder):
    if shutil.which(shell) is None:
        pytest.skip(f"no {shell}")
    arguments, setup = SHELLS[shell]
    os.mkdir(f"{folder}/kedge-completion.d")
    for typed, expected in TYPED:
        # fish lists candidates only on a terminal that can move its cursor.
        kind = "vt100" if shell == "fish" and typed.endswith(" ") else "dumb"
        environment = {"TERM": kind, "PATH": f"{BIN}:{os.environ['PATH']}", "HOME": folder}
        terminal = Terminal("setsid", "--ctty", shell, *arguments, env=environment, cwd=folder)
        terminal.type(setup + "; echo rea''dy\n")
        terminal.expect("ready")
        # The echo of what is typed comes first: only the rest of it shows that it was completed.
        rest = expected[len(typed):] if expected.startswith(typed) else expected
        terminal.type(typed)
        terminal.expect(typed.split()[-1])
        terminal.type("\t\t")
        terminal.expect(rest)


def answer(program, words, command="__completeNoDesc"):
    result = run(program, command, *words)
    lines = result.out.splitlines()
    check(lines and lines[-1].startswith(":"), f"{program} {words}: {result}")
    return set(lines[:-1]), lines[-1], result.errors.strip().splitlines()[-1]


@pytest.mark.etcd
def test_answers_are_etcdctl_s():
    for words in ASKED:
        theirs, ours = answer(ETCDCTL, words), answer(KEDGECTL, words)
        missing = theirs[0] - ours[0]
        good = not missing and theirs[1:] == ours[1:]
        check(good, f"{words}: not offered {missing}, expected {theirs[1:]}, got {ours[1:]}")


@pytest.mark.quick
def test_candidates_are_described():
    check("grant\tCreate a lease" in run(KEDGECTL, "__complete", "lease", "").out, "no descriptions")
