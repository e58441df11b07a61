/* Keeps the record and the marks of a start's repairs. */
#include "core/start/start_impl.h"

#include <stdio.h>

static int64_t now_ms(struct start *start)
{
    return start->host->wall_ms(start);
}

/* --- the record --------------------------------------------------------------------------------------------------- */

bool start_is_unfinished(const struct start *start, enum repair_kind kind, uint64_t *member_id)
{
    struct repair_history history;
    repair_log_read(&start->settings.log, &history);
    const struct repair_record *record = repair_history_unfinished(&history, kind);
    const bool unfinished = record != NULL;
    if (unfinished && member_id != NULL) {
        *member_id = record->member_id;
    }
    repair_history_free(&history);
    return unfinished;
}

/* A repair of the WAL or of the hash may set the database aside. After a crash, the missing database continues that
 * repair, so that it does not count against the rate limit again. */
enum repair_kind start_repair_kind(const struct start *start)
{
    const enum start_damage damage = start->facts.files.damage;
    const bool missing = damage == START_BACKEND_MISSING;
    if (damage >= START_WAL_END || damage == START_INTACT || start_joins_restore(&start->facts)) {
        return REPAIR_REPLACE;
    }
    if (damage == START_BACKEND_DIFFERS || (missing && start_is_unfinished(start, REPAIR_HASH, NULL))) {
        return REPAIR_HASH;
    }
    return damage == START_WAL_GAP || (missing && start_is_unfinished(start, REPAIR_WAL, NULL)) ? REPAIR_WAL
                                                                                                : REPAIR_DATABASE;
}

char *start_recorded_cause(const struct start *start, enum repair_kind kind, const char *otherwise)
{
    struct repair_history history;
    const char *cause = otherwise;
    repair_log_read(&start->settings.log, &history);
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

static void report(struct start *start, const struct repair_record *record)
{
    if (start->host->report != NULL) {
        start->host->report(start, record);
    }
}

void start_record_declined(struct start *start, enum repair_kind kind, const char *why)
{
    struct repair_record record = repair_record_of(kind, start->facts.files.self.node_id, now_ms(start), why);
    record.state = REPAIR_DECLINED;
    (void)repair_log_append(&start->settings.log, &record); /* the host reports the reason in any case */
}

int start_begin_repair(struct start *start, const struct repair_record **out)
{
    const enum repair_kind kind = start_repair_kind(start);
    struct repair_record *record = &start->begun[kind];
    *out = record;
    if (record->state == REPAIR_BEGUN) {
        return 0;
    }
    struct repair_record begun = repair_record_of(kind, start->facts.files.self.node_id, start->found_ms, start->cause);
    const int error = repair_log_begin(&start->settings.log, &begun);
    if (error == 0) {
        *record = begun;
        report(start, record);
    }
    return error;
}

/* The data is intact now, so this records every repair as finished, including those that an earlier run started. */
void start_finish_repairs(struct start *start)
{
    struct repair_history history;
    repair_log_read(&start->settings.log, &history);
    for (enum repair_kind kind = 0; kind < REPAIR_KINDS; kind++) {
        const struct repair_record *open =
            start->begun[kind].state == REPAIR_BEGUN ? &start->begun[kind] : repair_history_unfinished(&history, kind);
        if (open != NULL) {
            struct repair_record record = *open;
            if (kind == REPAIR_REPLACE && record.member_id == start->facts.files.self.node_id) {
                snprintf(record.cause, sizeof record.cause, "the WAL is back, so the member keeps its ID");
            }
            (void)repair_log_finish(&start->settings.log, &record, now_ms(start)); /* the next start tries again */
            report(start, &record);
        }
    }
    repair_history_free(&history);
}

/* --- marks -------------------------------------------------------------------------------------------------------- */

int start_note(struct start *start, unsigned events)
{
    return marks_note(&start->settings.log, &start->facts.files.marks, events);
}
