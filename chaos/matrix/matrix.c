/* Runs the cells that were asked for, and prints the results. */
#include "chaos/matrix/matrix.h"

#include "chaos/matrix/matrix_impl.h"
#include <inttypes.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

enum { FAILURES_MAX = 200, REPEAT_EVERY = 64 };

struct totals {
    uint64_t cells, failures, simulated_ms, counts[MATRIX_COUNTS];
};

static char command[CELL_NAME_BYTES + 100];

/* A check of the product, or a crash, ends the process. */
static void aborted(int number)
{
    static const char text[] = "matrix: FAILED: a check ended it\n";
    (void)number;
    (void)!write(STDOUT_FILENO, text, sizeof text - 1);
    (void)!write(STDOUT_FILENO, command, strlen(command));
}

/* Some cells run twice, because a failure is of little use unless its command reproduces it. */
static void run_cell(const struct cell *cell, uint64_t seed, bool verbose, struct totals *totals)
{
    char name[CELL_NAME_BYTES];
    struct sim_result result, again;
    cell_name(cell, name);
    snprintf(command, sizeof command, "    again: build/kedge-sim --matrix --seed %" PRIu64 " --cell %s --verbose\n",
             seed, name);
    trial_run(cell, seed, verbose, &result);
    if (!result.failed && totals->cells % REPEAT_EVERY == 0) {
        trial_run(cell, seed, false, &again);
        result.failed = again.trace != result.trace;
        snprintf(result.message, sizeof result.message, "the second run had another trace");
    }
    if (result.failed) {
        printf("matrix: FAILED: %s\n%s", result.message, command);
        fflush(stdout);
    }
    totals->cells++;
    totals->failures += result.failed;
    totals->simulated_ms += result.simulated_ms;
    for (size_t i = 0; i < MATRIX_COUNTS; i++) {
        totals->counts[i] += result.counts[i];
    }
}

static double cpu_seconds(void)
{
    return (double)clock() / CLOCKS_PER_SEC;
}

static void run_sample(const struct matrix_request *request, struct totals *totals)
{
    for (uint64_t seed = request->seed; totals->failures < FAILURES_MAX; seed++) {
        const struct cell cell = (request->mistakes ? cell_sample_mistake : cell_sample)(request->members, seed);
        run_cell(&cell, seed, request->verbose, totals);
        if (request->seconds > 0 ? cpu_seconds() >= request->seconds : totals->cells == request->seeds) {
            return;
        }
    }
}

static void run_all(const struct matrix_request *request, struct totals *totals)
{
    for (uint64_t number = 0; number < cell_count(request->members) && totals->failures < FAILURES_MAX; number++) {
        struct cell cell;
        if (cell_at(request->members, number, &cell)) {
            run_cell(&cell, request->seed, request->verbose, totals);
        }
    }
}

static void print_totals(const struct totals *totals)
{
    static const struct sim_counter counters[] = {MATRIX_COUNTERS(SIM_COUNTER)};
    _Static_assert((int)MATRIX_COUNTS <= SIM_COUNTS_MAX, "the counters fit into a result");
    printf("matrix: %" PRIu64 " cells, %" PRIu64 " failed, %" PRIu64 " simulated seconds, %.1f s of CPU\n",
           totals->cells, totals->failures, totals->simulated_ms / 1000, cpu_seconds());
    sim_counters_print("matrix", counters, MATRIX_COUNTS, totals->counts);
}

int matrix_run(const struct matrix_request *request)
{
    struct totals totals = {0};
    struct cell cell;
    if (request->members > MACHINES_MAX) {
        fprintf(stderr, "kedge-sim: the matrix takes at most %d members\n", MACHINES_MAX);
        return 2;
    }
    if (request->cell != NULL && !cell_parse(request->cell, &cell)) {
        fprintf(stderr, "kedge-sim: %s is not a cell; a name looks like intact,empty,down/102/repair/grown\n",
                request->cell);
        return 2;
    }
    signal(SIGABRT, aborted);
    sigaction(SIGSEGV, &(struct sigaction){.sa_handler = aborted, .sa_flags = (int)SA_RESETHAND}, NULL);
    /* Otherwise the large buffers of each start cost more in page faults than the start itself. */
    mallopt(M_MMAP_THRESHOLD, 32 << 20);
    mallopt(M_TRIM_THRESHOLD, 256 << 20);
    if (request->cell != NULL) {
        run_cell(&cell, request->seed, request->verbose, &totals);
    } else if (request->seeds > 0 || request->seconds > 0) {
        run_sample(request, &totals);
    } else {
        run_all(request, &totals);
    }
    origins_free();
    print_totals(&totals);
    return totals.failures > 0;
}

void matrix_run_seed(const struct sim_config *config, struct sim_result *result)
{
    const struct cell cell = (config->mistakes ? cell_sample_mistake : cell_sample)(config->members, config->seed);
    char name[CELL_NAME_BYTES];
    struct sim_result run;
    cell_name(&cell, name);
    trial_run(&cell, config->seed, false, &run);
    *result = run;
    snprintf(result->message, sizeof result->message, "%s: %.300s", name, run.message);
}
