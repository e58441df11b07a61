/* The backup agent makes every decision about one member's backups: it coordinates the schedule while the member leads
 * (orders.c), takes backups (run.c) and archives the WAL (archiver.c). Like the core, it never asks the operating
 * system for anything. Its host gives it the time and runs its jobs, so the server and the simulator run the same code.
 *
 * All access to the destination runs as jobs on the host's queues. A destination that hangs blocks one queue
 * and nothing else: the member declines further backups, and another member takes over.
 *
 * Thread: the core's, unless noted. */
#ifndef CORE_BACKUP_AGENT_H
#define CORE_BACKUP_AGENT_H

#include "core/core.h"
#include "raft/wal/wal.h"
#include "snapshot/backup/backup_catalog.h"
#include "snapshot/backup/backup_coordinator.h"
#include "snapshot/backup/backup_policy.h"

/* The jobs of a queue run in order. Each queue has its own backup_target. */
enum backup_queue { BACKUP_QUEUE_WRITE, BACKUP_QUEUE_READ, BACKUP_QUEUE_ARCHIVE, BACKUP_QUEUES };

struct backup_job {
    struct list node;                     /* for the host's use */
    int (*run)(struct backup_job *job);   /* runs on the queue; on failure, it sets store->reason */
    void (*done)(struct backup_job *job); /* on the core's thread */
    int error;
    char reason[BACKUP_REASON_BYTES];

    struct backup_store *store; /* the queue's store; set by backup_agent_post */
};
/* For the host: call this on the queue, and then `done` on the core's thread. */
void backup_job_run(struct backup_job *job);

struct backup_host {
    void (*post)(struct backup_host *host, enum backup_queue queue, struct backup_job *job);
    uint64_t (*now_ms)(struct backup_host *host); /* monotonic */
    int64_t (*wall_ms)(struct backup_host *host);
    /* Call backup_agent_turn at this time; UINT64_MAX = never. Also give the core a turn soon: it may have new work. */
    void (*wake_at)(struct backup_host *host, uint64_t at_ms);
    /* Called on the write queue before each write. It may sleep, to leave disk bandwidth to clients. May be NULL. */
    void (*pace)(struct backup_host *host, size_t bytes);
};

struct backup_agent_config {
    struct backup_host *host;
    struct core *core;
    struct core_env *env;
    struct wal *wal;
    const char *name, *destination;               /* for manifests and the log; they outlive the agent */
    struct backup_target *targets[BACKUP_QUEUES]; /* owned by the host; all NULL if there is no destination */
    struct backup_schedule schedule;
    struct backup_policy keep;
    struct age_recipients recipients;
    bool zstd;
    uint64_t archive_interval_ms; /* 0 = the WAL is not archived */
    uint64_t archive_hold_bytes;
};

struct backup_agent_stats {
    struct backup_manifest last; /* the newest good backup that this member knows of; name "" = none */
    uint64_t successes, failures;
    int64_t last_failure_s;
    char last_error[BACKUP_REASON_BYTES];
    bool failing;           /* a backup failed, and this member has not taken one since */
    bool retention_failing; /* the last failure is that of the retention after this member's last backup */

    uint64_t segments, archive_failures, gaps;
    int64_t archived_s, archived_revision;   /* the end of the archive; archived_s is 0 while it fails */
    char archive_error[BACKUP_REASON_BYTES]; /* "" once archiving works again */
};

struct backup_agent;

struct backup_agent *backup_agent_new(const struct backup_agent_config *config);
/* Aborts the work in progress and starts no more. Jobs that were already posted still return. */
void backup_agent_stop(struct backup_agent *agent);
/* Archives the entries that the archive still lacks. Call it after backup_agent_stop, once the core applies nothing more,
 * and again after each finished job until it returns true. A failure is logged. The host limits the time that it waits
 * for the jobs. */
bool backup_agent_flush(struct backup_agent *agent);
/* No job may be running. Posted jobs that have not returned must be discarded. */
void backup_agent_free(struct backup_agent *agent);

void backup_agent_turn(struct backup_agent *agent);
/* After each turn of the core: notices new entries, and a change of leader or lineage. Cheap. */
void backup_agent_watch(struct backup_agent *agent);
/* Reports whether the WAL's disk has free space. Only then are WAL segments kept for the archive. */
void backup_agent_set_space(struct backup_agent *agent, bool has_space);

/* POST requests from other members. Returns the HTTP status; with 200, *response is in the arena. */
#define BACKUP_ORDER_PATH "/kedge/backup"
#define BACKUP_REQUEST_PATH "/kedge/backup/request"
int backup_agent_serve(struct backup_agent *agent, bool is_order, struct bytes body, struct arena *arena,
                       struct bytes *response);

/* --- a backup outside the schedule -------------------------------------------------------------------------------- */

struct backup_now {
    /* Called once, never inside backup_now_start: with a manifest, or with an error and whether it had started. */
    void (*done)(struct backup_now *now, const struct backup_manifest *manifest, const char *error, bool started);
    bool queue; /* wait for a backup that is in progress, instead of failing */

    /* private */
    struct backup_agent *agent;
    struct list node;
    struct core_peer_call call;
    struct arena arena;
    uint64_t ask_ms, until_ms, busy_since_ms;
    uint64_t seen_term, seen_number; /* of the last order before the request was sent */
    bool waiting, calling;           /* it waits for a permit; a request to the leader is in flight */
};
/* Asks the leader for a permit, then takes the backup on this member. Returns NULL, or why it cannot start. */
const char *backup_now_start(struct backup_agent *agent, struct backup_now *now);
/* Prevents the call of `done`. A backup that has already started continues. */
void backup_now_cancel(struct backup_now *now);

/* --- verification ------------------------------------------------------------------------------------------------- */

/* Verifies a backup of this cluster with its WAL segments, and records in its manifest what it finds about the
 * snapshot. If the archive after the newest backup is broken, the agent counts a gap and takes a full backup. */
struct backup_verification {
    char name[BACKUP_NAME_BYTES]; /* "" = the newest */
    /* job.error: 0, ERR_ABSENT (no such backup), ERR_CORRUPT_DATA, or the target's error. */
    void (*done)(struct backup_verification *verification);
    struct backup_job job;
    struct backup_manifest manifest; /* out */
    size_t segments;                 /* out: how many WAL segments were verified */

    /* private */
    struct backup_agent *agent;
    struct kv_lineage lineage;
    uint64_t cluster_id;
    bool archive_broken;
};
void backup_verification_start(struct backup_agent *agent, struct backup_verification *verification);

/* --- status ------------------------------------------------------------------------------------------------------- */

void backup_agent_post(struct backup_agent *agent, enum backup_queue queue, struct backup_job *job);
const struct backup_agent_stats *backup_agent_stats(const struct backup_agent *agent);
int64_t backup_agent_running_since_s(const struct backup_agent *agent); /* 0 = this member is taking no backup */
bool backup_agent_hangs(const struct backup_agent *agent);              /* the destination does not respond */
int64_t backup_agent_last_slot_s(const struct backup_agent *agent);     /* the last slot with a backup; 0 = unknown */
/* Finds the member's lineage in a catalog, or NULL. After an upgrade, its parent counts until it has a backup. */
const struct backup_lineage *backup_agent_lineage_in(const struct backup_catalog *catalog,
                                                     const struct kv_lineage *lineage);
/* The age of the oldest applied entry that a restore would lack, as far as this member knows. It counts from this
 * member's start at the earliest. */
uint64_t backup_agent_archive_lag_ms(const struct backup_agent *agent);

#endif
