/* Restores a snapshot into a new data directory, or verifies it in a dry run. */
#include "snapshot/restore/restore.h"

#include "base/canary.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "base/hash128.h"
#include "kv/cluster/inherited_alarms.h"
#include "kv/cluster/lineage.h"
#include "kv/recovery/as_of_revision.h"
#include "kv/recovery/validate.h"
#include "snapshot/build.h"
#include "snapshot/restore/restore_log.h"
#include "snapshot/restore/restore_place.h"
#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define FIRST_YEAR_S INT64_C(1767225600) /* 2026 */
#define REVISIONS_PER_SECOND 10000

enum restore_phase { RESTORE_BEGIN, RESTORE_ROWS, RESTORE_OVER };

struct snapshot_restore {
    struct snapshot_visitor visitor; /* must be the first field */
    struct snapshot_restore_config config;
    enum restore_phase phase;
    struct snapshot_input *input;
    enum backend_table table; /* the current bucket's table; BACKEND_TABLES = not one of etcd's buckets */
    bool seen[BACKEND_TABLES + 1];
    struct snapshot_status_visitor status;
    struct kv_validation *content;
    struct kv_as_of *cut; /* the filter for at_revision; NULL = keep everything */
    uint32_t data_crc;    /* covers the records that count for the fingerprint */

    /* Unused in a dry run. */
    struct restore_place place;
    struct restore_log log; /* the new membership and WAL */
    struct snapshot_build *build;
    bool adopted; /* the input's file has become the new database */

    struct snapshot_restore_result result;
    char reason[1100];
};

__attribute__((format(printf, 3, 4))) static int fail(struct snapshot_restore *r, int error, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(r->reason, sizeof r->reason, format, args);
    va_end(args);
    return error;
}

/* --- starting ----------------------------------------------------------------------------------------------------- */

/* Reports an errno as etcdutl does, with a lowercase first letter. */
static int fail_open(struct snapshot_restore *r, int error, int number)
{
    char text[128];
    snprintf(text, sizeof text, "%s", strerror(number));
    text[0] = (char)tolower((unsigned char)text[0]);
    return fail(r, error, "open %s: %s", snapshot_input_name(r->input), text);
}

static int open_input(struct snapshot_restore *r)
{
    const struct snapshot_restore_config *c = &r->config;
    int error = snapshot_input_open(c->file, c->source, c->keys, !c->skip_hash_check, &r->input);
    if (error != 0) {
        int number = snapshot_input_errno(r->input);
        return number != 0 ? fail_open(r, error, number) : fail(r, error, "%s", snapshot_input_reason(r->input));
    }
    if (c->map_file) {
        snapshot_input_map(r->input);
    }
    r->result.kind = snapshot_input_kind(r->input);
    r->result.hash_checked = r->result.kind == SNAPSHOT_INPUT_BACKUP && !c->skip_hash_check;
    if (r->result.kind == SNAPSHOT_INPUT_BBOLT && !c->skip_hash_check) {
        r->result.hash_missing = true;
        return fail(r, ERR_CORRUPT_DATA, "snapshot missing hash but --skip-hash-check=false");
    }
    return 0;
}

static int begin(struct snapshot_restore *r)
{
    const struct snapshot_restore_config *c = &r->config;
    if (!c->dry_run) {
        int error = c->into != NULL ? 0 : restore_place_begin(&r->place, c->data_dir, c->wal_dir, c->aside);
        if (error != 0) {
            return error;
        }
        restore_log_init(&r->log, c);
    }
    return open_input(r);
}

/* --- records ------------------------------------------------------------------------------------------------------ */

/* Deferred until the first bucket, so that a file that is refused at the start creates nothing on disk. */
static int begin_build(struct snapshot_restore *r)
{
    const struct snapshot_build_config config = {.snapshot = snapshot_input_name(r->input),
                                                 .backend = r->config.into != NULL ? "the database" : r->place.backend,
                                                 .into = r->config.into,
                                                 .new_cluster = true,
                                                 .disable_auth = r->config.disable_auth,
                                                 .bump_revision = r->config.bump_revision,
                                                 .bump_to = r->config.bump_to,
                                                 .threaded = r->config.into == NULL};
    int error = r->config.into != NULL ? 0 : restore_place_make(&r->place);
    if (error != 0) {
        return error;
    }
    bool keeps_all = r->cut == NULL && !r->config.no_leases;
    r->build = snapshot_build_new(&config);
    r->adopted = r->config.may_take_file && r->result.kind == SNAPSHOT_INPUT_LMDB && keeps_all &&
                 snapshot_build_adopt(r->build, r->config.file);
    return r->adopted ? 0 : snapshot_build_begin(r->build);
}

