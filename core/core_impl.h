/* Internal declarations shared by the files of core/. */
#ifndef CORE_CORE_IMPL_H
#define CORE_CORE_IMPL_H

#include "core/own_writes.h"
#include "core/parts_impl.h"
#include "core/priority_impl.h"
#include "core/repair_impl.h"
#include "core/wal_repair_impl.h"
#include <stdlib.h>

/* Proposals are refused while more than this many committed entries are not applied yet (limits.tsv). */
#define CORE_MAX_UNAPPLIED 5000
/* Apply pauses while more than this many bytes wait for a backend commit. The entries stay in the Raft log
 * (architecture.md "admission limit"). */
#define CORE_MAX_PENDING_BYTES ((size_t)64 << 20)
/* A batch of this size is committed without waiting for the batch interval. */
#define CORE_BATCH_BYTES ((size_t)16 << 20)
/* The limits for one turn, which add up to about a millisecond of CPU: entries applied, and steps of KV_BUDGET for long
 * operations. */
#define CORE_TURN_ENTRIES 256
#define CORE_TURN_STEPS 2
#define CORE_LEAST_ENTRIES 16 /* entries applied between two checks of core_turn_overdue */
#define CORE_WATCH_BUDGET 2000

enum request_state {
    REQUEST_NONE,       /* not in progress */
    REQUEST_PROPOSED,   /* in the proposal table and in a timeout list */
    REQUEST_WAITING,    /* like REQUEST_PROPOSED, but still queued, as when there is no leader */
    REQUEST_READING,    /* a barrier in a read batch */
    REQUEST_COMPACTED,  /* waits for a physical compaction */
    REQUEST_TRANSFER,   /* waits for a leadership transfer */
    REQUEST_DEFRAGMENT, /* waits for a defragmentation */
    REQUEST_PROMOTE,    /* in core->promotes; waits for the leader's response */
};

struct core {
    struct core_config config;
    struct core_env *env;
    struct raft *raft;
    struct kv *kv;
    struct watch_hub *hub;
    uint64_t now_ms;
    int64_t wall_ms;
    uint64_t clock_ns; /* core_clock_ns at the start of this turn, or after the last applied entry */
    bool stopping;
    struct core_stats stats;
    struct core_times times;
    size_t jobs_out;

    /* The state from Raft's last update */
    uint64_t leader, term, commit;
    enum raft_role role;
    uint64_t raft_deadline_ms;

    uint64_t applied;
    bool leading; /* this member leads, and has applied the empty first entry of its term */

    struct proposals proposals;
    struct forwarded forwarded;
    struct members members;
    struct list promotes; /* of core_promote.node */
    struct reads reads;
    struct watch_readers readers;
    struct lease_calls lease_calls;

    struct elected elected;
    struct saves saves;
    struct log_read log_read;
    struct heap_trim heap_trim;
    struct apply apply;
    struct {
        own_write_observer *observer;
        void *arg;
        struct own_write current; /* valid while its request's `done` runs */
        bool unclaimed;
    } own_writes;

    struct commits commits;
    struct checkpoints checkpoints;
    struct repacks repacks;
    struct index_cache_state index_cache;
    struct views views;
    struct hashes hashes;
    struct defragmentation defragment;
    struct install install;
    struct compaction compaction;

    struct auto_compact auto_compact;
    struct corrupt_check corrupt_check;
    struct core_repair repair;
    struct wal_repair wal_repair;
    struct restart *restart; /* NULL unless the database is known to be corrupt */
    bool cannot_rebuild;     /* with `restart`: repairs are off, or no source is available */
    struct priority priority;
    struct events_state events;
    struct lease_clock clock;
    struct space space;
    struct core_serving serving;
    struct alarm alarm;
    struct join_quota join_quota;
    struct publish publish;
    struct fence fence;
    struct cluster_version version;
};

/* accessors.c */
void core_job_start(struct core *core, struct core_job *job);
uint64_t core_clock_ns(const struct core *core); /* for core/times.h */
bool core_turn_overdue(const struct core *core); /* core_env.late */
size_t core_budget(const struct core *core);     /* for one step: KV_BUDGET, or less if the turn is overdue */

/* propose.c */
void propose_init(struct core *core);
/* PROPOSE_ADMITTED: a client's request, first checked against quotas and free space. PROPOSE_OWN: the core's own.
 * PROPOSE_LEADING: the core's own, which fails with ERR_NOT_LEADER instead of waiting or being forwarded. */
enum propose_kind { PROPOSE_ADMITTED, PROPOSE_OWN, PROPOSE_LEADING };
int propose_internal(struct core *core, struct core_request *request, Etcdserverpb__InternalRaftRequest *internal,
                     enum propose_kind kind);
