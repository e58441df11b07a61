/* The decisions of `kedgeutl restore` and `recover`, which the tool and the simulator share. They spare the operator a
 * useless restore. The safety of the other members does not depend on them (core/takeover.h). Nothing here does I/O. */
#ifndef CORE_START_TAKEOVER_COMMAND_H
#define CORE_START_TAKEOVER_COMMAND_H

#include "core/start/survey.h"
#include "raft/wal/takeover_file.h"

/* What the command finds on a host. 0 = unknown. */
struct takeover_site {
    const struct start_settings *settings; /* only `self`, `initial` and `token` are used */

    /* From the member's own data. */
    const struct kv_member *old_members;
    size_t old_member_count;
    uint64_t cluster_id, history, term;
    struct raft_position last; /* index 0 = the data is not usable */
    int64_t write_ms;
    struct marks marks;
    struct takeover_file earlier; /* of the restore that this data belongs to */

    struct survey_reply *replies; /* of every known peer URL */
    size_t reply_count;

    /* Set by takeover_site_combine. */
    struct survey survey;
    const char *stranger_url;        /* of a member that has a leader, but does not list this member; or NULL */
    const char *leader_url;          /* of one that has a leader, and lists it; or NULL */
    const struct kv_member *members; /* according to the old data, or else to a running member or the flags */
    size_t member_count;
    bool members_from_flags;
};

void takeover_site_combine(struct takeover_site *site, struct arena *arena);
size_t takeover_site_voters(const struct takeover_site *site);
bool takeover_site_is_self(const struct takeover_site *site, const struct kv_member *member);
/* As survey_reply_of. */
const struct survey_reply *takeover_site_reply(const struct takeover_site *site, const struct kv_member *member);
/* Whether the reply is from another history than the member's data. Their Raft indexes cannot be compared then. */
bool takeover_site_is_foreign(const struct takeover_site *site, const struct survey_reply *reply);

enum takeover_obstacle {
    OBSTACLE_NONE,
    OBSTACLE_NOT_LISTED,    /* a cluster runs without this member */
    OBSTACLE_EXPECTED,      /* a cluster runs, and has a place for it */
    OBSTACLE_OTHER_HISTORY, /* a cluster runs with other data than this member's */
    OBSTACLE_QUORUM,
    OBSTACLE_LEADER,        /* fewer than a majority respond, but one has a leader. It may be about to lose it. */
    OBSTACLE_HIDDEN_QUORUM, /* a majority runs, and refuses this member's certificate */
};

enum takeover_obstacle takeover_find_obstacle(const struct takeover_site *site);

/* --- the new cluster ---------------------------------------------------------------------------------------------- */

/* The other members of the site, with the names and peer URLs that they get. One that is left out has `learner` set. */
struct kv_member *takeover_other_members(const struct takeover_site *site, size_t *count, struct arena *arena);
/* Whether the member's data is an earlier restore that no write has followed. Its member list may be a guess. */
bool takeover_site_is_unused(const struct takeover_site *site);
/* Peer URLs from the flags or from later_urls, if a majority of those members could serve next to the chosen ones;
 * otherwise NULL. later_urls: the comma-separated peer URLs of a backup that is newer than the data, or NULL. */
const char *takeover_other_majority(const struct takeover_site *site, const struct kv_member *chosen, size_t count,
                                    const char *later_urls, struct arena *arena);
/* The history that this host must not join again. A restore that nothing has followed passes its own on. */
uint64_t takeover_replaced(const struct takeover_site *site);
/* Whether the member has met another history, so that a recovery here is the operator's choice between them. */
bool takeover_site_has_met_other(const struct takeover_site *site);
/* The IDs that the members of --initial-cluster take when they bootstrap, in that order. */
uint64_t *takeover_founders(const struct start_settings *settings, struct arena *arena);
/* A Raft term above any that a client can have seen. */
uint64_t takeover_term(const struct takeover_site *site, int64_t wall_ms);

/* --- the best source for a recovery ------------------------------------------------------------------------------- */

struct recovery_backups {
    enum { BACKUPS_NONE, BACKUPS_UNREADABLE, BACKUPS_AMBIGUOUS, BACKUPS_OTHER_LINEAGE, BACKUPS_OWN_LINEAGE } state;
    uint64_t end_index;
    bool has_successor; /* a later lineage has replaced theirs */
};

struct recovery_choice {
    enum {
        RECOVER_HERE,
        RECOVER_NOT_NEEDED,
        RECOVER_PEER_UNTRUSTED,
        RECOVER_SUPERSEDED,
        RECOVER_OVERTAKEN,
        RECOVER_DATA_DIFFERED,
        RECOVER_FROM_BACKUPS,
        RECOVER_ON_PEER,
        RECOVER_PEER_WROTE_LATER, /* in another history */
        RECOVER_PEER_UNKNOWN,
        RECOVER_BACKUPS_AMBIGUOUS,
        RECOVER_BACKUPS_UNREADABLE,
    } kind;
    const struct kv_member *peer;
};

struct recovery_choice recovery_choose(const struct takeover_site *site, const struct recovery_backups *backups);

#endif
