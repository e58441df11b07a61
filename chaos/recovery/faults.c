/* What goes wrong while clusters run, and the operator's routine work. */
#include "chaos/recovery/world_impl.h"

#include <inttypes.h>

static uint64_t strike_for(struct node *n, enum recovery_count kind, uint64_t most_ms)
{
    struct world *w = n->world;
    uint64_t ms = world_between(w, 200, most_ms);
    world_count(w, kind);
    world_note(w, "m%u of incarnation %u: %s, %" PRIu64 " ms", n->machine.slot, n->incarnation->number,
               recovery_counters[kind].text, ms);
    return w->now_ms + ms;
}

static void break_clock(struct node *n)
{
    static const int64_t ranges_s[] = {5, 50, 3000, 200000};
    struct world *w = n->world;
    int64_t range_s = ranges_s[world_between(w, 0, 3)];
    n->machine.clock_error_ms = 1000 * ((int64_t)world_between(w, 0, 2 * (uint64_t)range_s) - range_s);
    w->clocks_broken = true;
    world_count(w, RECOVERY_WRONG_CLOCKS);
    world_note(w, "the clock of m%u is wrong by %" PRId64 " ms", n->machine.slot, n->machine.clock_error_ms);
}

/* The newer of two, because restores rarely need old files. */
static void break_file(struct world *w)
{
    struct object *o = &w->bucket.objects[world_between(w, 0, w->bucket.count - 1)];
    struct object *other = &w->bucket.objects[world_between(w, 0, w->bucket.count - 1)];
    uint64_t kind = world_between(w, 0, 4);
    o = other->serial > o->serial ? other : o;
    if (o->data.len == 0 || strncmp(o->key, SAVED_KEY, strlen(SAVED_KEY)) == 0) {
        return;
    }
    enum recovery_count count = kind < 2   ? RECOVERY_LOST_FILES
                                : kind < 4 ? RECOVERY_CORRUPT_FILES
                                           : RECOVERY_UNREADABLE_FILES;
    size_t at = world_between(w, 0, o->data.len - 1);
    w->files_broken = true;
    world_count(w, count);
    world_note(w, "%s: %s, at %zu", recovery_counters[count].text, o->key, at);
    if (kind < 2) {
        bucket_remove(w, o);
    } else if (kind == 2) {
        o->data.len = at;
    } else if (kind == 3) {
        o->data.data[at] ^= (uint8_t)(1 << world_between(w, 0, 7));
    } else {
        o->unreadable = true;
    }
}

static void stop_cleanly(struct node *n)
{
    if (n->machine.core != NULL) {
        n->machine.start_ms = strike_for(n, RECOVERY_STOPS, 15000);
        point_stop_cleanly(n);
    }
}

static void strike_member(struct node *n)
{
    struct world *w = n->world;
    switch (world_between(w, 0, 8)) {
    case 0:
        n->machine.start_ms = strike_for(n, RECOVERY_CRASHES, 15000);
        machine_kill(&n->machine);
        break;
    case 1:
        n->requests_to_live = (unsigned)world_between(w, 1, 10);
        break;
    case 2:
    case 3:
        n->lags_until_ms = strike_for(n, RECOVERY_LAGS, 25000);
        break;
    case 4:
        n->machine.cut_until_ms = strike_for(n, RECOVERY_PARTITIONS, 15000);
        break;
    case 5:
        n->offline_until_ms = w->now_ms + world_between(w, 1000, 20000);
        break;
    case 6:
        stop_cleanly(n);
        break;
    case 7:
        cluster_move_leader(n);
        break;
    default:
        w->bucket.failure_percent = world_one_in(w, 2) ? 0 : (unsigned)world_between(w, 1, 10);
    }
}

static void do_routine_work(struct node *n)
{
    switch (world_between(n->world, 0, 5)) {
    case 0:
        host_backup_now(n);
        break;
    case 1:
        host_verify(n);
        break;
    case 2:
        save_snapshot(n);
        break;
    case 3:
        cluster_replace_member(n->cluster);
        break;
    default:
        cluster_add_member(n->cluster);
    }
}

void faults_strike(struct world *w)
{
    struct node *n = cluster_any(&w->clusters[w->clusters[1].running && world_one_in(w, 3)]);
    if (n == NULL) {
        return;
    }
    point_try_undelete(n);
    if (w->breaks_clocks && world_one_in(w, 6)) {
        break_clock(n);
    } else if (w->breaks_files && w->bucket.count > 0 && world_one_in(w, 6)) {
        break_file(w);
    } else if (world_one_in(w, 2)) {
        strike_member(n);
    } else {
        do_routine_work(n);
    }
}

/* Lost and corrupt files stay as they are. */
void faults_heal(struct world *w)
{
    for (struct cluster *c = w->clusters; c < w->clusters + CLUSTERS; c++) {
        for (struct node *n = c->nodes; n < c->nodes + NODES; n++) {
            n->machine.start_ms = n->lags_until_ms = n->machine.cut_until_ms = n->offline_until_ms = 0;
            n->machine.clock_error_ms = 0;
            n->requests_to_live = 0;
        }
    }
    for (size_t i = 0; i < w->bucket.count; i++) {
        w->bucket.objects[i].unreadable = false;
    }
    w->bucket.failure_percent = 0;
    world_note(w, "all faults end");
}
