/* Helpers shared by the parts of the backup agent: jobs, failures and the last schedule slot. */
#include "core/backup/agent_impl.h"

#include "base/error.h"
#include "base/log.h"
#include <stdio.h>

void backup_job_run(struct backup_job *job)
{
    job->error = job->run(job);
    snprintf(job->reason, sizeof job->reason, "%s", job->error != 0 ? job->store->reason : "");
}

void backup_agent_post(struct backup_agent *agent, enum backup_queue queue, struct backup_job *job)
{
    job->store = &agent->stores[queue];
    agent->config.host->post(agent->config.host, queue, job);
}

void agent_failed(struct backup_agent *agent, const char *message, const char *error)
{
    struct backup_agent_stats *stats = &agent->stats;
    stats->failures++;
    stats->failing = true;
    stats->retention_failing = false;
    stats->last_failure_s = agent_wall_s(agent);
    snprintf(stats->last_error, sizeof stats->last_error, "%s", error);
    log_error(message, log_str("target", agent->config.destination), log_str("error", error));
}

void agent_report_retention(struct backup_agent *agent, const struct backup_job *job, size_t removed)
{
    agent->stats.retention_failing = false;
    if (job->error == ERR_PERMISSION_DENIED) {
        if (!agent->warned_of_kept) {
            log_warn("the destination does not allow the removal of old backups", log_str("error", job->reason));
        }
        agent->warned_of_kept = true;
    } else if (job->error != 0) {
        agent_failed(agent, "failed to remove old backups", job->reason);
        agent->stats.failing = false; /* the backup itself succeeded */
        agent->stats.retention_failing = true;
    } else if (removed > 0) {
        log_info("removed old backups", log_uint("count", removed));
    }
}

void agent_slot_taken(struct backup_agent *agent, int64_t slot_s)
{
    agent->last_slot_s = backup_coordinator_later_s(agent->last_slot_s, slot_s, agent_wall_s(agent));
}

const struct backup_lineage *backup_agent_lineage_in(const struct backup_catalog *catalog,
                                                     const struct kv_lineage *lineage)
{
    const struct backup_lineage *own = backup_catalog_lineage(catalog, lineage->id);
    bool inherits = (own == NULL || own->backup_count == 0) && lineage->origin == KV_LINEAGE_UPGRADE;
    return inherits ? backup_catalog_lineage(catalog, lineage->parent) : own;
}
