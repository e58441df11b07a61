/* Derives a member's settings from its configuration, and opens and closes its database and its state machine. */
#include "server/member/member.h"

#include "base/check.h"
#include "base/error.h"
#include "base/os/clock.h"
#include "base/random.h"
#include "base/version.h"
#include "core/member/wal_match.h"
#include "core/start/survey.h"
#include "kv/backend/lmdb/lmdb_version.h"
#include "server/process/refuse.h"
#include "server/process/restart.h"
#include "server/storage/index_cache_file.h"
#include "server/storage/wal_settings.h"
#include <stdlib.h>
#include <unistd.h>

#define LEASE_CHECKPOINT_MS (5 * 60 * 1000)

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

const char *member_unlisted_peer_urls(const struct member *member, const struct kv *kv, struct arena *arena)
{
    const struct url_list *urls = &member->config->initial_advertise_peer_urls;
    const struct kv_member *self = kv_member(kv, member->id);
    const bool unlisted = member->config->has_own_peer_urls && self != NULL && survey_find(self, 1, 0, urls) == NULL &&
                          survey_find(self, 1, 0, &member->peer_urls) == NULL;
    return unlisted ? url_list_text(arena, urls) : NULL;
}

void member_allow_restart(const struct member *member)
{
    repair_restart_allow(&(struct restart_member){.id = member->id,
                                                  .data_dir = member->config->data_dir,
                                                  .member_dir = member->member_dir,
                                                  .self_heal = member->config->self_heal,
                                                  .repairs = member->repairs,
                                                  .loop = member->loop});
}

/* --- the database ------------------------------------------------------------------------------------------------- */

/* Any thread that reads the database may find it corrupt. */
static void on_backend_fault(const char *text)
{
    repair_restart(CORE_DAMAGE_DATABASE, text);
    log_fatal("the database is corrupt or unreadable", log_str("error", text));
}

static struct backend_lmdb_config backend_settings(struct member *member)
{
    return (struct backend_lmdb_config){
        .path = member->backend_path,
        .map_bytes = member->config->backend_map_bytes,
        .unsafe_no_sync = member->config->unsafe_no_fsync,
        .fault = on_backend_fault,
        .corrupt_record = repair_restart_corrupt_record,
    };
}

void member_check_lmdb(struct config *config)
{
    (void)config;
    const char *refusal = lmdb_version_refusal();
    if (refusal != NULL) {
        log_fatal("unsupported library", log_str("error", refusal));
    }
}

int member_open_backend(struct member *member, char **reason)
{
    struct backend_lmdb_config config = backend_settings(member);
    struct index_cache_reading *saved = index_cache_file_begin(member->snap_dir);
    member->rows = index_cache_file_rows(saved);
    config.rows = kv_rows_reader(member->rows);
    config.check_later_above = saved == NULL ? 0 : member->config->backend_check_first_bytes + 1;
    int error = backend_open_lmdb(&config, &member->backend, reason);
    index_cache_file_end(saved, member->rows);
    if (error != 0) {
        member->backend = NULL;
        member_close_backend(member);
    }
    return error;
}

void member_close_backend(struct member *member)
{
    if (member->kv != NULL) {
        kv_close(member->kv);
    }
    if (member->backend != NULL) {
        backend_close(member->backend);
    }
    kv_rows_free(member->rows);
    member->kv = NULL;
    member->backend = NULL;
    member->rows = NULL;
}

static uint32_t election_ticks(const struct config *config)
{
    return (uint32_t)(config->election_timeout_ms / config->heartbeat_interval_ms);
}

