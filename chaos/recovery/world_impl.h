/* The inside of the recovery world, for the files of this directory. */
#ifndef CHAOS_RECOVERY_WORLD_IMPL_H
#define CHAOS_RECOVERY_WORLD_IMPL_H

#include "chaos/host/host.h"
#include "chaos/recovery/history.h"
#include "chaos/recovery/recovery.h"
#include "core/backup/agent.h"
#include "snapshot/backup/backup_choose.h"
#include "snapshot/s3/object_store.h"

#define SAVED_KEY "saves/latest.db"
enum { TICK_MS = 20, NODES = 3, CLUSTERS = 2, KEY_BYTES = 256, APPLY_TIMES = 256 };

struct job_queue {
    struct list jobs;
    uint64_t due_ms, slow_until_ms;
    uint64_t busy_until_ms; /* the first job waits for its requests until then */
    bool ran;               /* the first job has run, and its result is on the way back */
};

/* A machine, and the backup agent of its member. */
struct node {
    struct world *world;
    struct cluster *cluster;
    struct machine machine;
    struct incarnation *incarnation; /* of its volume; NULL without one */

    struct backup_agent *agent;
    struct backup_host host;
    struct backup_target *targets[BACKUP_QUEUES];
    struct job_queue queues[BACKUP_QUEUES];
    uint64_t agent_due_ms;
    struct backup_now backup;
    struct backup_verification verification;
    bool backup_asked, verifying;
    bool backing_up;
    int64_t ordered_revision; /* the last that was acknowledged before its current backup was ordered */
    uint64_t able_since_ms;   /* since then it has had writes to archive, and could have */
    uint64_t gaps, gap_index; /* the gaps that its agent has reported, and its applied index at the last one */
    uint64_t applied, applied_ms[APPLY_TIMES]; /* when it applied its last entries, by index modulo APPLY_TIMES */

    /* faults */
    uint64_t lags_until_ms, offline_until_ms;
    unsigned requests_to_live; /* not 0: it crashes at that S3 request */
    bool doomed;               /* that request has come */
};

/* Machines that reach each other. */
struct cluster {
    struct world *world;
    struct node nodes[NODES];
    unsigned size, site, token; /* the site decides the peer URLs */
    bool running, is_drill;
    struct network network;
};

struct object {
    char key[KEY_BYTES];
    struct buffer data;
    struct incarnation *writer;
    uint64_t serial; /* in the order of writing */
    bool unreadable;
};

struct bucket_server {
    struct object_server server;
    struct object *objects; /* by key */
    size_t count, capacity;
    struct list uploads;
    uint64_t serial;
    size_t page_size;
    uint64_t requests, latency_ms; /* of the current job; of each request */

    /* who is asking */
    struct node *caller; /* NULL = a tool */
    enum backup_queue queue;
    struct incarnation *saver;

    unsigned failure_percent;
    bool denies_temporary; /* a policy allows no NAME.part */
};

struct world {
    struct random random;
    struct sim_result *result;
    bool verbose;
    uint64_t now_ms, skipped_ms;       /* the clock; how much of it passed without being simulated */
    struct cluster clusters[CLUSTERS]; /* production, and a drill */
    struct bucket_server bucket;
    struct oracle oracle;
    uint32_t values; /* written so far: each value is unique */
    unsigned tokens;
    bool writing;

    /* settings, from the seed */
    struct backup_agent_config backups;
    bool per_member, short_wal, defers_commits, breaks_files, breaks_clocks;
    bool ages;       /* age.c runs instead of the generations */
    bool starts_old; /* the first generation starts on the files of chaos/old/old_member.h */

    bool files_broken, clocks_broken; /* at some time */
};

#define world_fail(w, ...) sim_result_fail((w)->result, (w)->now_ms, __VA_ARGS__)
#define world_note(w, ...) sim_result_note((w)->result, (w)->now_ms, (w)->verbose, __VA_ARGS__)

static inline void world_count(struct world *w, enum recovery_count count)
{
    w->result->counts[count]++;
}

static inline uint64_t world_between(struct world *w, uint64_t least, uint64_t most)
{
    return least + random_below(&w->random, most - least + 1);
}

