/* What the other members say about a starting member. The host collects their replies, and survey_combine makes one
 * view of them. Nothing here does I/O. */
#ifndef CORE_START_SURVEY_H
#define CORE_START_SURVEY_H

#include "core/repair/repair_service.h"
#include "core/start/settings.h"
#include "kv/kv.h"

/* One peer URL's responses to GET /members and GET /kedge/repair/status. The caller sets `url` and zeroes the rest. */
struct survey_reply {
    const char *url;
    const char *failure; /* why GET /members failed; if NULL, the next three are valid */
    uint64_t cluster_id;
    const struct kv_member *members;
    size_t member_count;
    bool untrusted; /* with a failure: the peer is running, but one side refused the other's certificate */
    bool timed_out; /* with a failure: the peer may be running, but paused or cut off */

    const char *status_failure; /* why the status request failed, or NULL */
    bool has_status;            /* false for etcd, and for a kedge release without repairs */
    struct core_repair_status status;
    struct takeover_party party; /* the description that came with the status; `description` may be NULL */
};

/* The identity of the starting member, as far as its files show it. 0 = unknown. */
struct survey_asker {
    uint64_t member_id, cluster_id, history;
    bool empty;                /* it has no data */
    bool asked;                /* it has asked to be replaced, so its cluster may no longer list it */
    uint64_t joins;            /* the history of a restore that it has decided to join */
    uint64_t restored_address; /* its takeover_address, if it is the only member of a restore so far */
    bool restored_writes;      /* it has accepted writes since that restore */
};

enum survey_peer_kind {
    SURVEY_SILENT,   /* it did not respond, refused the request, or belongs to another history */
    SURVEY_DECLINES, /* etcd, an older kedge, --self-heal=off, or a refusal that only an operator can resolve */
    SURVEY_HELPER,
};

struct survey_peer {
    const struct kv_member *member;
    enum survey_peer_kind kind;
    const char *url;     /* the peer URL that responded */
    const char *problem; /* NULL for a helper */
    bool leads, heard;   /* heard: it has recently heard from a member with the asker's ID */
    uint64_t applied, history;
};

struct survey {
    const char *failure; /* NULL, or why no member list was found; the fields below are then zero, unless noted */
    bool alone;          /* with a failure: there was no URL to ask */
    uint64_t superseded; /* also with a failure: an old cluster with another token still runs on the peers' URLs */

    /* The cluster, as the most advanced member of one history describes it. */
    uint64_t cluster_id, history;
    const struct kv_member *members;
    size_t member_count;
    bool foreign; /* that history is not the asker's; with a failure: a cluster with another ID lists its peer URLs */
    bool serves;  /* some member has started; until then the list may be incomplete */
    bool corrupt; /* every member of that history that responded has a corrupt database, and cannot rebuild it */
    bool quorum;  /* a majority of the voters responded, so the view is not stale */

    const struct kv_member *self; /* the member with the asker's ID, or else with one of its peer URLs; may be NULL */
    bool started;                 /* self has published its client URLs, according to any reply */
    /* With either, self has another ID and exactly the asker's peer URLs, and has never started. */
    bool awaited;        /* it is a learner that an operator or a repair has added */
    bool expected;       /* a restore holds its place */
    bool replaces_voter; /* a peer says that the asker is a learner that replaces a voter */
    bool removed;        /* a peer says that the asker's ID was removed */

    struct survey_peer *peers; /* the other members, with followers before the leader and the most advanced first */
    size_t peer_count;
};

/* Whether the reply may be from the asker's cluster, so that the URLs in it are worth asking. */
bool survey_follows(const struct start_settings *settings, const struct survey_asker *asker,
                    const struct survey_reply *reply);

/* The result points into the replies and the arena. */
struct survey survey_combine(const struct start_settings *settings, const struct survey_asker *asker,
                             const struct survey_reply *replies, size_t count, struct arena *arena);

/* The member with this ID, or else one that has any of these peer URLs; NULL if there is none. */
const struct kv_member *survey_find(const struct kv_member *members, size_t count, uint64_t id,
                                    const struct url_list *peer_urls);

/* The reply from one of the member's peer URLs, preferably a successful one; NULL if none was asked. */
const struct survey_reply *survey_reply_of(const struct survey_reply *replies, size_t count,
                                           const struct kv_member *member);

bool survey_has_helper(const struct survey *survey);

/* True if no other member is known, or if all have responded and none can ever help. */
bool survey_is_hopeless(const struct survey *survey);

/* Why no peer helps: `what`, followed by each peer's problem. */
const char *survey_problems(const struct survey *survey, const char *what, struct arena *arena);

#endif
