/* A member's life: put together from its disk by the code that the server starts with (core/start/), taken apart by a
 * crash. */
#include "base/error.h"
#include "chaos/sim/sim_impl.h"
#include "chaos/sim/snapshot.h"
#include "core/member/assemble.h"
#include "core/member/wal_match.h"
#include "tests/support/memory_fs.h"
#include <inttypes.h>
#include <stdlib.h>

#define LOG_CHUNK_BYTES ((size_t)1 << 16)

bool sim_disk_dead(const struct sim_member *m)
{
    return memory_fs_failed_call(m->disk)[0] != '\0';
}

/* false = something went wrong: the disk died, or a failure to report. Who finds no room for what a start has to write
 * is started again until there is some, as a supervisor does it. */
static bool went_well(struct sim_member *m, int error, const char *what, char *reason)
{
    if (sim_disk_dead(m) || error == ERR_DISK_FULL) {
        m->crashed = true;
    } else if (error != 0) {
        sim_fail(m->sim, "%s: %s %s", what, error_name(error), reason == NULL ? "" : reason);
    }
    free(reason);
    return !m->crashed && error == 0;
}

/* Some lives have segments and checkpoints of a few entries, so that others need images soon; and others not, so that
 * what an image replaces stays in the log behind it. */
static bool short_log(const struct sim_member *m)
{
    return m->sim->short_logs && (m->serial + m->life) % 2 == 0;
}

struct wal_config sim_wal_config(const struct sim_member *m)
{
    return (struct wal_config){.fs = memory_fs_vtable(m->disk),
                               .dir = SIM_WAL_DIR,
                               .segment_bytes = short_log(m) ? 512 : 8192 << (m->sim->config.seed % 4),
                               .reserve_bytes = 1024};
}

/* Every entry that the segments still have goes to the checker. */
static bool show_log(struct sim_member *m)
{
    const bool damage = m->sim->config.damage;
    if (damage) {
        sim_check_identity(m, m->contents.metadata.node_id, false);
        sim_check_forgotten(m, &m->contents);
    }
    uint64_t at = m->imaged ? m->contents.first_index : wal_first_index(m->wal);
    const struct raft_position snapshot = m->contents.snapshot;
    /* A repair may have written this checkpoint, or the crash came while a received snapshot was recorded. */
    if (snapshot.index > (damage ? 0 : m->shadow.count) ||
        (snapshot.index > 0 && sim_shadow_at(&m->shadow, snapshot.index)->term != snapshot.term)) {
        sim_check_snapshot(m, snapshot);
        at = m->contents.first_index;
    }
    while (at <= m->contents.last_index) {
        struct raft_entry *entries = NULL;
        size_t count = 0;
        char *reason = NULL;
        int error = wal_read(m->wal, at, m->contents.last_index, LOG_CHUNK_BYTES, &entries, &count, &reason);
        if (!went_well(m, error, "the log cannot be read", reason)) {
            return false;
        }
        for (size_t i = 0; i < count; i++) {
            sim_check_recovered(m, &entries[i]);
        }
        at += count;
        wal_entries_free(entries, count);
    }
    sim_check_recovered_all(m, m->contents.last_index, m->contents.hard_state);
    m->recovered = m->contents.last_index;
    return !m->sim->result->failed;
}

struct kv_config sim_kv_config(const struct sim_member *m)
{
    return (struct kv_config){
        .member_id = m->id,
        .bulk_delete_keys = m->sim->config.seed % 2 == 0 ? 2 : 0,
        .prefetches_history = true,
        .index_cache_changes = 1 + m->sim->config.seed % 100,
        .lease = {.min_ttl_s = 2,
                  .retry_ms = 5000 + 2 * SIM_ELECTION_MS,
                  .checkpoint_interval_ms = m->sim->lease_checkpoints ? 200 : 0,
                  .hash_seed = m->sim->config.seed},
    };
}

struct received_snapshots {
    struct wal_match_snapshots snapshots;
    struct sim_member *member;
};

static int build_snapshot(struct wal_match_snapshots *snapshots, struct core_install *install)
{
    return sim_snapshot_build(container_of(snapshots, struct received_snapshots, snapshots)->member, install->at,
                              &install->kv);
}

static int place_snapshot(struct wal_match_snapshots *snapshots, const struct core_install *install)
{
    sim_snapshot_place(container_of(snapshots, struct received_snapshots, snapshots)->member, install->at);
    return 0;
}

int sim_life_open_backend(struct sim_member *m, uint64_t id)
{
    struct kv_config settings = sim_kv_config(m);
    char *reason = NULL;
    settings.member_id = id;
    settings.rows = sim_index_rows(m);
    int error = kv_open(&settings, m->backend, &m->kv, &reason);
    if (error == 0) {
        sim_index_check(m);
    }
    return went_well(m, error, "the store cannot be used", reason) ? 0 : ERR_IO;
}

