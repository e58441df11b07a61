# Only in make prove with sanitizers: self_repair_test.py runs the same code, and the cells depend on short election timeouts.
"""A few quick cells of the recovery matrix, side by side. tests/stress/histories runs the whole sample, and compares with etcd."""

import concurrent.futures
import contextlib

from harness import tally
from stress.matrix_cells import EXAMPLES, Cell
from stress.matrix_run import run_cell
from stress.matrix_site import FLAGS, Site

CELLS = {name: EXAMPLES[name] for name in ["the first member of a grown cluster is replaced", "a scrub could cost the quorum"]} | {
    "a member that refused to start is healthy once it is replaced": Cell.parse("intact,intact,empty/123/repair/together"),
}


def run(name):
    with contextlib.closing(Site()) as site:
        tally.scenario(run_cell, site, CELLS[name], False, name=name, state=site.cluster.last_words)


FLAGS.append("--strict-reconfig-check=false")  # it would cost five seconds for each replacement
with concurrent.futures.ThreadPoolExecutor(len(CELLS)) as pool:
    list(pool.map(run, CELLS))
tally.end()
