/* Combines the members' health stats into one view of the cluster: who runs, who leads and who is connected. The rules
 * of the diagnosis and the gates share it.
 *
 * Any thread. */
#ifndef CORE_HEALTH_CLUSTER_VIEW_H
#define CORE_HEALTH_CLUSTER_VIEW_H

#include "core/health/diagnosis.h"

#define STALLED_MS 1500 /* an operation in progress for this long is slow, whatever the average is */

enum presence {
    PRESENCE_RESPONDING,
    PRESENCE_REFUSED,    /* it is running, but it and a peer refuse each other's connections */
    PRESENCE_RUNNING,    /* it did not respond, but a peer is connected to it or it began a handshake with the caller */
    PRESENCE_RESTARTING, /* it announced a clean stop less than five minutes ago */
    PRESENCE_DOWN,
};

struct member_view {
    uint64_t id;
    const char *name;         /* printable */
    const char *client_error; /* the TLS error that kept the caller from asking it; NULL = none */
    bool learner;
    bool never_started;
    bool stop_announced;
    enum presence presence;
    const Kedgepb__Vitals *vitals; /* never NULL; empty unless it is responding */
    int64_t clock_ahead_ms;

    /* Set by the rules, so that later rules do not report the effects of a known cause. */
    bool explained; /* a finding says why it is absent, lags or has no leader */
    bool has_invalid_peer_certificate;
    bool has_other_history; /* its host holds writes that the cluster lacks */
};

struct cluster_view {
    struct arena *arena;
    struct member_view *members;
    size_t count, voters, quorum;
    uint64_t leader; /* 0 = none */
    uint64_t newest_applied;
    int64_t now_s; /* the median of the members' clocks; 0 = unknown */
};

struct member_set {
    struct member_view **members;
    size_t count;
};

typedef bool member_test(const struct cluster_view *view, const struct member_view *member);

#define view_each(member, view)                                                                                        \
    for (struct member_view *member = (view)->members; member < (view)->members + (view)->count; member++)
#define view_printf(view, ...) arena_printf((view)->arena, __VA_ARGS__)

struct cluster_view view_of(struct arena *arena, const struct diagnosis_member *members, size_t count);
struct member_view *view_member(const struct cluster_view *view, uint64_t id); /* NULL if there is none */

/* What `from` reports about its connection to `to`; NULL if it reports nothing, as etcd does. */
const Kedgepb__Link *view_link(const struct member_view *from, const struct member_view *to);
bool link_is_refused(const Kedgepb__Link *link);
bool member_has_alarm(const struct cluster_view *view, const struct member_view *member, int32_t type);
bool member_is_corrupt(const struct cluster_view *view, const struct member_view *member);
bool member_has_full_disk(const struct cluster_view *view, const struct member_view *member);
bool member_has_slow_disk(const struct cluster_view *view, const struct member_view *member);
bool voter_has_slow_disk(const struct cluster_view *view, const struct member_view *member);
bool voter_is_absent(const struct cluster_view *view, const struct member_view *member);
/* Whether a quorum needs a voter with a full disk. Such a voter still keeps the leader in office. */
bool view_needs_full_voter(const struct cluster_view *view);
const Kedgepb__Flood *view_busiest(const struct cluster_view *view); /* NULL if nothing is written */

struct member_set view_select(const struct cluster_view *view, member_test *test); /* a NULL test gives an empty set */
struct member_set view_only(const struct cluster_view *view, struct member_view *member);
void member_set_add(struct member_set *set, struct member_view *member); /* unless it is in the set */

/* Formatting for findings. Any text that a member reports must be escaped, because it reaches terminals. */
const char *view_names(const struct cluster_view *view, struct member_set set); /* "a, b and c" */
const char *view_escape(const struct cluster_view *view, const char *text);
const char *view_prefix(const struct cluster_view *view, const Kedgepb__Flood *flood, const char *if_hidden);
const char *view_duration(const struct cluster_view *view, int64_t seconds); /* "3 hours" */

static inline const char *is_or_are(struct member_set set)
{
    return set.count == 1 ? "is" : "are";
}

#endif
