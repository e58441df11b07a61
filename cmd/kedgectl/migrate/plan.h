/* The decisions of `kedgectl migrate check`: turns facts about a cluster into findings and steps. It does no I/O. */
#ifndef CMD_KEDGECTL_MIGRATE_PLAN_H
#define CMD_KEDGECTL_MIGRATE_PLAN_H

#include "cmd/files/preflight.h"

struct plan_member {
    uint64_t id;
    const char *name, *endpoint;
    const char *unreachable; /* why it gave no status; the fields below are then unset */
    const char *version;
    bool kedge, leader;
    char **errors; /* of its status: alarms, and the lack of a leader */
    size_t error_count;
    uint64_t db_bytes;
    const char *flags_unread; /* why its command line is unknown; otherwise NULL */
    struct preflight_flags flags;
    bool skips_v2_check; /* --v2-deprecation=write-only-skip-check: etcd 3.6 then starts despite v2 keys */
    bool local;          /* --data-dir is this member's, so free_bytes is known */
    uint64_t free_bytes;
};

struct plan_cluster {
    struct plan_member *members;
    size_t count;
    const char *version; /* the cluster version; NULL if it is unknown */
    bool auth;           /* authentication is enabled, or may be */
    bool v2_read;        /* the v2 store was read from --data-dir */
    bool v2_listed;      /* the v2 API listed it, which omits hidden keys */
    const char *v2_keys; /* a summary; NULL if none were found */
};

enum plan_level { PLAN_BLOCKER, PLAN_WARNING, PLAN_UNCHECKED, PLAN_STEP, PLAN_LEVELS };

struct plan_line {
    const char *topic;  /* "health", "version", "flags", "disk" or "v2"; "" for a step */
    const char *member; /* "" = the whole cluster */
    const char *text;
};

struct plan {
    struct plan_line *lines[PLAN_LEVELS];
    size_t counts[PLAN_LEVELS];
};

/* The free space that a member needs for the conversion. */
uint64_t plan_bytes_needed(const struct plan_member *member);
/* Whether `auth` affects the plan. AuthStatus adds an entry to etcd's Raft log, so it is called only if needed. */
bool plan_depends_on_auth(const struct plan_cluster *cluster);
void plan_make(const struct plan_cluster *cluster, struct arena *arena, struct plan *out);

#endif