static int visit_bucket(struct snapshot_visitor *visitor, struct bytes name)
{
    struct snapshot_restore *r = (struct snapshot_restore *)visitor;
    r->table = BACKEND_TABLES;
    for (unsigned k = 0; k < SNAPSHOT_TABLES; k++) {
        if (bytes_equal(name, bytes_str(backend_table_name(snapshot_tables[k])))) {
            r->table = snapshot_tables[k];
        }
    }
    r->seen[r->table] = true;
    int error = r->build != NULL || r->config.dry_run ? 0 : begin_build(r);
    if (error != 0) {
        return error;
    }
    return r->build == NULL ? r->status.visitor.bucket(&r->status.visitor, name)
                            : snapshot_build_bucket(r->build, name);
}

/* The other tables describe the old cluster, or the member that took the snapshot. */
static bool is_data(enum backend_table table)
{
    return table == BACKEND_KEY || table == BACKEND_LEASE || table == BACKEND_ALARM || table == BACKEND_AUTH ||
           table == BACKEND_AUTH_USERS || table == BACKEND_AUTH_ROLES;
}

static int visit_row(struct snapshot_visitor *visitor, struct bytes key, struct bytes value)
{
    struct snapshot_restore *r = (struct snapshot_restore *)visitor;
    if ((r->cut != NULL && r->table != BACKEND_TABLES && !kv_as_of_keeps(r->cut, r->table, key, value)) ||
        (r->config.no_leases && r->table == BACKEND_LEASE)) {
        return 0;
    }
    int error = r->table == BACKEND_TABLES ? 0 : kv_validation_row(r->content, r->table, key, value);
    if (error != 0) {
        return error;
    }
    if (!r->config.dry_run && r->table == BACKEND_MEMBERS) {
        restore_log_note_member(&r->log, value);
    }
    if (!r->config.dry_run && (r->table == BACKEND_MEMBERS || r->table == BACKEND_MEMBERS_REMOVED)) {
        restore_log_note_id(&r->log, key);
    }
    if (is_data(r->table)) {
        r->data_crc = crc32c(crc32c(r->data_crc, key.data, key.len), value.data, value.len);
    }
    return r->build == NULL ? r->status.visitor.row(&r->status.visitor, key, value)
                            : snapshot_build_row(r->build, key, value);
}

/* --- finishing ---------------------------------------------------------------------------------------------------- */

static int check_facts(struct snapshot_restore *r, const struct kv_validation_facts *facts)
{
    uint64_t by = r->config.bump_revision;
    if (!r->seen[BACKEND_KEY] || !r->seen[BACKEND_META]) {
        return fail(r, ERR_CORRUPT_DATA, "%s: it has no bucket %s", snapshot_input_name(r->input),
                    r->seen[BACKEND_KEY] ? "meta" : "key");
    }
    if (facts->cluster_too_new) {
        return fail(r, ERR_INVALID, "%s: the snapshot has cluster version %s, which is newer than this binary supports",
                    snapshot_input_name(r->input), facts->cluster_version);
    }
    int64_t at = r->config.at_revision;
    if (r->cut != NULL && (at > kv_as_of_last(r->cut) || at < facts->compact_revision)) {
        return fail(r, ERR_INVALID, "%s: it has no revision %lld: it covers revisions %lld to %lld",
                    snapshot_input_name(r->input), (long long)at,
                    (long long)(facts->compact_revision > 0 ? facts->compact_revision : 1),
                    (long long)kv_as_of_last(r->cut));
    }
    if (by > (uint64_t)(INT64_MAX - facts->revision)) {
        return fail(r, ERR_INVALID, "bumping revision %lld by %llu would exceed the maximum revision",
                    (long long)facts->revision, (unsigned long long)by);
    }
    return 0;
}

/* Hashes a fixed byte order, because the members of one cluster may run on different architectures. */
static uint64_t fingerprint(const struct snapshot_restore *r)
{
    uint8_t facts[32];
    uint64_t hash[2];
    put_be64(facts, r->data_crc);
    put_be64(facts + 8, (uint64_t)r->result.revision);
    put_be64(facts + 16, (uint64_t)r->result.compact_revision);
    put_be64(facts + 24, r->result.auth_enabled && !r->config.disable_auth);
    hash128(bytes_of(facts, CANARY(RESTORES_MIX) ? 0 : sizeof facts), hash);
    return hash[0] | UINT64_C(1) << 63; /* never one of the reserved values */
}

