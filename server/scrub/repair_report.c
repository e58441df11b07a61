#include "server/scrub/repair_report.h"

#include "grpc/metrics/metrics_format.h"
#include "server/member/member.h"
#include <fts.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define MEASURE_MS 10000 /* an operator may delete files in damaged/ without changing the repair log */

static uint64_t damaged_bytes(const char *parent)
{
    char *paths[] = {mem_printf("%s/damaged", parent), NULL};
    uint64_t bytes = 0;
    FTS *tree = fts_open(paths, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);
    for (const FTSENT *entry; tree != NULL && (entry = fts_read(tree)) != NULL;) {
        if (entry->fts_info == FTS_F && entry->fts_level > 1) { /* level 1 holds only the repair log */
            bytes += (uint64_t)entry->fts_statp->st_size;
        }
    }
    if (tree != NULL) {
        fts_close(tree);
    }
    free(paths[0]);
    return bytes;
}

static void summarize(const struct repair_log *log, struct repair_summary *out)
{
    struct repair_history history;
    repair_log_read(log, &history); /* first, so that the files of a finished repair are counted */
    *out = (struct repair_summary){.damaged_bytes = damaged_bytes(log->data_dir)};
    out->damaged_bytes += log->wal_dir == NULL ? 0 : damaged_bytes(log->wal_dir);
    out->within_limit = repair_log_allows(log, REPAIR_DATABASE, member_wall_ms());
    for (size_t i = 0; i < history.count; i++) {
        out->last = history.records[i];
        out->counts[out->last.kind][out->last.state]++;
        out->last_unplanned_ms = repair_is_planned(&out->last) ? out->last_unplanned_ms : out->last.time_ms;
    }
    repair_history_free(&history);
}

static int64_t record_file_bytes(const struct repair_report *report)
{
    struct stat st;
    return stat(report->log_path, &st) == 0 ? st.st_size : -1;
}

static void read_record(struct loop_work *work)
{
    struct repair_report *report = container_of(work, struct repair_report, work);
    summarize(&report->log, &report->next);
}

static void record_read(struct loop_work *work)
{
    struct repair_report *report = container_of(work, struct repair_report, work);
    report->summary = report->next;
    report->reading = false;
}

void repair_report_init(struct repair_report *report, struct loop *loop, const struct repair_log *log)
{
    *report = (struct repair_report){.loop = loop,
                                     .log = *log,
                                     .log_path = mem_printf("%s/damaged/repairs.log", log->data_dir),
                                     .work = {.run = read_record, .done = record_read}};
    report->log_bytes = record_file_bytes(report);
    summarize(&report->log, &report->summary);
}

void repair_report_refresh(struct repair_report *report)
{
    uint64_t now_ms = loop_now_ms(report->loop);
    int64_t bytes = record_file_bytes(report);
    bool stale = (bytes >= 0 || report->summary.damaged_bytes > 0) && now_ms >= report->read_ms + MEASURE_MS;
    if (!report->reading && (bytes != report->log_bytes || stale)) {
        report->reading = true;
        report->log_bytes = bytes;
        report->read_ms = now_ms;
        loop_work_start(report->loop, &report->work);
    }
}

Kedgepb__Repair *repair_report_last(const struct repair_report *report, uint64_t member_id, struct arena *arena)
{
    const struct repair_record *last = &report->summary.last;
    if (last->time_ms == 0 || (last->state == REPAIR_DECLINED && last->member_id != member_id)) {
        return NULL;
    }
    Kedgepb__Repair *repair = vitals_new(arena, Repair, repair);
    repair->time = last->time_ms / 1000;
    repair->kind = arena_printf(arena, "%s", repair_kind_name(last->kind));
    repair->state = arena_printf(arena, "%s", repair_state_name(last->state));
    repair->planned = repair_is_planned(last);
    repair->cause = arena_printf(arena, "%s", last->cause);
    if (*last->dir != '\0') {
        bool in_wal_dir = last->kind == REPAIR_WAL && report->log.wal_dir != NULL;
        repair->directory =
            arena_printf(arena, "%s/damaged/%s", in_wal_dir ? report->log.wal_dir : report->log.data_dir, last->dir);
    }
    return repair;
}

void repair_report_metrics(const struct repair_report *report, struct buffer *out)
{
    const struct repair_summary *summary = &report->summary;
    metrics_head(out, "kedge_repairs_total", "counter",
                 "Repairs of this member in damaged/repairs.log, by kind and outcome.");
    for (enum repair_kind kind = 0; kind < REPAIR_KINDS; kind++) {
        for (enum repair_state state = REPAIR_BEGUN; state < REPAIR_STATES; state++) {
            char labels[64];
            snprintf(labels, sizeof labels, "kind=\"%s\",outcome=\"%s\"", repair_kind_name(kind),
                     repair_state_name(state));
            metrics_row(out, "kedge_repairs_total", labels, (double)summary->counts[kind][state]);
        }
    }
    int64_t last_s = summary->last_unplanned_ms / 1000;
    metrics_gauge(out, "kedge_repair_last_timestamp_seconds",
                  "When a repair last began, finished or was declined; 0 if none has.", (double)last_s);
    metrics_gauge(out, "kedge_repair_damaged_bytes",
                  "The size of the files that repairs, replacements and restores have set aside.",
                  (double)summary->damaged_bytes);
}
