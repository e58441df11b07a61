#include "tests/support/core_fixture.h"

#include "base/check.h"
#include "core/member/assemble.h"
#include "core/member/backend_jobs.h"
#include "core/member/checkpoint.h"
#include "core/member/wal_match.h"
#include "tests/support/memory_fs.h"
#include <stdlib.h>

#define MEMBER 0x1234
#define CLUSTER 0x5678
#define TURNS_MAX 20000
#define WALL_MS INT64_C(1700000000000)

/* --- the environment ---------------------------------------------------------------------------------------------- */

static uint64_t own_id(const struct core_fixture *bed)
{
    return bed->id == 0 ? MEMBER : bed->id;
}

static struct kv_config kv_settings(const struct core_fixture *bed)
{
    return (struct kv_config){
        .max_learners = bed->max_learners,
        .member_id = own_id(bed),
        .quota_bytes = bed->quota_bytes,
        .index_cache_changes = bed->index_cache_changes,
        .lease = {.min_ttl_s = 2, .retry_ms = 7000, .checkpoint_interval_ms = bed->lease_checkpoint_ms}};
}

static struct list *queue_of(struct core_fixture *bed, enum core_job_kind kind)
{
    enum job_queue queue = job_queue(kind);
    return queue == JOB_QUEUE_LOG ? &bed->log_jobs : queue == JOB_QUEUE_BACKEND ? &bed->backend_jobs : &bed->work_jobs;
}

static void start(struct core_env *env, struct core_job *job)
{
    struct core_fixture *bed = container_of(env, struct core_fixture, env);
    if (job->kind == CORE_CHECKPOINT) {
        checkpoint_fill(&job->checkpoint, bed->kv);
    }
    list_push_back(queue_of(bed, job->kind), &job->node);
}

static struct core_space space(struct core_env *env)
{
    return container_of(env, struct core_fixture, env)->space;
}

static void log_done(struct log_jobs *log, struct core_job *job)
{
    struct core_fixture *bed = container_of(log, struct core_fixture, log);
    if (job->kind == CORE_LOG_READ) {
        bed->log_reads++;
    } else if (job->kind == CORE_CHECKPOINT) {
        bed->checkpoints++;
        bed->checkpoint = job->checkpoint.at;
    } else if (job->error == 0 && job->save.count > 0) {
        bed->last_saved = job->save.entries[job->save.count - 1].index;
    }
    if (job->kind == CORE_SAVE && job->error == 0 && job->save.hard_state.term != 0) {
        bed->hard_state = job->save.hard_state;
    }
    core_job_done(bed->core, job);
}

static void log_trouble(struct log_jobs *log, const char *what, const char *reason, bool fatal)
{
    (void)log;
    CHECK(false, "%s: %s (fatal: %d)", what, reason, fatal);
}

static void run_log(struct core_fixture *bed, struct list *jobs)
{
    bed->log.giving_up = bed->giving_up;
    bed->log.refusing = bed->log_full;
    CHECK(log_jobs_run(&bed->log, jobs) == 0);
    CHECK(wal_prepare(bed->log.wal) == 0);
}

static int carry_out_backend_job(struct core_fixture *bed, struct core_job *job)
{
    switch (job->kind) {
    case CORE_DEFRAGMENT: /* there is nothing to gain in memory */
        bed->defragments++;
        return 0;
    case CORE_COMMIT:
        if (bed->commits_full) {
            bed->full_commits++;
            return ERR_DISK_FULL;
        }
        CHECK(job->commit.index <= core_raft_status(bed->core).last_index, "the store is ahead of the log");
        bed->commits++;
        break;
    case CORE_PLACE:
        bed->kv = job->install.kv;
        break;
    default:
        bed->views += job->kind == CORE_VIEW;
        bed->repacks += job->kind == CORE_REPACK;
        break;
    }
    return backend_job_run(&bed->backend, job);
}

static int install(struct core_fixture *bed, struct core_install *job)
{
    const struct kv_config settings = kv_settings(bed);
    const int error =
        bed->installs_full ? ERR_DISK_FULL : memory_snapshot_open(&bed->snapshot, job->at, &settings, &job->kv, NULL);
    bed->installed += error == 0;
    bed->refused += error != 0;
    return error;
}

static void retire(struct core_env *env, struct kv *kv)
{
    container_of(env, struct core_fixture, env)->retired++;
    memory_kv_close(kv);
}

static bool waits(const struct core_fixture *bed, const struct core_job *job)
{
    return (job->kind == CORE_SAVE && bed->log_full && !bed->giving_up) ||
           (job->kind == CORE_DEFRAGMENT && bed->defragment_held);
}

