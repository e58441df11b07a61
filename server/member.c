/* Opens a member's data directory at startup and assembles the member from it. */
#include "server/member.h"

#include "base/error.h"
#include "base/os/clock.h"
#include "base/random.h"
#include "core/heal.h"
#include "core/member/assemble.h"
#include "grpc/service/services.h"
#include "server/heal/restart.h"
#include "server/heal/start.h"
#include "server/migrate/convert.h"
#include "server/migrate/etcd_readable.h"
#include "server/security/token_signer.h"
#include "server/startup/bootstrap.h"
#include "server/startup/data_dir.h"
#include "server/startup/data_dir_check.h"
#include "server/startup/failed_bootstrap.h"
#include "server/startup/force_new.h"
#include "server/startup/identity_check.h"
#include "server/startup/refuse.h"
#include "server/storage/index_cache_file.h"
#include "server/storage/wal_settings.h"
#include <unistd.h>

/* Entries that are kept in memory behind the log: what a member that is a little behind asks for. Older ones come back
 * from the files. */
#define LOG_MEMORY_BYTES ((size_t)16 << 20)

static __attribute__((noreturn)) void refuse(const char *what, const char *path, const char *reason)
{
    refuse_start(what, path, reason, NULL);
}

/* A restart with --force-new-cluster would remove the members that have been added since. */
static bool heals(const struct config *config)
{
    return config->self_heal != SELF_HEAL_OFF && !config->force_new_cluster;
}

int64_t member_wall_ms(void)
{
    return clock_wall_ns() / 1000000;
}

struct wal_config member_wal_settings(const struct member *member)
{
    return (struct wal_config){.segment_bytes = wal_settings_segment_bytes(),
                               .fs = wal_fs_posix(),
                               .dir = member->wal_dir,
                               .no_sync = member->config->unsafe_no_fsync};
}

/* --- a new member ------------------------------------------------------------------------------------------------- */

static void bootstrap(struct member *member)
{
    struct bootstrap begin;
    const char *wrong = bootstrap_begin(member->config, &begin);
    if (wrong != NULL) {
        log_fatal("discovery failed", log_str("error", wrong));
    }
    member->id = begin.member_id;
    member->cluster_id = begin.cluster_id;
    member->remotes = begin.remotes;
    member->remote_count = begin.remote_count;
    struct wal_config settings = member_wal_settings(member);
    char *reason = NULL;
    int error = wal_create(&settings, (struct wal_metadata){member->id, member->cluster_id}, begin.entries,
                           begin.entry_count, begin.entry_count == 0 ? NULL : &begin.state, &member->wal, &reason);
    if (error != 0) {
        refuse("failed to create the write-ahead log", member->wal_dir, reason != NULL ? reason : error_text(error));
    }
    bootstrap_free(&begin);
    wal_close(member->wal); /* and opened as every other time: one path */
    log_info("starting local member", log_hex("local-member-id", member->id),
             log_hex("cluster-id", member->cluster_id));
}

/* --- what is there ------------------------------------------------------------------------------------------------ */

static void take_ids(struct member *member)
{
    member->id = member->contents.metadata.node_id;
    member->cluster_id = member->contents.metadata.cluster_id;
}

static void log_must_do(struct member *member, int error, const char *what, const char *reason)
{
    if (error != 0) {
        refuse_start(what, member->wal_dir, reason != NULL ? reason : error_text(error),
                     data_dir_advice_without_log(member, error));
    }
    take_ids(member);
}

/* Reads the log without a change to it. */
static void read_log(struct member *member)
{
    struct wal_config settings = member_wal_settings(member);
    char *reason = NULL;
    int error = wal_verify(&settings, &member->contents, &reason);
    log_must_do(member, error, "failed to read the write-ahead log", reason);
}

bool member_needs_conversion(const struct member *member)
{
    bool converted = member->config->etcd_readable && access(member->store_path, F_OK) == 0;
    return !converted && convert_is_needed(member->db_path);
}

