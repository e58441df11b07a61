"""A few quick cells of the recovery matrix. tests/stress/histories runs the whole sample, and compares with etcd."""


import pytest

from stress.matrix_cells import EXAMPLES, Cell
from stress.matrix_run import run_cell
from stress.matrix_site import Site

pytestmark = pytest.mark.slow("self_repair_test.py runs the same code, and the cells depend on short election timeouts", sanitizer="any")

CELLS = {name: EXAMPLES[name] for name in ["the first member of a grown cluster is replaced", "a scrub could cost the quorum"]} | {
    "a member that refused to start is healthy once it is replaced": Cell.parse("intact,intact,empty/123/repair/together"),
}


@pytest.mark.parametrize("name", CELLS)
def test_cell(name):
    site = Site("--strict-reconfig-check=false")  # it would cost five seconds for each replacement
    run_cell(site, CELLS[name], False)
