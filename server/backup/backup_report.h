/* Describes the backups in a member's vitals. The list of stored backups is cached: the agent's read lane refreshes it
 * periodically, and sooner while someone asks. The same listing finds a destination that is gone between two backups.
 *
 * Thread: the event loop. */
#ifndef SERVER_BACKUP_BACKUP_REPORT_H
#define SERVER_BACKUP_BACKUP_REPORT_H

#include "core/health/vitals.pb-c.h"
#include "server/backup/backup.h"

struct backup_summary {
    struct arena arena;
    Kedgepb__Backups backups; /* only stored, spans, last_success and last_verified */
    struct kv_lineage lineage;
    uint64_t successes; /* of the agent, when the listing began */
    bool had_backup;    /* the agent knew of one in this destination then */
    const char *error;  /* NULL = none */
};

struct backup_report_cache {
    struct backup *backup;
    struct loop_timer timer;
    struct backup_job job;
    struct backup_summary current, next; /* `next` belongs to the lane while `listing` is set */
    bool listing, listed;
    uint64_t listing_ms; /* when the last listing began */
    int64_t started_s;
};

/* After backup_start. */
void backup_report_start(struct backup_report_cache *cache, struct backup *backup);
/* Before backup_stop. */
void backup_report_stop(struct backup_report_cache *cache);
/* NULL if the member has no destination. Texts are valid until the next turn. */
Kedgepb__Backups *backup_report(struct backup_report_cache *cache, struct arena *arena);

#endif
