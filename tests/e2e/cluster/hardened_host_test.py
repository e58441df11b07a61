"""The programs work with a restricted /dev/shm, and without standard descriptors."""

import os

import pytest

from harness import programs
from harness.member import Member
from harness.programs import KEDGECTL, KEDGEUTL, said
from harness.tally import check, check_equal

pytestmark = pytest.mark.quick

ALL_CLOSED = "<&- >&- 2>&-"


def redirected(redirections):
    return ["sh", "-c", f'exec "$@" {redirections}', "sh"]


@pytest.mark.root
@pytest.mark.parametrize("options", ["ro", "size=4k", "nr_inodes=3", "nosymfollow"])
def test_a_member_starts_with_an_unusable_dev_shm(options):
    member = Member()
    member.under = ["unshare", "--mount", "sh", "-c", f'mount -t tmpfs -o {options} shm /dev/shm && exec "$@"', "sh"]
    if programs.run(*member.under, "test", "-d", member.folder).status != 0:
        pytest.skip(f"/dev/shm cannot be mounted with {options}")
    check_equal(f"a put with {options}", said(member.start(), "put", "key", "value"), "OK\n")
    check_equal(f"files left with {options}", os.listdir(f"/proc/{member.process.pid}/root/dev/shm"), [])


def test_a_member_keeps_its_files_off_closed_standard_descriptors():
    member = Member()
    member.under = redirected(ALL_CLOSED)
    member.start()
    check_equal("descriptors 0 to 2", [os.readlink(f"/proc/{member.process.pid}/fd/{fd}") for fd in range(3)], ["/dev/null"] * 3)


def test_the_tools_save_and_restore_with_closed_standard_descriptors(member):
    said(member, "put", "key", "value")
    for i, closed in enumerate((ALL_CLOSED, "<&-", ">&-", "2>&-")):
        snapshot, data = f"{member.folder}/{i}.db", f"{member.folder}/restored{i}"
        for command in ([KEDGECTL, f"--endpoints={member.endpoint}", "snapshot", "save", snapshot],
                        [KEDGEUTL, "snapshot", "restore", snapshot, f"--data-dir={data}"]):
            result = programs.run(*redirected(closed), *command)
            check(result.status == 0, f"{command} with {closed}: {result}")
        with Member(data=data, name="default") as restored:
            check_equal(f"the data with {closed}", said(restored.start(), "get", "key"), "key\nvalue\n")
