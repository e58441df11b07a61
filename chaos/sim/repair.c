/* The simulated host of the start procedure and of self-repair: runs core/start/start.h, scrubs a running member, and restarts a
 * member that has found damage. A supervisor starts a member that has stopped again and again. */
#include "base/error.h"
#include "chaos/sim/sim_impl.h"
#include "chaos/sim/snapshot.h"
#include "core/repair/restart.h"
#include "core/repair/wal_repair.h"
#include "tests/support/memory_fs.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define RETRY_MS 1000
#define SUPERVISOR_MS 3000
#define SCRUB_MS 4000
#define START_CALLS 120 /* to the disk, in a typical repair at a start */

static struct sim_member *member_of(struct start *start)
{
    return container_of(start, struct sim_member, repair.start);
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

static void close_backend(struct start *start)
{
    struct sim_member *m = member_of(start);
    if (m->kv != NULL) {
        kv_close(m->kv);
        m->kv = NULL;
    }
}

static int open_backend(struct start *start, bool create, struct kv **kv, char **reason)
{
    struct sim_member *m = member_of(start);
    if (m->backend == NULL && !create) {
        return ERR_ABSENT;
    }
    m->backend = m->backend != NULL ? m->backend : backend_open_memory();
    const int error = m->damage.backend == SIM_BACKEND_BAD_OPEN
                          ? ERR_CORRUPT_DATA
                          : sim_life_open_backend(m, start->facts.files.self.node_id);
    if (error != 0) {
        close_backend(start);
        *reason = mem_strdup("db: a page is corrupt");
    }
    *kv = m->kv;
    return error;
}

/* A snapshot that cannot be installed is as good as none. */
static int take_snapshot(struct start *start, struct kv **kv, char **reason)
{
    (void)reason;
    (void)sim_life_take_snapshot(member_of(start), &start->contents);
    *kv = member_of(start)->kv;
    return 0;
}

static int set_backend_aside(struct start *start, const char *dir, bool keep_spare, char **reason)
{
    (void)keep_spare, (void)reason;
    struct sim_member *m = member_of(start);
    int error = reach_disk(m);
    if (error == 0 && m->backend != NULL) {
        char *path = mem_printf("%s/db", dir);
        memory_fs_put(m->disk, path, bytes_str("db"));
        free(path);
        backend_close(m->backend);
        m->backend = NULL;
        m->commits_reported = 0;
        m->damage.backend = SIM_BACKEND_SOUND;
        m->damage.diverged = false;
    }
    return error;
}

static int place(struct start *start, struct raft_position at, char **reason)
{
    (void)reason;
    struct sim_member *m = member_of(start);
    if (reach_disk(m) != 0) {
        return ERR_IO;
    }
    if (m->damage.backend != SIM_BACKEND_SOUND || sim_damage_has_row(m)) {
        sim_fail(m->sim, "member %u overwrites its damaged store", m->slot);
    }
    close_backend(start);
    backend_close(m->backend);
    m->backend = m->built;
    m->kv = m->repair.fetched;
    m->repair.fetched = NULL;
    sim_snapshot_place(m, at);
    sim_damage_count(m, SIM_REPAIR_FETCHED);
    return 0;
}

/* --- at a start --------------------------------------------------------------------------------------------------- */

static int64_t wall_ms(struct start *start)
{
    return sim_member_wall(member_of(start));
}

static void report(struct start *start, const struct repair_record *record)
{
    static const enum sim_damage_count counts[REPAIR_KINDS] = {[REPAIR_WAL] = SIM_REPAIR_WAL,
                                                               [REPAIR_DATABASE] = SIM_REPAIR_BACKEND,
                                                               [REPAIR_HASH] = SIM_REPAIR_HASH,
                                                               [REPAIR_REPLACE] = SIM_REPAIR_REPLACE};
    if (record->state == REPAIR_FINISHED && !sim_disk_dead(member_of(start))) {
        sim_damage_count(member_of(start), counts[record->kind]);
    }
}

static void note_damage(struct sim_member *m)
{
    struct sim_repair *r = &m->repair;
    const struct start_facts *facts = &r->start.facts;
    const bool harmless = facts->files.snapshot_pending || facts->files.damage == START_OUTCAST ||
                          (facts->files.damage == START_EMPTY && !facts->known_as_started);
    r->damage = !harmless && facts->files.damage > r->damage ? facts->files.damage : r->damage;
    r->peer_answered |= facts->survey.started;
}

static void acted(struct start *start, enum start_action action)
{
    sim_trace(member_of(start)->sim, "start action", member_of(start)->slot, action);
    note_damage(member_of(start));
}

static const struct start_host host = {.open_backend = open_backend,
                                       .close_backend = close_backend,
                                       .take_snapshot = take_snapshot,
                                       .set_backend_aside = set_backend_aside,
                                       .place = place,
                                       .ask = sim_repair_ask,
                                       .find_peers = sim_repair_find_peers,
                                       .replace = sim_repair_replace,
                                       .download = sim_repair_download,
                                       .wall_ms = wall_ms,
                                       .report = report,
                                       .acted = acted};

static void release(struct sim_member *m)
{
    struct sim_repair *r = &m->repair;
    if (r->open) {
        start_free(&r->start);
    }
    sim_repair_drop_download(m);
    r->open = false;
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
    sim_check_liveness_cancel(m->sim); /* this calm period has a fault after all */
    return true;
}

static struct start_settings settings_of(struct sim_member *m)
{
    const struct sim *s = m->sim;
    return (struct start_settings){.self = m->self,
                                   .initial = m->first ? s->founders : &m->self,
                                   .initial_count = m->first ? s->config.members : 1,
                                   .token = SIM_TOKEN,
                                   .joins = !m->first,
                                   .self_heal = s->episodes.mode,
                                   .log = sim_repair_log(m),
                                   .wal = sim_wal_config(m),
                                   .snap_dir = SIM_SNAP_DIR};
}

/* A crash may have interrupted the action, so this cannot wait for its end. */
static void check_new_wal(struct sim_member *m)
{
    const struct start *start = &m->repair.start;
    const bool founded = start->decision.action == START_FOUND || (start->is_new && !start->joined);
    if (founded && m->sim->config.damage) {
        sim_check_identity(m, m->sim->first_ids[m->slot], true);
    }
    if ((founded || (start->is_new && !m->sim->config.damage)) && m->shadow.durable > 0) {
        sim_fail(m->sim, "the log of member %u is gone, %" PRIu64 " entries were synced", m->slot, m->shadow.durable);
    }
}

static void attempt(struct sim_member *m)
{
    struct sim *s = m->sim;
    struct sim_repair *r = &m->repair;
    if (!r->open) {
        r->start = (struct start){.host = &host, .settings = settings_of(m)};
        r->open = true;
        r->peer_answered = false;
    }
    bool planned = sim_repair_plan_crash(m, START_CALLS);
    const struct sim_files before = sim_check_files(m);
    r->damage = START_INTACT;
    r->result = start_run(&r->start);
    note_damage(m);
    check_new_wal(m);
    sim_trace(s, "start", m->slot, (uint64_t)r->result << 8 | r->damage);
    if (s->config.verbose && r->damage != START_INTACT) {
        fprintf(stderr, "    %s; %s\n", r->start.cause, r->start.why == NULL ? "" : r->start.why);
    }
    /* A supervisor restarts a member that finds no free space until there is some. */
    m->crashed = sim_disk_dead(m) || (r->result == START_FAILED && r->start.error == ERR_DISK_FULL);
    if (planned && !sim_disk_dead(m)) {
        memory_fs_fail(m->disk, 0, 0, false);
        m->damage.interruptions++;
    }
    if (!m->crashed) {
        sim_check_attempt(m, &before);
    } else if (m->damage.hit && r->damage != START_INTACT) {
        sim_damage_count(m, SIM_REPAIR_INTERRUPTED);
    }
}

/* The operator goes on if the member bootstraps between its removal and the addition of the learner. */
static void operate(struct sim_member *m)
{
    struct sim_repair *r = &m->repair;
    const bool advised =
        r->result == START_REFUSED && (r->start.decision.advice & (ADVICE_REPLACE | ADVICE_REJOIN)) != 0;
    const bool unusable = advised || (m->damage.excuse == SIM_BOOTSTRAPPED_ALONE && r->result == START_READY);
    struct sim_member *peer = NULL;
    for (unsigned i = 0; unusable && m->sim->episodes.operator_replaces && i < m->sim->member_count; i++) {
        struct sim_member *other = &m->sim->members[i];
        if (other != m && sim_member_awake(other) && (peer == NULL || other->shadow.applied > peer->shadow.applied)) {
            peer = other;
        }
    }
    if (peer != NULL) {
        size_t count;
        const struct kv_member *members = kv_members(peer->kv, &count);
        const struct kv_member *old = survey_find(members, count, 0, &m->self.peer_urls);
        r->replacing = old != NULL && old->client_url_count > 0 ? old->id : r->replacing;
        sim_repair_request_replacement(m, peer, r->replacing);
    }
}

static void stay_down(struct sim_member *m, enum start_result before)
{
    struct sim *s = m->sim;
    struct sim_repair *r = &m->repair;
    if (r->result == START_REFUSED && before != START_REFUSED && s->config.damage) {
        sim_damage_count(m, r->start.decision.reason == START_RATE_LIMIT ? SIM_REPAIR_LIMITED : SIM_REPAIR_REFUSED);
    }
    if (r->result != START_WAITING) {
        sim_life_stop(m);
        sim_nemesis_fill(m, false);
    }
    m->state = SIM_DOWN;
    m->crash_ms = SIM_NEVER;
    m->start_ms = s->now_ms + sim_between(s, 50, r->result == START_WAITING || !m->first ? RETRY_MS : SUPERVISOR_MS);
}

bool sim_repair_start(struct sim_member *m)
{
    struct sim_repair *r = &m->repair;
    const enum start_result before = r->result;
    attempt(m);
    if (m->crashed || m->sim->result->failed) {
        return false;
    }
    operate(m);
    if (r->result != START_READY) {
        stay_down(m, before);
        return false;
    }
    m->sim->episodes.milestone |= r->start.joined;
    m->commits_reported = backend_memory_commits(m->backend);
    r->marks = r->start.facts.files.marks;
    m->wal = r->start.wal;
    m->contents = r->start.contents;
    r->start.wal = NULL;
    r->start.contents = (struct wal_contents){0};
    release(m);
    return true;
}

/* --- a running member --------------------------------------------------------------------------------------------- */

void sim_repair_damaged(struct core_env *env, enum core_damage damage, const char *reason)
{
    struct sim_member *m = container_of(env, struct sim_member, env);
    const enum repair_kind kind = marks_repair_for(damage);
    const struct repair_log log = sim_repair_log(m);
    if (m->dying || m->crashed) {
        return;
    }
    if (!m->damage.hit) {
        sim_fail(m->sim, "member %u finds damage where there is none: %s", m->slot, reason);
    }
    sim_trace(m->sim, reason, m->slot, kind);
    bool marked = marks_note_damage(&log, damage, m->id, sim_member_wall(m), reason) == 0 && kind != REPAIR_WAL;
    sim_damage_count(m, SIM_REPAIR_RESTART);
    sim_check_liveness_cancel(m->sim);
    m->sim->episodes.milestone |= marked;
    m->crashed = true;
}

void sim_repair_removed(struct sim_member *m)
{
    const struct repair_log log = sim_repair_log(m);
    marks_note_removal(&log, m->sim->episodes.mode);
    m->crashed = true;
}

static void healed(void *arg, enum core_repair_outcome outcome)
{
    struct sim_member *m = arg;
    const struct repair_log log = sim_repair_log(m);
    if (outcome == CORE_REPAIR_HASH_DIFFERS_AGAIN) {
        sim_fail(m->sim, "the hash of member %u differs again after a rebuild", m->slot);
    } else if (!m->dying) {
        marks_note_repair(&log, &m->repair.marks, outcome);
    }
    m->crashed |= sim_disk_dead(m);
}

void sim_repair_attach(struct sim_member *m)
{
    core_on_repair(m->core, healed, m);
    m->damage.scrubbed = false; /* a power loss may have brought back a released segment */
    m->repair.scrub_ms = m->sim->now_ms + random_below(&m->sim->random, SCRUB_MS);
}

static int scrub_wal(struct sim_member *m, char **reason)
{
    memory_fs_quiet(m->disk, true);
    const int error = memory_scrub_wal(m->wal, memory_fs_vtable(m->disk), reason);
    memory_fs_quiet(m->disk, false);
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
    if (m->damage.backend != SIM_BACKEND_SOUND) {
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