int member_try_convert(struct member *member, const struct wal_contents *log, char **reason)
{
    const struct convert_config settings = {.snap_dir = member->snap_dir,
                                            .db_path = member->db_path,
                                            .store_path = member->store_path,
                                            .wal_dir = member->wal_dir,
                                            .disable_auth = member->config->migrate_disable_auth};
    return convert_store(&settings, log, reason);
}

/* etcd's store becomes kedge's before anything else looks at it (server/migrate/convert.h). */
void member_convert(struct member *member, bool have_log)
{
    char *reason = NULL;
    if (!have_log) {
        data_dir_refuse_etcds_store(member);
    }
    read_log(member);
    if (member_try_convert(member, &member->contents, &reason) != 0) {
        refuse("cannot convert the etcd database", member->db_path, reason);
    }
    wal_contents_free(&member->contents);
}

/* A store that was lost can only be made again from a whole log. Said before an empty one is made in its place. */
static void check_store_is_there(struct member *member)
{
    if (access(member->store_path, F_OK) == 0) {
        return;
    }
    read_log(member);
    if (member->contents.first_index > 1) {
        data_dir_refuse_without_store(member);
    }
    wal_contents_free(&member->contents);
}

/* From here on the log is this process's; it is as it was. */
static void look_at_log(struct member *member)
{
    struct wal_config settings = member_wal_settings(member);
    char *reason = NULL;
    int error = wal_open_inspect(&settings, &member->wal, &member->contents, &reason);
    log_must_do(member, error, "failed to read the write-ahead log", reason);
}

static void take_log(struct member *member)
{
    char *reason = NULL;
    int error = wal_open_finish(member->wal, &member->contents, &reason);
    log_must_do(member, error, "failed to open the write-ahead log", reason);
    if (member->contents.repaired) {
        log_warn("repaired the end of the write-ahead log", log_str("path", member->contents.repaired_file),
                 log_uint("offset", member->contents.repaired_offset),
                 log_uint("bytes", member->contents.repaired_bytes));
    }
}

static void open_log(struct member *member)
{
    look_at_log(member);
    take_log(member);
}

static void open_state(struct member *member)
{
    char *reason = NULL;
    int error = member_try_open_state(member, &reason);
    if (error != 0) {
        refuse_start("the database cannot be used", member->store_path, reason != NULL ? reason : error_text(error),
                     data_dir_advice_without_store(member, error));
    }
}

/* --- the parts together ------------------------------------------------------------------------------------------- */

static struct core_config core_settings(struct member *member, bool have_log)
{
    const struct config *config = member->config;
    return (struct core_config){
        .member_id = member->id,
        .cluster_id = member->cluster_id,
        .heartbeat_ms = (uint32_t)config->heartbeat_interval_ms,
        .election_ms = (uint32_t)config->election_timeout_ms,
        .batch_interval_ms = (uint32_t)(config->backend_batch_interval_ns / 1000000),
        /* The WAL archive takes only what the backend has committed, so deferring would make it lag. */
        .defer_small_batches = config->backend_batch_interval_ns == 0 && config->backup_log_ns == 0,
        .snapshot_count = config->snapshot_count,
        .checkpoints_told = config->etcd_readable,
        .strict_reconfig = config->strict_reconfig_check,
        .auto_compact_period_ms = ((uint64_t)config->auto_compaction_period_ns + 999999) / 1000000,
        .auto_compact_revisions = config->auto_compaction_revisions,
        .initial_corrupt_check = have_log && gates_on(&config->gates, GATE_INITIAL_CORRUPT_CHECK),
        .corrupt_check_ms = (uint64_t)config->corrupt_check_ns / 1000000,
        .compact_hash_check_ms =
            gates_on(&config->gates, GATE_COMPACT_HASH_CHECK) ? (uint64_t)config->compact_hash_check_ns / 1000000 : 0,
        .lineage_seed = random_entropy(),
        .self_heal = config->self_heal,
        .promote_self = (member->marks & REPAIR_MARK_PROMOTE) != 0,
        .hash_rebuilt = (member->marks & REPAIR_MARK_REBUILT) != 0,
        .store_replayed = false,
        .has_leader_priority = true,
        .leader_priority = (unsigned)config->leader_priority,
        .name = config->name,
        .client_urls = bootstrap_url_texts(&member->arena, &config->advertise_client_urls),
        .client_url_count = config->advertise_client_urls.count,
    };
}

