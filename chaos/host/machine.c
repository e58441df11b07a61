/* A running member: its jobs, its turns, its scrub and its exit. */
#include "chaos/host/host_impl.h"

#include "base/check.h"
#include "base/error.h"
#include "core/member/assemble.h"
#include "core/member/backend_jobs.h"
#include "core/member/checkpoint.h"
#include "core/repair/repair.h"
#include "core/repair/restart.h"
#include "core/repair/wal_repair.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { TURNS_MAX = 10000, FULL_DISK_RETRY_MS = 100, EXEC_MS = 50 };

void machine_init(struct machine *m, struct network *network)
{
    CHECK(network->count < MACHINES_MAX);
    *m = (struct machine){.network = network, .slot = network->count};
    network->machines[network->count++] = m;
}

void machine_note(const struct machine *m, const char *format, ...)
{
    va_list args;
    if (m->network->verbose) {
        fprintf(stderr, "%8.2f m%u ", (double)machine_now_ms(m) / 1000, m->slot);
        va_start(args, format);
        vfprintf(stderr, format, args);
        va_end(args);
        fputc('\n', stderr);
    }
}

/* --- jobs --------------------------------------------------------------------------------------------------------- */

static void start_job(struct core_env *env, struct core_job *job)
{
    struct machine *m = machine_of_env(env);
    if (job->kind == CORE_CHECKPOINT) {
        checkpoint_fill(&job->checkpoint, core_kv(m->core));
    }
    list_push_back(job_queue(job->kind) == JOB_QUEUE_LOG ? &m->log_jobs : &m->other_jobs, &job->node);
    m->dirty = true;
}

static struct core_space space(struct core_env *env)
{
    const struct wal_space left = wal_space(machine_of_env(env)->log.wal);
    return (struct core_space){left.ordinary_bytes, left.total_bytes};
}

static uint64_t clock_ns(struct core_env *env)
{
    return machine_now_ms(machine_of_env(env)) * 1000000;
}

static void retire(struct core_env *env, struct kv *kv)
{
    (void)env;
    memory_kv_close(kv);
}

/* A real member makes no checkpoint without a new spare database, so the WAL continues from the spare one in either case. */
static void refresh_spare(struct machine *m)
{
    if (m->network->settings.keeps_spare) {
        memory_snapshot_of(m->volume.backend, &m->volume.spare);
    }
}

static void log_done(struct log_jobs *log, struct core_job *job)
{
    struct machine *m = container_of(log, struct machine, log);
    if (job->kind == CORE_CHECKPOINT && job->error == 0) {
        refresh_spare(m);
    }
    m->dirty = true;
    core_job_done(m->core, job);
}

static void log_trouble(struct log_jobs *log, const char *what, const char *reason, bool fatal)
{
    CHECK(!fatal, "%s: %s", what, reason);
    machine_note(container_of(log, struct machine, log), "%s: %s", what, reason);
}

static int install(struct machine *m, struct core_install *job)
{
    const struct kv_config settings = machine_kv_settings(m->id);
    CHECK(memory_snapshot_open(&m->raft_snapshot, job->at, &settings, &job->kv, NULL) == 0);
    machine_note(m, "installs a Raft snapshot at %" PRIu64, job->at.index);
    CALL_HOOK(m, installed, m, job->at);
    return 0;
}

static int carry_out(struct machine *m, struct core_job *job)
{
    if (job->kind == CORE_COMMIT && m->dying) {
        return ERR_DISK_FULL; /* the core stops without its last commit */
    }
    if (job->kind == CORE_INSTALL || job->kind == CORE_WORK) {
        return job->kind == CORE_INSTALL ? install(m, &job->install) : job->work.run(job->work.arg);
    }
    const int error = backend_job_run(&m->volume.backend, job);
    if (job->kind == CORE_PLACE) {
        m->volume.fault = BACKEND_SOUND;
        refresh_spare(m);
    }
    return error;
}

static void run_log_jobs(struct machine *m)
{
    int error = log_jobs_run(&m->log, &m->log_jobs);
    error = error != 0 ? error : wal_prepare(m->log.wal);
    CHECK(error == 0 || error == ERR_DISK_FULL, "%s", error_name(error));
    m->disk_full = error != 0;
}

/* --- exits -------------------------------------------------------------------------------------------------------- */

void machine_exit_for(struct machine *m, enum machine_exit exit, const char *reason)
{
    if (m->exit == EXIT_NONE && !m->dying) {
        m->exit = exit;
        machine_note(m, "exits: %s", reason);
    }
}

static void damaged(struct core_env *env, enum core_damage damage, const char *reason)
{
    struct machine *m = machine_of_env(env);
    if (m->exit == EXIT_NONE && !m->dying) {
        (void)marks_note_damage(&m->repairs, damage, m->id, machine_wall_ms(m), reason);
        machine_exit_for(m, damage == CORE_DAMAGE_DATABASE ? EXIT_CORRUPT : EXIT_FOR_REPAIR, reason);
    }
}

