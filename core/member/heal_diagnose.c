/* Finds out what is damaged in a data directory. A healthy WAL and database are read once, and stay open. */
#include "core/member/heal_impl.h"

#include "base/check.h"
#include "base/error.h"
#include "base/os/read_error.h"
#include "core/member/history.h"
#include "kv/recovery/store_meta.h"
#include <inttypes.h>
#include <stdlib.h>

void heal_close_log(struct heal *heal)
{
    if (heal->wal != NULL) {
        wal_abandon(heal->wal);
        heal->wal = NULL;
    }
    wal_contents_free(&heal->contents);
    if (heal->salvaged) {
        wal_salvage_free(&heal->salvage);
        heal->salvaged = false;
    }
}

void heal_close_store(struct heal *heal)
{
    if (heal->kv != NULL) {
        heal->host->close_store(heal);
        heal->kv = NULL;
    }
}

/* Takes the cause. The enum is ordered by severity, and the worst damage decides the repair. */
static void found(struct heal *heal, enum heal_damage damage, char *cause)
{
    if (damage <= heal->damage) {
        free(cause);
        return;
    }
    free(heal->cause);
    heal->damage = damage;
    heal->cause = cause;
}

/* What the run that set the mark recorded. */
static char *recorded_cause(const struct heal *heal, enum repair_kind kind, const char *otherwise)
{
    struct repair_history history;
    const char *cause = otherwise;
    repair_log_read(&heal->log, &history);
    for (size_t i = 0; i < history.count; i++) {
        const struct repair_record *record = &history.records[i];
        if (record->kind == kind && record->state != REPAIR_DECLINED) {
            cause = record->state == REPAIR_FINISHED ? otherwise : record->cause;
        }
    }
    char *copy = mem_strdup(cause);
    repair_history_free(&history);
    return copy;
}

/* Opening reads only the segments since the last checkpoint. The damage that an interrupted repair was about may be in
 * an older one. */
static void resume_log_repair(struct heal *heal)
{
    struct repair_history history;
    repair_log_read(&heal->log, &history);
    const bool interrupted = repair_history_unfinished(&history, REPAIR_WAL) != NULL;
    repair_history_free(&history);
    struct wal_salvage salvage;
    if (!interrupted || wal_salvage(&heal->wal_config, &salvage, NULL) != 0) {
        return;
    }
    if (salvage.damage == NULL || !salvage.end_intact || !salvage.has_metadata) {
        wal_salvage_free(&salvage);
        return;
    }
    heal_close_log(heal);
    heal->salvage = salvage;
    heal->salvaged = true;
    found(heal, HEAL_WAL_HOLE, mem_strdup(salvage.damage));
}

static int look_at_log(struct heal *heal)
{
    char *reason = NULL;
    int error = wal_open_inspect(&heal->wal_config, &heal->wal, &heal->contents, &reason);
    if (error == 0) {
        heal->self = heal->contents.metadata;
        resume_log_repair(heal);
        return 0;
    }
    heal->wal = NULL;
    heal_close_log(heal);
    if (read_error_reports_corruption(error, reason)) {
        error = wal_salvage(&heal->wal_config, &heal->salvage, &heal->why);
        heal->salvaged = error == 0;
    } else if (error != ERR_ABSENT) {
        heal->why = reason;
        return error;
    }
    if (!heal->salvaged) {
        free(reason);
        return error == ERR_ABSENT ? 0 : error;
    }
    const struct wal_salvage *salvage = &heal->salvage;
    heal->self = salvage->has_metadata ? salvage->metadata : heal->self;
    found(heal, salvage->end_intact && salvage->has_metadata ? HEAL_WAL_HOLE : HEAL_WAL_END,
          reason != NULL ? reason : mem_strdup(error_text(ERR_CORRUPT_DATA)));
    return 0;
}

static uint64_t stored_id(const struct kv *kv, const char *name)
{
    struct backend_read *read;
    struct bytes value;
    CHECK(backend_read_begin(kv_backend(kv), &read) == 0);
    int error = backend_get(read, BACKEND_KEDGE, bytes_str(name), &value);
    uint64_t id = error == 0 && value.len == 8 ? get_be64(value.data) : 0;
    backend_read_end(read);
    return id;
}

static void ends_below(struct heal *heal, uint64_t last_index)
{
    found(heal, HEAL_WAL_OLD,
          mem_printf("the WAL ends at index %" PRIu64 ", but the database has applied index %" PRIu64, last_index,
                     kv_applied_index(heal->kv)));
}

