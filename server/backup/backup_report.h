/* Describes the backups in a member's health stats. The agent's read thread refreshes a cached listing periodically,
 * and sooner on request. This also detects a destination that disappears between backups.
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
    uint64_t cluster_id;
    uint64_t successes; /* the agent's success count when the listing started */
    bool had_backup;    /* the agent then knew of a backup in this destination */
    const char *error;  /* NULL = none */
};

struct backup_report_cache {
    struct backup *backup;
    struct loop_timer timer;
    struct backup_job job;
    struct backup_summary current, next; /* the read thread owns `next` while `listing` is set */
    bool listing, listed;
    uint64_t listing_ms; /* when the last listing began */
    unsigned moved;      /* the target's progress counter, as last seen */
    uint64_t moved_ms;   /* when that changed, or when the listing began */
    int64_t started_s;
};

/* Call after backup_start. */
void backup_report_start(struct backup_report_cache *cache, struct backup *backup);
/* Call before backup_stop. */
void backup_report_stop(struct backup_report_cache *cache);
/* Returns NULL if the member has no destination. The strings are valid until the next event loop iteration. */
Kedgepb__Backups *backup_report(struct backup_report_cache *cache, struct arena *arena);

#endif
