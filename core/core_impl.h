/* Internal declarations shared by the files of core/. */
#ifndef CORE_CORE_IMPL_H
#define CORE_CORE_IMPL_H

#include "core/own_writes.h"
#include "core/parts_impl.h"
#include "core/priority_impl.h"
#include "core/repair_impl.h"
#include "core/wal_repair_impl.h"
#include <stdlib.h>

/* Beyond this many committed entries that are not applied yet, proposals are refused (limits.tsv). */
#define CORE_MAX_UNAPPLIED 5000
/* Above this much that the store has not taken yet, apply pauses; entries stay in the log (architecture.md
 * "credit"). */
#define CORE_MAX_PENDING_BYTES ((size_t)64 << 20)
/* A batch for the store closes early when it has this much. */
#define CORE_BATCH_BYTES ((size_t)16 << 20)
/* What one turn does at most of each kind of work: entries applied, and KV_BUDGET steps of the long ones. About a
 * millisecond of CPU together. */
#define CORE_TURN_ENTRIES 256
#define CORE_TURN_STEPS 2
#define CORE_LEAST_ENTRIES 16 /* so many are applied between two looks whether the turn is late */
#define CORE_WATCH_BUDGET 2000

enum request_state {
    REQUEST_NONE,       /* not open */
    REQUEST_PROPOSED,   /* in the table and in a timeout list */
    REQUEST_WAITING,    /* proposal kept until there is a leader; in the timeout list and the queue */
    REQUEST_READING,    /* barrier; in a read batch */
    REQUEST_COMPACTED,  /* waits for a physical compaction */
    REQUEST_TRANSFER,   /* waits for another leader */
    REQUEST_DEFRAGMENT, /* waits for the store's copy */
    REQUEST_PROMOTE,    /* waits for the leader's answer: in core->promotes */
};

struct core {
    struct core_config config;
    struct core_env *env;
    struct raft *raft;
    struct kv *kv;
    struct watch_hub *hub;
    uint64_t now_ms;
    int64_t wall_ms;
    uint64_t clock_ns; /* core_clock_ns when this turn began, or after the last entry that it applied */
    bool stopping;
    struct core_stats stats;
    struct core_times times;
    size_t jobs_out;

    /* What raft has said last */
    uint64_t leader, term, commit;
    enum raft_role role;
    uint64_t raft_deadline_ms;

