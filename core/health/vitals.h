/* A member's health stats ("vitals"): ten minutes of per-second samples, and a list of recent events. They need
 * neither Raft, the disk nor other members, so they are available when those are stuck.
 *
 * Thread: the core's. */
#ifndef CORE_HEALTH_VITALS_H
#define CORE_HEALTH_VITALS_H

#include "core/core.h"
#include "core/health/growth.h"
#include "core/health/holders.h"
#include "core/health/vitals.pb-c.h"

/* Allocates a kedgepb message with default values, as in vitals_new(arena, MemberOverview, member_overview). */
#define vitals_new(arena, Type, init)                                                                                  \
    ({                                                                                                                 \
        Kedgepb__##Type *message_ = arena_alloc(arena, sizeof *message_);                                              \
        kedgepb__##init##__init(message_);                                                                             \
        message_;                                                                                                      \
    })

enum { VITALS_SECONDS = 600, VITALS_EVENTS = 50, VITALS_STOPS = 16 };

/* The counters and gauges at the end of one second. The counters are totals since the start. */
struct vitals_second {
    uint64_t at_ms; /* a busy or paused member takes its samples late */
    struct core_pace writes, syncs;
    uint64_t applied, keys, live_bytes, size, leader, leader_changes, leader_transfers;
};

struct vitals_event {
    int64_t time_s;
    char text[120];
};

/* The host's knowledge of the member's files. */
struct vitals_integrity {
    /* The strings in the result are valid until the next turn. */
    Kedgepb__Integrity *(*report)(struct vitals_integrity *self, struct arena *arena);
    void (*start_scrub)(struct vitals_integrity *self);
};

/* Adds what only the host knows: certificates, backups, the causes of failed links and the cluster's name. */
struct vitals_host {
    /* Called last, so `vitals` already has its links. Strings are in the arena, or valid until the next turn. */
    void (*complete)(struct vitals_host *self, Kedgepb__Vitals *vitals, struct arena *arena);
};

struct vitals {
    struct core *core; /* the owner sets the fields above "private" */
    const struct core_env *env;
    const char *program;                /* "kedge 0.1.0" */
    const int64_t *last_backup_s;       /* Unix time, or 0 if there is none yet; NULL = backups are off */
    struct vitals_integrity *integrity; /* NULL = unknown */
    struct vitals_host *host;           /* NULL = none */
    struct holders holders;             /* zeroed; the host reports to it */

    /* private */
    struct vitals_second seconds[VITALS_SECONDS]; /* a ring */
    uint64_t count;                               /* samples taken since the start */
    struct vitals_event events[VITALS_EVENTS];    /* a ring */
    uint64_t event_count;
    uint64_t caught_up; /* the number of the first sample after the start or the last snapshot installation */
    uint64_t started_ms, leader_since_ms;
    struct growth growth;
    struct vitals_stop {
        uint64_t id, at_ms;
    } stops[VITALS_STOPS]; /* the peers that announced a clean stop */
    struct vitals_prefix {
        uint8_t name[200];
        size_t len;
    } busiest, heaviest; /* the key prefixes with the most writes and the most bytes in the last ten seconds */
    double busiest_writes_per_s;
    struct {
        struct vitals_prefix prefix;
        bool direct;
        uint64_t live_bytes, history_bytes; /* both 0 = unknown */
    } largest;
    struct {
        uint64_t leader, members, alarms, snapshots, copies;
        int64_t compact_revision;
        bool slow, full;
    } reported; /* the state that the last events reported */
};

/* Takes a sample. Call it once a second, after a turn of the core. */
void vitals_second(struct vitals *vitals);
/* The time of the first sample, on the core's clock. */
static inline uint64_t vitals_started_ms(const struct vitals *vitals)
{
    return vitals->started_ms;
}
/* A peer has announced a clean stop. Its link is `restarting` until the peer reconnects, for at most five minutes. */
void vitals_peer_stopping(struct vitals *vitals, uint64_t id);
/* This member, as the functions of `holders` need it. The result is in the arena, and valid until the next turn. */
struct holders_cluster vitals_cluster(const struct vitals *vitals, struct arena *arena);
/* Whether a quota finding is likely. The host should then look for the largest key group, which walks the index. */
bool vitals_quota_at_risk(const struct vitals *vitals);
void vitals_set_largest(struct vitals *vitals, const struct kv_group *group); /* copies it; zeroed = unknown */
/* Records an event of the host. */
void vitals_add_event(struct vitals *vitals, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Reports the health stats. Strings and lists are in the arena, or in the core and valid until its next turn. */
Kedgepb__Vitals *vitals_report(const struct vitals *vitals, struct arena *arena);
/* Only the field `space`, or `flood`, of those. */
Kedgepb__Space *vitals_space(const struct vitals *vitals, struct arena *arena);
Kedgepb__Flood *vitals_flood(const struct vitals *vitals, struct arena *arena);
/* A shallow copy that names no key, no client and no backup destination. */
Kedgepb__Vitals *vitals_without_names(const Kedgepb__Vitals *report, struct arena *arena);

#endif