static struct kv_config state_settings(const struct member *member)
{
    const struct config *config = member->config;
    /* 1.5 election timeouts, rounded up to seconds, computed from ticks as in etcd (mvcc.md "Leases") */
    uint64_t min_ttl_ms = (uint64_t)(3 * election_ticks(config)) / 2 * config->heartbeat_interval_ms;
    return (struct kv_config){
        .member_id = member->id,
        .quota_bytes = config->quota_backend_bytes,
        .max_txn_ops = (uint32_t)config->max_txn_ops,
        .max_request_bytes = (uint32_t)config->max_request_bytes,
        .token_ttl_ms = (config->auth_token_ttl_s < UINT32_MAX ? config->auth_token_ttl_s : UINT32_MAX) * 1000,
        .signer = member->signer,
        .traffic = member->traffic,
        .prefetches_history = true,
        .max_learners = config->max_learners <= 0 ? KV_NO_LEARNERS : (uint32_t)config->max_learners,
        .lease = {.min_ttl_s = (int64_t)((min_ttl_ms + 999) / 1000),
                  .retry_ms = 5000 + 2 * config->election_timeout_ms,
                  .checkpoint_interval_ms = gates_on(&config->gates, GATE_LEASE_CHECKPOINT) ? LEASE_CHECKPOINT_MS : 0,
                  .hash_seed = random_entropy()},
    };
}

int member_open_state(struct member *member, char **reason)
{
    struct kv_config settings = state_settings(member);
    settings.rows = member->rows;
    member->rows = NULL;
    int error = kv_open(&settings, member->backend, &member->kv, reason);
    if (error != 0) {
        member->kv = NULL;
        if (error == ERR_IO) {
            index_cache_file_remove(member->snap_dir); /* without it, the verification needs less address space */
        }
        return error;
    }
    member_check_cluster_version(member->kv);
    return 0;
}

void member_check_cluster_version(const struct kv *kv)
{
    if (kv_cluster_too_new(kv)) {
        log_fatal("invalid downgrade; server version is lower than determined cluster version",
                  log_str("current-server-version", VERSION_ETCD),
                  log_str("determined-cluster-version", kv_cluster_version(kv)));
    }
}

/* --- received snapshots ------------------------------------------------------------------------------------------- */

void member_set_generation(struct member *member)
{
    member->generation = (struct generation_config){
        .snap_dir = member->snap_dir,
        .backend = backend_settings(member),
        .kv = state_settings(member),
        .member_id = member->id,
        .cluster_id = member->cluster_id,
        .keeps_snapshots = member->config->etcd_readable,
    };
}

struct received_snapshots {
    struct wal_match_snapshots snapshots;
    struct member *member;
    struct generation built;
};

static int build_snapshot(struct wal_match_snapshots *snapshots, struct core_install *install)
{
    struct received_snapshots *received = container_of(snapshots, struct received_snapshots, snapshots);
    struct member *member = received->member;
    char *reason = NULL, *snapshot = generation_snapshot(&member->generation, install->at.index);
    int error = access(snapshot, F_OK) == 0 ? 0 : ERR_ABSENT;
    if (error == 0) {
        log_info("recovering from a received snapshot", log_str("path", snapshot),
                 log_uint("snapshot-index", install->at.index),
                 log_uint("store-applied-index", kv_applied_index(member->kv)));
        error = generation_build(&member->generation, install->at, NULL, &received->built, &reason);
        if (error == ERR_CORRUPT_DATA && member->config->self_heal != SELF_HEAL_OFF) {
            log_warn("the received snapshot is corrupt", log_str("path", snapshot), log_str("error", reason));
            free(reason);
            error = ERR_ABSENT; /* the repair downloads another snapshot */
        } else if (error != 0) {
            refuse_start("cannot recover from a received snapshot", snapshot, reason, NULL);
        }
    }
    install->kv = received->built.kv;
    free(snapshot);
    return error;
}

static int place_snapshot(struct wal_match_snapshots *snapshots, const struct core_install *install)
{
    struct received_snapshots *received = container_of(snapshots, struct received_snapshots, snapshots);
    struct member *member = received->member;
    if (generation_install(&member->generation, &received->built, install->at.index) != 0) {
        refuse_start("cannot recover from a received snapshot", member->backend_path, "failed to replace the database",
                     NULL);
    }
    return 0;
}

void member_take_snapshot(struct member *member, const struct wal_contents *log)
{
    struct received_snapshots received = {.snapshots = {.build = build_snapshot, .place = place_snapshot},
                                          .member = member};
    CHECK(wal_match_take_snapshot(&member->kv, log, &received.snapshots) == 0);
    member->backend = kv_backend(member->kv);
}