void core_fixture_one(struct core_fixture *bed, struct list *queue)
{
    CHECK(!list_empty(queue), "no job waits");
    struct core_job *job = list_first(queue, struct core_job, node);
    list_remove(&job->node);
    if (queue == &bed->log_jobs) {
        struct list alone;
        list_init(&alone);
        list_push_back(&alone, &job->node);
        run_log(bed, &alone);
        return;
    }
    if (queue == &bed->backend_jobs) {
        job->error = carry_out_backend_job(bed, job);
    } else if (job->kind == CORE_INSTALL) {
        job->error = install(bed, &job->install);
    } else {
        job->error = job->work.run(job->work.arg);
    }
    core_job_done(bed->core, job);
}

/* While a defragmentation is under way the store does its other jobs. */
static void let_others_pass(struct list *queue)
{
    if (!list_empty(queue) && list_first(queue, struct core_job, node)->kind == CORE_DEFRAGMENT) {
        list_push_back(queue, list_pop_front(queue));
    }
}

static bool carry_out(struct core_fixture *bed, struct list *queue, bool held)
{
    bool any = false;
    let_others_pass(queue);
    while (!held && !list_empty(queue) && !waits(bed, list_first(queue, struct core_job, node))) {
        core_fixture_one(bed, queue);
        any = true;
    }
    return any;
}

/* --- life --------------------------------------------------------------------------------------------------------- */

/* Each sync ends a segment if old ones are to go with each checkpoint. */
static struct wal_config wal_settings(struct core_fixture *bed)
{
    return (struct wal_config){
        .fs = memory_fs_vtable(bed->disk), .dir = "wal", .segment_bytes = bed->forgets_log ? 1 : 8 << 20};
}

static void open_log(struct core_fixture *bed, struct wal_contents *contents)
{
    const struct wal_config settings = wal_settings(bed);
    bed->log = (struct log_jobs){.fs = settings.fs,
                                 .snap_dir = "snap",
                                 .max_wals = bed->forgets_log ? 1 : 0,
                                 .max_snapshots = 1,
                                 .done = log_done,
                                 .trouble = log_trouble};
    CHECK(wal_open(&settings, &bed->log.wal, contents, NULL) == 0);
}

static void put_together(struct core_fixture *bed)
{
    static const char *const urls[] = {"http://127.0.0.1:2379"};
    const struct kv_config settings = kv_settings(bed);
    struct wal_contents contents;
    struct assembled parts;
    open_log(bed, &contents);
    CHECK(kv_open(&settings, bed->backend, &bed->kv, NULL) == 0);
    CHECK(wal_match_check(bed->kv, &contents, bed->log.wal) == WAL_MATCH_OK);
    bed->config.member_id = own_id(bed);
    bed->config.cluster_id = CLUSTER;
    bed->config.name = "one";
    bed->config.whole_check_turns = 4;
    bed->config.client_urls = urls;
    bed->config.client_url_count = 1;
    bed->env = (struct core_env){.start = start, .space = space, .retire = retire};
    if (bed->attach != NULL) {
        bed->attach(bed);
    }
    const struct assembly assembly = {
        .wal = bed->log.wal,
        .log = &contents,
        .kv = bed->kv,
        .env = &bed->env,
        .now_ms = bed->now_ms,
        .wall_ms = WALL_MS,
        .core = bed->config,
        .raft = {.seed = own_id(bed), .pre_vote = true, .log_bytes = bed->raft_log_bytes},
        .watch = {.ready = memory_watch_ignore, .prompt_progress = true},
    };
    CHECK(assemble(&assembly, &parts, NULL) == 0);
    wal_contents_free(&contents);
    bed->core = parts.core;
    bed->raft = parts.raft;
    bed->hub = parts.hub;
}

/* The log that a new cluster begins with: its members, committed. */
static void bootstrap(struct core_fixture *bed)
{
    size_t members = bed->members == 0 ? 1 : bed->members;
    struct raft_entry *entries = mem_zalloc(members * sizeof *entries);
    for (size_t i = 0; i < members; i++) {
        uint64_t id = bed->members == 0 ? MEMBER : i + 1;
        const char *const peers[] = {arena_printf(&bed->arena, "http://127.0.0.1:%u", 2380 + (unsigned)i)};
        entries[i] = (struct raft_entry){.index = i + 1, .term = 1, .type = RAFT_ENTRY_CONF_CHANGE};
        entries[i].data = shared_copy(kv_bootstrap_conf_change(id, "one", peers, 1, &bed->arena));
    }
    const struct wal_config settings = wal_settings(bed);
    const struct raft_hard_state state = {.term = 1, .commit = members};
    struct wal *wal;
    CHECK(wal_create(&settings, (struct wal_metadata){own_id(bed), CLUSTER}, entries, members, &state, &wal, NULL) ==
          0);
    wal_close(wal);
    for (size_t i = 0; i < members; i++) {
        shared_unref(entries[i].data);
    }
    free(entries);
}

