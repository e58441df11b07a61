/* A member's life. Its disk is fast: the core's jobs are done within its turn. Crashes at the disk are chaos/sim's subject. */
#include "chaos/recovery/world_impl.h"

#include "base/check.h"
#include "base/error.h"
#include "core/member/assemble.h"
#include "core/member/checkpoint.h"
#include "core/member/history.h"
#include "core/member/store_jobs.h"
#include "kv/recovery/store_meta.h"
#include "tests/support/memory_fs.h"
#include <inttypes.h>

enum { TURNS_MAX = 10000 };

static struct node *of_env(struct core_env *env)
{
    return container_of(env, struct node, env);
}

static struct kv_config kv_settings(const struct node *n)
{
    return (struct kv_config){.member_id = n->id, .lease = {.min_ttl_s = 2, .retry_ms = 7000}};
}

/* --- jobs --------------------------------------------------------------------------------------------------------- */

static void start_job(struct core_env *env, struct core_job *job)
{
    struct node *n = of_env(env);
    if (job->kind == CORE_CHECKPOINT) {
        checkpoint_fill(&job->checkpoint, core_kv(n->core));
    }
    list_push_back(job_queue(job->kind) == JOB_QUEUE_LOG ? &n->log_jobs : &n->other_jobs, &job->node);
    n->dirty = true;
}

static struct core_space space(struct core_env *env)
{
    (void)env;
    return (struct core_space){UINT64_MAX, UINT64_MAX};
}

static void retire(struct core_env *env, struct kv *kv)
{
    struct backend *store = kv_backend(kv);
    (void)env;
    kv_close(kv);
    backend_close(store);
}

/* As server/cluster/peers.c: the transport learns the identity at the start, and when the core reports a change. */
static void members_changed(struct core_env *env)
{
    struct node *n = of_env(env);
    if (n->core != NULL) {
        n->identity = (struct peer_identity){core_history(n->core), core_lineage(n->core)->fingerprint};
    }
}

static void log_done(struct log_jobs *log, struct core_job *job)
{
    core_job_done(container_of(log, struct node, log)->core, job);
}

static void log_trouble(struct log_jobs *log, const char *what, const char *reason, bool fatal)
{
    (void)log;
    CHECK(false, "%s: %s (fatal: %d)", what, reason, fatal);
}

static int install(struct node *n, struct core_install *job)
{
    const struct kv_config settings = kv_settings(n);
    struct backend *store = backend_open_memory();
    struct snapshot_memory memory;
    snapshot_memory_init(&memory, buffer_bytes(&n->raft_snapshot));
    CHECK(volume_install(&memory.source, job->at, store) == SNAPSHOT_DONE);
    CHECK(kv_open(&settings, store, &job->kv, NULL) == 0);
    world_count(n->world, RECOVERY_RAFT_SNAPSHOTS);
    world_note(n->world, "m%u installs a Raft snapshot at %" PRIu64, n->slot, job->at.index);
    return 0;
}

static int carry_out(struct node *n, struct core_job *job)
{
    if (job->kind == CORE_COMMIT && n->dying) {
        return ERR_DISK_FULL; /* the core stops without its last commit */
    }
    return job->kind == CORE_INSTALL ? install(n, &job->install)
           : job->kind == CORE_WORK  ? job->work.run(job->work.arg)
                                     : store_job(&n->volume.store, job);
}

/* Gives the oracle the entries that this member is the first to apply. */
static void observe(struct node *n)
{
    struct incarnation *i = n->volume.incarnation;
    const struct kv *kv = core_kv(n->core);
    while (i->applied < kv_applied_index(kv)) {
        struct raft_entry *entries;
        size_t count;
        CHECK(wal_read(n->log.wal, i->applied + 1, i->applied + 1, 0, &entries, &count, NULL) == 0);
        history_apply(i, entries, n->world->now_ms);
        wal_entries_free(entries, count);
    }
    if (core_ready(n->core) && !history_had_lineage(i, core_lineage(n->core)->id)) {
        world_note(n->world, "m%u of incarnation %u has lineage %" PRIx64 " (%s)", n->slot, i->number,
                   core_lineage(n->core)->id, kv_lineage_origin_name(core_lineage(n->core)->origin));
        history_note_lineage(i, core_lineage(n->core)->id);
    }
}

static void take_turns(struct node *n)
{
    n->dirty = true;
    for (unsigned turns = 0; n->dirty; turns++) {
        CHECK(turns < TURNS_MAX, "a member never comes to rest");
        n->dirty = false;
        bool more = core_turn(n->core, n->world->now_ms, node_wall_ms(n));
        n->dirty |= more || !list_empty(&n->log_jobs) || !list_empty(&n->other_jobs);
        if (!list_empty(&n->log_jobs)) {
            CHECK(log_jobs_run(&n->log, &n->log_jobs) == 0 && wal_prepare(n->log.wal) == 0);
        }
        if (!n->dying) {
            observe(n);
            backup_agent_watch(n->agent);
        }
        while (!list_empty(&n->other_jobs)) {
            struct core_job *job = container_of(list_pop_front(&n->other_jobs), struct core_job, node);
            job->error = carry_out(n, job);
            core_job_done(n->core, job);
        }
    }
}

