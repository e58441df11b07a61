"""The times of writes in a cluster in which one member's clock is wrong."""

import subprocess
import tempfile
import time

from e2e.restore.emergency_test import done
from e2e.restore.restore_rules_test import MAJORITY, last_advice, listen, run_scenario, start_in_order

from harness import tally
from harness.cluster import Cluster, put
from harness.programs import environment, has_sanitizer, said
from harness.tally import check_equal, wait_for

SHIFTED_CLOCK = """
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *now)
{
    int result = syscall(SYS_clock_gettime, clock, now);
    now->tv_sec += clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE ? atoi(getenv("SHIFT_S")) : 0;
    return result;
}
"""


def next_second():
    second = int(time.time()) + 1
    wait_for("the next second", lambda: time.time() > second + 0.1)
    return time.strftime("%FT%TZ", time.gmtime(second))


def a_time_selects_no_later_write(library, shift_s):
    with Cluster(3) as cluster:
        *others, wrong = cluster.members
        wrong.environment = {"LD_PRELOAD": library, "SHIFT_S": str(shift_s)}
        cluster.start()
        for member in others:
            wait_for("a probe", lambda member=member: "high clock drift" in member.output(1000))
            put(member, member.name.encode(), b"good")
        for _ in range(2):  # for an election timeout after its start, a member counts as catching up
            next_second()
        before = next_second()
        for member in others:
            put(wrong, member.name.encode(), b"bad")
        next_second()
        for member in others:
            said(member, "del", member.name)
            said(member, "undelete", member.name, f"--at={before}")
            check_equal(f"the value on {member.name}", said(member, "get", member.name, "--print-value-only"), "good\n")


def a_restore_on_a_fast_clock_drops_no_later_write(library):
    def shifted(seconds):
        return {"LD_PRELOAD": library, "SHIFT_S": str(seconds)}

    def scenario(cluster, m1, m2, m3):
        cluster.kill()
        done(m1, "restore", MAJORITY, cluster.snapshot, env=environment(**shifted(3604)))
        ran = time.time()
        cluster.start(m2, m3)
        cluster.put("c")
        cluster.kill()
        wait_for("the time that the command has recorded", lambda: time.time() > ran + 4)
        m1.environment = shifted(3600)
        listen(m1)
        m2.begin()
        last_advice(m1, "the restore will not take effect")
        m2.kill()
        done(m1, "restore", MAJORITY, cluster.snapshot, env=environment(**m1.environment))
        start_in_order(cluster, m1, ["a"])  # an offset alone does no harm

    scenario.__name__ = "a_restore_on_a_fast_clock_drops_no_later_write"
    run_scenario(scenario)


def main():
    if has_sanitizer():
        tally.skip_all("a sanitizer's runtime excludes a preloaded library")
    with tempfile.TemporaryDirectory(prefix="kedge-e2e.") as top:
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", f"{top}/clock.so"], input=SHIFTED_CLOCK, text=True, check=True)
        tally.scenario(a_time_selects_no_later_write, f"{top}/clock.so", -2)
        a_restore_on_a_fast_clock_drops_no_later_write(f"{top}/clock.so")
    tally.end()


if __name__ == "__main__":
    main()