static void on_heal(void *arg, enum core_heal_outcome outcome)
{
    const struct member *member = arg;
    if (outcome != CORE_HEAL_HASH_DIFFERS_AGAIN) {
        /* A mark that stays only makes the next run come to the same outcome. */
        (void)repair_marks_clear(member->repairs,
                                 outcome == CORE_HEAL_PROMOTED ? REPAIR_MARK_PROMOTE : REPAIR_MARK_REBUILT);
    }
}

static void take_damage_reports(struct member *member)
{
    member->engine.env.damaged = heals(member->config) ? heal_restart_damaged : NULL;
}

static void make_core(struct member *member, bool have_log)
{
    const struct config *config = member->config;
    const struct assembly assembly = {
        .wal = member->wal,
        .log = &member->contents,
        .kv = member->kv,
        .env = &member->engine.env,
        .now_ms = clock_monotonic_ns() / 1000000,
        .wall_ms = member_wall_ms(),
        .core = core_settings(member, have_log),
        .raft = {.seed = random_entropy(), .notice_ms = 1, .pre_vote = config->pre_vote, .log_bytes = LOG_MEMORY_BYTES},
        .watch = {.max_request_bytes = config->max_request_bytes,
                  .progress_interval_ms = (uint64_t)config->watch_progress_notify_interval_ns / 1000000,
                  .prompt_progress = strcmp(config->watch_progress, "prompt") == 0,
                  .seed = random_entropy(),
                  .ready = service_watch_ready},
    };
    char *reason = NULL;
    struct assembled parts;
    take_damage_reports(member); /* core_new looks at it */
    if (assemble(&assembly, &parts, &reason) != 0) {
        refuse("failed to read the write-ahead log", member->wal_dir, reason);
    }
    member->core = parts.core;
    member->hub = parts.hub;
    core_on_heal(member->core, on_heal, member);
}

static struct background_verify what_is_left_to_check(struct member *member)
{
    if (backend_lmdb_is_checked(member->backend)) {
        return (struct background_verify){0};
    }
    return (struct background_verify){
        .path = member->store_path,
        .snap_dir = member->snap_dir,
        .advice = data_dir_advice_corrupt(member, member->contents.first_index == 1, member->id),
        .rows = kv_rows_again(member->kv)};
}

static void start_engine(struct member *member)
{
    const struct config *config = member->config;
    const struct log_jobs log = {
        .wal = member->wal,
        .fs = wal_fs_posix(),
        .snap_dir = member->snap_dir,
        .max_wals = config->max_wals,
        .max_snapshots = config->max_snapshots,
        .catchup_entries = config->snapshot_catchup_entries,
        .retention = wal_settings_retention(config, member->wal_dir, core_checkpoint_index(member->core)),
        .repairs = member->repairs};
    const struct background_verify background_verify = what_is_left_to_check(member);
    engine_start(&member->engine, member->loop, &log, member->backend, &background_verify);
    take_damage_reports(member);
    engine_enable_snapshot_install(&member->engine, &member->generation);
    engine_attach(&member->engine, member->core);
}

/* What is there is looked at as a whole before anything of it is changed: opening the log repairs its end. */
static void look_at_existing(struct member *member)
{
    look_at_log(member);
    data_dir_check_ids(member);
    identity_check(member);
    open_state(member);
    member_set_generation(member);
    member_take_snapshot(member, &member->contents);
}

