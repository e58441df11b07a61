/* The steps that `member replace` and `member add --auto-promote` share. Each step reads the membership before it acts
 * and retries temporary errors, so it can be repeated, and it tolerates a change that the cluster has made itself. The
 * steps use only etcd's API. They report progress on standard error. */
#ifndef CMD_KEDGECTL_COMMANDS_MEMBER_CHANGE_H
#define CMD_KEDGECTL_COMMANDS_MEMBER_CHANGE_H

#include "cmd/common/endpoints.h"

struct member_urls {
    char **items;
    size_t count;
};

struct member_change {
    struct session *session;
    const char *name; /* of the new member; "" if it is not known */
    struct member_urls peer_urls;
    uint64_t id;                            /* of the new member; 0 until it is added or found */
    Etcdserverpb__MemberListResponse *list; /* the latest membership; valid until the next step */
    struct arena arena;                     /* holds the list */
    uint64_t committed;                     /* the cluster's commit index at the last poll of the learner */
    uint64_t deadline_ms;                   /* from --timeout */
    char reported[512];                     /* the last progress message */
    uint64_t reported_ms;
};

/* Starts the clock of --timeout. Returns NULL or an error message, as all functions here that return a string do.
 * Messages are in the call's arena. Call member_change_end even after an error. */
const char *member_change_begin(struct member_change *change, struct session *session);
void member_change_end(struct member_change *change);

/* Look a member up in the latest list. member_change_at finds one that has any of the URLs. NULL if there is none. */
const Etcdserverpb__Member *member_change_find(const struct member_change *change, uint64_t id);
const Etcdserverpb__Member *member_change_at(const struct member_change *change, struct member_urls urls,
                                             uint64_t except_id);

const char *member_change_remove(struct member_change *change, uint64_t id);
/* Adds a learner with the peer URLs, or finds the one that an earlier run added, and sets the ID. */
const char *member_change_add_learner(struct member_change *change);
/* Waits until the learner has started and caught up, and promotes it. */
const char *member_change_promote(struct member_change *change);
/* For formats other than text, prints the new member and the membership as one MemberAddResponse. Returns the exit
 * status. */
int member_change_print(struct member_change *change);

/* Asks for the Status of the session's endpoints and of the client URLs of one member, or of all if `only` is NULL.
 * The response headers say which member responded. `then` is that of endpoint_request. Free with endpoints_free. */
struct endpoint_result *
member_change_probe(const struct member_change *change, const Etcdserverpb__Member *only,
                    void (*then)(const struct session *, struct client *, struct endpoint_result *), size_t *count);
/* The Status of this member among those results, or NULL. Sets *endpoint, which may be NULL. */
const Etcdserverpb__StatusResponse *member_change_status(const struct endpoint_result *results, size_t count,
                                                         uint64_t id, const char **endpoint);

/* Splits and validates a comma-separated list of peer URLs. The URLs are not normalized. */
const char *member_urls_parse(struct arena *arena, const char *text, struct member_urls *out);
const char *member_urls_text(struct arena *arena, struct member_urls urls);

/* Appends the variables to start the member `id` with, in a form that a shell can read. */
void member_print_settings(struct printer *printer, const char *name, uint64_t id, const char *peer_urls,
                           Etcdserverpb__Member *const *members, size_t count);
/* The value of --initial-cluster in those settings. */
const char *member_initial_cluster(struct arena *arena, const char *name, uint64_t id,
                                   Etcdserverpb__Member *const *members, size_t count);

#endif
