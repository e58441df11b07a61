"""Builds the libraries in this directory, for LD_PRELOAD, and the programs that go with them."""

import os
import subprocess
import tempfile

import pytest

from harness import programs


def gcc(name, *arguments):
    """Compiles NAME.c, and returns the path of the result. Paths are relative to the repository."""
    if programs.has_sanitizer():
        pytest.skip("a sanitizer's runtime cannot be preloaded over")
    result = os.path.join(tempfile.mkdtemp(), os.path.basename(name))
    subprocess.run(["gcc", "-std=gnu2x", "-O1", "-D_GNU_SOURCE", "-I.", "-Wall", "-Wextra", "-pthread", "-o", result,
                    f"tests/harness/preload/{name}.c", *arguments], cwd=programs.ROOT, check=True)
    return result


def build(name):
    """Returns the path of the library that NAME.c makes."""
    return gcc(name, "-shared", "-fPIC", "-ldl")


def recorder(directory):
    """The variables that make a program record its changes to the directory, in the file DIRECTORY.trace."""
    os.makedirs(directory, 0o700, exist_ok=True)
    return {"LD_PRELOAD": build("powerloss/record"), "POWERLOSS_ROOT": directory, "POWERLOSS_TRACE": f"{directory}.trace"}