void core_fixture_open(struct core_fixture *bed)
{
    bed->now_ms = 1000000;
    bed->space = (struct core_space){UINT64_MAX, UINT64_MAX};
    list_init(&bed->log_jobs);
    list_init(&bed->backend_jobs);
    list_init(&bed->work_jobs);
    bed->backend = backend_open_memory();
    bed->disk = memory_fs_new();
    bootstrap(bed);
    put_together(bed);
}

void core_fixture_ready(struct core_fixture *bed)
{
    core_fixture_advance(bed, 500);
    CHECK(core_ready(bed->core), "the member did not become ready");
}

static void take_apart(struct core_fixture *bed)
{
    bed->log_held = bed->backend_held = bed->work_held = false;
    core_fixture_stop(bed);
    CHECK(core_stopped(bed->core), "it does not stop");
    core_free(bed->core);
    watch_hub_free(bed->hub);
    wal_abandon(bed->log.wal);
    bed->core = NULL;
}

void core_fixture_stop(struct core_fixture *bed)
{
    bed->giving_up = true;
    core_stop(bed->core);
    core_fixture_run(bed);
}

void core_fixture_close(struct core_fixture *bed)
{
    take_apart(bed);
    backend_close(bed->backend);
    memory_fs_free(bed->disk);
    buffer_free(&bed->snapshot);
    arena_free(&bed->arena);
}

/* A core cannot be freed while jobs are out. So the jobs that a crash lost are let fail as a stop does, and what they
 * would have done is not done. */
void core_fixture_crash(struct core_fixture *bed)
{
    bed->log_full = bed->commits_full = true;
    take_apart(bed);
    bed->log_full = bed->commits_full = bed->giving_up = false;
    bed->backend = backend_memory_crash(bed->backend, backend_memory_commits(bed->backend));
    memory_fs_kill(bed->disk);
    put_together(bed);
}

/* --- time --------------------------------------------------------------------------------------------------------- */

bool core_fixture_turn(struct core_fixture *bed)
{
    bool more = core_turn(bed->core, bed->now_ms, WALL_MS + (int64_t)bed->now_ms);
    more |= carry_out(bed, &bed->log_jobs, bed->log_held);
    more |= carry_out(bed, &bed->backend_jobs, bed->backend_held);
    more |= carry_out(bed, &bed->work_jobs, bed->work_held);
    return more;
}

static size_t turns_until_quiet(struct core_fixture *bed)
{
    size_t turns = 1;
    while (core_fixture_turn(bed) || core_deadline(bed->core) <= bed->now_ms) {
        CHECK(++turns < TURNS_MAX, "it never comes to rest");
    }
    return turns;
}

void core_fixture_run(struct core_fixture *bed)
{
    turns_until_quiet(bed);
}

size_t core_fixture_advance(struct core_fixture *bed, uint64_t ms)
{
    uint64_t end = bed->now_ms + ms;
    size_t turns = turns_until_quiet(bed);
    while (bed->now_ms < end) {
        uint64_t next = core_deadline(bed->core);
        bed->now_ms = next < end ? next : end;
        turns += turns_until_quiet(bed);
    }
    return turns;
}

/* --- requests ----------------------------------------------------------------------------------------------------- */

static void ended(struct core_request *core_request, int error, ProtobufCMessage *response)
{
    struct bed_request *request = core_request->owner;
    request->ended++;
    request->error = error;
    if (response == NULL) {
        return;
    }
    if (response->descriptor == &etcdserverpb__put_response__descriptor) {
        request->revision = ((Etcdserverpb__PutResponse *)response)->header->revision;
    } else if (response->descriptor == &etcdserverpb__delete_range_response__descriptor) {
        request->revision = ((Etcdserverpb__DeleteRangeResponse *)response)->header->revision;
        request->number = ((Etcdserverpb__DeleteRangeResponse *)response)->deleted;
    }
}

static struct core_request *prepare(struct core_fixture *bed, struct bed_request *request)
{
    *request = (struct bed_request){.bed = bed, .request = {.done = ended, .owner = request}};
    return &request->request;
}

int core_fixture_propose(struct core_fixture *bed, struct bed_request *request,
                         Etcdserverpb__InternalRaftRequest *internal)
{
    return core_propose(bed->core, prepare(bed, request), internal);
}