static void take_facts(struct snapshot_restore *r, const struct kv_validation_facts *facts)
{
    struct snapshot_restore_result *result = &r->result;
    uint64_t by = r->config.bump_revision;
    snapshot_status_end(&r->status, snapshot_input_bytes(r->input));
    result->status = r->status.status;
    result->status.revision = facts->last_revision;
    result->revision = result->source_revision = facts->revision;
    result->compact_revision = facts->compact_revision;
    if (by > 0) {
        const int64_t bumped = result->status.revision + (int64_t)by;
        result->revision = result->compact_revision =
            result->status.revision >= r->config.bump_to ? bumped : r->config.bump_to;
    }
    result->leases = facts->leases;
    result->users = facts->users;
    result->roles = facts->roles;
    result->alarms = facts->alarms;
    result->old_members = facts->members;
    result->auth_enabled = facts->auth_enabled;
    result->kubernetes = facts->kubernetes;
    result->fingerprint = fingerprint(r);
}

static int add_row(void *arg, const struct backend_op *row)
{
    return snapshot_build_add(arg, row);
}

static int write_log(struct snapshot_restore *r)
{
    const struct snapshot_takeover *takeover = r->config.takeover;
    uint64_t source = UINT64_C(1) << 63 | (uint64_t)r->result.source_revision << 32 | r->data_crc;
    if (takeover != NULL && takeover->dismisses) {
        source = (source & ~TAKEOVER_SOURCE_OVERRULES) | (takeover->overrules ? TAKEOVER_SOURCE_OVERRULES : 0);
    }
    if (r->config.into != NULL) {
        return restore_log_write(&r->log, r->config.wal, r->config.data_dir, source);
    }
    const struct wal_config wal = {.fs = wal_fs_posix(), .dir = r->place.wal};
    int error = restore_log_write(&r->log, &wal, r->place.snap, source);
    char *reason = error == 0 && r->config.finish_files != NULL ? r->config.finish_files(r->place.snap, wal.dir) : NULL;
    if (reason != NULL) {
        error = fail(r, ERR_IO, "%s", reason);
        free(reason);
    }
    return error != 0 ? error : restore_place_end(&r->place);
}

static int write_directory(struct snapshot_restore *r)
{
    restore_log_plan(&r->log);
    const struct snapshot_takeover *takeover = r->config.takeover;
    const char *objection = takeover != NULL && takeover->check_members != NULL
                                ? takeover->check_members(takeover->arg, r->log.chosen, r->log.row_count)
                                : NULL;
    if (objection != NULL) {
        return fail(r, ERR_INVALID, "%s", objection);
    }
    r->result.cluster_id = r->log.cluster_id;
    r->result.member_id = r->log.member_id;
    r->result.members = r->log.chosen;
    r->result.member_count = r->log.row_count;
    int error = r->cut == NULL || r->config.no_leases ? 0 : kv_as_of_leases(r->cut, add_row, r->build);
    for (size_t i = 0; i < r->log.row_count && error == 0; i++) {
        error = snapshot_build_add(r->build, &r->log.rows[i]);
    }
    for (size_t i = 0; i < r->log.dismissed.count && error == 0; i++) {
        const struct bytes id = bytes_str(arena_printf(&r->log.arena, "%" PRIx64, r->log.dismissed.ids[i]));
        error = snapshot_build_add(
            r->build, &(struct backend_op){BACKEND_PUT, BACKEND_MEMBERS_REMOVED, id, bytes_str("removed")});
    }
    for (size_t i = 0; i < sizeof r->log.marks / sizeof r->log.marks[0] && error == 0; i++) {
        error = snapshot_build_add(r->build, &r->log.marks[i]);
    }
    int64_t fork_revision = r->result.source_revision;
    if (r->config.fork_revision != 0 && r->config.fork_revision < fork_revision) {
        fork_revision = r->config.fork_revision;
    }
    const struct kv_lineage lineage = {.origin = KV_LINEAGE_RESTORE,
                                       .parent = r->config.parent_lineage,
                                       .fork_revision = fork_revision,
                                       .fingerprint = r->result.fingerprint,
                                       .history = r->config.takeover != NULL ? r->config.takeover->history : 0};
    const struct backend_op row = kv_lineage_row(&lineage, &r->log.arena);
    error = error != 0 ? error : snapshot_build_add(r->build, &row);
    if (error == 0 && r->result.alarms > 0) {
        const struct backend_op source = inherited_alarms_source_row(snapshot_input_member_id(r->input), &r->log.arena);
        error = snapshot_build_add(r->build, &source);
    }
    error = error != 0 ? error : snapshot_build_end(r->build, r->log.at.index, r->log.at.term);
    return error != 0 ? error : write_log(r);
}