static inline bool world_one_in(struct world *w, uint64_t n)
{
    return random_below(&w->random, n) == 0;
}

static inline unsigned cluster_slots(const struct cluster *c)
{
    return (1U << c->size) - 1;
}

/* Each member's own directory, or the one that all share. */
static inline unsigned node_prefix(const struct node *n)
{
    return n->world->per_member ? n->machine.slot : 0;
}

/* node.c */
extern const struct network_hooks node_hooks;
void node_tick(struct node *n);

/* host.c: the backup agent's surroundings */
void host_start(struct node *n);
void host_tick(struct node *n);
void host_flush(struct node *n); /* as in a clean stop */
void host_free(struct node *n);
void host_backup_now(struct node *n);
void host_verify(struct node *n);

/* bucket.c */
void bucket_open(struct world *w);
void bucket_close(struct world *w);
struct backup_target *bucket_target(unsigned prefix);
const char *bucket_url(struct arena *arena, const char *path);
struct object *bucket_find(struct world *w, const char *key); /* may be NULL */
void bucket_put(struct world *w, const char *key, struct bytes data);
void bucket_remove(struct world *w, struct object *object);

/* cluster.c */
void cluster_reset(struct cluster *c); /* stops it, and discards its volumes */
void cluster_name(struct cluster *c);  /* after a change of its site or token */
void cluster_start(struct cluster *c);
struct node *cluster_leader(struct cluster *c); /* one that serves; may be NULL */
struct node *cluster_any(struct cluster *c);    /* one that is up; may be NULL */
void cluster_write(struct cluster *c);
void cluster_replace_member(struct cluster *c);
void cluster_add_member(struct cluster *c);
void cluster_move_leader(struct node *to);
void world_advance(struct world *w, uint64_t ms);

/* faults.c */
void faults_strike(struct world *w);
void faults_heal(struct world *w);

/* restore.c */
struct restore {
    /* Which member of which cluster it is for, and what it is made from. */
    const struct cluster *cluster;
    unsigned slot, prefix;
    bool from_save;
    struct backup_request request;
    uint64_t bump;
    bool copies_noticed; /* the cluster has had the time and the WAL to notice files that a copy of it wrote */

    /* out */
    char error[400]; /* "" = it has succeeded */
    bool warned, warned_of_time;
    struct volume volume; /* the caller's */
    struct snapshot_restore_result result;
    uint64_t lineage;
    char backup[BACKUP_NAME_BYTES];
    struct backup_point reached;
    struct backup_restore_goal pinned; /* with `backup`: what the other members are told to restore */
    struct incarnation *writer;        /* of the last file that it has used */
    struct incarnation *source;        /* the oracle's verdict: it is source->states[state] */
    size_t state;
};
bool restore_run(struct world *w, struct restore *r); /* and checks the result */
void restore_choose_request(struct world *w, struct restore *r);

/* save.c */
void save_snapshot(struct node *n);

/* check.c */
void check_contact(struct node *from, struct node *to);
void check_written(struct world *w, const struct object *object);
void check_removal(struct world *w, const struct object *object);
void check_restore(struct world *w, struct restore *r);
void check_spans(struct world *w, unsigned prefix);
/* True if the prefix holds nothing but this incarnation and the ancestors that it has plainly replaced. */
bool check_is_unambiguous(struct world *w, unsigned prefix, const struct incarnation *incarnation);

/* point.c */
void point_file_written(struct node *n, const struct object *object);
void point_check_age(struct node *n);
void point_stop_cleanly(struct node *n);
/* `what` gave i->states[state] for this time. complete: it did not warn that writes may be missing. */
void point_check_time(struct world *w, const char *what, const struct incarnation *i, size_t state, int64_t time_s,
                      bool complete);
void point_try_undelete(struct node *n);

/* age.c */
void age_choose_settings(struct world *w);
void age_run(struct world *w); /* with a cluster that has just been bootstrapped */
void age_check_job(struct node *n, enum backup_queue queue, uint64_t requests);

/* scenario.c */
void scenario_run(struct world *w);

#endif
