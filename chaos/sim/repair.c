/* The simulated host of self-repair: runs core/member/heal.h at each start, scrubs a running member, and restarts a
 * member that has found damage. A supervisor starts a member that has stopped again and again. */
#include "base/error.h"
#include "chaos/sim/sim_impl.h"
#include "chaos/sim/snapshot.h"
#include "core/restart.h"
#include "core/wal_repair.h"
#include "raft/wal/wal_salvage.h"
#include "tests/support/memory_fs.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define RETRY_MS 1000
#define SUPERVISOR_MS 3000
#define SCRUB_MS 4000
#define START_CALLS 120 /* to the disk, in a typical repair at a start */

static struct sim_member *member_of(struct heal *heal)
{
    return container_of(heal, struct sim_member, repair.heal);
}

struct repair_log sim_repair_log(const struct sim_member *m)
{
    return (struct repair_log){.fs = memory_fs_vtable(m->disk), .data_dir = SIM_DATA_DIR};
}

/* --- the store ---------------------------------------------------------------------------------------------------- */

/* The store is not on the simulated disk. This call lets the process crash before a step that concerns it. */
static int reach_disk(struct sim_member *m)
{
    const struct wal_fs *fs = memory_fs_vtable(m->disk);
    return fs->make_dir(fs, SIM_SNAP_DIR) == -EIO ? ERR_IO : 0;
}

static void close_store(struct heal *heal)
{
    struct sim_member *m = member_of(heal);
    if (m->kv != NULL) {
        kv_close(m->kv);
        m->kv = NULL;
    }
}

static int open_store(struct heal *heal, const struct wal_contents *log, struct kv **kv, char **reason)
{
    struct sim_member *m = member_of(heal);
    if (m->backend == NULL) {
        return ERR_ABSENT;
    }
    int error = m->damage.store == SIM_STORE_BAD_OPEN ? ERR_CORRUPT_DATA : sim_life_open_store(m, log);
    if (error != 0) {
        close_store(heal);
        *reason = mem_strdup("db: a page is corrupt");
    }
    *kv = m->kv;
    return error;
}

static int set_store_aside(struct heal *heal, const char *dir, bool keep_spare, char **reason)
{
    (void)keep_spare, (void)reason;
    struct sim_member *m = member_of(heal);
    int error = reach_disk(m);
    if (error == 0 && m->backend != NULL) {
        char *path = mem_printf("%s/db", dir);
        memory_fs_put(m->disk, path, bytes_str("db"));
        free(path);
        backend_close(m->backend);
        m->backend = NULL;
        m->commits_told = 0;
        m->damage.store = SIM_STORE_SOUND;
        m->damage.diverged = false;
    }
    return error;
}

static int place(struct heal *heal, struct raft_position at, char **reason)
{
    (void)reason;
    struct sim_member *m = member_of(heal);
    if (reach_disk(m) != 0) {
        return ERR_IO;
    }
    if (m->damage.store != SIM_STORE_SOUND || sim_damage_has_row(m)) {
        sim_fail(m->sim, "member %u overwrites its damaged store", m->slot);
    }
    close_store(heal);
    backend_close(m->backend);
    m->backend = m->built;
    m->kv = m->repair.fetched;
    m->repair.fetched = NULL;
    sim_image_place(m, at);
    sim_damage_count(m, SIM_REPAIR_FETCHED);
    return 0;
}

/* --- at a start --------------------------------------------------------------------------------------------------- */

static int64_t wall_ms(struct heal *heal)
{
    return sim_member_wall(member_of(heal));
}

static void report(struct heal *heal, const struct repair_record *record)
{
    static const enum sim_damage_count counts[REPAIR_KINDS] = {[REPAIR_WAL] = SIM_REPAIR_WAL,
                                                               [REPAIR_DATABASE] = SIM_REPAIR_STORE,
                                                               [REPAIR_HASH] = SIM_REPAIR_HASH,
                                                               [REPAIR_REPLACE] = SIM_REPAIR_REPLACE};
    if (record->state == REPAIR_FINISHED && !sim_disk_dead(member_of(heal))) {
        sim_damage_count(member_of(heal), counts[record->kind]);
    }
}

static const struct heal_host host = {.open_store = open_store,
                                      .close_store = close_store,
                                      .set_store_aside = set_store_aside,
                                      .look = sim_repair_look,
                                      .fetch = sim_repair_fetch,
                                      .replace = sim_repair_replace,
                                      .place = place,
                                      .wall_ms = wall_ms,
                                      .report = report};

