/* Job bookkeeping and the core's public getters. The other files of core/ call this one; it calls none of them. */
#include "core/core_impl.h"

#include "base/check.h"

void core_job_start(struct core *core, struct core_job *job)
{
    core->jobs_out++;
    job->error = 0;
    core->env->start(core->env, job);
}

void core_job_done(struct core *core, struct core_job *job)
{
    CHECK(core->jobs_out > 0);
    core->jobs_out--;
    job->done(job);
}

uint64_t core_clock_ns(const struct core *core)
{
    return core->env->clock_ns == NULL ? core->now_ms * 1000000 : core->env->clock_ns(core->env);
}

bool core_turn_overdue(const struct core *core)
{
    return core->env->late != NULL && core->env->late(core->env);
}

size_t core_budget(const struct core *core)
{
    return core_turn_overdue(core) ? KV_BUDGET / 4 : KV_BUDGET;
}

struct core_times *core_times(struct core *core)
{
    return &core->times;
}

const struct kv_lineage *core_lineage(const struct core *core)
{
    const struct kv_lineage *stored = kv_lineage(core->kv);
    return stored->id != 0 ? stored : &core->publish.lineage;
}

uint64_t core_history(const struct core *core)
{
    return core->fence.history;
}

struct kv *core_kv(struct core *core)
{
    return core->kv;
}

struct watch_hub *core_watch(struct core *core)
{
    return core->hub;
}

struct raft_status core_raft_status(const struct core *core)
{
    return raft_status(core->raft);
}

bool core_disk_hangs(const struct core *core)
{
    return raft_status(core->raft).hangs;
}

bool core_progress(const struct core *core, uint64_t id, struct raft_progress *out)
{
    return raft_progress(core->raft, id, out);
}

int64_t core_wall_ms(const struct core *core)
{
    return core->wall_ms;
}

uint64_t core_now_ms(const struct core *core)
{
    return core->now_ms;
}

uint64_t core_member_id(const struct core *core)
{
    return core->config.member_id;
}

uint64_t core_cluster_id(const struct core *core)
{
    return core->config.cluster_id;
}

uint32_t core_request_timeout_ms(const struct core *core)
{
    return core->config.request_timeout_ms;
}

bool core_has_leader(const struct core *core)
{
    return core->leader != RAFT_NONE && core_refusal(core) == 0;
}

/* When the oldest request in the list was proposed. The list is sorted by that time. */
static uint64_t oldest(const struct list *requests)
{
    return list_empty(requests) ? UINT64_MAX : list_first(requests, struct core_request, node)->begun_ms;
}

struct core_stats core_stats(const struct core *core)
{
    struct core_stats stats = core->stats;
    stats.proposals_committed = core->commit;
    stats.views = core->views.out;
    stats.installing = core->install.stage != INSTALL_NONE;
    stats.defragmenting = core->defragment.out;
    uint64_t doubtful = oldest(&core->proposals.doubtful), open = oldest(&core->proposals.timeouts);
    open = open < doubtful ? open : doubtful;
    stats.writes.since_ms = open == UINT64_MAX ? 0 : open;
    return stats;
}

void core_header(const struct core *core, Etcdserverpb__ResponseHeader *header, bool revision)
{
    header->cluster_id = core->config.cluster_id;
    header->member_id = core->config.member_id;
    header->raft_term = core->term;
    if (revision) {
        header->revision = kv_revision(core->kv);
    }
}