/* Other mismatches are not corruption. The ordinary start refuses them. */
static void compare_with_log(struct heal *heal)
{
    const enum history history = history_check(heal->kv, &heal->contents, heal->wal);
    if (history == HISTORY_LOG_ENDS_BELOW) {
        ends_below(heal, heal->contents.last_index);
    } else if (history == HISTORY_LOG_BEGINS_ABOVE) {
        found(heal, HEAL_STORE_OLD,
              mem_printf("the WAL starts at index %" PRIu64 ", but the database has applied only index %" PRIu64,
                         heal->contents.first_index, kv_applied_index(heal->kv)));
    }
}

static void judge_open_store(struct heal *heal)
{
    const struct wal_metadata stored = {stored_id(heal->kv, MARK_MEMBER_ID), stored_id(heal->kv, MARK_CLUSTER_ID)};
    heal->self = heal->self.node_id == 0 ? stored : heal->self;
    if (heal->wal != NULL) {
        compare_with_log(heal);
    } else if (heal->salvaged) {
        if (heal->salvage.last_index < kv_applied_index(heal->kv)) {
            ends_below(heal, heal->salvage.last_index);
        }
    } else if (stored.node_id != 0 || kv_applied_index(heal->kv) > 0 || kv_stats(heal->kv).revision > 1) {
        found(heal, HEAL_WAL_MISSING, mem_printf("no WAL found in %s", heal->wal_config.dir));
    } else {
        heal_close_store(heal); /* left by a first start that ended before it created the WAL */
        return;
    }
    heal->marks |= kv_member_removed(heal->kv, heal->self.node_id) ? REPAIR_MARK_REMOVED : 0;
}

static int look_at_store(struct heal *heal)
{
    const bool has_log = heal->wal != NULL || heal->salvaged;
    if (has_log && (heal->marks & REPAIR_MARK_HASH) != 0) {
        found(heal, HEAL_STORE_DIFFERS, recorded_cause(heal, REPAIR_HASH, "the hash differs from the majority's"));
        return 0;
    }
    if (has_log && (heal->marks & REPAIR_MARK_DATABASE) != 0 && !heal->doubts_mark) {
        found(heal, HEAL_STORE_CORRUPT, recorded_cause(heal, REPAIR_DATABASE, "the last run found corruption"));
        return 0;
    }
    char *reason = NULL;
    int error = heal->host->open_store(heal, heal->wal != NULL ? &heal->contents : NULL, &heal->kv, &reason);
    if (error == 0) {
        judge_open_store(heal);
        return 0;
    }
    heal->kv = NULL;
    if (error == ERR_CORRUPT_DATA) {
        found(heal, HEAL_STORE_CORRUPT, mem_strdup(reason != NULL ? reason : error_text(error)));
        if (!has_log) {
            found(heal, HEAL_WAL_MISSING, mem_printf("no WAL found in %s", heal->wal_config.dir));
        }
    } else if (error != ERR_ABSENT) {
        free(heal->why);
        heal->why = reason;
        return error;
    } else if (heal->salvaged || heal->contents.first_index > 1) {
        found(heal, HEAL_STORE_MISSING, mem_strdup("the database is missing, and the WAL no longer has every entry"));
    }
    free(reason);
    return 0;
}

int heal_diagnose(struct heal *heal)
{
    heal_close_log(heal);
    heal_close_store(heal);
    heal->damage = HEAL_INTACT;
    int error = repair_marks_read(&heal->log, &heal->marks);
    error = error != 0 ? error : look_at_log(heal);
    error = error != 0 ? error : look_at_store(heal);
    if (error != 0) {
        return error;
    }
    const bool empty = heal->wal == NULL && heal->damage == HEAL_INTACT;
    if ((heal->marks & REPAIR_MARK_LOST) != 0 ||
        (empty && (heal->marks & (REPAIR_MARK_JOINING | REPAIR_MARK_ASKED)) != 0)) {
        found(heal, HEAL_ENTRIES_LOST, recorded_cause(heal, REPAIR_REPLACE, "the WAL lacks acknowledged entries"));
    } else if (empty) {
        found(heal, HEAL_EMPTY, mem_strdup("the data directory is empty"));
    } else if (heal->damage == HEAL_INTACT && (heal->marks & REPAIR_MARK_REMOVED) != 0) {
        found(heal, HEAL_REMOVED, mem_strdup("the member was removed from the cluster, and added again"));
    }
    return 0;
}