/* Registers a request and puts its entry into `queue`, to be proposed later. Takes over the reference to `data`. */
void propose_queue(struct core *core, struct core_request *request, struct shared *data, struct list *queue);
void propose_unqueue(struct core_waiting *waiting); /* drops the queued entry; the request stays registered */
struct core_request *propose_find(struct core *core, uint64_t id);      /* NULL if unknown */
struct core_request *propose_take(struct core *core, uint64_t id);      /* finds the request and unregisters it */
bool propose_is_from_earlier_run(const struct core *core, uint64_t id); /* proposed here before the last restart */
void propose_end(struct core *core, struct core_request *request, int error); /* fails it without a response */
void propose_stamp(struct core *core);                /* starts the timeouts of the proposals since the last turn */
int64_t propose_wall_now_ms(const struct core *core); /* also right between two turns */
bool propose_is_held(const struct core *core);  /* the process was paused, and its view of the others may be stale */
bool propose_timeouts(struct core *core);       /* true: more are due */
void propose_waiting(struct core *core);        /* hands the queued proposals to Raft, now that there is a leader */
void propose_resume(struct core *core);         /* does the same once the abandoned proposals are applied */
void propose_leader_changed(struct core *core); /* shortens the timeouts of proposals that may be lost */
void propose_end_lost(struct core *core);       /* fails the proposals that are known to be lost; call after apply */
void propose_refuse(struct core *core, int refusal);
void propose_fail_all(struct core *core, int error);
uint64_t propose_deadline(const struct core *core);
/* Proposes an entry of the core's own. If that succeeds, it sets own->in_flight, which `done` must clear. */
void own_propose(struct core *core, struct core_own *own, Etcdserverpb__InternalRaftRequest *internal,
                 enum propose_kind kind,
                 void (*done)(struct core_request *request, int error, ProtobufCMessage *response));

/* members.c */
void members_init(struct core *core);
void members_slice(struct core *core);
uint64_t members_deadline(const struct core *core);
void members_fail_all(struct core *core, int error);
int members_promote(struct core *core, struct core_request *request, uint64_t id);           /* on the leader */
int members_propose_promotion(struct core *core, struct core_request *request, uint64_t id); /* without any check */
int members_remove(struct core *core, struct core_request *request, uint64_t id, struct bytes context);
uint64_t members_active_since(const struct core *core, uint64_t id); /* when it connected; 0 = it is not connected */
bool members_connected(const struct core *core, uint64_t id);        /* for long enough to count as healthy */
void members_promoted(struct core *core, int error);

/* promote.c: asking the leader to promote a learner */
void promote_init(struct core *core);
void promote_slice(struct core *core);
uint64_t promote_deadline(const struct core *core);
void promote_fail_all(struct core *core, int error);
void promote_cancel(struct core *core, struct core_request *request);

/* forwarded.c */
void forwarded_init(struct core *core);
bool forwarded_hold(struct core *core, const struct raft_message *message); /* true if queued or dropped */
void forwarded_release(struct core *core);
void forwarded_drop_all(struct core *core);
bool forwarded_hold_stand(struct core *core, const struct raft_message *message);
void forwarded_stand(struct core *core); /* delivers a held MsgTimeoutNow; call after apply */

/* updates.c */
void updates_carry_out(struct core *core);

/* wal_jobs.c */
void save_update(struct core *core, const struct raft_update *update);
void save_commit(struct core *core);                              /* writes a deferred commit index to the WAL now */
void save_forget_commit(struct core *core);                       /* discards a deferred commit index */
uint64_t save_logged_ns(const struct core *core, uint64_t index); /* when it became durable; 0 = unknown */
void save_stamp(struct core *core); /* adds the saves that finished since the last turn to the stats */
void save_free(struct core *core);

/* heap_trim.c */
void heap_trim_slice(struct core *core);
uint64_t heap_trim_deadline(const struct core *core);

/* install.c */
void install_begin(struct core *core, const struct raft_message *message);
void install_slice(struct core *core);
void install_step(struct core *core, const struct raft_message *message); /* raft_step for a snapshot message */
uint64_t install_deadline(const struct core *core);
void install_free(struct core *core);
/* True while a snapshot replaces the backend. Nothing is applied, committed or compacted during that time. */
static inline bool install_holds(const struct core *core)
{
    return core->install.stage >= INSTALL_RECORDING;
}
/* No hard state may be saved with a commit index below this. */
static inline uint64_t install_commit(const struct core *core)
{
    return install_holds(core) ? core->install.at.index : 0;
}

