/* Jobs: the I/O and background work that the core asks its host to do (architecture.md, law 3). The core fills in a
 * job and starts it through core_env.start. The host (the server's threads, or the simulator) runs it and returns it
 * with core_job_done on the core's thread. Jobs in one queue run in the order in which they were started.
 *
 * Owner: the core before start and after done; the environment in between, which may use `node`. */
#ifndef CORE_JOB_H
#define CORE_JOB_H

#include "base/containers/list.h"
#include "kv/backend/backend.h"
#include "raft/raft.h"

enum core_job_kind {
    /* Queue of the write-ahead log: */
    CORE_SAVE,       /* append entries and hard state; durable before done unless !must_sync */
    CORE_CHECKPOINT, /* .snap file, snapshot record, release of old segments */
    CORE_LOG_READ,   /* entries that memory has dropped */
    CORE_HISTORY,    /* write the history file (core/member/history_file.h) */
    /* Queue of the store: */
    CORE_COMMIT,     /* make a batch durable */
    CORE_VIEW,       /* open a view */
    CORE_REPACK,     /* one slice of repacking */
    CORE_PLACE,      /* make a generation that CORE_INSTALL built the member's: what it is after a crash, too */
    CORE_DEFRAGMENT, /* the store's rows in a new file of the same name, opened */
    /* No queue, any thread: */
    CORE_WORK,    /* work.run(&job) */
    CORE_INSTALL, /* build a generation from an image that has arrived; takes seconds */
};

struct core_save {
    uint64_t begun_ms, begun_ns;
    struct raft_entry *entries; /* each with a reference to its data, dropped by the core after done */
    size_t count, capacity;
    struct raft_hard_state hard_state; /* all zero: none to write */
    bool must_sync;
    struct raft_save save;
};

/* A repair of the WAL in place (core/wal_repair.h). */
struct core_wal_repair {
    uint64_t member_id;
    int64_t found_ms, now_ms; /* wall clock */
    char cause[400];
};

struct core_checkpoint {
    struct raft_position at;
    struct raft_conf_state conf;
    struct bytes data;        /* the .snap file's data (the v2 JSON): the environment's to make, in start */
    struct buffer data_owner; /* holds it; freed by the core */
    const struct kv *kv;      /* whose members the data tells; NULL = the core's */
    uint64_t backend_bytes;   /* the backend's size; set together with data */
    uint64_t first_index;     /* out: the oldest entry that the log still has */
    /* Not NULL: the log is corrupt, and is replaced by one that begins here. */
    const struct core_wal_repair *repair;
};

struct kv;

/* An image that was received at this position becomes a generation beside the one in use (core/install.c). */
struct core_install {
    struct raft_position at;
    struct kv *kv; /* CORE_INSTALL: out, CORE_PLACE: in. Its backend is the environment's, found by it */
};

/* Other jobs of the store go on meanwhile. What comes back before this one was done to the old store, and is in the new
 * one too; what comes back after it was done to the new one. */
struct core_defragment {
    struct backend *backend; /* out: the new one; NULL: the old one stays */
    int error;               /* out: why; the job itself only fails when it is not known what a crash would leave */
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
        struct backend_read *view; /* out */
        struct {
            size_t budget_bytes;
            struct buffer cursor;
        } repack;
        struct core_work work;
        struct core_install install;
        struct core_defragment defragment;
    };
};

/* May it go before saves that wait for space? Checkpoints and log reads are about what is durable already, and a
 * checkpoint is what makes room; but the record of an image (core/install.c) ends the log that was here before. */
static inline bool core_job_passes_saves(const struct core_job *job)
{
    return job->kind != CORE_SAVE && (job->kind != CORE_CHECKPOINT || job->checkpoint.kv == NULL);
}

/* Room for what can still be written to the log, as wal_space tells it: admission looks at it. */
struct core_space {
    uint64_t ordinary_bytes, total_bytes; /* UINT64_MAX = no lack is known */
};

struct core_view; /* core/core.h */
struct kv_cache_chunk;

/* A request to another member's peer port: POST /leases, POST /members/promote/ID, GET /version … (peer.md
 * "Endpoints"). The caller owns it and fills the first part, which lives until done. */
struct core_peer_call {
    uint64_t to;
    const char *method, *path;
    const char *content_type; /* NULL: there is no body */
    const char *token;        /* whose request this is, as the client has said it; NULL = nobody's */
    struct bytes body;
    uint32_t timeout_ms;
    size_t max_answer_bytes; /* 0 = 1 MiB; a longer one is ERR_UNHEALTHY */
    void (*done)(
        struct core_peer_call *call); /* not from inside peer_call; the call may be freed or used again in it */
    void *owner;

    /* out, valid inside done */
    int error;             /* 0: there is an answer; ERR_TIMEOUT; ERR_UNHEALTHY: no such member, or it is not reached */
    int status;            /* of HTTP */
    struct bytes response; /* the body */

