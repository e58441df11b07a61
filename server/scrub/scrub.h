/* Reads the database and the WAL from disk, on a schedule or on request, to find corruption early. Starts a repair when
 * a scrub or a failed read finds corruption. Reports scrubs and repairs in the status and the metrics.
 *
 * Thread: event loop only. */
#ifndef SERVER_SCRUB_SCRUB_H
#define SERVER_SCRUB_SCRUB_H

#include "core/repair/restart.h"
#include "grpc/metrics/metrics_endpoint.h"
#include "grpc/service/services.h"
#include "server/member/member.h"
#include "server/scrub/pass.h"
#include "server/scrub/repair_report.h"
#include "server/scrub/schedule.h"

struct scrub {
    struct member *member;
    struct vitals *vitals;
    struct vitals_integrity integrity;
    struct metrics_source metrics;
    struct repair_report repairs;
    struct loop_timer tick;
    struct loop_hook hook; /* while a pass runs */
    struct scrub_schedule schedule;
    const char *scrubbed_path; /* an empty file whose modification time is last_clean_s */
    int64_t last_clean_s;
    uint64_t results[SCRUB_FAILED + 1]; /* counts of passes */

    /* The current or last pass. */
    struct scrub_pass pass;
    bool running;
    int64_t started_ms; /* wall clock; 0 = no pass yet */
    uint64_t started_ns, ended_ns;

    /* Corruption of the WAL that is not repaired yet. */
    bool wal_corrupt;
    char wal_reason[512];
    uint64_t wal_repairs; /* WAL repairs that had finished before it was found */

    /* Corruption of the database, which the core keeps track of. */
    enum restart_decision decision; /* the last one that was logged */
    bool marked;                    /* the next start repairs the database */
};

/* Call after the status page has started. `self` must live until the process exits. */
void scrub_start(struct scrub *self, struct member *member, struct services *services,
                 struct metrics_endpoint *metrics);
/* Call when the member stops serving clients, before the core stops. */
void scrub_stop(struct scrub *self);

#endif
