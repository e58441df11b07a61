/* Jobs: the I/O and background work that the core asks its host to do (architecture.md, law 3). The core fills in a job
 * and starts it through core_env.start. The host (the server's threads, or the simulator) runs it and returns it with
 * core_job_done on the core's thread. Jobs in one queue run in the order in which they were started.
 *
 * The host owns a job from start until core_job_done, and may use `node` during that time. */
#ifndef CORE_JOB_H
#define CORE_JOB_H

#include "base/containers/list.h"
#include "kv/backend/backend.h"
#include "raft/raft.h"

enum core_job_kind {
    /* The WAL's queue: */
    CORE_SAVE,       /* append entries and hard state; sync them if must_sync is set */
    CORE_CHECKPOINT, /* write the .snap file and the snapshot record; release old segments */
    CORE_LOG_READ,   /* read entries that were evicted from memory */
    CORE_HISTORY,    /* write the history file (core/member/history_file.h) */
    /* The backend's queue: */
    CORE_COMMIT,     /* make a batch durable */
    CORE_VIEW,       /* open a view */
    CORE_REPACK,     /* repack one slice of sparse pages */
    CORE_PLACE,      /* durably replace the backend with the one that CORE_INSTALL built */
    CORE_DEFRAGMENT, /* copy the records to a new file, rename it over the old one, and open it */
    /* No queue, any thread: */
    CORE_WORK,    /* call work.run(work.arg) */
    CORE_INSTALL, /* build a generation from a received snapshot; takes seconds */
};

struct core_save {
    uint64_t begun_ms, begun_ns;
    struct raft_entry *entries; /* each holds a reference to its data, which the core drops after done */
    size_t count, capacity;
    struct raft_hard_state hard_state; /* all zero: none to write */
    int64_t write_ms;                  /* for wal_set_write_time */
    bool must_sync;
    struct raft_save save;
};

/* A repair of the WAL in place (core/repair/wal_repair.h). */
struct core_wal_repair {
    uint64_t member_id;
    int64_t found_ms, now_ms; /* wall clock */
    char cause[400];
};

struct core_checkpoint {
    struct raft_position at;
    struct raft_conf_state conf;
    struct bytes data;        /* the .snap file's v2 JSON; the host fills it in core_env.start */
    struct buffer data_owner; /* owns `data`; freed by the core */
    const struct kv *kv;      /* the source of the membership; NULL = the core's state machine */
    int64_t write_ms;         /* for wal_set_write_time, with a received snapshot */
    uint64_t backend_bytes;   /* the backend's size; set together with data */
    uint64_t first_index;     /* out: the oldest entry that remains in the WAL */
    /* If set, the WAL is corrupt, and is replaced by one that starts at this checkpoint. */
    const struct core_wal_repair *repair;
};

struct kv;

/* Builds a new generation from the snapshot received at this position, or puts it in place (core/install.c). */
struct core_install {
    struct raft_position at;
    struct kv *kv; /* output of CORE_INSTALL, input of CORE_PLACE; the host owns its backend */
};

/* Other backend jobs continue during a defragmentation. Those that return before it ran on the old backend, and their
 * changes are in the new one too. Those that return after it ran on the new backend. */
struct core_defragment {
    struct backend *backend; /* out: the new backend; NULL if the old one stays */
    int error;               /* out: why the old one stays. job->error is set only if the state on disk is unknown */
};

struct core_log_read {
    uint64_t from, to;
    size_t max_bytes;
    struct raft_entry *entries; /* out: heap array, freed by the core, with a reference to each entry's data */
    size_t count;
    bool repairable; /* the core can handle ERR_CORRUPT_DATA */
    char *damage;    /* out, with ERR_CORRUPT_DATA: file, offset and fault; heap, freed by the core */
};

struct core_work {
    int (*run)(void *arg); /* its result becomes job->error */
    void *arg;
};

struct core_job {
    struct list node;
    enum core_job_kind kind;
    int error; /* out: 0 or an error of base/error.h. ERR_DISK_FULL only where noted in core_env */
    /* Called by core_job_done. */
    void (*done)(struct core_job *job);
    void *owner;
    union {
        struct core_save save;
        struct core_checkpoint checkpoint;
        struct core_log_read log_read;
        uint64_t history;
        struct backend_batch commit;
        struct backend_read *view; /* out: the result of CORE_VIEW */
        struct {
            size_t budget_bytes;
            struct buffer cursor;
        } repack;
        struct core_work work;
        struct core_install install;
        struct core_defragment defragment;
    };
};

/* Whether the job may overtake saves that wait for disk space. Checkpoints and WAL reads may: they concern only durable
 * entries, and a checkpoint frees space. The checkpoint of a received snapshot (core/install.c) may not, because it
 * supersedes the log before it. */
static inline bool core_job_passes_saves(const struct core_job *job)
{
    return job->kind != CORE_SAVE && (job->kind != CORE_CHECKPOINT || job->checkpoint.kv == NULL);
}

/* How much can still be written to the WAL (wal_space), without and with its reserve. Admission checks this. */
struct core_space {
    uint64_t ordinary_bytes, total_bytes; /* UINT64_MAX = no shortage is known */
};

struct core_view; /* core/core.h */
struct kv_cache_chunk;

/* A request to another member's peer port, such as POST /leases or GET /version (peer.md "Endpoints"). The caller owns
 * it and sets the fields up to `owner`, which must stay valid until done is called. */
