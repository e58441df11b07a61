/* Internal declarations of the backup agent. */
#ifndef CORE_BACKUP_AGENT_IMPL_H
#define CORE_BACKUP_AGENT_IMPL_H

#include "core/backup/agent.h"

struct backup_run;
struct archiver;

/* Lists the destination when the lineage becomes known, and to find out whether the members share it. */
struct survey {
    struct backup_job job;
    bool out;
    struct kv_lineage lineage; /* this member's lineage when the listing started */
    int64_t slot_s;            /* if not 0, look for the backup that another member took in this schedule slot */
    struct backup_catalog catalog;
    unsigned moved;    /* the target's progress counter, as last seen */
    uint64_t moved_ms; /* when that changed, or when the listing began */
};

struct backup_agent {
    struct backup_agent_config config;
    struct backup_store stores[BACKUP_QUEUES];
    struct backup_agent_stats stats;
    atomic_bool stopping;

    struct survey survey;
    uint64_t seen_lineage, surveyed_lineage;
    enum { SHARING_UNKNOWN, SHARING_YES, SHARING_NO } sharing;
    int64_t last_slot_s, checked_slot_s;
    bool wants_backup; /* an unscheduled backup is needed; the archiver requests it */

    /* orders.c */
    struct backup_coordinator lead;
    struct list orders;              /* sent to other members, and awaiting a response */
    struct list requests;            /* of backup_now.node: waiting for a permit */
    uint64_t seen_term, seen_number; /* of the last valid order received */
    int64_t missed_s;                /* the last slot that was reported as missed */

    /* run.c */
    struct backup_run *run;
    uint64_t finished;
    bool finished_well;
    bool warned_of_kept; /* it was logged that the destination forbids deletions */

    struct archiver *archiver; /* NULL = the WAL is not archived */
};

static inline uint64_t agent_now_ms(const struct backup_agent *agent)
{
    return agent->config.host->now_ms(agent->config.host);
}

static inline int64_t agent_wall_s(const struct backup_agent *agent)
{
    return agent->config.host->wall_ms(agent->config.host) / 1000;
}

static inline bool agent_has_destination(const struct backup_agent *agent)
{
    return agent->stores[BACKUP_QUEUE_WRITE].target != NULL;
}

/* Asks the host for a turn, after a change outside a turn. */
static inline void agent_wake(const struct backup_agent *agent)
{
    if (!atomic_load(&agent->stopping)) {
        agent->config.host->wake_at(agent->config.host, agent_now_ms(agent));
    }
}

/* common.c */
void agent_failed(struct backup_agent *agent, const char *message, const char *error); /* logs and counts a failure */
void agent_report_retention(struct backup_agent *agent, const struct backup_job *job, size_t removed);
void agent_slot_taken(struct backup_agent *agent, int64_t slot_s);

/* Each *_turn function does the work that is due, and returns the time of its next turn. */

/* orders.c */
uint64_t orders_turn(struct backup_agent *agent);
void orders_announce(struct backup_agent *agent, uint64_t lineage,
                     uint64_t index); /* the WAL is archived up to index */
void orders_stop(struct backup_agent *agent);

/* run.c. `now`, unless it is NULL, gets the result. */
void run_start(struct backup_agent *agent, uint64_t number, int64_t slot_s, struct backup_now *now);
uint64_t run_turn(struct backup_run *run);
void run_permit(struct backup_run *run, uint64_t number); /* the leader has renewed the permit */
void run_report(const struct backup_run *run, struct backup_report *report);
void run_forget(struct backup_run *run, const struct backup_now *now);
int64_t run_since_s(const struct backup_run *run); /* its start; 0 if it has finished, and only its queue is busy */
bool run_hangs(const struct backup_run *run);
void run_abort(struct backup_run *run, const char *why);
void run_free(struct backup_run *run);

/* describe.c. barrier: the time and revision at the start of the last barrier that this member passed. */
void describe_view(struct backup_manifest *manifest, struct kv *kv, const struct core_view *view,
                   struct backup_point barrier, int64_t wall_s);

/* moments.c */
enum { MOMENTS_MAX = 300 }; /* in one segment */
struct moments {
    struct backup_moment items[MOMENTS_MAX];
    size_t count;
};
struct moments_range {
    struct backup_point end; /* of the archive */
    uint64_t durable_index;  /* of the WAL */
    int64_t current_s;       /* this member has every write that was committed before that second */
    int64_t now_s;
};
/* Collects the moments after the end of the archive. Returns true if they reach the last applied entry. */
bool moments_collect(struct moments *out, struct kv *kv, const struct moments_range *range);

/* archiver.c */
struct archiver *archiver_new(struct backup_agent *agent);
uint64_t archiver_turn(struct archiver *archiver);
bool archiver_watch(
    struct archiver *archiver); /* after a turn of the core; true if it needs a turn earlier than it said */
void archiver_announced(struct archiver *archiver, uint64_t lineage,
                        uint64_t index); /* by orders_announce on another member */
void archiver_stop(struct archiver *archiver);
bool archiver_flush(struct archiver *archiver);
void archiver_set_space(struct archiver *archiver, bool has_space);
uint64_t archiver_lag_ms(const struct archiver *archiver);
void archiver_free(struct archiver *archiver);

#endif