static ProtobufCBinaryData text(const char *t)
{
    return (ProtobufCBinaryData){.len = strlen(t), .data = (uint8_t *)(uintptr_t)t};
}

int core_fixture_put(struct core_fixture *bed, struct bed_request *request, const char *key, const char *value,
                     int64_t lease)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = text(key);
    put.value = text(value);
    put.lease = lease;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.put = &put;
    return core_fixture_propose(bed, request, &internal);
}

int core_fixture_put_bytes(struct core_fixture *bed, struct bed_request *request, const char *key, size_t value_bytes)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = text(key);
    put.value = (ProtobufCBinaryData){.len = value_bytes, .data = mem_zalloc(value_bytes + 1)};
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.put = &put;
    int error = core_fixture_propose(bed, request, &internal);
    free(put.value.data);
    return error;
}

int core_fixture_delete(struct core_fixture *bed, struct bed_request *request, const char *key)
{
    Etcdserverpb__DeleteRangeRequest delete_range = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    delete_range.key = text(key);
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.delete_range = &delete_range;
    return core_fixture_propose(bed, request, &internal);
}

int core_fixture_grant(struct core_fixture *bed, struct bed_request *request, int64_t id, int64_t ttl)
{
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    grant.id = id;
    grant.ttl = ttl;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.lease_grant = &grant;
    return core_fixture_propose(bed, request, &internal);
}

int core_fixture_compact(struct core_fixture *bed, struct bed_request *request, int64_t revision)
{
    Etcdserverpb__CompactionRequest compaction = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    compaction.revision = revision;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.compaction = &compaction;
    return core_fixture_propose(bed, request, &internal);
}

int core_fixture_defragment(struct core_fixture *bed, struct bed_request *request)
{
    return core_defragment(bed->core, prepare(bed, request));
}

int core_fixture_alarm(struct core_fixture *bed, struct bed_request *request, int action, int type)
{
    Etcdserverpb__AlarmRequest alarm = ETCDSERVERPB__ALARM_REQUEST__INIT;
    alarm.action = (Etcdserverpb__AlarmRequest__AlarmAction)action;
    alarm.alarm = (Etcdserverpb__AlarmType)type;
    alarm.memberid = MEMBER;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.alarm = &alarm;
    return core_fixture_propose(bed, request, &internal);
}

int core_fixture_barrier(struct core_fixture *bed, struct bed_request *request)
{
    return core_barrier(bed->core, prepare(bed, request));
}

int core_fixture_remove(struct core_fixture *bed, struct bed_request *request, uint64_t id)
{
    return core_member_remove(bed->core, prepare(bed, request), id);
}

int core_fixture_transfer(struct core_fixture *bed, struct bed_request *request, uint64_t to)
{
    return core_transfer(bed->core, prepare(bed, request), to);
}

static void range_ended(struct core_range *core_range, int error)
{
    struct bed_range *range = core_range->owner;
    range->ended++;
    range->error = error;
}

int core_fixture_range(struct core_fixture *bed, struct bed_range *range, const char *key, const char *end,
                       bool serializable)
{
    *range = (struct bed_range){.range = {.done = range_ended}};
    range->range.owner = range;
    etcdserverpb__range_request__init(&range->request);
    range->request.key = text(key);
    range->request.range_end = text(end);
    range->request.serializable = serializable;
    return core_range(bed->core, &range->range, &range->request);
}

static void hash_ended(struct core_hash *core_hash, int error)
{
    struct bed_hash *hash = core_hash->owner;
    hash->ended++;
    hash->error = error;
    hash->result = core_hash->result;
    hash->hash = NULL;
    free(core_hash);
}

int core_fixture_hash(struct core_fixture *bed, struct bed_hash *hash, enum kv_hash_kind kind, int64_t revision)
{
    *hash = (struct bed_hash){.hash = mem_zalloc(sizeof *hash->hash)};
    hash->hash->done = hash_ended;
    hash->hash->owner = hash;
    int error = core_hash(bed->core, hash->hash, kind, revision);
    if (error != 0) {
        hash->result = hash->hash->result;
        free(hash->hash);
        hash->hash = NULL;
    }
    return error;
}

const char *core_fixture_value(struct core_fixture *bed, const char *key)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct bytes row;
    struct row_fields fields;
    int error = 0;
    request.key = text(key);
    while (!kv_get(bed->kv, &request, &bed->arena, 0, &row, &error)) { /* the backend has pretended to be cold */
    }
    CHECK(error == 0);
    if (row.data == NULL) {
        return "";
    }
    CHECK(row_decode(row, &fields) == 0);
    return arena_printf(&bed->arena, "%.*s", (int)fields.value.len, (const char *)fields.value.data);
}