/* snapshot_send.c */
void snapshot_wanted(struct core *core, const struct raft_message *message);

/* apply.c */
bool apply_slice(struct core *core);
void apply_free(struct core *core);

/* read.c */
void read_init(struct core *core);
/* Like core_barrier, but it need only wait for the entries about one subject (core/unapplied.h). */
int read_narrow_barrier(struct core *core, struct core_request *request, uint16_t subject);
void read_cancel(struct core *core, struct core_request *barrier);
void read_ask(struct core *core);
void read_answered(struct core *core, const struct raft_read *read);
void read_leader_changed(struct core *core);
void read_refuse(struct core *core, int error); /* fails the barriers, because this member is not serving */
void read_ask_again(struct core *core);         /* resends the ReadIndex requests that Raft dropped */
bool read_serve(struct core *core);
bool read_retry(struct core *core); /* true: more have timed out */
void read_fail_all(struct core *core, int error);
/* Makes the next read request tell all members that this key is being read. Starts one if none is gathering. */
void read_announce(struct core *core, struct bytes key);
uint64_t read_deadline(const struct core *core);

/* watch_readers.c */
void watch_readers_message(struct core *core, const struct raft_message *message); /* sent or received */
void watch_readers_slice(struct core *core);

/* batches.c */
void batches_init(struct core *core, uint64_t checkpoint_index);
void batches_free(struct core *core);
void backend_replaced(struct core *core, uint64_t index); /* a snapshot at this index has replaced the backend */
void batches_slice(struct core *core);
/* The budget for a compaction's next slice. 0 = wait for the next commit. */
size_t batches_compaction_budget(struct core *core);
void backend_applied(struct core *core);            /* schedules a commit of what was applied */
static inline void batches_hurry(struct core *core) /* asks for a commit now */
{
    core->commits.wanted = true;
}
static inline void batches_do_not_defer(struct core *core) /* commit within one batch interval */
{
    core->commits.urgent_index = core->applied;
}
void batches_entry_applied(struct core *core, const Etcdserverpb__InternalRaftRequest *request); /* may be NULL */
static inline void batches_want_checkpoint(struct core *core) /* at the applied index or later */
{
    core->checkpoints.wanted_index = core->applied;
}
uint64_t batches_deadline(const struct core *core);
bool batches_idle(const struct core *core);

/* defragment.c */
void defragment_init(struct core *core);
void defragment_slice(struct core *core);
void defragment_after_deletion(struct core *core); /* call when repacking has finished */
void defragment_patience(struct core *core);       /* stops the wait for repacking once it has lasted too long */
bool defragment_holds(const struct core *core);    /* true while repacking must pause */
uint64_t defragment_deadline(const struct core *core);
void defragment_fail_all(struct core *core, int error);
void defragment_free(struct core *core);

/* index_cache.c */
bool index_cache_slice(struct core *core);
static inline void index_cache_reset(struct core *core) /* call when the state machine is replaced */
{
    core->index_cache.kv = NULL;
}
void index_cache_writing_free(struct core *core);

/* view.c */
void view_init(struct core *core);
void view_slice(struct core *core);
void view_fail_all(struct core *core, int error); /* also asks the owners of open views to close them */
uint64_t view_deadline(const struct core *core);

/* hash.c */
void hash_init(struct core *core);
void hash_start(struct core *core, struct core_hash *hash);
void hash_fail_all(struct core *core, int error);
void hash_compaction_over(struct core *core); /* resumes the hashes that waited for a compaction */

/* compact.c */
void compaction_init(struct core *core);
bool compact_slice(struct core *core);
void compact_drop_hash(struct core *core); /* call when the backend is replaced */
void compact_fail_all(struct core *core, int error);
uint64_t compact_deadline(const struct core *core);

/* auto_compact.c */
void auto_compact_slice(struct core *core);
uint64_t auto_compact_deadline(const struct core *core);
void auto_compact_free(struct core *core);

/* peer_hashes.c. If asked->count is 0 afterwards, there was no peer to ask, and done is not called. */
void peer_hashes_ask(struct core *core, struct peer_hashes *asked, int64_t revision);
struct backend_summary peer_hashes_summary(const struct core *core);
bool peer_hashes_independent(const struct core *core); /* may this backend count as evidence against another? */
bool peer_hash_parse(struct bytes response, struct peer_hash *out); /* false if the response is invalid */
void peer_hashes_free(struct peer_hashes *asked);                   /* cancels any requests; done is not called */

/* corrupt_check.c */
void corrupt_check_slice(struct core *core);
uint64_t corrupt_check_deadline(const struct core *core);
void corrupt_check_stop(struct core *core);
bool corrupt_initial_over(const struct core *core); /* clients may be served */