static int finish(struct snapshot_restore *r)
{
    struct kv_validation_facts facts;
    kv_validation_facts(r->content, &facts);
    int error = check_facts(r, &facts);
    if (error == 0) {
        take_facts(r, &facts);
    }
    if (error == 0 && r->adopted) {
        snapshot_input_unlock(r->input);
        error = snapshot_build_reopen(r->build);
    }
    return error != 0 || r->config.dry_run ? error : write_directory(r);
}

/* --- public functions --------------------------------------------------------------------------------------------- */

int64_t snapshot_restore_revision_above(int64_t highest, int64_t wall_ms)
{
    const int64_t by_clock = (wall_ms - FIRST_YEAR_S * 1000) * (REVISIONS_PER_SECOND / 1000),
                  step = SNAPSHOT_RESTORE_BUMP_AUTO;
    return by_clock > highest && by_clock > step ? by_clock : highest < INT64_MAX - step ? highest + step : 0;
}

struct snapshot_restore *snapshot_restore_new(const struct snapshot_restore_config *config)
{
    struct snapshot_restore *r = mem_zalloc(sizeof *r);
    r->visitor = (struct snapshot_visitor){.bucket = visit_bucket, .row = visit_row};
    r->config = *config;
    r->table = BACKEND_TABLES;
    r->content = kv_validation_new();
    r->cut = config->at_revision == 0 ? NULL : kv_as_of_new(config->at_revision);
    snapshot_status_begin(&r->status);
    r->status.no_keys = config->no_keys;
    return r;
}

static int advance(struct snapshot_restore *r, size_t rows)
{
    int result;
    switch (r->phase) {
    case RESTORE_BEGIN:
        result = begin(r);
        r->phase = RESTORE_ROWS;
        return result != 0 ? result : SNAPSHOT_MORE;
    case RESTORE_ROWS:
        result = snapshot_input_step(r->input, &r->visitor, rows);
        if (result == SNAPSHOT_DONE) {
            result = finish(r);
        }
        return result;
    case RESTORE_OVER:
        break;
    }
    return SNAPSHOT_DONE;
}

/* Takes the reason from the stage that failed. The stages are checked in the order in which a step runs them. */
static void find_reason(struct snapshot_restore *r)
{
    const char *input = r->input == NULL ? "" : snapshot_input_reason(r->input);
    const char *wrong_hash = r->input == NULL ? NULL : snapshot_input_checksum_mismatch(r->input);
    const char *text = wrong_hash != NULL           ? wrong_hash
                       : *input != '\0'             ? input
                       : r->place.reason[0] != '\0' ? r->place.reason
                       : r->log.reason[0] != '\0'   ? r->log.reason
                       : r->build == NULL           ? ""
                                                    : snapshot_build_reason(r->build);
    if (r->input != NULL && snapshot_input_is_no_database(r->input)) {
        fail(r, 0, "%s: invalid database", snapshot_input_name(r->input));
    } else if (*text != '\0' || r->input == NULL) {
        fail(r, 0, "%s", text);
    } else {
        text = r->status.reason != NULL ? r->status.reason : kv_validation_reason(r->content);
        fail(r, 0, "%s: %s", snapshot_input_name(r->input), text);
    }
}

int snapshot_restore_step(struct snapshot_restore *r, size_t rows)
{
    int result = advance(r, rows);
    if (result != SNAPSHOT_MORE) {
        r->phase = RESTORE_OVER;
    }
    if (result < 0 && r->reason[0] == '\0') {
        find_reason(r);
    }
    return result;
}

const char *snapshot_restore_reason(const struct snapshot_restore *r)
{
    return r->reason;
}

const struct snapshot_restore_result *snapshot_restore_result(const struct snapshot_restore *r)
{
    return &r->result;
}

void snapshot_restore_progress(const struct snapshot_restore *r, uint64_t *done, uint64_t *all)
{
    *done = *all = 0;
    if (r->input != NULL) {
        snapshot_input_progress(r->input, done, all);
    }
}

void snapshot_restore_free(struct snapshot_restore *r)
{
    if (r == NULL) {
        return;
    }
    snapshot_build_free(r->build);
    snapshot_input_close(r->input);
    if (!r->config.dry_run) {
        restore_place_free(&r->place);
        restore_log_free(&r->log);
    }
    snapshot_status_free(&r->status);
    kv_validation_free(r->content);
    kv_as_of_free(r->cut);
    free(r);
}
