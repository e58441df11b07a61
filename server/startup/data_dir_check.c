/* Startup checks that the database and the WAL belong together. */
#include "server/startup/data_dir_check.h"

#include "base/check.h"
#include "base/error.h"
#include "core/member/history.h"
#include "kv/recovery/store_meta.h"
#include "server/migrate/convert.h"
#include "server/startup/advice.h"
#include "server/startup/identity_check.h"
#include "server/startup/refuse.h"
#include <inttypes.h>

/* --- what the store says of itself -------------------------------------------------------------------------------- */

static uint64_t stored_number(struct backend *backend, const char *name)
{
    struct backend_read *read;
    struct bytes value;
    CHECK(backend_read_begin(backend, &read) == 0);
    int error = backend_get(read, BACKEND_KEDGE, bytes_str(name), &value);
    uint64_t number = error == 0 && value.len == 8 ? get_be64(value.data) : 0;
    backend_read_end(read);
    return number;
}

static bool is_used(struct member *member)
{
    struct backend_read *read;
    struct bytes value;
    CHECK(backend_read_begin(member->backend, &read) == 0);
    bool used = backend_get(read, BACKEND_META, bytes_str("consistent_index"), &value) != ERR_ABSENT ||
                backend_get(read, BACKEND_KEDGE, bytes_str(MARK_MEMBER_ID), &value) != ERR_ABSENT ||
                backend_count(read, BACKEND_KEY) > 0;
    backend_read_end(read);
    return used;
}

/* Flags say who else there was at the beginning, the store who came later. */
static bool has_others(struct member *member)
{
    struct backend_read *read;
    CHECK(backend_read_begin(member->backend, &read) == 0);
    uint64_t members = backend_count(read, BACKEND_MEMBERS);
    backend_read_end(read);
    return members > 1;
}

/* --- what to do --------------------------------------------------------------------------------------------------- */

static const char *restore_from(struct member *member, const char *first, const char *source)
{
    uint64_t id = identity_from_flags(member, stored_number(member->backend, MARK_MEMBER_ID));
    return arena_printf(&member->arena, "%s; otherwise, %s", first,
                        advice_lost(&member->arena, member->config, id, has_others(member), source));
}

/* The store is whole, only not beside this log. */
static const char *without_log(struct member *member, const char *first)
{
    return restore_from(member, first, member->store_path);
}

/* --- without the other half --------------------------------------------------------------------------------------- */

const char *data_dir_unused_log(struct member *member)
{
    bool there = false;
    const char *usual = arena_printf(&member->arena, "%s/wal", member->member_dir);
    return *member->config->wal_dir != '\0' && wal_exists(wal_fs_posix(), usual, &there, NULL) == 0 && there ? usual
                                                                                                             : NULL;
}

const char *data_dir_where_log_may_be(struct member *member)
{
    const char *usual = data_dir_unused_log(member);
    if (usual != NULL) {
        return arena_printf(&member->arena, "there is a WAL in %s: to use it, omit --wal-dir", usual);
    }
    return *member->config->wal_dir != '\0' ? "if the WAL is elsewhere, set --wal-dir to its directory"
                                            : "if the WAL has a dedicated directory, set --wal-dir to it";
}

void data_dir_refuse_etcds_store(struct member *member)
{
    const struct config *config = member->config;
    refuse_start(
        "cannot convert the etcd database", member->db_path,
        arena_printf(&member->arena, "it has no write-ahead log: no WAL found in %s", member->wal_dir),
        arena_printf(&member->arena, "%s; otherwise, %s", data_dir_where_log_may_be(member),
                     advice_lost(&member->arena, config, 0, config->initial_member_count > 1, member->db_path)));
}

void data_dir_check_unused(struct member *member)
{
    if (is_used(member)) {
        refuse_start("there is a database but no write-ahead log", member->store_path,
                     arena_printf(&member->arena, "no WAL found in %s", member->wal_dir),
                     without_log(member, data_dir_where_log_may_be(member)));
    }
}

void data_dir_refuse_without_store(struct member *member)
{
    const struct config *config = member->config;
    refuse_start("there is a write-ahead log but no database", member->db_path,
                 "the WAL no longer starts at the first entry, so the database cannot be rebuilt from it",
                 arena_printf(&member->arena,
                              "if the database is elsewhere, set --data-dir to its data directory; if it is lost, %s",
                              advice_lost(&member->arena, config, member->id, config->initial_member_count > 1, NULL)));
}

static const char *in_use(struct member *member, const char *path)
{
    return arena_printf(
        &member->arena,
        "stop the process that uses it (`fuser -v %s` shows which), or give this member a --data-dir of its own",
        advice_shell_quote(&member->arena, path));
}

const char *data_dir_advice_corrupt(struct member *member, bool log_is_whole, uint64_t id)
{
    bool has_image = convert_is_needed(member->db_path);
    if (log_is_whole || has_image) {
        return arena_printf(
            &member->arena,
            "the WAL has every entry since %s: run `mv %s %s`, and the next start rebuilds the database from the WAL",
            has_image ? "the etcd-readable database was written" : "the first",
            advice_shell_quote(&member->arena, member->store_path),
            advice_shell_quote(&member->arena, arena_printf(&member->arena, "%s.damaged", member->db_path)));
    }
    return advice_lost(&member->arena, member->config, id, member->config->initial_member_count > 1, NULL);
}