/* restart.c */
void restart_slice(struct core *core);
uint64_t restart_deadline(const struct core *core);
void restart_stop(struct core *core);

/* events.c */
void event_add(struct core *core, const struct core_event *note);

/* lease_expiry.c: the leader's lease clock */
void clock_leader_changed(struct core *core, bool leader);
bool lease_expiry_slice(struct core *core);
uint64_t lease_expiry_deadline(const struct core *core);

/* lease_call.c */
void lease_call_init(struct core *core);
bool lease_call_slice(struct core *core);
void lease_call_fail_all(struct core *core, int error);
uint64_t lease_call_deadline(const struct core *core);

/* lease_forward.c: cancels the requests to a former leader, and queues their calls again */
void lease_forward_leader_changed(struct core *core);

/* abandoned.c */
void abandoned_add(struct core *core, const struct core_request *request); /* it is canceled, or has timed out */
bool abandoned_holds(const struct core *core);                             /* true: a new write must wait */
void abandoned_forget_applied(struct core *core);

/* space.c */
bool space_is_freed_by(const Etcdserverpb__InternalRaftRequest *internal);
void space_disk_full(struct core *core, bool full);   /* reports whether the last commit ran out of space */
static inline void space_look_soon(struct core *core) /* checks the free space in this turn or the next */
{
    core->space.check_ms = 0;
}
bool space_look(struct core *core); /* checks the free space; false if no check was due */
bool space_turns_away(const struct core *core, const struct raft_message *message);
int space_admit(struct core *core, const Etcdserverpb__InternalRaftRequest *internal, size_t bytes);

/* serving.c */
void serving_step(struct core *core, const struct raft_message *message);
int serving_slice(struct core *core);           /* core_refusal if the member has just begun to refuse, otherwise 0 */
bool serving_isolated(const struct core *core); /* no Raft message may be sent or received */

/* alarm.c */
void alarm_started(struct core *core); /* call once the entries from before this start are applied */
void alarm_changed(struct core *core, uint64_t request_id); /* an applied entry changed the alarms */
bool alarm_is_raised(const struct core *core, Etcdserverpb__AlarmType type, uint64_t member);
void alarm_slice(struct core *core, bool disk_lacks);
bool alarm_watches(const struct core *core); /* true if alarm_slice must run periodically */
/* Proposes to raise or clear a member's alarm, with own_propose. */
void alarm_propose(struct core *core, struct core_own *own, Etcdserverpb__AlarmRequest__AlarmAction action,
                   Etcdserverpb__AlarmType type, uint64_t member,
                   void (*done)(struct core_request *request, int error, ProtobufCMessage *response));
/* Reports a write that exceeded the quota, and schedules alarm_slice. Entries from before this start are ignored,
 * because they say nothing about the current size. `refused`: a client of this member gets the error. */
static inline void alarm_over_quota(struct core *core, bool refused)
{
    if (core->alarm.caught_up) {
        core->alarm.met_quota = true;
        core->alarm.refused_write |= refused;
        space_look_soon(core);
    }
}

/* join_quota.c */
void join_quota_init(struct core *core);
void join_quota_started(struct core *core); /* call once the entries from before this start are applied */
void join_quota_slice(struct core *core);
void join_quota_enforce(struct core *core); /* call for a new generation */
void join_quota_stop(struct core *core);
bool join_quota_suspended(const struct core *core); /* it enforces no quota, because it does not know the cluster's */
bool join_quota_holds_alarm(const struct core *core);
bool join_quota_holds_clients(const struct core *core);
bool join_quota_holds_promotion(const struct core *core);

/* fence.c */
void fence_init(struct core *core);
void fence_slice(struct core *core);
bool fence_is_new_cluster(const struct core *core);
bool fence_may_be_new_cluster(const struct core *core); /* only the rest of the replay will tell */
/* This member is listed, and has applied the commit index that it started with. */
bool fence_caught_up(const struct core *core);
bool fence_holds_clients(const struct core *core);
int64_t fence_note_write(struct core *core); /* a client write enters the log; returns the new write time */
void fence_free(struct core *core);

/* publish.c */
void publish_init(struct core *core, uint64_t checkpoint_index);
void publish_slice(struct core *core);
uint64_t publish_deadline(const struct core *core);

/* cluster_version.c */
void version_init(struct core *core);
void version_leading(struct core *core); /* call when this leader has applied the first entry of its term */
void version_slice(struct core *core);
uint64_t version_deadline(const struct core *core);
void version_stop(struct core *core); /* cancels the version requests to the peers */

#endif