int sim_life_take_snapshot(struct sim_member *m, const struct wal_contents *log)
{
    struct received_snapshots received = {.snapshots = {.build = build_snapshot, .place = place_snapshot}, .member = m};
    const int error = wal_match_take_snapshot(&m->kv, log, &received.snapshots);
    m->backend = kv_backend(m->kv);
    return error;
}

static struct raft_config raft_settings(struct sim_member *m)
{
    struct random *random = &m->sim->random;
    return (struct raft_config){
        .seed = random_next(random),
        .notice_ms = 1,
        .pre_vote = m->sim->config.fair || m->sim->config.seed % 8 != 7,
        .log_bytes = 100 + random_below(random, 2000), /* small: entries come back from the segments */
    };
}

static bool has_server_timing(const struct sim_member *m)
{
    const struct sim_config *config = &m->sim->config;
    return config->timing == SIM_TIMING_BY_SEED ? config->seed % 7 != 6 : config->timing == SIM_TIMING_SHIPPED;
}

static struct watch_config watch_settings(struct sim_member *m)
{
    struct random *random = &m->sim->random;
    struct watch_config config = {
        .progress_interval_ms = 500,
        .prompt_progress = has_server_timing(m),
        .ring_bytes = 500 + random_below(random, 8000),
        .stream_credit_bytes = 500 + random_below(random, 4000),
        .held_bytes = 5000 + random_below(random, 10000),
        .seed = random_next(random),
        .ready = sim_watch_ready,
    };
    if (m->sim->config.seed % 3 == 1) { /* a single revision exceeds these limits */
        config.ring_bytes /= 100;
        config.held_bytes /= 100;
    }
    return config;
}

/* Apply then often waits for the disk, so that requests meet entries that are committed but not applied. */
bool sim_applies_slowly(uint64_t seed)
{
    return seed % 5 == 2;
}

static struct core_config core_settings(struct sim_member *m)
{
    static const char *const urls[] = {"http://localhost:2379"};
    struct random *random = &m->sim->random;
    return (struct core_config){
        .member_id = m->id,
        .cluster_id = m->sim->cluster_id,
        .heartbeat_ms = SIM_HEARTBEAT_MS,
        .election_ms = SIM_ELECTION_MS,
        .batch_interval_ms = 20 + (uint32_t)random_below(random, 200),
        .defer_small_batches = has_server_timing(m),
        .max_pending_bytes = sim_applies_slowly(m->sim->config.seed) ? 256 : 0,
        .snapshot_count = short_log(m) ? 2 + random_below(random, 10) : 10 + random_below(random, 200),
        .strict_reconfig = m->sim->config.seed % 2 == 0,
        .whole_check_turns = 32,
        .initial_corrupt_check = m->sim->config.seed % 3 == 0,
        .corrupt_check_ms = 1500,
        .compact_hash_check_ms = 700,
        .self_heal = m->sim->episodes.mode,
        .name = m->self.name,
        .client_urls = urls,
        .client_url_count = 1,
    };
}

/* False when the disk died meanwhile. */
static bool make_core(struct sim_member *m)
{
    struct assembly assembly = {.wal = m->wal,
                                .log = &m->contents,
                                .kv = m->kv,
                                .marks = m->repair.marks,
                                .env = &m->env,
                                .now_ms = sim_member_clock(m),
                                .wall_ms = sim_member_wall(m)};
    assembly.raft = raft_settings(m);
    assembly.watch = watch_settings(m);
    assembly.core = core_settings(m);
    sim_jobs_init(m);
    struct assembled parts;
    char *reason = NULL;
    int error = assemble(&assembly, &parts, &reason);
    if (!went_well(m, error, "the log cannot be replayed", reason)) {
        return false;
    }
    m->raft = parts.raft;
    m->hub = parts.hub;
    m->core = parts.core;
    sim_repair_attach(m);
    return true;
}

/* Its clock begins anew, as after a boot. */
static void new_clock(struct sim_member *m)
{
    m->clock_base = 1000 + random_below(&m->sim->random, 100000);
    m->clock_from = m->sim->now_ms;
    m->rate = m->sim->config.canary == SIM_CANARY_FAST_CLOCK ? 1500 : 1000;
}

void sim_life_start(struct sim_member *m)
{
    m->life++;
    m->state = SIM_UP;
    m->crashed = m->dying = m->checked = false;
    m->crash_ms = SIM_NEVER;
    m->paused_ms = m->stalled_ms = 0;
    memset(m->unreachable, 0, sizeof m->unreachable);
    new_clock(m);
    sim_nemesis_life(m);
    if (!sim_repair_start(m) || !show_log(m)) {
        return;
    }
    m->sim->result->indexes += m->left_index.len > 0;
    m->sim->result->indexes_used += kv_index_cache_exists(m->kv);
    sim_snapshot_remove_files(m);
    m->shadow.applied = kv_applied_index(m->kv);
    if (!make_core(m)) {
        return;
    }
    sim_net_links(m->sim);
    sim_trace(m->sim, "start", (uint64_t)m->slot << 32 | m->recovered, kv_applied_index(m->kv));
}