static void release(struct sim_member *m)
{
    struct sim_repair *r = &m->repair;
    if (r->open) {
        heal_free(&r->heal);
    }
    if (r->fetched != NULL) {
        kv_close(r->fetched);
        backend_close(m->built);
        m->built = NULL;
    }
    r->open = r->replaced = false;
    r->fetched = NULL;
    r->download = NULL;
    r->downloaded.index = 0;
}

void sim_repair_end(struct sim_member *m)
{
    sim_repair_cut(m);
    release(m);
}

bool sim_repair_plan_crash(struct sim_member *m, uint64_t calls)
{
    if (m->damage.interruptions == 0 || sim_disk_dead(m)) {
        return false;
    }
    m->damage.interruptions--;
    memory_fs_fail(m->disk, sim_between(m->sim, 1, calls), -EIO, true);
    sim_check_heal_over(m->sim); /* this calm period has a fault after all */
    return true;
}

static void attempt(struct sim_member *m)
{
    struct sim *s = m->sim;
    struct sim_repair *r = &m->repair;
    if (!r->open) {
        r->heal = (struct heal){.host = &host,
                                .mode = s->episodes.mode,
                                .log = sim_repair_log(m),
                                .wal_config = sim_wal_config(m),
                                .snap_dir = SIM_SNAP_DIR};
        r->open = true;
        r->peer_answered = false;
    }
    bool planned = sim_repair_plan_crash(m, START_CALLS);
    const struct sim_files before = sim_check_files(m);
    r->result = heal_run(&r->heal);
    r->damage = r->heal.damage;
    sim_trace(s, "heal", m->slot, (uint64_t)r->result << 8 | r->damage);
    if (s->config.verbose && r->damage != HEAL_INTACT) {
        fprintf(stderr, "    %s; %s\n", r->heal.cause, r->heal.why == NULL ? "" : r->heal.why);
    }
    m->crashed = sim_disk_dead(m);
    if (planned && !m->crashed) {
        memory_fs_fail(m->disk, 0, 0, false);
        m->damage.interruptions++;
    }
    if (!m->crashed) {
        sim_check_attempt(m, &before);
    } else if (m->damage.hit && r->damage != HEAL_INTACT) {
        sim_damage_count(m, SIM_REPAIR_INTERRUPTED);
    }
}

/* The operator goes on if the member bootstraps between its removal and the addition of the learner. */
static void operate(struct sim_member *m)
{
    struct sim_repair *r = &m->repair;
    struct heal_cluster cluster;
    bool unusable = r->result == HEAL_STOP || (m->damage.excuse == SIM_BOOTSTRAPPED_ALONE && r->result == HEAL_READY);
    if (unusable && m->sim->episodes.operator_replaces && sim_repair_look(&r->heal, &cluster, NULL) == 0) {
        r->replacing = cluster.id != 0 && cluster.started ? cluster.id : r->replacing;
        sim_repair_replace(&r->heal, r->replacing, NULL);
    }
}

static void stay_down(struct sim_member *m, enum heal_result before)
{
    struct sim *s = m->sim;
    struct sim_repair *r = &m->repair;
    if (r->result != before && (r->result == HEAL_STOP || r->result == HEAL_LIMIT)) {
        sim_damage_count(m, r->result == HEAL_STOP ? SIM_REPAIR_REFUSED : SIM_REPAIR_LIMITED);
    }
    if (r->result != HEAL_WAIT) {
        sim_life_stop(m);
        sim_nemesis_fill(m, false);
    }
    m->state = SIM_DOWN;
    m->crash_ms = SIM_NEVER;
    m->start_ms = s->now_ms + sim_between(s, 50, r->result == HEAL_WAIT ? RETRY_MS : SUPERVISOR_MS);
}

bool sim_repair_start(struct sim_member *m)
{
    struct sim_repair *r = &m->repair;
    enum heal_result before = r->result;
    attempt(m);
    if (m->crashed || m->sim->result->failed) {
        return false;
    }
    operate(m);
    if (r->result != HEAL_READY && r->result != HEAL_JOINED) {
        stay_down(m, before);
        return false;
    }
    m->sim->episodes.milestone |= r->result == HEAL_JOINED;
    r->marks = r->heal.marks & (REPAIR_MARK_PROMOTE | REPAIR_MARK_REBUILT);
    m->wal = r->heal.wal;
    m->contents = r->heal.contents;
    r->heal.wal = NULL;
    r->heal.contents = (struct wal_contents){0};
    release(m);
    return true;
}

/* --- a running member --------------------------------------------------------------------------------------------- */

