/* kedge-sim: runs seeds through the simulator. A seed is run twice: the traces must be the same. */
#include "base/canary.h"
#include "base/log.h"
#include "base/random.h"
#include "chaos/matrix/matrix.h"
#include "chaos/recovery/recovery.h"
#include "chaos/sim/diagnose.h"
#include "chaos/sim/hunt.h"
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

struct options {
    struct sim_config config;
    uint64_t crashes; /* go on until there were so many */
    uint64_t seeds;   /* go on until so many seeds were run */
    double seconds;   /* run fresh seeds for so long */
    const char *cell; /* of the matrix */
    bool once;        /* run each seed once only */
    uint64_t hunt;    /* look for a seed that fails, among so many */
    bool has_seed;
    bool lasting;
    unsigned diagnose; /* is each trouble named, and so many seconds of health too? */
};

struct totals {
    struct sim_result sum;
    uint64_t seeds;
    double cpu_seconds;
};

static int usage(void)
{
    fprintf(
        stderr,
        "usage: kedge-sim [OPTION...]\n"
        "  --members N    how many the cluster begins with, 1 to 7 (1)\n"
        "  --damage       also damage files and disks, which the members must repair\n"
        "  --recovery     simulate backups and restores over several generations of a cluster\n"
        "  --matrix       run every cell of the recovery matrix (of 3 members); with --seeds or --for, a sample\n"
        "  --restores     a sample of the matrix in which a restore or a recovery goes wrong\n"
        "  --cell NAME    only this cell of the matrix\n"
        "  --seed N       begin with this seed (1); those from 281474976710656 (2^48) on start with an old cluster\n"
        "  --seeds N      so many seeds, one after the other (1)\n"
        "  --crashes N    seed after seed, until there were so many crashes\n"
        "  --for S        fresh seeds for S seconds\n"
        "  --length S     simulated seconds of each run with more than one member (20 to 120, by the seed)\n"
        "  --timing T     of commits and watch progress: shipped or etcd (by the seed; shipped in six of seven)\n"
        "  --fair         nothing goes wrong: for measuring\n"
        "  --once         each seed once; otherwise twice, the traces must be the same\n"
        "  --hunt N       stop at the first seed of N that fails, and say how many it took; fail if none does\n"
        "  --diagnose S   test the health diagnosis: each fault, one gated stop per seed, and S healthy seconds\n"
        "  --lasting      test liveness while each fault lasts, with --seeds seeds\n"
        "  --canary NAME  plant a fault that must be found\n"
        "  --canaries     name them\n"
        "  --laws         let the planted fault trip the assertions of the laws\n"
        "  --verbose      tell what happens\n");
    return 2;
}

/* Those of the simulator; and, in a build for them, those of the program. */
static bool read_canary(const char *name, struct options *o)
{
    struct sim_config *config = &o->config;
    for (int i = 0; i < SIM_CANARIES; i++) {
        if (strcmp(name, sim_canary_name((enum sim_canary)i)) == 0) {
            config->canary = (enum sim_canary)i;
            return true;
        }
    }
#ifdef KEDGE_CANARIES
    for (int i = 1; i < CANARY_COUNT; i++) {
        if (strcmp(name, canary_name((enum canary)i)) == 0) {
            canary_planted = (enum canary)i;
            config->seed |= i == CANARY_OF_OLD_AGE && !o->has_seed ? SIM_SEED_OLD : 0;
            config->damage |= i >= CANARY_FIRST_OF_DAMAGE && i < CANARY_FIRST_OF_RECOVERY;
            config->recovery |= i >= CANARY_FIRST_OF_RECOVERY && i < CANARY_FIRST_OF_MATRIX;
            config->matrix |= i >= CANARY_FIRST_OF_MATRIX;
            config->mistakes |= i >= CANARY_FIRST_OF_RESTORES;
            return true;
        }
    }
#endif
    return false;
}

static void name_canaries(void)
{
    for (int i = 1; i < SIM_CANARIES; i++) {
        printf("%s\n", sim_canary_name((enum sim_canary)i));
    }
#ifdef KEDGE_CANARIES
    for (int i = 1; i < CANARY_COUNT; i++) {
        printf("%s\n", canary_name((enum canary)i));
    }
#endif
    exit(0);
}

