/* Decides when a running member with a corrupt database restarts to repair it. A restart must not make things worse, so
 * the member keeps serving until the repair can finish and the quorum can spare it.
 *
 * The member asks its peers for their state with GET /kedge/repair/status. Before it restarts, it claims the restart
 * and asks them again. A peer that claims does not count towards the quorum. If two members claim at once, at least one
 * sees the other's claim, and the one with the higher ID withdraws.
 *
 * Thread: the core's. The pure functions may be called on any thread. */
#ifndef CORE_REPAIR_RESTART_H
#define CORE_REPAIR_RESTART_H

#include "core/core.h"

/* --- the decision ------------------------------------------------------------------------------------------------- */

/* What the host knows. */
struct restart_resources {
    bool allowed;               /* the host is able to restart the member for a repair */
    bool within_limit;          /* the rate limit allows another repair */
    bool has_spare;             /* a second copy of the database can be brought up to date from the WAL */
    uint64_t free_bytes;        /* on the database's file system; UINT64_MAX = unknown */
    uint64_t wal_segment_bytes; /* of the WAL segment that a repair starts */
};

struct restart_facts {
    struct restart_resources host;
    uint64_t database_bytes; /* in use, without padding: about the size of its snapshot */
    uint64_t padding_bytes;  /* a new database has as much */
    bool wal_complete;       /* the WAL has every entry */
    bool is_voter;
    unsigned peers, sources; /* the numbers of other members, and of those that would send a snapshot */
    unsigned voters;         /* including this member, if it is one */
    unsigned available;      /* other voters that serve and do not claim a restart */
    unsigned yielding;       /* other voters that serve and claim a restart, but have a higher ID */
};

enum restart_decision {
    RESTART_NOT_NEEDED, /* no corruption was reported */
    RESTART_UNDECIDED,  /* the peers have not responded yet */
    RESTART_DISABLED,   /* self-repair is off, or the host cannot restart the member */
    RESTART_IMPOSSIBLE, /* the only member cannot rebuild its database from its own files */
    RESTART_WAIT_LIMIT,
    RESTART_WAIT_SPACE,
    RESTART_WAIT_SOURCE,
    RESTART_WAIT_QUORUM,
    RESTART_WAIT_TURN, /* for other corrupt members to withdraw their claims or to return */
    RESTART_NOW,
};

enum restart_decision restart_decide(const struct restart_facts *facts);

/* The free space that a repair from a peer needs: for the snapshot, the new database and a new WAL segment. */
uint64_t restart_download_bytes(uint64_t snapshot_bytes, uint64_t wal_segment_bytes);

/* --- the running member ------------------------------------------------------------------------------------------- */

/* Reports that the database is corrupt. The core calls core_env.damaged with CORE_DAMAGE_DATABASE, once, when the
 * decision is RESTART_NOW. Until then it calls `resources` about once per election timeout. `reason` is copied. A
 * repeated report changes nothing. */
void core_database_corrupt(struct core *core, const char *reason, struct restart_resources (*resources)(void *arg),
                           void *arg);
/* Withdraws the report, after a scrub has found nothing. No effect once core_env.damaged was called. */
void core_database_intact(struct core *core);

enum restart_decision core_restart_decision(const struct core *core);

/* For the operator. The strings are static or in the arena, and empty with RESTART_NOT_NEEDED. */
struct restart_report {
    const char *corruption; /* the reason given to core_database_corrupt */
    const char *action;     /* what the member does or waits for */
    const char *advice;     /* what the operator can do; "" = nothing is needed */
};
struct restart_report core_restart_report(const struct core *core, struct arena *arena);

/* The body of this member's response to GET /kedge/repair/status: one word. */
const char *core_restart_state(const struct core *core);

#endif
