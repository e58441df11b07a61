/* The simulator's damage mode (kedge-sim --damage): files and disks are damaged, and the shipped code repairs them.
 *
 *   damage.c        episodes: which members are hit, and what must come of it
 *   damage_disk.c   damage to files and to the store
 *   damage_map.c    where in a WAL damage can be detected, and where it can be repaired locally
 *   repair.c        the host of core/start/start.h, the scrub, and the restart of a damaged member
 *   repair_peers.c  a starting member's requests to its peers
 *   check_damage.c  the rules for repairs */
#ifndef CHAOS_SIM_DAMAGE_H
#define CHAOS_SIM_DAMAGE_H

#include "chaos/sim/sim.h"
#include "chaos/sim/table.h"
#include "core/repair/repair.h"
#include "core/start/start.h"

struct sim;
struct sim_member;
struct sim_snapshot;

enum sim_backend_health {
    SIM_BACKEND_SOUND,
    SIM_BACKEND_BAD_OPEN, /* it does not open */
    SIM_BACKEND_BAD_READ, /* it opens, and a later read fails */
};

/* Why a member may run under an ID whose promises it has forgotten: see check_damage.c. */
enum sim_excuse { SIM_NO_EXCUSE, SIM_LEADER_REMEMBERS, SIM_BOOTSTRAPPED_ALONE };

/* What was done to one member. */
struct sim_damage {
    enum sim_backend_health backend;
    struct buffer row_key, row_value; /* the row that was altered */
    bool diverged;                    /* clients avoid it, since it would serve that row */
    bool snapshot_doomed;             /* the next snapshot that it receives is damaged */
    unsigned hits_today;              /* an upper bound for its repairs within the rate limit's window */

    /* In this episode. */
    bool hit, wal_hit;
    bool needs_peer;  /* its own files may not be enough for a repair */
    bool may_lose_id; /* its WAL may no longer tell what it promised */
    bool scrubbed;    /* a scrub has found nothing since the last hit */

    unsigned interruptions; /* how many more of its repairs a crash interrupts */

    enum sim_excuse excuse;
    bool forgot; /* it runs, or has run, without some of its promises */
    uint64_t promised_term;

    /* An earlier state, for rollbacks. */
    struct memory_fs *old_disk;
    struct backend *old_backend;
    uint64_t old_id;
};

/* A member's start procedure. While it waits for its peers, the member is SIM_DOWN. */
struct sim_repair {
    struct start start;
    bool open;                /* start is in use */
    enum start_result result; /* of the last attempt */
    enum start_damage damage; /* the worst that it found */
    bool peer_answered;       /* a peer has told this process that the member has run before */
    struct marks marks;       /* as the start left them */
    struct kv *fetched;       /* built, and not placed yet */
    struct sim_snapshot *download;
    struct raft_position downloaded; /* index 0: nothing has arrived */
    struct core_replacement replacement;
    struct sim_member *asked; /* the peer that works on it */
    uint64_t replacing;       /* the ID that the operator replaces */
    struct repair_log log;    /* for log_jobs */
    uint64_t scrub_ms;
};

struct sim_episodes {
    enum self_heal mode;
    bool failing_disk;          /* the same member is hit again and again in one day, up to the rate limit */
    bool quorum_at_risk;        /* the cluster need not commit anything in a calm period */
    bool majority_lost;         /* no damaged member may run again */
    bool operator_replaces;     /* someone runs `kedgectl member replace` for a member that has stopped */
    bool milestone;             /* a repair has just made a step, so this is a good time for a storm */
    bool keeps_history;         /* clients do not compact, so an altered row stays until it is found */
    bool left_model;            /* a Raft snapshot has copied or replaced an altered row, so the run ends */
    int64_t skipped_ms;         /* the wall clocks are ahead by this many milliseconds */
    struct sim_table forgotten; /* member ID: the last entry that was durable before the member forgot it */
};

/* damage.c. False: the cluster has rightly stopped, so the run ends here. */
bool sim_damage_run(struct sim *s);
void sim_damage_count(struct sim_member *m, enum sim_damage_count what);

/* damage_disk.c */
void sim_damage_keep_copy(struct sim_member *m);
void sim_damage_detectably(struct sim_member *m); /* a few files or the store; the member may be running */
void sim_damage_wal_end(struct sim_member *m);    /* the member is down, and may not be able to detect it */
void sim_damage_lose_wal(struct sim_member *m, bool whole_disk); /* the member is down */
void sim_damage_row(struct sim_member *m);
bool sim_damage_has_row(struct sim_member *m); /* the altered row is still in its store */
bool sim_damage_snapshot(struct sim_member *m, struct buffer *file, bool has_checksum); /* true: it was damaged */
void sim_damage_free(struct sim_damage *damage);

/* damage_map.c. A place in a WAL is SIM_PLACE(segment, offset), so places can be compared. */
#define SIM_PLACE(segment, offset) ((uint64_t)(segment) << 32 | (uint64_t)(offset))
struct sim_segment {
    char *path;
    size_t bytes; /* of its durable, valid records */
};
/* Each place is the start of a write. */
struct sim_wal_map {
    struct sim_segment *segments;
    size_t count;
    uint64_t applied_write; /* the first write of the store's last applied entry, or of a later one */
    uint64_t last_write;    /* damage before it can be told from a torn write */
};
void sim_wal_map(struct sim_member *m, uint64_t applied, struct sim_wal_map *out);
void sim_wal_map_free(struct sim_wal_map *map);

/* repair.c */
bool sim_repair_start(struct sim_member *m);  /* false: the member waits, has stopped or has crashed */
void sim_repair_attach(struct sim_member *m); /* to its new core */
void sim_repair_damaged(struct core_env *env, enum core_damage damage, const char *reason);
void sim_repair_removed(struct sim_member *m); /* the running member has learned that it was removed */
void sim_repair_scrub(struct sim_member *m);   /* if it is due */
bool sim_repair_plan_crash(struct sim_member *m,
                           uint64_t calls); /* within this many calls to the disk, if any is left */
void sim_repair_end(struct sim_member *m);  /* its process ends */
struct repair_log sim_repair_log(const struct sim_member *m);

/* repair_peers.c: four functions of struct start_host, and their helpers */
void sim_repair_ask(struct start *start, const struct survey_asker *asker, struct survey_reply *replies, size_t count,
                    bool patient);
void sim_repair_find_peers(struct start *start);
int sim_repair_download(struct start *start, const struct survey_peer *from, uint64_t min_index,
                        struct raft_position *at, struct kv **kv, char **reason);
int sim_repair_replace(struct start *start, const struct survey_peer *from, uint64_t old_id, char **reason);
void sim_repair_request_replacement(struct sim_member *m, struct sim_member *peer, uint64_t old_id);
void sim_repair_drop_download(struct sim_member *m);
void sim_repair_cut(struct sim_member *m); /* its core ends, with the requests that it serves */

/* check_damage.c */
struct sim_files {
    uint64_t digest; /* of the store and of all files outside damaged/ */
    size_t segments, damaged_segments;
};
struct sim_files sim_check_files(struct sim_member *m);
void sim_check_attempt(struct sim_member *m, const struct sim_files *before); /* after start_run */
void sim_check_set_aside(struct sim_member *m);                               /* after a repair in place */
void sim_check_repair_count(struct sim_member *m);                            /* at the end of an episode */
void sim_check_identity(struct sim_member *m, uint64_t id, bool new_log);     /* before its log is checked */
void sim_check_forgotten(struct sim_member *m, const struct wal_contents *log);
void sim_check_silent(struct sim_member *m, const struct raft_message *message);

#endif
