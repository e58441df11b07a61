#include "chaos/recovery/world_impl.h"

#include <stdlib.h>

const struct sim_counter recovery_counters[] = {RECOVERY_COUNTERS(SIM_COUNTER)};
_Static_assert((int)RECOVERY_COUNTS <= SIM_COUNTS_MAX, "the counters fit into a result");

static void choose_settings(struct world *w)
{
    struct backup_agent_config *b = &w->backups;
    b->schedule = (struct backup_schedule){.kind = BACKUP_EVERY, .every_s = (int64_t)world_between(w, 5, 30)};
    b->keep.count[BACKUP_LAST] = (uint32_t)world_between(w, 1, 4);
    b->keep.count[BACKUP_HOURLY] = world_one_in(w, 4) ? 2 : 0;
    b->zstd = world_one_in(w, 4);
    b->archive_interval_ms = world_one_in(w, 5) ? 0 : 1000 * world_between(w, 1, 4);
    b->archive_hold_bytes = world_one_in(w, 3) ? 1024 : 1 << 20;
    w->per_member = world_one_in(w, 5);
    w->short_wal = world_one_in(w, 2);
    w->defers_commits = world_one_in(w, 2);
    w->breaks_files = world_one_in(w, 3);
    w->breaks_clocks = world_one_in(w, 3);
    if (w->ages) {
        age_choose_settings(w);
    }
    world_note(w, "a backup every %d s, keep %u, WAL every %d ms; per member %d, short WAL %d",
               (int)b->schedule.every_s, b->keep.count[BACKUP_LAST], (int)b->archive_interval_ms, w->per_member,
               w->short_wal);
}

void recovery_run(uint64_t seed, bool verbose, struct sim_result *result)
{
    struct world *w = mem_alloc(sizeof *w);
    *result = (struct sim_result){0};
    *w = (struct world){.result = result, .verbose = verbose, .now_ms = 1000, .ages = seed % 100 == 7};
    w->starts_old = (seed & SIM_SEED_OLD) != 0;
    random_seed(&w->random, seed);
    choose_settings(w);
    bucket_open(w);
    for (size_t i = 0; i < CLUSTERS; i++) {
        w->clusters[i] = (struct cluster){.world = w, .is_drill = i > 0};
        cluster_reset(&w->clusters[i]);
    }
    scenario_run(w);
    for (size_t i = 0; i < CLUSTERS; i++) {
        network_free(&w->clusters[i].network);
    }
    result->simulated_ms = w->now_ms - w->skipped_ms;
    bucket_close(w);
    history_free(&w->oracle);
    free(w);
}
