/* Wires up Raft, the watch hub and the core for one member. */
#include "core/member/assemble.h"

#include "base/error.h"
#include "core/member/history_file.h"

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

static int read_history(const struct wal *wal, uint64_t *history, char **reason)
{
    int error = history_file_read(wal_file_system(wal), wal_directory(wal), history);
    if (error != 0 && reason != NULL) {
        *reason = mem_printf("%s: %s", wal_directory(wal),
                             error == ERR_IO ? "the directory cannot be listed"
                                             : "there are several history-* files, so it mixes the files of several "
                                               "data directories");
    }
    return error;
}

int assemble(const struct assembly *a, struct assembled *out, char **reason)
{
    struct core_config config = a->core;
    config.promote_self |= marks_say(a->marks, MEMBER_PROMOTES_SELF);
    config.hash_rebuilt |= marks_say(a->marks, MEMBER_IS_UNVERIFIED);
    config.backend_replayed |= marks_say(a->marks, MEMBER_REPLAYED);
    int error = read_history(a->wal, &config.filed_history, reason);
    if (error != 0) {
        return error;
    }
    struct raft *raft = make_raft(a);
    error = wal_restore(a->wal, raft, kv_applied_index(a->kv), a->raft.log_bytes, reason);
    if (error != 0) {
        raft_free(raft);
        return error;
    }
    raft_start(raft);
    out->raft = raft;
    out->hub = make_hub(a);
    out->core = core_new(&config, raft, a->kv, out->hub, a->env, a->log->snapshot.index, a->now_ms, a->wall_ms);
    return 0;
}