/* --- the end ------------------------------------------------------------------------------------------------------ */

void sim_life_cut_clients(struct sim_member *m)
{
    for (int i = 0; i < m->sim->client_count; i++) {
        if (m->sim->clients[i].at == m) {
            sim_client_cut(&m->sim->clients[i]);
        }
    }
    for (int i = 0; i < SIM_WATCHERS; i++) {
        if (m->sim->watchers[i].at == m) {
            sim_watcher_cut(&m->sim->watchers[i]);
        }
    }
    if (m->hash != NULL) {
        core_hash_cancel(m->hash);
        m->hash = NULL;
    }
}

static void take_apart(struct sim_member *m, bool orderly)
{
    m->dying = true;
    sim_repair_end(m);
    if (m->core != NULL) {
        sim_life_cut_clients(m);
        sim_snapshots_cut(m);
        sim_calls_cut(m);
        sim_reshape_cut(m);
        sim_jobs_abandon(m);
        sim_snapshots_cut(m); /* of views that were opened just now */
        sim_index_leave(m);
        core_free(m->core); /* and the state machine */
    } else if (m->kv != NULL) {
        kv_close(m->kv);
    }
    if (m->built != NULL) {
        backend_close(m->built);
        m->built = NULL;
    }
    watch_hub_free(m->hub);
    if (m->wal != NULL && orderly) {
        wal_close(m->wal);
    } else if (m->wal != NULL) {
        wal_abandon(m->wal);
    }
    wal_contents_free(&m->contents);
    m->contents = (struct wal_contents){0};
    m->core = NULL;
    m->raft = NULL;
    m->kv = NULL;
    m->hub = NULL;
    m->wal = NULL;
    m->state = SIM_DOWN;
    m->start_ms = SIM_NEVER;
    m->crash_ms = SIM_NEVER;
    m->crashed = m->dirty = false;
    sim_net_links(m->sim);
}

void sim_life_stop(struct sim_member *m)
{
    if (m->state == SIM_UP) {
        take_apart(m, true);
    }
    memory_fs_kill(m->disk);
}

static void lose_power(struct sim_member *m, bool power_loss)
{
    if (power_loss) {
        memory_fs_crash(m->disk, random_next(&m->sim->random));
        m->sim->result->power_losses++;
        sim_fault(m->sim, SIM_POWER_LOSS, m->slot, 0);
    } else {
        memory_fs_kill(m->disk);
        sim_fault(m->sim, SIM_KILL, m->slot, 0);
    }
    if (m->backend == NULL) {
        return;
    }
    /* What the core was told is durable; a commit that it wasn't told of may have happened or not. */
    size_t commits = backend_memory_commits(m->backend);
    size_t kept = m->commits_reported + random_below(&m->sim->random, commits - m->commits_reported + 1);
    m->backend = backend_memory_crash(m->backend, kept);
    m->commits_reported = 0;
}

void sim_life_crash(struct sim_member *m)
{
    struct sim *s = m->sim;
    if (sim_disk_dead(m)) {
        sim_fault(s, SIM_DISK_DEAD, m->slot, memory_fs_calls(m->disk));
    }
    bool power_loss = random_below(&s->random, 3) > 0;
    sim_trace(s, "crash", power_loss, memory_fs_calls(m->disk));
    take_apart(m, false);
    memory_fs_fail(m->disk, 0, 0, false);
    sim_nemesis_fill(m, false); /* a start needs some space */
    lose_power(m, power_loss);
    for (unsigned i = 0; i < s->member_count && !power_loss; i++) {
        sim_net_refuse(m, &s->members[i]);
    }
    s->result->crashes++;
    bool soon = s->config.members == 1 || s->ending || !s->nemesis.storm;
    m->start_ms = m->stays_down ? SIM_NEVER : s->now_ms + sim_between(s, 20, soon ? 220 : 4000);
    m->crash_ms = m->leaving ? s->now_ms : SIM_NEVER;
}

static void throw_away(struct sim_member *m)
{
    sim_snapshot_remove_files(m);
    backend_close(m->backend);
    buffer_free(&m->left_index);
    buffer_free(&m->new_index);
    memory_fs_free(m->disk);
    sim_check_discarded(m);
    sim_shadow_free(&m->shadow);
    sim_damage_free(&m->damage);
    free(m->finished);
    m->finished = NULL;
    m->finished_capacity = 0;
    m->backend = NULL;
    m->disk = NULL;
    m->state = SIM_ABSENT;
}

void sim_life_end(struct sim_member *m)
{
    if (m->state == SIM_UP || m->repair.open) {
        take_apart(m, false);
    }
    if (m->state != SIM_ABSENT) {
        throw_away(m);
    }
}