static bool read_flag(struct options *o, const char *name)
{
    if (strcmp(name, "--verbose") == 0) {
        o->config.verbose = true;
    } else if (strcmp(name, "--fair") == 0) {
        o->config.fair = true;
    } else if (strcmp(name, "--lasting") == 0) {
        o->lasting = true;
    } else if (strcmp(name, "--recovery") == 0) {
        o->config.recovery = true;
    } else if (strcmp(name, "--matrix") == 0) {
        o->config.matrix = true;
    } else if (strcmp(name, "--restores") == 0) {
        o->config.matrix = o->config.mistakes = true;
    } else if (strcmp(name, "--damage") == 0) {
        o->config.damage = true;
    } else if (strcmp(name, "--once") == 0) {
        o->once = true;
    } else if (strcmp(name, "--canaries") == 0) {
        name_canaries();
#ifdef KEDGE_CANARIES
    } else if (strcmp(name, "--laws") == 0) {
        canary_trips_laws = true;
#endif
    } else {
        return false;
    }
    return true;
}

static bool read_option(struct options *o, const char *name, const char *value)
{
    uint64_t number = strtoull(value, NULL, 10);
    if (strcmp(name, "--seed") == 0) {
        o->config.seed = number;
        o->has_seed = true;
    } else if (strcmp(name, "--members") == 0) {
        o->config.members = (unsigned)number;
        return number >= 1 && number <= SIM_MEMBERS_MAX;
    } else if (strcmp(name, "--seeds") == 0) {
        o->seeds = number;
    } else if (strcmp(name, "--cell") == 0) {
        o->cell = value;
    } else if (strcmp(name, "--crashes") == 0) {
        o->crashes = number;
    } else if (strcmp(name, "--for") == 0) {
        o->seconds = strtod(value, NULL);
    } else if (strcmp(name, "--hunt") == 0) {
        o->hunt = number;
    } else if (strcmp(name, "--diagnose") == 0) {
        o->diagnose = (unsigned)number;
    } else if (strcmp(name, "--timing") == 0) {
        o->config.timing = strcmp(value, "etcd") == 0 ? SIM_TIMING_ETCD : SIM_TIMING_SHIPPED;
        return strcmp(value, "etcd") == 0 || strcmp(value, "shipped") == 0;
    } else if (strcmp(name, "--length") == 0) {
        o->config.seconds = (unsigned)number;
    } else {
        return strcmp(name, "--canary") == 0 && read_canary(value, o);
    }
    return true;
}

/* --- telling ------------------------------------------------------------------------------------------------------ */

static void print_result(const struct sim_config *config, const struct sim_result *r)
{
    if (config->recovery) {
        printf("seed %" PRIu64 ", recovery: %" PRIu64 " s, %" PRIu64 " restores matched, %" PRIu64
               " refused, trace %016" PRIx64 "\n",
               config->seed, r->simulated_ms / 1000, r->counts[RECOVERY_MATCHED], r->counts[RECOVERY_REFUSED],
               r->trace);
        return;
    }
    printf("seed %" PRIu64 ", %u member%s: %.0f s, %u crashes (%u power losses), %" PRIu64 " terms led, %" PRIu64
           " entries, %" PRIu64 " answers, %" PRIu64 " reads, %" PRIu64 " events, %" PRIu64
           " leases expired, revision %" PRIu64 ", trace %016" PRIx64 "\n",
           config->seed, config->members, config->members == 1 ? "" : "s", (double)r->simulated_ms / 1000, r->crashes,
           r->power_losses, r->elections, r->entries, r->acknowledged, r->reads, r->events, r->expired, r->revision,
           r->trace);
}

static void add(struct totals *t, const struct sim_result *r)
{
    struct sim_result *sum = &t->sum;
    sum->crashes += r->crashes;
    sum->power_losses += r->power_losses;
    sum->acknowledged += r->acknowledged;
    sum->reads += r->reads;
    sum->events += r->events;
    sum->expired += r->expired;
    sum->entries += r->entries;
    sum->elections += r->elections;
    sum->hashes += r->hashes;
    sum->restores += r->restores;
    sum->indexes += r->indexes;
    sum->indexes_used += r->indexes_used;
    sum->old += r->old;
    sum->crossed += r->crossed;
    sum->messages += r->messages;
    sum->turns += r->turns;
    sum->busy_ms += r->busy_ms;
    sum->simulated_ms += r->simulated_ms;
    for (int i = 0; i < SIM_FAULTS; i++) {
        sum->faults[i] += r->faults[i];
    }
    for (int i = 0; i < SIM_COUNTS_MAX; i++) {
        sum->counts[i] += r->counts[i];
    }
    for (int i = 0; i < SIM_HEAL_BUCKETS; i++) {
        sum->heals[i] += r->heals[i];
    }
    t->seeds++;
}

