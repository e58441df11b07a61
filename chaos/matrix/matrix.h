/* The recovery matrix (docs/internals/simulation.md). A cell gives each member of a stopped cluster a fault, starts the
 * members in some order, and then lets an operator follow kedge's advice until the cluster is healthy. */
#ifndef CHAOS_MATRIX_MATRIX_H
#define CHAOS_MATRIX_MATRIX_H

#include "chaos/sim/sim.h"

/* With neither `cell`, `seeds` nor `seconds`, every cell runs. */
struct matrix_request {
    unsigned members;
    uint64_t seed;    /* decides each cell's options */
    const char *cell; /* only this one */
    uint64_t seeds;   /* a sample: one random cell for each of so many seeds, half of them with faults */
    double seconds;   /* the same, for so much CPU time */
    bool mistakes;    /* the sample is of restores and recoveries that go wrong */
    bool verbose;
};

/* Prints each failure with the command that reproduces it, and then the totals. Returns the exit status. */
int matrix_run(const struct matrix_request *request);

/* Runs the sample's cell for the seed. The message of a failure starts with the cell's name. */
void matrix_run_seed(const struct sim_config *config, struct sim_result *result);

#endif