const char *data_dir_advice_without_store(struct member *member, int error)
{
    const struct wal_config settings = {.fs = wal_fs_posix(), .dir = member->wal_dir};
    struct wal_contents log;
    if (error != ERR_CORRUPT_DATA) {
        return error == ERR_LOCKED ? in_use(member, member->store_path) : NULL;
    }
    uint64_t id = 0;
    bool whole = false;
    if (wal_verify(&settings, &log, NULL) == 0) {
        whole = log.first_index == 1;
        id = log.metadata.node_id;
        wal_contents_free(&log);
    }
    return data_dir_advice_corrupt(member, whole, id);
}

const char *data_dir_advice_without_log(struct member *member, int error)
{
    const struct config *config = member->config;
    if (error != ERR_CORRUPT_DATA) {
        return error == ERR_LOCKED ? in_use(member, member->wal_dir) : NULL;
    }
    return member->backend != NULL && is_used(member)
               ? restore_from(member, "if you have an intact copy of this WAL, restore it", config->data_dir)
               : advice_lost(&member->arena, config, 0, config->initial_member_count > 1, NULL);
}

/* --- whose they are ----------------------------------------------------------------------------------------------- */

void data_dir_check_ids(struct member *member)
{
    uint64_t id = stored_number(member->backend, MARK_MEMBER_ID);
    uint64_t cluster = stored_number(member->backend, MARK_CLUSTER_ID);
    if ((id != 0 || cluster != 0) && (id != member->id || cluster != member->cluster_id)) {
        refuse_start("the database belongs to another member", member->store_path,
                     arena_printf(&member->arena,
                                  "database: member %" PRIx64 " of cluster %" PRIx64
                                  ", write-ahead log: member %" PRIx64 " of cluster %" PRIx64
                                  "; were directories swapped?",
                                  id, cluster, member->id, member->cluster_id),
                     without_log(member, "use the database and the WAL of the same member"));
    }
}

void data_dir_check_claim(struct member *member)
{
    uint8_t id[8], cluster[8];
    put_be64(id, member->id);
    put_be64(cluster, member->cluster_id);
    struct backend_op ops[] = {
        {BACKEND_PUT, BACKEND_KEDGE, bytes_str(MARK_MEMBER_ID), bytes_of(id, 8)},
        {BACKEND_PUT, BACKEND_KEDGE, bytes_str(MARK_CLUSTER_ID), bytes_of(cluster, 8)},
        {BACKEND_DELETE, BACKEND_KEDGE, bytes_str(MARK_RESTORED), {0}},
    };
    bool settled = stored_number(member->backend, MARK_MEMBER_ID) == member->id &&
                   stored_number(member->backend, MARK_RESTORED) == 0;
    const struct backend_batch batch = {.ops = ops, .count = sizeof ops / sizeof ops[0], .bytes = 64};
    int error = settled ? 0 : backend_commit(member->backend, &batch);
    if (error != 0) {
        refuse_start("failed to write to the database", member->store_path, error_text(error), NULL);
    }
}

/* --- how far they are --------------------------------------------------------------------------------------------- */

void data_dir_check_positions(struct member *member)
{
    static const struct {
        const char *wrong, *right;
    } texts[] = {
        [HISTORY_LOG_BEGINS_ABOVE] = {"the write-ahead log starts after the database's last applied entry",
                                      "the database is an older copy: restore the most recent one"},
        [HISTORY_LOG_ENDS_BELOW] =
            {"the write-ahead log ends before the database's last applied entry",
             "the WAL is an older copy, or belongs to a member that was lost: restore the most recent one"},
        [HISTORY_OTHER_RESTORE] =
            {"the database was restored from a backup, but the write-ahead log is not from the same restore",
             "use the whole directory that the restore created, including its WAL"},
        [HISTORY_OTHER_TERM] =
            {"the write-ahead log and the database disagree about the term of the last applied entry",
             "use a database and a WAL from the same point in time"},
        [HISTORY_OTHER_ENTRY] = {"the write-ahead log and the database disagree about an entry: they come from "
                                 "different histories of this member",
                                 "use a database and a WAL from the same point in time"},
    };
    const struct wal_contents *log = &member->contents;
    enum history history = history_check(member->kv, log, member->wal);
    if (history != HISTORY_ONE) {
        struct kv_stats stats = kv_stats(member->kv);
        log_fatal(texts[history].wrong, log_str("wal", member->wal_dir), log_str("store", member->store_path),
                  log_uint("wal-first-index", log->first_index), log_uint("wal-last-index", log->last_index),
                  log_uint("store-applied-index", stats.applied_index),
                  log_uint("store-applied-term", stats.applied_term),
                  log_str("advice", without_log(member, texts[history].right)));
    }
}
