/* Internal declarations of the backup agent. */
#ifndef CORE_BACKUP_AGENT_IMPL_H
#define CORE_BACKUP_AGENT_IMPL_H

#include "core/backup/agent.h"

struct backup_run;
struct archiver;

/* A look at the destination: when the lineage becomes known, and to see whether the members share the destination. */
struct survey {
    struct backup_job job;
    bool out;
    struct kv_lineage lineage; /* that it is about */
    int64_t slot_s;            /* not 0: another member has taken this slot's backup */
    struct backup_catalog catalog;
};

struct backup_agent {
    struct backup_agent_config config;
    struct backup_store stores[BACKUP_LANES];
    struct backup_agent_stats stats;
    atomic_bool stopping;

    struct survey survey;
    uint64_t seen_lineage, surveyed_lineage;
    enum { SHARING_UNKNOWN, SHARING_YES, SHARING_NO } sharing;
    int64_t last_slot_s, checked_slot_s;
    bool wants_backup; /* outside the schedule; the archiver orders it */

    /* orders.c */
    struct backup_coordinator lead;
    struct list orders;              /* on their way to other members */
    struct list requests;            /* of backup_now.node: waiting for a permit */
    uint64_t seen_term, seen_number; /* of the last order that came */
    int64_t missed_s;                /* the last slot that was reported as missed */

    /* run.c */
    struct backup_run *run;
    uint64_t finished;
    bool finished_well;
    bool warned_of_kept; /* the destination does not let old backups go */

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
    return agent->stores[BACKUP_LANE_WRITE].target != NULL;
}

/* Something has changed outside a turn: asks the host for one. */
static inline void agent_wake(const struct backup_agent *agent)
{
    if (!atomic_load(&agent->stopping)) {
        agent->config.host->wake_at(agent->config.host, agent_now_ms(agent));
    }
}

/* common.c */
void agent_failed(struct backup_agent *agent, const char *message, const char *error); /* logs and counts it */
void agent_report_retention(struct backup_agent *agent, const struct backup_job *job, size_t removed);
void agent_slot_taken(struct backup_agent *agent, int64_t slot_s);

/* Each *_turn does what is due and returns when it wants its next turn. */

/* orders.c */
uint64_t orders_turn(struct backup_agent *agent);
void orders_stop(struct backup_agent *agent);

/* run.c. `now` (may be NULL) is told how it ends. */
void run_start(struct backup_agent *agent, uint64_t number, int64_t slot_s, struct backup_now *now);
uint64_t run_turn(struct backup_run *run);
void run_permit(struct backup_run *run, uint64_t number); /* the leader has asked about this run */
void run_report(const struct backup_run *run, struct backup_report *report);
void run_forget(struct backup_run *run, const struct backup_now *now);
int64_t run_since_s(const struct backup_run *run); /* 0 = it has ended, and only its lane is still busy */
bool run_hangs(const struct backup_run *run);
void run_abort(struct backup_run *run, const char *why);
void run_free(struct backup_run *run);

/* describe.c */
void describe_view(struct backup_manifest *manifest, struct kv *kv, const struct core_view *view, int64_t wall_s);

/* archiver.c */
struct archiver *archiver_new(struct backup_agent *agent);
uint64_t archiver_turn(struct archiver *archiver);
void archiver_set_room(struct archiver *archiver, bool has_room);
uint64_t archiver_lag_ms(const struct archiver *archiver);
void archiver_free(struct archiver *archiver);

#endif