void machine_note_removal(struct machine *m)
{
    if (!m->dying) {
        marks_note_removal(&m->repairs, m->network->settings.self_heal);
    }
    machine_exit_for(m, EXIT_REMOVED, "it was removed from the cluster");
}

static void members_changed(struct core_env *env)
{
    struct machine *m = machine_of_env(env);
    if (m->core == NULL) {
        return;
    }
    m->identity = (struct peer_identity){core_history(m->core), core_lineage(m->core)->fingerprint};
    if (kv_member_removed(core_kv(m->core), m->id)) {
        machine_note_removal(m);
    }
}

static void healed(void *arg, enum core_repair_outcome outcome)
{
    struct machine *m = arg;
    if (outcome == CORE_REPAIR_HASH_DIFFERS_AGAIN) {
        machine_exit_for(m, EXIT_DIFFERS, "its hash differs again after a rebuild");
    } else if (!m->dying) {
        marks_note_repair(&m->repairs, &(struct marks){0}, outcome);
    }
}

static void take_events(struct machine *m)
{
    struct core_event event;
    while (core_take_event(m->core, &event)) {
        if (event.kind == CORE_EVENT_INITIAL_END && event.error != 0) {
            machine_exit_for(m, EXIT_DIFFERS, "the initial corruption check has failed");
        } else if (event.reason != NULL && !m->dying) {
            machine_note(m, "logs event %d: %s", (int)event.kind, event.reason);
        }
    }
}

/* --- turns -------------------------------------------------------------------------------------------------------- */

void machine_turn(struct machine *m)
{
    m->dirty = true;
    for (unsigned turns = 0; m->dirty && !machine_is_paused(m) && (m->exit == EXIT_NONE || m->dying); turns++) {
        CHECK(turns < TURNS_MAX, "a member never comes to rest");
        m->dirty = false;
        const bool more = core_turn(m->core, machine_now_ms(m), machine_wall_ms(m));
        m->dirty |= more || !list_empty(&m->other_jobs);
        if (!list_empty(&m->log_jobs) || m->disk_full) {
            run_log_jobs(m);
        }
        if (!m->dying) {
            CALL_HOOK(m, turned, m);
        }
        while (!list_empty(&m->other_jobs)) {
            struct core_job *job = container_of(list_pop_front(&m->other_jobs), struct core_job, node);
            job->error = carry_out(m, job);
            core_job_done(m->core, job);
        }
    }
    take_events(m);
}

uint64_t machine_deadline(const struct machine *m)
{
    if (m->core == NULL) {
        return m->volume.disk != NULL ? m->start_ms : HOST_NEVER;
    }
    if (machine_is_paused(m)) {
        return m->paused_until_ms;
    }
    const uint64_t now_ms = machine_now_ms(m), due_ms = core_deadline(m->core);
    if (m->dirty || m->exit != EXIT_NONE) {
        return now_ms;
    }
    return m->disk_full && due_ms > now_ms + FULL_DISK_RETRY_MS ? now_ms + FULL_DISK_RETRY_MS : due_ms;
}

void machine_tick(struct machine *m)
{
    if (machine_deadline(m) > machine_now_ms(m) && !(m->core != NULL && m->disk_full)) {
        return;
    }
    if (m->core == NULL) {
        machine_start(m);
        return;
    }
    machine_turn(m);
    if (m->exit != EXIT_NONE) {
        const bool executes = m->exit == EXIT_FOR_REPAIR || m->exit == EXIT_CORRUPT || m->exit == EXIT_CONFLICT;
        m->start_ms = machine_now_ms(m) + (executes ? EXEC_MS : m->network->settings.restart_ms);
        machine_kill(m);
    }
}

/* --- the process -------------------------------------------------------------------------------------------------- */

static struct core_config core_settings(const struct machine *m, const struct start *start)
{
    static const char *const urls[] = {"http://client.test:2379"};
    const struct network_settings *settings = &m->network->settings;
    return (struct core_config){.member_id = m->id,
                                .cluster_id = m->cluster_id,
                                .heartbeat_ms = settings->heartbeat_ms,
                                .defer_small_batches = settings->defers_commits,
                                .snapshot_count = settings->short_wal ? 8 : 0,
                                .strict_reconfig = settings->strict_reconfig,
                                .initial_corrupt_check = settings->initial_check && !start->is_new,
                                .lineage_seed = random_next(m->network->random),
                                .self_heal = settings->self_heal,
                                .takeover = start->facts.files.takeover,
                                .name = m->network->members[m->slot].name,
                                .client_urls = urls,
                                .client_url_count = 1};
}