/* The time below which `part` of all heals were. */
static double heal_percentile(const struct sim_result *sum, double part)
{
    uint64_t count = 0, seen = 0;
    for (int i = 0; i < SIM_HEAL_BUCKETS; i++) {
        count += sum->heals[i];
    }
    for (int i = 0; i < SIM_HEAL_BUCKETS; i++) {
        seen += sum->heals[i];
        if (seen > 0 && (double)seen >= part * (double)count) {
            return (double)(i + 1) * SIM_HEAL_BUCKET_MS / 1000;
        }
    }
    return 0;
}

static void print_cluster_totals(const struct totals *t)
{
    const struct sim_result *sum = &t->sum;
    double simulated = (double)sum->simulated_ms / 1000, busy = (double)sum->busy_ms / 1000;
    printf("sim: %" PRIu64 " seeds, %.0f simulated seconds (%.0f with clients at work), %.1f s of CPU: %.0f simulated "
           "seconds a CPU second\n",
           t->seeds, simulated, busy, t->cpu_seconds, simulated / t->cpu_seconds);
    printf("sim: %" PRIu64 " changes answered, %" PRIu64 " reads, %" PRIu64 " events, %" PRIu64 " expiries, %" PRIu64
           " hashes of stores checked, %" PRIu64 " of restores; %.0f client operations a simulated second\n",
           sum->acknowledged, sum->reads, sum->events, sum->expired, sum->hashes, sum->restores,
           busy == 0 ? 0 : (double)(sum->acknowledged + sum->reads) / busy);
    printf("sim: %u crash points (%u power losses), %" PRIu64 " terms led, %" PRIu64 " messages, %" PRIu64
           " entries synced; starts had %" PRIu64 " indexes of earlier lives, of use were %" PRIu64 "\n",
           sum->crashes, sum->power_losses, sum->elections, sum->messages, sum->entries, sum->indexes,
           sum->indexes_used);
    printf("sim: %" PRIu64 " seeds began old, and %" PRIu64 " took the index, the term and the revision past 2^32\n",
           sum->old, sum->crossed);
    sim_counters_print("sim", sim_fault_counters, SIM_FAULTS, sum->faults);
    if (heal_percentile(sum, 0.5) > 0) {
        printf("sim: from calm to the next commit: median below %.1f s, 95th percentile below %.1f s, all below %.1f "
               "s\n",
               heal_percentile(sum, 0.5), heal_percentile(sum, 0.95), heal_percentile(sum, 1));
    }
}

static void print_totals(const struct sim_config *config, const struct totals *t)
{
    if (config->recovery) {
        printf("sim: %" PRIu64 " seeds, %" PRIu64 " simulated seconds, %.1f s of CPU\n", t->seeds,
               t->sum.simulated_ms / 1000, t->cpu_seconds);
        sim_counters_print("sim", recovery_counters, RECOVERY_COUNTS, t->sum.counts);
    } else {
        print_cluster_totals(t);
        sim_counters_print("sim", sim_damage_counters, config->damage ? SIM_DAMAGE_COUNTS : 0, t->sum.counts);
    }
}

/* --- running ------------------------------------------------------------------------------------------------------ */

static char last_words[100];

static uint64_t fresh_seed(void)
{
    return random_entropy() % (2 * SIM_SEED_OLD);
}

/* A check of the product ends the process: it is a fresh seed's only trace. */
static void aborted(int number)
{
    (void)number;
    (void)!write(STDOUT_FILENO, last_words, strlen(last_words));
}

/* As tests/runners/run-sim reads it. */
static const char *world_of(const struct sim_config *config)
{
    static char name[32];
    snprintf(name, sizeof name,
             config->mistakes ? "restores-%u"
             : config->matrix ? "matrix-%u"
             : config->damage ? "damage-%u"
                              : "%u members",
             config->members);
    return config->recovery ? "recovery" : name;
}

/* 0 = passed. */
static int run_seed(const struct options *o, struct totals *total)
{
    struct sim_result first, second;
    snprintf(last_words, sizeof last_words, "seed %" PRIu64 ", %s: FAILED: a check ended it\n", o->config.seed,
             world_of(&o->config));
    clock_t from = clock();
    sim_run(&o->config, &first);
    total->cpu_seconds += (double)(clock() - from) / CLOCKS_PER_SEC;
    if (first.failed) {
        printf("seed %" PRIu64 ", %s: FAILED: %s\n", o->config.seed, world_of(&o->config), first.message);
        return 1;
    }
    print_result(&o->config, &first);
    fflush(stdout);
    add(total, &first);
    if (o->once) {
        return 0;
    }
    struct sim_config quiet = o->config;
    quiet.verbose = false;
    sim_run(&quiet, &second);
    if (second.failed || second.trace != first.trace) {
        printf("seed %" PRIu64 ", %s: FAILED: the second run went another way (trace %016" PRIx64 ") %s\n",
               o->config.seed, world_of(&o->config), second.trace, second.message);
        return 1;
    }
    return 0;
}