    void *work; /* the environment's */
};

/* Damage that a running member cannot repair in place. */
enum core_damage {
    CORE_DAMAGE_LOG,          /* entries that apply needs cannot be read */
    CORE_DAMAGE_DATABASE,     /* the host reported corruption, and a restart is safe now (core/restart.h) */
    CORE_DAMAGE_HASH,         /* the hash differs from that of a majority that agrees */
    CORE_DAMAGE_DIVERGED,     /* this member has committed entries that the other members do not have */
    CORE_DAMAGE_LOST_ENTRIES, /* a peer knows of acknowledged entries that the log lacks */
};

/* The world around a core. Failures: a job that fails with anything but ERR_DISK_FULL (CORE_COMMIT, CORE_REPACK) or
 * ERR_ABSENT (CORE_LOG_READ) ends the member; the environment ends it itself, because it knows file and offset. A
 * repairable CORE_LOG_READ and a CORE_CHECKPOINT that repairs may also fail with ERR_CORRUPT_DATA. Only
 * CORE_INSTALL (the image was of no use, or there is no space for it) and CORE_HISTORY may fail with any error. A CORE_SAVE that
 * finds no space is kept by the environment and tried again until it succeeds; once the member stops (the environment
 * learns of it before core_stop) it may come back with ERR_STOPPED instead, and then so do all after it. */
struct core_env {
    void (*start)(struct core_env *env, struct core_job *job);
    struct core_space (*space)(struct core_env *env);
    /* A monotonic clock that is finer than the turn's milliseconds, to say how long things took: nothing is decided by
     * it. NULL = the turn's. */
    uint64_t (*clock_ns)(struct core_env *env);
    /* Has this turn lasted for long, as on a slow processor? Then less of what is long is done in it; what comes of that work
     * is the same. NULL = never. */
    bool (*late)(struct core_env *env);
    /* Nobody uses this generation any more (another took its place, or it never came to be used): close it and its
     * backend, on whatever thread. Never the core's last one, which core_free closes. */
    void (*retire)(struct core_env *env, struct kv *kv);
    /* This member, which leads, has ended a lease whose time was over. NULL = nobody wants to know. */
    void (*lease_ran_out)(struct core_env *env, int64_t id);
    /* A store that another file took the place of, and nobody reads from: to be closed, on whatever thread. NULL if
     * there is no CORE_DEFRAGMENT. */
    void (*close_backend)(struct core_env *env, struct backend *backend);
    /* Many small things were freed at once: the heap may give their memory back, on another thread. NULL = it keeps it. */
    void (*heap_freed)(struct core_env *env);
    /* The image that arrived at this position is of no use (any more): another one is being installed, the log has what
     * it holds, or it could not be installed. NULL = nothing is to be done. */
    void (*drop_snapshot)(struct core_env *env, struct raft_position at);

    /* A piece of the index for a later start (kv/kv.h), one at a time, on any thread. Not 0: it could not be kept. NULL =
     * nobody keeps any. */
    int (*write_index_cache)(struct core_env *env, const struct kv_cache_chunk *piece);

    /* The host ends this run of the member after the turn. The core sends nothing more that depends on the damage.
     * `reason` is valid only during the call. */
    void (*damaged)(struct core_env *env, enum core_damage damage, const char *reason);

    /* --- other members. A member that is always alone leaves these NULL. None of them may call the core back before it
     * returns. --- */

    /* Hands messages to the transport, in this order; what it cannot send it drops, and says so by core_unreachable.
     * It copies them and takes references to their entries' data before it returns. Never RAFT_MSG_SNAPSHOT. */
    void (*send)(struct core_env *env, const struct raft_message *messages, size_t count);
    /* A RAFT_MSG_SNAPSHOT: message->snapshot is the view's position, message->snapshot_conf the configuration at it
     * (copied before it returns). snapshot_data is the environment's to make (the v2 JSON). The view is the
     * environment's, which sets its callbacks, closes it, and frees it (heap) in `closed`; core_snapshot_reported
     * follows exactly once. */
    void (*send_snapshot)(struct core_env *env, const struct raft_message *message, struct core_view *view);
    /* kv_members changed (an applied change of members, an installed image), or core_history did: connections are to be
     * aligned with it. */
    void (*members_changed)(struct core_env *env);
    /* Since when this member reaches another one without interruption, on the clock of core_turn; 0 = it does not. */
    uint64_t (*active_since_ms)(struct core_env *env, uint64_t id);
    /* At least four of them may be open at a time. peer_call_cancel: done will not come. */
    void (*peer_call)(struct core_env *env, struct core_peer_call *call);
    void (*peer_call_cancel)(struct core_env *env, struct core_peer_call *call);
};

#endif