/* --- life --------------------------------------------------------------------------------------------------------- */

static void watch_ready(struct watch_stream *stream, void *arg)
{
    (void)stream, (void)arg;
}

static void assemble_core(struct node *n, const struct wal_contents *contents, struct kv *kv)
{
    static const char *const urls[] = {"http://client.test:2379"};
    struct world *w = n->world;
    struct assembled parts;
    struct assembly assembly = {.wal = n->log.wal,
                                .log = contents,
                                .kv = kv,
                                .env = &n->env,
                                .now_ms = w->now_ms,
                                .wall_ms = node_wall_ms(n),
                                .core = {.member_id = n->id,
                                         .cluster_id = contents->metadata.cluster_id,
                                         .heartbeat_ms = 200,
                                         .snapshot_count = w->short_wal ? 8 : 0,
                                         .lineage_seed = random_next(&w->random),
                                         .name = "member",
                                         .client_urls = urls,
                                         .client_url_count = 1},
                                .raft = {.pre_vote = true, .log_bytes = w->short_wal ? 512 : 0},
                                .watch = {.ready = watch_ready}};
    assembly.raft.seed = random_next(&w->random);
    CHECK(assemble(&assembly, &parts, NULL) == 0);
    n->core = parts.core;
    n->hub = parts.hub;
}

/* As the server does before it adds to the WAL. */
static void mark_started(struct backend *store)
{
    struct backend_op op = {BACKEND_DELETE, BACKEND_KEDGE, bytes_str(MARK_RESTORED), {0}};
    CHECK(backend_commit(store, &(struct backend_batch){.ops = &op, .count = 1}) == 0);
}

void node_start(struct node *n)
{
    const struct wal_config wal = volume_wal(n->world, &n->volume);
    struct wal_contents contents;
    struct kv *kv;
    n->log = (struct log_jobs){.fs = wal.fs,
                               .snap_dir = "snap",
                               .max_wals = n->world->short_wal ? 1 : 0,
                               .max_snapshots = 1,
                               .done = log_done,
                               .trouble = log_trouble};
    CHECK(wal_open(&wal, &n->log.wal, &contents, NULL) == 0);
    n->id = contents.metadata.node_id;
    n->cluster->id = n->volume.incarnation->cluster_id = contents.metadata.cluster_id;
    const struct kv_config settings = kv_settings(n);
    CHECK(kv_open(&settings, n->volume.store, &kv, NULL) == 0);
    CHECK(history_check(kv, &contents, n->log.wal) == HISTORY_ONE);
    mark_started(n->volume.store);
    list_init(&n->log_jobs);
    list_init(&n->other_jobs);
    n->env =
        (struct core_env){.start = start_job, .space = space, .retire = retire, .members_changed = members_changed};
    network_attach(n);
    assemble_core(n, &contents, kv);
    wal_contents_free(&contents);
    members_changed(&n->env);
    host_start(n);
    take_turns(n);
}

/* A core cannot be freed while it has jobs. So it stops, and nothing that it does meanwhile has any effect. */
void node_crash(struct node *n)
{
    if (n->core == NULL) {
        return;
    }
    n->dying = n->log.giving_up = n->log.refusing = true;
    backup_agent_stop(n->agent);
    core_stop(n->core);
    take_turns(n);
    CHECK(core_stopped(n->core));
    host_free(n);
    core_free(n->core);
    watch_hub_free(n->hub);
    wal_abandon(n->log.wal);
    memory_fs_kill(n->volume.disk);
    n->volume.store = backend_memory_crash(n->volume.store, backend_memory_commits(n->volume.store));
    buffer_free(&n->raft_snapshot);
    n->core = NULL;
    n->dying = n->doomed = false;
    n->requests_to_live = 0;
}

void node_tick(struct node *n)
{
    struct world *w = n->world;
    if (n->core == NULL) {
        if (n->volume.disk != NULL && w->now_ms >= n->down_until_ms) {
            node_start(n);
        }
        return;
    }
    if (n->dirty || core_deadline(n->core) <= w->now_ms) {
        take_turns(n);
    }
    host_tick(n);
    if (n->dirty) {
        take_turns(n);
    }
    if (n->doomed) {
        world_count(w, RECOVERY_CRASHES);
        world_count(w, RECOVERY_CRASHES_IN_JOBS);
        world_note(w, "m%u of incarnation %u crashes in a job", n->slot, n->volume.incarnation->number);
        node_crash(n);
        n->down_until_ms = w->now_ms + world_between(w, 100, 5000);
    }
}
