"""Variables as files leave them that were edited on Windows or written for another reader: a member finds its data, and does not
begin an empty one beside it."""

import os

import pytest

from harness import programs
from harness.clients.gateway import b64, post, put
from harness.tally import check, check_equal

pytestmark = pytest.mark.quick

RETURN, MARK = "\r", "\ufeff"


@pytest.fixture
def member(member):
    put(member, "a", "1")
    member.stop()
    return member


def started_by(member, name="ETCD_DATA_DIR", value="{}", argument=None):
    """A start that is told of its folder only by a variable or an argument; does it have the key?"""
    program, log = member.program, member.output(10000)
    words = f"'{argument.format(member.data)}'" if argument else ""
    wrapper = os.path.join(member.folder, "start")
    with open(wrapper, "w", encoding="utf-8", newline="") as f:  # each argument but for the folder's
        f.write('#!/bin/bash\nfor a; do case $a in --data-dir=*) ;; *) b+=("$a");; esac; done\n'
                f'cd {member.folder} && exec {program} {words} "${{b[@]}}"\n')
    os.chmod(wrapper, 0o755)
    member.program, member.environment = wrapper, {} if argument else {name: value.format(member.data)}
    try:
        member.start()
        return ("kvs" in post(member, "kv/range", {"key": b64("a")}), member.output(10000)[len(log):])
    finally:
        member.stop()
        member.program = program


def folders(member):
    return sorted(name for name in os.listdir(member.folder) if os.path.isdir(os.path.join(member.folder, name)))


def test_the_data_is_found(member):
    forms = {
        "as it should be": {}, "with a carriage return": {"value": "{}" + RETURN}, "with blanks and one": {"value": "{} \t" + RETURN},
        "in quotes": {"value": '"{}"' + RETURN}, "after a byte-order mark": {"name": MARK + "ETCD_DATA_DIR"},
        "as an argument": {"argument": "--data-dir={}" + RETURN},
    }  # fmt: skip
    for form, how in forms.items():
        found, said = started_by(member, **how)
        check(found, f"{form}: an empty member began")
        check_equal(f"{form}: folders", folders(member), ["data"])
        check(form == "as it should be" or "ETCD_DATA_DIR" in said.split("recognized and used")[0] or "argument" in said,
              f"{form}: no warning: {said[:500]}")


def test_who_has_data_under_the_wrong_name_keeps_it(member):
    """An etcd took the value as it stood."""
    os.rename(member.data, member.data + RETURN)
    found, said = started_by(member, value="{}" + RETURN)
    check(found and "rename it" in said, said[:500])


def test_the_tools_have_the_same_variables(member):
    member.start()
    variables = programs.environment(ETCDCTL_ENDPOINTS=member.endpoint + RETURN, ETCDCTL_WRITE_OUT="json" + RETURN)
    got = programs.run(programs.KEDGECTL, "get", "a", env=variables)
    check(got.status == 0 and '"count":1' in got.out and "ETCDCTL_ENDPOINTS" in got.errors, got)
    member.stop()
    out = os.path.join(member.folder, "restored")
    done = programs.kedgeutl("snapshot", "restore", f"{member.data}/member/snap/db" + RETURN, "--data-dir", out + RETURN)
    check(done.status == 0 and os.path.isdir(out), done)
