/* A summary of the repair log (core/member/repair_log.h) for the status and the metrics. It comes from the disk, so it
 * includes the repairs of earlier runs.
 *
 * Thread: event loop only. */
#ifndef SERVER_SCRUB_REPAIR_REPORT_H
#define SERVER_SCRUB_REPAIR_REPORT_H

#include "base/net/loop.h"
#include "core/health/vitals.h"
#include "core/member/repair_log.h"

struct repair_summary {
    uint64_t counts[REPAIR_KINDS][REPAIR_STATES];
    struct repair_record last; /* time_ms is 0 if there is none */
    int64_t last_unplanned_ms; /* leaves out the replacements that an operator ordered */
    uint64_t damaged_bytes;
    bool within_limit; /* the rate limit allows a repair of the database */
};

struct repair_report {
    struct repair_summary summary;

    /* private */
    struct loop *loop;
    struct repair_log log;
    char *log_path;
    int64_t log_bytes; /* size at the last read; -1 = no file */
    uint64_t read_ms;
    struct loop_work work;
    struct repair_summary next; /* owned by the pool thread */
    bool reading;
};

/* Reads the repair log before it returns. The report and the log's paths must live until the process exits. */
void repair_report_init(struct repair_report *report, struct loop *loop, const struct repair_log *log);
/* Rereads the repair log in the background if it has changed. */
void repair_report_refresh(struct repair_report *report);

/* Returns the last repair, or NULL if there is none or it was declined by the member that this one replaced. */
Kedgepb__Repair *repair_report_last(const struct repair_report *report, uint64_t member_id, struct arena *arena);
void repair_report_metrics(const struct repair_report *report, struct buffer *out);

#endif