static int hunt(struct options *o)
{
    char line[500];
    for (uint64_t n = 1; n <= o->hunt; n++, o->config.seed++) {
        if (sim_hunt_seed(&o->config, line, sizeof line)) {
            printf("%" PRIu64 " seeds (seed %" PRIu64 ", %s): %s\n", n, o->config.seed, world_of(&o->config), line);
            return 0;
        }
    }
    printf("none of %" PRIu64 " seeds noticed anything\n", o->hunt);
    return 1;
}

static double now_seconds(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static int diagnose(const struct options *o)
{
    struct sim_diagnosis d;
    int failed = 0;
    for (size_t i = 0; i <= sim_trouble_count + 1; i++) {
        if (i < sim_trouble_count) {
            sim_diagnose(o->config.seed, i, &d);
        } else if (i == sim_trouble_count) {
            sim_diagnose_stops(o->config.seed, (unsigned)o->seeds, &d);
        } else {
            sim_diagnose_health(o->config.seed, o->diagnose, &d);
        }
        printf("%s%s: %s\n", d.failed ? "FAILED " : "", d.trouble, d.failed ? d.message : d.sentence);
        fflush(stdout);
        failed += d.failed;
    }
    return failed > 0;
}

static int lasting(const struct options *o)
{
    struct sim_diagnosis d = {0};
    int failed = 0;
    for (size_t i = 0; i < sim_lasting_count; i++) {
        uint64_t seeds = 0;
        do {
            sim_lasting(o->config.seed + seeds, i, &d);
        } while (++seeds < o->seeds && !d.failed);
        printf("%s%s: %s\n", d.failed ? "FAILED " : "", d.trouble, d.failed ? d.message : d.sentence);
        fflush(stdout);
        failed += d.failed;
    }
    return failed > 0;
}

static int run_matrix(const struct options *o)
{
    return matrix_run(&(struct matrix_request){.members = o->config.members,
                                               .seed = o->seconds > 0 ? fresh_seed() : o->config.seed,
                                               .cell = o->cell,
                                               .seeds = o->seeds == 0 && o->config.mistakes ? 1 : o->seeds,
                                               .mistakes = o->config.mistakes,
                                               .seconds = o->seconds,
                                               .verbose = o->config.verbose});
}

int main(int argc, char **argv)
{
    struct options o = {.config = {.seed = 1}};
    for (int i = 1; i < argc; i++) {
        if (read_flag(&o, argv[i])) {
            continue;
        }
        if (i + 1 == argc || !read_option(&o, argv[i], argv[i + 1])) {
            return usage();
        }
        i++;
    }
    const int worlds = o.config.recovery + o.config.damage + o.config.matrix;
    if (worlds > 1 || (o.crashes > 0 && (o.config.recovery || o.config.matrix)) ||
        (o.cell != NULL && !o.config.matrix)) {
        return usage();
    }
    o.config.members = o.config.members != 0 ? o.config.members : o.config.matrix ? 3 : 1;
    log_configure(LOG_PANIC, LOG_CONSOLE);
    if (o.hunt > 0) {
        return hunt(&o);
    }
    if (o.config.matrix) {
        return run_matrix(&o);
    }
    o.seeds = o.seeds != 0 ? o.seeds : 1;
    if (o.lasting) {
        return lasting(&o);
    }
    if (o.diagnose > 0) {
        return diagnose(&o);
    }
    signal(SIGABRT, aborted);
    struct totals total = {0};
    double end = now_seconds() + o.seconds;
    bool more = true;
    while (more) {
        if (o.seconds > 0) {
            o.config.seed = fresh_seed();
        }
        if (run_seed(&o, &total) != 0) {
            return 1;
        }
        o.config.seed++;
        more = o.seconds > 0   ? now_seconds() < end
               : o.crashes > 0 ? total.sum.crashes < o.crashes
                               : total.seeds < o.seeds;
    }
    if (total.seeds > 1 || o.seconds > 0) {
        print_totals(&o.config, &total);
    }
    return 0;
}
