"""Builds the libraries in this directory, for LD_PRELOAD."""

import os
import subprocess
import tempfile

import pytest

from harness import programs


def skip_with_sanitizer():
    if programs.has_sanitizer():
        pytest.skip("a sanitizer's runtime cannot be preloaded over")


def build(name):
    """Returns the path of the library that NAME.c makes."""
    skip_with_sanitizer()
    source, library = f"{os.path.dirname(__file__)}/{name}.c", f"{tempfile.mkdtemp()}/{name}.so"
    subprocess.run(["gcc", "-shared", "-fPIC", "-O2", "-D_GNU_SOURCE", "-Wall", "-Wextra", "-o", library, source, "-ldl"], check=True)
    return library