    uint64_t applied;
    bool leading; /* leader of this term whose own empty entry was applied */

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
    struct eviction_state eviction;
    struct apply apply;
    struct {
        own_write_observer *observer;
        void *arg;
        struct own_write current; /* while its request is answered */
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
    struct priority priority;
    struct events_state events;
    struct lease_clock clock;
    struct space space;
    struct core_serving serving;
    struct alarm alarm;
    struct publish publish;
    struct fence fence;
    struct cluster_version version;
};

/* accessors.c */
void core_job_start(struct core *core, struct core_job *job);
uint64_t core_clock_ns(const struct core *core); /* for core/times.h */
bool core_turn_overdue(const struct core *core); /* core_env.late */
size_t core_budget(const struct core *core);     /* of a step: KV_BUDGET, or less in a turn that is late */

/* propose.c */
void propose_init(struct core *core);
/* ADMITTED: a client's, checked against quota and room first. OWN: the core's. LEADING: only as the leader of this
 * moment: it never waits for another one and is never forwarded (ERR_NOT_LEADER). */
enum propose_kind { PROPOSE_ADMITTED, PROPOSE_OWN, PROPOSE_LEADING };
int propose_internal(struct core *core, struct core_request *request, Etcdserverpb__InternalRaftRequest *internal,
                     enum propose_kind kind);
/* Enters a request that waits in `queue` with its entry (whose reference it takes over) until somebody proposes it. */
void propose_queue(struct core *core, struct core_request *request, struct shared *data, struct list *queue);
void propose_unqueue(struct core_waiting *waiting);                     /* the request goes on without */
struct core_request *propose_find(struct core *core, uint64_t id);      /* NULL if unknown */
struct core_request *propose_take(struct core *core, uint64_t id);      /* propose_find, and out of the table */
bool propose_is_from_earlier_run(const struct core *core, uint64_t id); /* proposed here before the last restart */
void propose_end(struct core *core, struct core_request *request, int error); /* what will have no answer */
void propose_stamp(struct core *core);          /* the time of what came since the last turn begins */
bool propose_timeouts(struct core *core);       /* true: more are due */
void propose_waiting(struct core *core);        /* there is a leader now */
void propose_leader_changed(struct core *core); /* another one */
void propose_end_lost(struct core *core);       /* after something was applied */
void propose_refuse(struct core *core, int refusal);
void propose_fail_all(struct core *core, int error);
uint64_t propose_deadline(const struct core *core);
/* A proposal of the core's own; repeated until it was applied. `on` is called with the result. */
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
uint64_t members_active_since(const struct core *core, uint64_t id); /* 0 = it is not connected */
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
bool forwarded_hold(struct core *core, const struct raft_message *message); /* true: it was taken */
void forwarded_release(struct core *core);
void forwarded_drop_all(struct core *core);
bool forwarded_hold_stand(struct core *core, const struct raft_message *message);
void forwarded_stand(struct core *core); /* after something was applied */

/* updates.c: raft's updates */
void updates_carry_out(struct core *core);

/* wal_jobs.c: what they want in the log */
void save_update(struct core *core, const struct raft_update *update);
void save_commit(struct core *core);        /* a commit index that waits for the next save goes now */
void save_forget_commit(struct core *core); /* it needs no saving any more */
uint64_t save_logged_ns(const struct core *core, uint64_t index); /* 0 = it is too long ago, or not yet */
void save_stamp(struct core *core); /* the time of what became durable since the last turn ends */
void save_free(struct core *core);

/* log_evict.c: the log's memory */
bool log_evict_slice(struct core *core);
uint64_t log_evict_deadline(const struct core *core);

/* install.c */
void install_begin(struct core *core, const struct raft_message *message);
void install_slice(struct core *core);
void install_step(struct core *core, const struct raft_message *message); /* raft_step of one that has an image */
uint64_t install_deadline(const struct core *core);
void install_free(struct core *core);
/* The store is being replaced: nothing is applied, committed or deleted. */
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
void read_cancel(struct core *core, struct core_request *barrier);
void read_ask(struct core *core);
void read_answered(struct core *core, const struct raft_read *read);
void read_leader_changed(struct core *core);
void read_refuse(struct core *core, int error); /* ends the barriers, which this member would not reach */
void read_ask_again(struct core *core);         /* what was lost, now that somebody can answer */
bool read_serve(struct core *core);
bool read_retry(struct core *core); /* true: more have timed out */
void read_fail_all(struct core *core, int error);
uint64_t read_deadline(const struct core *core);

/* watch_readers.c */
void watch_readers_note(struct core *core); /* a linearizable read is in progress */
void watch_readers_step(struct core *core, const struct raft_message *message);
void watch_readers_slice(struct core *core);

/* batches.c */
void batches_init(struct core *core, uint64_t checkpoint_index);
void batches_free(struct core *core);
void backend_replaced(struct core *core, uint64_t index); /* by one that has the log up to there */
void batches_slice(struct core *core);
void backend_applied(struct core *core);            /* something was applied: a commit is due in a while */
static inline void batches_hurry(struct core *core) /* somebody waits for what was applied: it is due now */
{
    core->commits.wanted = true;
}
static inline void batches_do_not_defer(struct core *core) /* what is applied now waits one batch interval at most */
{
    core->commits.urgent_index = core->applied;
}
void batches_entry_applied(struct core *core, const Etcdserverpb__InternalRaftRequest *request); /* NULL: it has none */
static inline void batches_want_checkpoint(struct core *core) /* at what is applied now, or later */
{
    core->checkpoints.wanted_index = core->applied;
}
uint64_t batches_deadline(const struct core *core);
bool batches_idle(const struct core *core);

/* defragment.c */
void defragment_init(struct core *core);
void defragment_slice(struct core *core);
void defragment_after_deletion(struct core *core); /* what it deleted is out of the store, and leaves are repacked */
void defragment_patience(struct core *core);       /* it has waited long enough: it is next */
bool defragment_holds(const struct core *core);    /* nothing is repacked */
uint64_t defragment_deadline(const struct core *core);
void defragment_fail_all(struct core *core, int error);
void defragment_free(struct core *core);

/* index_cache.c */
bool index_cache_slice(struct core *core);
static inline void index_cache_reset(struct core *core) /* the state machine is another one now */
{
    core->index_cache.kv = NULL;
}
void index_cache_writing_free(struct core *core);

/* view.c */
void view_init(struct core *core);
void view_slice(struct core *core);
void view_fail_all(struct core *core, int error); /* those that are open are cut */
uint64_t view_deadline(const struct core *core);

/* hash.c */
void hash_init(struct core *core);
void hash_start(struct core *core, struct core_hash *hash);
void hash_fail_all(struct core *core, int error);
void hash_compaction_over(struct core *core); /* serves those who waited for a compaction */

/* compact.c */
void compaction_init(struct core *core);
bool compact_slice(struct core *core);
void compact_drop_hash(struct core *core); /* the store is another one */
void compact_fail_all(struct core *core, int error);
uint64_t compact_deadline(const struct core *core);

/* auto_compact.c */
void auto_compact_slice(struct core *core);
uint64_t auto_compact_deadline(const struct core *core);
void auto_compact_free(struct core *core);

/* peer_hashes.c: count 0 = there is nobody, and done does not come */
void peer_hashes_ask(struct core *core, struct peer_hashes *asked, int64_t revision);
struct backend_summary peer_hashes_summary(const struct core *core);
bool peer_hashes_independent(const struct core *core); /* may this store count as evidence against another? */
bool peer_hash_parse(struct bytes response, struct peer_hash *out); /* false: it is no hash response */
void peer_hashes_free(struct peer_hashes *asked);                   /* at any time; done does not come any more */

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
void lease_call_leader_changed(struct core *core);
void lease_call_fail_all(struct core *core, int error);
uint64_t lease_call_deadline(const struct core *core);

/* space.c */
void space_disk_full(struct core *core, bool full);   /* a commit found no space, or some */
static inline void space_look_soon(struct core *core) /* something has changed: in this turn or the next one */
{
    core->space.check_ms = 0;
}
bool space_look(struct core *core); /* false: it is not time yet */
bool space_turns_away(const struct core *core, const struct raft_message *message);
int space_admit(struct core *core, const Etcdserverpb__InternalRaftRequest *internal, size_t bytes);

/* serving.c */
void serving_step(struct core *core, const struct raft_message *message);
int serving_slice(struct core *core);           /* core_refusal if the member has just begun to refuse, otherwise 0 */
bool serving_isolated(const struct core *core); /* no Raft message may be sent or received */

/* alarm.c */
void alarm_started(struct core *core);                      /* all that the log had before this start is applied */
void alarm_changed(struct core *core, uint64_t request_id); /* an applied entry changed the alarms */
bool alarm_is_raised(const struct core *core, Etcdserverpb__AlarmType type, uint64_t member);
void alarm_slice(struct core *core, bool disk_lacks);
bool alarm_watches(const struct core *core); /* slices are due though nobody asks for anything */
/* Proposes to raise or clear a member's alarm, with own_propose. */
void alarm_propose(struct core *core, struct core_own *own, Etcdserverpb__AlarmRequest__AlarmAction action,
                   Etcdserverpb__AlarmType type, uint64_t member,
                   void (*done)(struct core_request *request, int error, ProtobufCMessage *response));
/* Something was refused, or done, over quota: the next slice comes at once. What the log had before this start says
 * nothing of now. refused: a client of this member gets the error. */
static inline void alarm_over_quota(struct core *core, bool refused)
{
    if (core->alarm.judged) {
        core->alarm.met_quota = true;
        core->alarm.refused_write |= refused;
        space_look_soon(core);
    }
}

/* fence.c */
void fence_init(struct core *core);
void fence_slice(struct core *core);
bool fence_caught_up(
    const struct core *core); /* the database lists this member, and has what it knew before this run */
bool fence_holds_clients(const struct core *core);
void fence_free(struct core *core);

/* publish.c */
void publish_init(struct core *core, uint64_t checkpoint_index);
void publish_slice(struct core *core);
uint64_t publish_deadline(const struct core *core);

/* cluster_version.c */
void version_init(struct core *core);
void version_leading(struct core *core); /* the own term's first entry was applied */
void version_slice(struct core *core);
uint64_t version_deadline(const struct core *core);
void version_stop(struct core *core); /* nobody is asked any more */

#endif
