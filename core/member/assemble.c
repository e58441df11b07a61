/* Wires up Raft, the watch hub and the core for one member. */
#include "core/member/assemble.h"

static struct raft *make_raft(const struct assembly *a)
{
    struct arena arena = {0};
    struct raft_config config = a->raft;
    config.id = a->core.member_id;
    config.now_ms = a->now_ms;
    config.heartbeat_ms = a->core.heartbeat_ms;
    config.election_ms = a->core.election_ms;
    config.hard_state = a->log->hard_state;
    config.snapshot = a->log->snapshot;
    config.applied = kv_applied_index(a->kv);
    kv_conf_state(a->kv, &arena, &config.conf.voters.ids, &config.conf.voters.count, &config.conf.learners.ids,
                  &config.conf.learners.count);
    struct raft *raft = raft_new(&config);
    arena_free(&arena);
    return raft;
}

static struct watch_hub *make_hub(const struct assembly *a)
{
    struct watch_config config = a->watch;
    config.cluster_id = a->core.cluster_id;
    config.member_id = a->core.member_id;
    config.source = kv_watch_source(a->kv);
    struct watch_hub *hub = watch_hub_new(&config, a->now_ms);
    kv_set_watch(a->kv, hub);
    return hub;
}

int assemble(const struct assembly *a, struct assembled *out, char **reason)
{
    struct raft *raft = make_raft(a);
    int error = wal_restore(a->wal, raft, kv_applied_index(a->kv), a->raft.log_bytes, reason);
    if (error != 0) {
        raft_free(raft);
        return error;
    }
    raft_start(raft);
    out->raft = raft;
    out->hub = make_hub(a);
    out->core = core_new(&a->core, raft, a->kv, out->hub, a->env, a->log->snapshot.index, a->now_ms, a->wall_ms);
    return 0;
}