static void take_existing(struct member *member)
{
    data_dir_check_positions(member);
    take_log(member);
    data_dir_check_claim(member);
    if (member->config->force_new_cluster) {
        force_new_cluster(member, random_entropy() | 1, member_wall_ms() / 1000);
        /* The new cluster starts from this data as it is, whatever the old one thought of it. */
        if (repair_marks_clear(member->repairs, ~0U) != 0) {
            refuse("failed to remove the marks of an earlier repair", member->member_dir, error_text(ERR_IO));
        }
        wal_close(member->wal);
        wal_contents_free(&member->contents);
        open_log(member);
    }
}

static void open_new(struct member *member)
{
    data_dir_check_unused(member);
    bootstrap(member);
    open_log(member);
    data_dir_check_claim(member);
    open_state(member);
    member_set_generation(member);
}

static struct auth_signer *open_signer(const struct config *config)
{
    struct arena arena = {0};
    struct auth_signer *signer;
    const char *reason = token_signer_open(config->auth_token, &arena, &signer);
    if (reason != NULL) {
        log_fatal("invalid auth options", log_str("auth-token", config->auth_token), log_str("error", reason));
    }
    arena_free(&arena);
    return signer;
}

/* Opens the database. Returns whether there is a WAL to go with it. */
static bool open_files(struct member *member)
{
    bool have_log = false;
    char *reason = NULL;
    if (wal_exists(wal_fs_posix(), member->wal_dir, &have_log, &reason) != 0) {
        refuse("cannot read directory", member->wal_dir, reason);
    }
    etcd_readable_adopt(member);
    if (member_needs_conversion(member)) {
        member_convert(member, have_log);
    }
    if (have_log) {
        check_store_is_there(member);
    }
    member_open_store(member); /* from here on the directory is this process's alone */
    data_dir_remove_leftovers(member);
    return have_log;
}

/* failed_bootstrap_remove replaces the files, so it needs them unused. It only applies to a database without keys. */
static bool may_be_failed_bootstrap(const struct member *member)
{
    return strcmp(member->config->initial_cluster_state, "existing") == 0 && kv_stats(member->kv).revision == 1;
}

/* Returns whether the member has run before. */
static bool open_data(struct member *member)
{
    const struct config *config = member->config;
    const enum heal_start start = heals(config) ? heal_start(member) : HEAL_START_CLOSED;
    if (start == HEAL_START_OPEN && !may_be_failed_bootstrap(member)) {
        take_existing(member);
        return true;
    }
    if (start == HEAL_START_OPEN) {
        wal_abandon(member->wal);
        wal_contents_free(&member->contents);
        member_close_store(member);
    }
    const bool have_log = open_files(member);
    if (start == HEAL_START_LOCKED) {
        log_must_do(member, ERR_LOCKED, "failed to read the write-ahead log", NULL);
    }
    if (!have_log || (start != HEAL_START_JOINED && failed_bootstrap_remove(member))) {
        open_new(member);
        return false;
    }
    look_at_existing(member);
    take_existing(member);
    return start != HEAL_START_JOINED;
}

void member_start(struct member *member, struct config *config, struct loop *loop)
{
    *member = (struct member){.config = config, .loop = loop, .signer = open_signer(config)};
    member->traffic = traffic_new(random_entropy());
    data_dir_prepare(member);
    const bool have_log = open_data(member);
    heal_restart_allow(heals(config) ? member : NULL);
    if (!config->etcd_readable) {
        generation_remove_snapshots(&member->generation, UINT64_MAX);
    }
    make_core(member, have_log);
    start_engine(member);
    if (have_log) {
        log_info("restarting local member", log_hex("cluster-id", member->cluster_id),
                 log_hex("local-member-id", member->id),
                 log_uint("commit-index", core_raft_status(member->core).commit));
    }
    wal_contents_free(&member->contents);
}

void member_stop(struct member *member)
{
    engine_stop_threads(&member->engine);
    etcd_readable_checkpoint(member);
    index_cache_file_write(member->snap_dir, core_kv(member->core));
    heal_restart_allow(NULL);
    core_free(member->core);
    watch_hub_free(member->hub);
    traffic_free(member->traffic);
    engine_close(&member->engine);
    token_signer_free(member->signer);
    arena_free(&member->arena);
}
