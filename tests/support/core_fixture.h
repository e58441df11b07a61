/* A member put together as the server's is, on a store and a disk in memory, for tests: time stands still until it is moved, and jobs end when
 * they are told to. */
#ifndef TESTS_SUPPORT_CORE_FIXTURE_H
#define TESTS_SUPPORT_CORE_FIXTURE_H

#include "core/core.h"
#include "core/member/log_jobs.h"
#include "tests/support/memory_member.h"

struct cluster_fixture; /* tests/support/cluster_fixture.h */

struct core_fixture {
    struct core_env env; /* first */
    /* Of a cluster (all 0: alone): this member, and how many there are (ids 1, 2, …) */
    uint64_t id;
    size_t members;
    struct cluster_fixture *cluster;
    void (*attach)(struct core_fixture *bed); /* fills the env's half that speaks to others */
    size_t members_changes;
    struct core_config config;
    struct core *core;
    struct kv *kv;
    struct raft *raft;
    struct backend *backend;
    struct watch_hub *hub;
    size_t raft_log_bytes; /* how much of the log stays in memory; 0 = raft's own */
    int64_t quota_bytes;
    uint64_t index_cache_changes; /* of kv_config */
    uint32_t max_learners;        /* of kv_config */
    uint64_t lease_checkpoint_ms; /* 0 = leases have no checkpoints */
    uint64_t now_ms;

    /* Jobs that were started and are not done: they are carried out by core_fixture_turn unless their queue is held. */
    struct list log_jobs, backend_jobs, work_jobs;
    bool log_held, backend_held, work_held;
    bool log_full; /* saves find no space: they wait, or come back with ERR_STOPPED once giving_up */
    bool giving_up;
    bool commits_full; /* commits end with ERR_DISK_FULL */
    bool defragment_held;
    bool installs_full; /* so do installations of a snapshot */
    struct core_space space;
    size_t checkpoints, commits, full_commits, views, repacks, log_reads, defragments; /* carried out */
    struct raft_position checkpoint;                                                   /* the last one's */

    struct memory_fs *disk; /* of the log */
    struct log_jobs log;
    bool forgets_log;    /* checkpoints leave hardly anything before them */
    uint64_t last_saved; /* entry; durable, as the state is */
    struct raft_hard_state hard_state;

    /* Snapshots */
    struct buffer snapshot;             /* the last one that arrived: what CORE_INSTALL installs */
    size_t installed, refused, retired; /* how many */
    struct arena arena;
};

static inline void core_fixture_export(struct backend_read *view, struct buffer *out)
{
    memory_snapshot_of_view(view, out);
}

/* A new member, alone, that has not had a turn yet; core_fixture_ready then brings it to where clients are served. Fields
 * that are to differ from their defaults are set in the zeroed bed before. */
void core_fixture_open(struct core_fixture *bed);
void core_fixture_ready(struct core_fixture *bed);
void core_fixture_close(struct core_fixture *bed); /* stops first, if that was not done */
/* The process dies: what the log and the store have durable stays. */
void core_fixture_crash(struct core_fixture *bed);

/* One turn, then the jobs of the queues that are not held. True: there is more at once. */
bool core_fixture_turn(struct core_fixture *bed);
/* Until nothing happens any more without time going on. Fails if that never comes. */
void core_fixture_run(struct core_fixture *bed);
/* Moves time on, from deadline to deadline. Returns the number of turns: a core that spins takes too many. */
size_t core_fixture_advance(struct core_fixture *bed, uint64_t ms);
/* The next job of a queue is carried out, though the queue is held. */
void core_fixture_one(struct core_fixture *bed, struct list *queue);
void core_fixture_stop(struct core_fixture *bed);

/* --- requests ----------------------------------------------------------------------------------------------------- */
struct bed_request {
    struct core_request request;
    struct core_fixture *bed;
    unsigned ended; /* how often done was called */
    int error;
    int64_t revision, number; /* of the answer's header; what else it says (deleted) */
};

int core_fixture_propose(struct core_fixture *bed, struct bed_request *request,
                         Etcdserverpb__InternalRaftRequest *internal);
int core_fixture_put(struct core_fixture *bed, struct bed_request *request, const char *key, const char *value,
                     int64_t lease);
int core_fixture_put_bytes(struct core_fixture *bed, struct bed_request *request, const char *key, size_t value_bytes);
int core_fixture_delete(struct core_fixture *bed, struct bed_request *request, const char *key);
int core_fixture_grant(struct core_fixture *bed, struct bed_request *request, int64_t id, int64_t ttl);
int core_fixture_compact(struct core_fixture *bed, struct bed_request *request, int64_t revision);
int core_fixture_defragment(struct core_fixture *bed, struct bed_request *request);
int core_fixture_alarm(struct core_fixture *bed, struct bed_request *request, int action, int type);
int core_fixture_barrier(struct core_fixture *bed, struct bed_request *request);
int core_fixture_remove(struct core_fixture *bed, struct bed_request *request, uint64_t id);
int core_fixture_transfer(struct core_fixture *bed, struct bed_request *request, uint64_t to);

struct bed_range {
    struct core_range range;
    Etcdserverpb__RangeRequest request;
    unsigned ended;
    int error;
};
int core_fixture_range(struct core_fixture *bed, struct bed_range *range, const char *key, const char *end,
                       bool serializable);

struct bed_hash { /* outlives the core's struct */
    struct core_hash *hash;
    unsigned ended;
    int error;
    struct kv_hash_result result;
};
int core_fixture_hash(struct core_fixture *bed, struct bed_hash *hash, enum kv_hash_kind kind, int64_t revision);

/* The value that a key has now, "" if it has none. */
const char *core_fixture_value(struct core_fixture *bed, const char *key);

#endif