static void assemble_core(struct machine *m, const struct start *start)
{
    struct assembled parts;
    char *reason = NULL;
    struct assembly assembly = {.wal = start->wal,
                                .log = &start->contents,
                                .marks = start->facts.files.marks,
                                .kv = start->kv,
                                .env = &m->env,
                                .now_ms = machine_now_ms(m),
                                .wall_ms = machine_wall_ms(m),
                                .core = core_settings(m, start),
                                .raft = {.pre_vote = true, .log_bytes = m->network->settings.short_wal ? 512 : 0},
                                .watch = {.ready = memory_watch_ignore}};
    assembly.raft.seed = random_next(m->network->random);
    CHECK(assemble(&assembly, &parts, &reason) == 0, "%s", reason);
    m->core = parts.core;
    m->hub = parts.hub;
    core_on_repair(m->core, healed, m);
}

void machine_run(struct machine *m, struct start *start)
{
    m->id = start->contents.metadata.node_id;
    m->cluster_id = start->contents.metadata.cluster_id;
    m->started_ms = machine_now_ms(m);
    m->keeps_backend = start->kept_backend;
    m->disk_full = wal_space(start->wal).ordinary_bytes != UINT64_MAX;
    m->log = (struct log_jobs){.wal = start->wal,
                               .fs = m->repairs.fs,
                               .snap_dir = HOST_SNAP_DIR,
                               .max_wals = m->network->settings.short_wal ? 1 : 0,
                               .max_snapshots = 1,
                               .repairs = &m->repairs,
                               .done = log_done,
                               .trouble = log_trouble};
    list_init(&m->log_jobs);
    list_init(&m->other_jobs);
    m->env = (struct core_env){.start = start_job,
                               .space = space,
                               .clock_ns = clock_ns,
                               .retire = retire,
                               .members_changed = members_changed,
                               .damaged = damaged};
    network_attach(m);
    assemble_core(m, start);
    start->wal = NULL;
    start->kv = NULL;
    members_changed(&m->env);
}

/* A core cannot be freed while it has jobs. So it stops, and nothing that it does meanwhile has any effect. */
static void free_core(struct machine *m)
{
    CALL_HOOK(m, stopping, m);
    m->dying = m->log.giving_up = m->log.refusing = true;
    core_stop(m->core);
    machine_turn(m);
    CHECK(core_stopped(m->core));
    CALL_HOOK(m, stopped, m);
    core_free(m->core);
    watch_hub_free(m->hub);
    wal_abandon(m->log.wal);
    m->volume.backend = backend_memory_crash(m->volume.backend, backend_memory_commits(m->volume.backend));
    buffer_free(&m->raft_snapshot);
    m->core = NULL;
    m->dying = m->dirty = false;
    m->last_exit = m->exit;
    m->exit = EXIT_NONE;
}

void machine_kill(struct machine *m)
{
    m->paused_until_ms = 0;
    machine_abandon_start(m);
    if (m->core != NULL) {
        free_core(m);
    }
    if (m->volume.disk != NULL) {
        memory_fs_kill(m->volume.disk);
    }
}

/* --- snapshots and scrubs ----------------------------------------------------------------------------------------- */

static void view_opened(struct core_view *view, int error)
{
    *(bool *)view->owner = error == 0;
}

bool machine_export(struct machine *m, struct buffer *out, struct raft_position *at)
{
    bool open = false;
    struct core_view view = {.opened = view_opened, .owner = &open};
    if (m->volume.fault != BACKEND_SOUND) {
        machine_find_corruption(m);
        return false;
    }
    if (core_view_open(m->core, &view, 0) != 0) {
        return false;
    }
    machine_turn(m);
    if (open) {
        memory_snapshot_of_view(view.read, out);
        *at = view.at;
    }
    core_view_close(&view);
    machine_turn(m);
    return open;
}

static struct restart_resources resources(void *arg)
{
    struct machine *m = arg;
    return (struct restart_resources){.allowed = !m->keeps_backend,
                                      .within_limit =
                                          repair_log_allows(&m->repairs, REPAIR_DATABASE, machine_wall_ms(m)),
                                      .has_spare = m->volume.spare.len > 0,
                                      .free_bytes = m->disk_full ? 0 : UINT64_MAX,
                                      .wal_segment_bytes = machine_wal(m, &m->volume).segment_bytes};
}

/* The member may not start again with this database. */
void machine_find_corruption(struct machine *m)
{
    if (m->volume.fault == BACKEND_LATENT) {
        machine_note(m, "finds its database corrupt");
    }
    m->volume.fault = BACKEND_CORRUPT;
    wal_hold_complete(m->log.wal, true);
    core_database_corrupt(m->core, "db: a page is corrupt", resources, m);
    m->dirty = true;
}

void machine_scrub(struct machine *m)
{
    char *reason = NULL;
    if (m->volume.fault != BACKEND_SOUND) {
        machine_find_corruption(m);
    } else if (memory_scrub_wal(m->log.wal, m->log.fs, &reason) == 0) {
        wal_hold_complete(m->log.wal, false);
        core_database_intact(m->core);
        core_compare_hash(m->core);
    } else {
        machine_note(m, "finds its WAL corrupt: %s", reason);
        core_wal_damaged(m->core, reason);
    }
    free(reason);
    m->dirty = true;
}