static void restart(struct sim_member *m, enum repair_kind kind, const char *reason)
{
    const struct repair_log log = sim_repair_log(m);
    if (m->dying || m->crashed) {
        return;
    }
    if (!m->damage.hit) {
        sim_fail(m->sim, "member %u finds damage where there is none: %s", m->slot, reason);
    }
    sim_trace(m->sim, reason, m->slot, kind);
    bool marked = repair_log_need(&log, kind, m->id, sim_member_wall(m), reason) == 0 && kind != REPAIR_WAL;
    sim_damage_count(m, SIM_REPAIR_RESTART);
    sim_check_heal_over(m->sim);
    m->sim->episodes.milestone |= marked;
    m->crashed = true;
}

void sim_repair_damaged(struct core_env *env, enum core_damage damage, const char *reason)
{
    static const enum repair_kind kinds[] = {[CORE_DAMAGE_LOG] = REPAIR_WAL,
                                             [CORE_DAMAGE_DATABASE] = REPAIR_DATABASE,
                                             [CORE_DAMAGE_HASH] = REPAIR_HASH,
                                             [CORE_DAMAGE_LOST_ENTRIES] = REPAIR_REPLACE};
    restart(container_of(env, struct sim_member, env), kinds[damage], reason);
}

void sim_repair_removed(struct sim_member *m)
{
    const struct repair_log log = sim_repair_log(m);
    (void)repair_marks_set(&log, REPAIR_MARK_REMOVED);
    m->crashed = true;
}

static void healed(void *arg, enum core_heal_outcome outcome)
{
    struct sim_member *m = arg;
    const struct repair_log log = sim_repair_log(m);
    unsigned mark = outcome == CORE_HEAL_PROMOTED ? REPAIR_MARK_PROMOTE : REPAIR_MARK_REBUILT;
    if (outcome == CORE_HEAL_HASH_DIFFERS_AGAIN) {
        sim_fail(m->sim, "the hash of member %u differs again after a rebuild", m->slot);
    } else if (!m->dying && repair_marks_clear(&log, mark) == 0) {
        m->repair.marks &= ~mark;
    }
    m->crashed |= sim_disk_dead(m);
}

void sim_repair_attach(struct sim_member *m)
{
    core_on_heal(m->core, healed, m);
    m->damage.scrubbed = false; /* a power loss may have brought back a released segment */
    m->repair.scrub_ms = m->sim->now_ms + random_below(&m->sim->random, SCRUB_MS);
}

static int scrub_wal(struct sim_member *m, char **reason)
{
    struct wal_segment_file *segments = NULL;
    size_t count = 0;
    uint32_t crc = 0;
    memory_fs_quiet(m->disk, true);
    int error = wal_list_segments(m->wal, &segments, &count, reason);
    for (size_t i = 0; error == 0 && i < count; i++) {
        error = wal_check_segment(memory_fs_vtable(m->disk), &segments[i], &crc, reason);
    }
    memory_fs_quiet(m->disk, false);
    wal_segment_files_free(segments, count);
    return error;
}

static struct restart_resources resources(void *arg)
{
    struct sim_member *m = arg;
    const struct repair_log log = sim_repair_log(m);
    memory_fs_quiet(m->disk, true);
    const bool within_limit = repair_log_allows(&log, REPAIR_DATABASE, sim_member_wall(m));
    memory_fs_quiet(m->disk, false);
    return (struct restart_resources){.allowed = true,
                                      .within_limit = within_limit,
                                      .free_bytes = m->full ? 0 : UINT64_MAX,
                                      .wal_segment_bytes = sim_wal_config(m).segment_bytes};
}

void sim_repair_scrub(struct sim_member *m)
{
    char *reason = NULL;
    if (m->sim->now_ms < m->repair.scrub_ms) {
        return;
    }
    m->repair.scrub_ms = m->sim->now_ms + sim_between(m->sim, SCRUB_MS / 4, SCRUB_MS);
    m->dirty = true;
    if (list_empty(&m->log_queue.jobs) && log_jobs_idle(&m->log_jobs) != 0) {
        return;
    }
    if (m->damage.store != SIM_STORE_SOUND) {
        core_database_corrupt(m->core, "db: a row is corrupt", resources, m);
    } else if (scrub_wal(m, &reason) == 0) {
        core_database_intact(m->core);
        m->damage.scrubbed = !core_wal_repairing(m->core);
        core_compare_hash(m->core);
    } else if (m->damage.wal_hit) {
        sim_trace(m->sim, reason, m->slot, 0);
        core_wal_damaged(m->core, reason);
    } else {
        sim_fail(m->sim, "the scrub of member %u finds damage where there is none: %s", m->slot, reason);
    }
    free(reason);
}
