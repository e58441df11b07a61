/* Makes the healthy clusters that the cells start from. Each takes a backup, then copies of its volumes, and is killed
 * after more writes. An origin depends on its options alone, so a cell runs the same way alone as among others. */
#include "chaos/matrix/matrix_impl.h"

#include "base/check.h"
#include <stdlib.h>

enum { YOUNG_ORIGINS = CLOCK_PATTERNS * 16 * (MACHINES_MAX + 1) * MACHINES_MAX, ORIGINS_MAX = 2 * YOUNG_ORIGINS };

/* The index and the revision of an old origin pass 2^32 during its writes, and the term at the next election. */
enum { ENTRIES_LEFT = 6 + WRITE_AFTER_COPY, TERMS_LEFT = 2, REVISIONS_LEFT = WRITE_AFTER_COPY };

static struct origin *origins[ORIGINS_MAX];

static size_t number_of(const struct origin_options *o)
{
    const unsigned flags =
        (o->grown ? 1U : 0) | (o->short_wal ? 2U : 0) | (o->keeps_spare ? 4U : 0) | (o->stored ? 8U : 0);
    return o->clocks + CLOCK_PATTERNS * (flags + 16 * (o->lagging + (MACHINES_MAX + 1) * (o->members - 1))) +
           (o->old ? YOUNG_ORIGINS : 0);
}

static void start_cluster(struct trial *t)
{
    struct member *first = t->members;
    each_member(m, t)
    {
        m->machine.volume = volume_new();
    }
    each_member(m, t)
    {
        m->machine.flags.initial = t->cell.grown ? 1 : trial_slots(t);
        if (m == first || !t->cell.grown) {
            if (t->options.origin.old) {
                machine_age(&m->machine, m->machine.flags.initial,
                            old_counters_below(ENTRIES_LEFT, TERMS_LEFT, REVISIONS_LEFT));
            }
            member_start(m);
            continue;
        }
        trial_settle(t);
        CHECK(command_rejoin(first, m, true, LOSS_NONE));
        trial_settle(t);
        CHECK(command_promote(first, m));
    }
    trial_settle(t);
}

static struct member *any_but_lagging(struct trial *t)
{
    return &t->members[t->options.origin.lagging == 0];
}

static void write_until(struct trial *t, unsigned count)
{
    while (t->write_count < count) {
        member_write(any_but_lagging(t));
        trial_advance(t, 20);
    }
}

/* Making a snapshot commits the database. */
static void store_all(struct trial *t, struct buffer *snapshot)
{
    struct raft_position at;
    each_member(m, t)
    {
        CHECK(!member_runs(m) || machine_export(&m->machine, snapshot, &at));
    }
}

/* With its sync marker, corruption in the last write does not look like a torn write. */
static void kill_member(struct member *m)
{
    CHECK(!member_runs(m) || log_jobs_idle(&m->machine.log) == 0);
    member_stop(m);
}

static void live(struct trial *t, struct origin *origin)
{
    const struct origin_options *options = &t->options.origin;
    struct buffer unused = {0};
    write_until(t, WRITE_AFTER_BACKUP);
    store_all(t, &origin->backup.snapshot);
    origin->backup.revision = kv_revision(core_kv(t->members->machine.core));
    origin->backup.writes = t->ledger.acknowledged;
    write_until(t, WRITE_AFTER_COPY);
    store_all(t, &unused);
    each_member(m, t)
    {
        origin->old_volumes[m->machine.slot] = volume_copy(&m->machine.volume);
    }
    write_until(t, ORIGIN_WRITES - 1);
    if (options->lagging != NO_SLOT) {
        kill_member(&t->members[options->lagging]);
        trial_advance(t, 5000); /* it may have been the leader */
    }
    write_until(t, ORIGIN_WRITES);
    if (options->stored) {
        store_all(t, &unused);
    }
    origin->cluster_id = any_but_lagging(t)->machine.cluster_id;
    origin->last_index = core_raft_status(any_but_lagging(t)->machine.core).commit;
    buffer_free(&unused);
}

static struct origin *make_origin(const struct origin_options *options)
{
    const struct cell cell = {.members = options->members, .grown = options->grown, .self_heal = SELF_HEAL_REPAIR};
    struct origin *origin = mem_zalloc(sizeof *origin);
    struct sim_result result;
    struct trial *t = trial_new(&cell, &(struct cell_options){.origin = *options}, number_of(options), false, &result);
    start_cluster(t);
    live(t, origin);
    CHECK(!result.failed &&
              write_set_is_empty(write_set_xor(t->ledger.acknowledged, write_set_range(0, ORIGIN_WRITES))),
          "the origin fails: %s", result.message);
    each_member(m, t)
    {
        kill_member(m);
        origin->volumes[m->machine.slot] = volume_copy(&m->machine.volume);
        origin->flags[m->machine.slot] = m->machine.flags;
    }
    origin->end_ms = t->now_ms;
    trial_free(t);
    return origin;
}

const struct origin *origin_get(const struct origin_options *options)
{
    struct origin **origin = &origins[number_of(options)];
    if (*origin == NULL) {
        *origin = make_origin(options);
    }
    return *origin;
}

void origins_free(void)
{
    for (struct origin **origin = origins; origin < origins + ORIGINS_MAX; origin++) {
        for (size_t slot = 0; *origin != NULL && slot < MACHINES_MAX; slot++) {
            volume_free(&(*origin)->volumes[slot]);
            volume_free(&(*origin)->old_volumes[slot]);
            buffer_free(&(*origin)->backup.snapshot);
        }
        free(*origin);
        *origin = NULL;
    }
}
