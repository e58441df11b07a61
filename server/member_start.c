/* Assembles a member from the files that the start procedure has opened, and takes it apart again. */
#include "base/error.h"
#include "base/os/clock.h"
#include "base/random.h"
#include "core/member/assemble.h"
#include "core/repair/repair.h"
#include "grpc/service/services.h"
#include "server/migrate/etcd_readable.h"
#include "server/process/fd_limits.h"
#include "server/process/refuse.h"
#include "server/process/restart.h"
#include "server/security/token_signer.h"
#include "server/serve_impl.h"
#include "server/startup/bootstrap.h"
#include "server/startup/data_dir.h"
#include "server/startup/host.h"
#include "server/startup/verdict.h"
#include "server/storage/index_cache_file.h"
#include "server/storage/wal_settings.h"

/* The limit for Raft entries cached in memory, which serve slightly lagging followers. Older entries are read back from
 * the WAL. */
#define LOG_MEMORY_BYTES ((size_t)16 << 20)

static struct core_config core_settings(struct member *member, bool have_log)
{
    const struct config *config = member->config;
    return (struct core_config){
        .member_id = member->id,
        .cluster_id = member->cluster_id,
        .heartbeat_ms = (uint32_t)config->heartbeat_interval_ms,
        .election_ms = (uint32_t)config->election_timeout_ms,
        .batch_interval_ms = (uint32_t)(config->backend_batch_interval_ns / 1000000),
        .defer_small_batches = config->backend_batch_interval_ns == 0,
        .snapshot_count = config->snapshot_count,
        .explicit_checkpoints = config->etcd_readable,
        .lease_connections = fd_limits_for_leases(),
        .strict_reconfig = config->strict_reconfig_check,
        .auto_compact_period_ms = ((uint64_t)config->auto_compaction_period_ns + 999999) / 1000000,
        .auto_compact_revisions = config->auto_compaction_revisions,
        .initial_corrupt_check = have_log && gates_on(&config->gates, GATE_INITIAL_CORRUPT_CHECK),
        .corrupt_check_ms = (uint64_t)config->corrupt_check_ns / 1000000,
        .compact_hash_check_ms =
            gates_on(&config->gates, GATE_COMPACT_HASH_CHECK) ? (uint64_t)config->compact_hash_check_ns / 1000000 : 0,
        .lineage_seed = random_entropy(),
        .self_heal = config->self_heal,
        .takeover = member->takeover,
        .has_leader_priority = true,
        .leader_priority = (unsigned)config->leader_priority,
        .name = config->name,
        .client_urls = bootstrap_url_texts(&member->arena, &config->advertise_client_urls),
        .client_url_count = config->advertise_client_urls.count,
    };
}

static void on_repair(void *arg, enum core_repair_outcome outcome)
{
    struct member *member = arg;
    marks_note_repair(member->repairs, &member->marks, outcome);
}

static void make_core(struct member *member, bool have_log)
{
    const struct config *config = member->config;
    const struct assembly assembly = {
        .wal = member->wal,
        .log = &member->contents,
        .kv = member->kv,
        .marks = member->marks,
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
    member->engine.env.damaged = repair_restart_damaged; /* must be set before core_new */
    if (assemble(&assembly, &parts, &reason) != 0) {
        refuse_start("failed to read the write-ahead log", member->wal_dir, reason, NULL);
    }
    member->core = parts.core;
    member->hub = parts.hub;
    core_on_repair(member->core, on_repair, member);
}

static struct background_verify what_is_left_to_check(struct member *member)
{
    if (backend_lmdb_is_checked(member->backend)) {
        return (struct background_verify){0};
    }
    return (struct background_verify){.path = member->backend_path,
                                      .snap_dir = member->snap_dir,
                                      .advice = verdict_for_corruption(member),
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
    member->engine.env.damaged = repair_restart_damaged;
    engine_enable_snapshot_install(&member->engine, &member->generation);
    engine_attach(&member->engine, member->core);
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

void member_start(struct member *member, struct config *config, struct loop *loop)
{
    *member = (struct member){.config = config, .loop = loop, .signer = open_signer(config)};
    member->traffic = traffic_new(random_entropy());
    data_dir_prepare(member);
    const bool have_log = host_open_data(member);
    member_allow_restart(member);
    if (!config->etcd_readable) {
        generation_remove_snapshots(&member->generation, UINT64_MAX);
    }
    make_core(member, have_log);
    start_engine(member);
    if (have_log) {
        log_info("restarting local member", log_hex("cluster-id", member->cluster_id),
                 log_hex("local-member-id", member->id),
                 log_uint("commit-index", core_raft_status(member->core).commit));
    } else {
        log_info("starting local member", log_hex("local-member-id", member->id),
                 log_hex("cluster-id", member->cluster_id));
    }
    wal_contents_free(&member->contents);
}

void member_stop(struct member *member)
{
    engine_stop_threads(&member->engine);
    etcd_readable_checkpoint(member);
    index_cache_file_write(member->snap_dir, core_kv(member->core));
    repair_restart_allow(NULL);
    core_free(member->core);
    watch_hub_free(member->hub);
    traffic_free(member->traffic);
    engine_close(&member->engine);
    token_signer_free(member->signer);
}