struct core_peer_call {
    uint64_t to;
    const char *method, *path;
    const char *content_type; /* NULL: there is no body */
    const char *token;        /* the client's auth token; NULL = none */
    struct bytes body;
    uint32_t timeout_ms;
    size_t max_answer_bytes;                   /* 0 = 1 MiB; a longer response fails with ERR_UNHEALTHY */
    void (*done)(struct core_peer_call *call); /* never called inside peer_call; may free or reuse the call */
    void *owner;

    /* out, valid inside done */
    int error;             /* 0, ERR_TIMEOUT, or ERR_UNHEALTHY for an unknown or unreachable member */
    int status;            /* HTTP status */
    struct bytes response; /* the body */

    void *work; /* for the host's use */
};

/* Corruption or data loss that a running member cannot repair in place. */
enum core_damage {
    CORE_DAMAGE_LOG,           /* entries that apply needs cannot be read */
    CORE_DAMAGE_DATABASE,      /* the host reported corruption, and a restart is safe now (core/repair/restart.h) */
    CORE_DAMAGE_HASH,          /* the hash differs from that of a majority that agrees */
    CORE_DAMAGE_DIVERGED,      /* this member has committed entries that the other members do not have */
    CORE_DAMAGE_UNSEEN_WRITES, /* likewise, but its replacement was ordered before anyone could know of them */
    CORE_DAMAGE_LOST_ENTRIES,  /* a peer knows of acknowledged entries that the log lacks */
};

/* The core's interface to its host. If a job fails, the host exits, because it knows the file and offset to log. The
 * exceptions: CORE_COMMIT, CORE_REPACK and CORE_CHECKPOINT may return ERR_DISK_FULL, and CORE_LOG_READ ERR_ABSENT. A
 * repairable CORE_LOG_READ and a repairing CORE_CHECKPOINT may return ERR_CORRUPT_DATA. CORE_INSTALL and CORE_HISTORY
 * may return any error. On a full disk, the host retries a CORE_SAVE until it succeeds. During shutdown, which the host
 * learns of before core_stop, that save and all later ones may return ERR_STOPPED instead. */
struct core_env {
    void (*start)(struct core_env *env, struct core_job *job);
    struct core_space (*space)(struct core_env *env);
    /* A fine-grained monotonic clock, for measuring durations and noticing a pause of the process. NULL = use the
     * turn's time. */
    uint64_t (*clock_ns)(struct core_env *env);
    /* True if this turn has already run for too long, as on a slow CPU. The core then takes smaller slices of long
     * work, which does not change the results. NULL = never. */
    bool (*late)(struct core_env *env);
    /* Closes a generation that is no longer used, and its backend, on any thread. It is never called for the current
     * generation, which core_free closes. */
    void (*retire)(struct core_env *env, struct kv *kv);
    /* Reports that this leader has revoked an expired lease. May be NULL. */
    void (*lease_ran_out)(struct core_env *env, int64_t id);
    /* Closes, on any thread, a backend that a defragmentation replaced and that has no more readers. May be NULL if the
     * host does not support CORE_DEFRAGMENT. */
    void (*close_backend)(struct core_env *env, struct backend *backend);
    /* Reports that many small allocations were freed, so the host may trim the heap on another thread. May be NULL. */
    void (*heap_freed)(struct core_env *env);
    /* Discards the snapshot received at this position: another one is being installed, the log already has its entries,
     * or its installation failed. May be NULL. */
    void (*drop_snapshot)(struct core_env *env, struct raft_position at);

    /* Writes a chunk of the index cache (kv/kv.h). Called on any thread, for one chunk at a time. Returns 0 or an
     * error. NULL = there is no index cache. */
    int (*write_index_cache)(struct core_env *env, const struct kv_cache_chunk *chunk);

    /* Reports corruption or data loss, so the host must stop or restart the member after this turn. The core sends
     * nothing more that depends on the bad data. `reason` is valid only during the call. */
    void (*damaged)(struct core_env *env, enum core_damage damage, const char *reason);

    /* --- Communication with other members. These are NULL for a member that never has peers. None of them may call the
     * core before it returns. --- */

    /* Sends the messages in order. The transport copies them and takes references to their entries' data. It drops
     * messages that it cannot send, and calls core_unreachable. None of them is a RAFT_MSG_SNAPSHOT. */
    void (*send)(struct core_env *env, const struct raft_message *messages, size_t count);
    /* Sends a RAFT_MSG_SNAPSHOT with the view's contents. message->snapshot and snapshot_conf describe the view; the
     * host copies them and adds snapshot_data (the v2 JSON). The host takes over the view: it sets the callbacks,
     * closes the view, and frees it in `closed`. It calls core_snapshot_reported exactly once. */
    void (*send_snapshot)(struct core_env *env, const struct raft_message *message, struct core_view *view);
    /* Reports that kv_members or core_history has changed, so that the host can update its peer connections. */
    void (*members_changed)(struct core_env *env);
    /* Since when this member has been connected to `id` without interruption, on core_turn's clock; 0 = it is not. */
    uint64_t (*active_since_ms)(struct core_env *env, uint64_t id);
    /* Whether that member has recently said that it cannot serve. May be NULL. */
    bool (*cannot_serve)(struct core_env *env, uint64_t id);
    /* Whether the wall clock of `id` is known to be behind this member's. May be NULL. */
    bool (*clock_is_behind)(struct core_env *env, uint64_t id);
    /* The host must allow at least four concurrent calls. After peer_call_cancel, done is not called. */
    void (*peer_call)(struct core_env *env, struct core_peer_call *call);
    void (*peer_call_cancel)(struct core_env *env, struct core_peer_call *call);
};

#endif
