/* The checks of etcd 3.7.1 before a member joins (etcdserver/bootstrap.go, cluster_util.go; membership:
 * ValidateClusterAndAssignIDs). */
#include "server/startup/join.h"

#include "base/buffer_move.h"
#include "base/log_limit.h"
#include "base/text/shell.h"
#include "base/version.h"
#include "kv/cluster/learners.h"
#include "server/cluster/advice.h"
#include "server/cluster/ask.h"
#include <inttypes.h>
#include <stdlib.h>

#define NEW_TIMEOUT_MS 1000
#define MEMBERS_TIMEOUT_MS 10000
#define RESOLVE_TIMEOUT_S 30

/* --- one request to several members ------------------------------------------------------------------------------- */

static struct ask_request *ask(struct config *c, const char *const *urls, size_t count, const char *path,
                               uint64_t timeout_ms, bool (*enough)(const struct ask_request *request))
{
    struct ask_request *requests = arena_alloc(&c->arena, (count + 1) * sizeof *requests);
    for (size_t i = 0; i < count; i++) {
        requests[i] = (struct ask_request){.url = urls[i], .path = path};
    }
    ask_peers(c, &c->arena, requests, count, timeout_ms, enough);
    return requests;
}

/* kedge publishes itself with an entry that etcd 3.4 does not know. Members that apply it panic, also after a restart.
 * Returns NULL, or the error if a response to /version shows such a server or cluster. */
static const char *check_too_old(struct config *c, const struct ask_request *requests, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        unsigned major, minor;
        if (!requests[i].over || requests[i].failure != NULL) {
            continue;
        }
        bool server = kv_parse_version_response(requests[i].answer, "etcdserver", &major, &minor) && major == 3 &&
                      minor < VERSION_OLDEST_MINOR;
        /* Every cluster has version 3.0 until its leader has heard from all members. */
        if (server || (kv_parse_version_response(requests[i].answer, "etcdcluster", &major, &minor) && major == 3 &&
                       minor > 0 && minor < VERSION_OLDEST_MINOR)) {
            return arena_printf(&c->arena,
                                "the member at %s %s %u.%u, and kedge can only share a cluster with etcd 3.5 or later. "
                                "If you added this member, remove it with `etcdctl member remove`. Then upgrade all "
                                "members to etcd 3.5, or restore a snapshot into a new cluster with `kedgeutl snapshot "
                                "restore`",
                                requests[i].url, server ? "runs etcd" : "reports the cluster version", major, minor);
        }
    }
    return NULL;
}

/* --- comparing the cluster with the flags ------------------------------------------------------------------------- */

/* A member that never started has no name yet. */
const char *join_initial_cluster(struct config *c, const struct survey *cluster)
{
    const struct kv_member *self = cluster->self;
    const char *text = "";
    for (size_t i = 0; i < cluster->member_count; i++) {
        const struct kv_member *member = &cluster->members[i];
        const char *name = member == self            ? c->name
                           : member->name[0] != '\0' ? member->name
                                                     : arena_printf(&c->arena, "%" PRIx64, member->id);
        for (size_t j = 0; j < member->peer_url_count; j++) {
            text = arena_printf(&c->arena, "%s%s%s=%s", text, *text == '\0' ? "" : ",", name, member->peer_urls[j]);
        }
    }
    return text;
}

static bool has_response(const struct ask_request *request)
{
    return request->failure == NULL;
}

/* Go's %v of the cluster, which is part of etcd's message. */
static const char *cluster_text(struct config *c, const struct survey *cluster)
{
    struct buffer out = {0};
    buffer_printf(&out, "{ClusterID:%" PRIx64 " Members:[", cluster->cluster_id);
    for (size_t i = 0; i < cluster->member_count; i++) {
        const struct kv_member *m = &cluster->members[i];
        buffer_printf(&out, "%s&{ID:%" PRIx64 " RaftAttributes:{PeerURLs:[", i == 0 ? "" : " ", m->id);
        for (size_t j = 0; j < m->peer_url_count; j++) {
            buffer_printf(&out, "%s%s", j == 0 ? "" : " ", m->peer_urls[j]);
        }
        buffer_printf(&out, "] IsLearner:%s} Attributes:{Name:%s ClientURLs:[", m->learner ? "true" : "false", m->name);
        for (size_t j = 0; j < m->client_url_count; j++) {
            buffer_printf(&out, "%s%s", j == 0 ? "" : " ", m->client_urls[j]);
        }
        buffer_printf(&out, "]}}");
    }
    buffer_printf(&out, "] RemovedMemberIDs:[]}");
    return buffer_move_text(&out, &c->arena);
}

/* Returns the configured member with the same peer URLs as `member`, or NULL with the last mismatch in *why. */
static const struct config_member *match(struct config *c, const struct kv_member *member, const char **why)
{
    struct url_list urls;
    *why = url_list_of(&c->arena, member->peer_urls, member->peer_url_count, &urls);
    for (size_t i = 0; *why == NULL && i < c->initial_member_count; i++) {
        *why = config_same_urls(&c->arena, &urls, &c->initial_members[i].peer_urls, RESOLVE_TIMEOUT_S);
        if (*why == NULL) {
            return &c->initial_members[i];
        }
        *why = i + 1 < c->initial_member_count ? NULL : *why;
    }
    return NULL;
}

static const char *assign_id(struct config *c, const struct survey *cluster, uint64_t *id)
{
    *id = 0;
    if (cluster->member_count != c->initial_member_count) {
        return "member count is unequal";
    }
    for (size_t i = 0; i < cluster->member_count; i++) {
        const struct kv_member *member = &cluster->members[i];
        const char *why, *urls = "";
        const struct config_member *configured = match(c, member, &why);
        if (configured == NULL) {
            for (size_t j = 0; j < member->peer_url_count; j++) {
                urls = arena_printf(&c->arena, "%s%s%s", urls, j == 0 ? "" : " ", member->peer_urls[j]);
            }
            return arena_printf(
                &c->arena, "PeerURLs: no match found for existing member (%" PRIx64 ", [%s]), last resolver error (%s)",
                member->id, urls, why);
        }
        if (strcmp(configured->name, c->name) == 0) {
            *id = member->id;
        }
    }
    return *id == 0 ? "no member of the cluster has this member's peer URLs" : NULL;
}

/* Returns the member that was added but has not started, if there is exactly one. It is probably this member. */
static const struct kv_member *awaited(const struct survey *cluster)
{
    const struct kv_member *found = NULL;
    for (size_t i = 0; i < cluster->member_count; i++) {
        if (cluster->members[i].name[0] == '\0' && cluster->members[i].peer_url_count > 0) {
            if (found != NULL) {
                return NULL;
            }
            found = &cluster->members[i];
        }
    }
    return found;
}

/* Returns advice on the flags with which this member could join. */
static const char *right_flags(struct config *c, const struct survey *cluster)
{
    const struct kv_member *other = awaited(cluster);
    const char *urls = url_list_text(&c->arena, &c->initial_advertise_peer_urls);
    if (cluster->self != NULL) {
        return arena_printf(&c->arena, "Start this member with `--initial-cluster=%s`",
                            shell_quote(&c->arena, join_initial_cluster(c, cluster)));
    }
    if (other != NULL) {
        return arena_printf(&c->arena,
                            "The member that was added but has not started has the peer URL %s, but this member has "
                            "%s: correct its --initial-advertise-peer-urls, or run `kedgectl member update %" PRIx64
                            " --peer-urls=%s`",
                            other->peer_urls[0], urls, other->id, shell_quote(&c->arena, urls));
    }
    return arena_printf(&c->arena, "This member was not added to the cluster, or was removed: %s",
                        advice_rejoin(&c->arena, c, 0));
}

/* A cluster that is one minor version newer than this binary may be joined while a downgrade is enabled. */
static bool downgrading(struct config *c, const char *url)
{
    const struct ask_request *request = ask(c, &url, 1, "/downgrade/enabled", MEMBERS_TIMEOUT_MS, NULL);
    return request->failure == NULL && bytes_equal(request->answer, bytes_str("true"));
}

enum version { VERSION_UNKNOWN, VERSION_GOOD, VERSION_BAD };

/* Checks the cluster version that a member reports, using the first of its URLs that responded. */
static enum version check_member_version(struct config *c, const struct kv_member *member,
                                         const struct ask_request *requests)
{
    unsigned major, minor;
    for (size_t i = 0; i < member->peer_url_count; i++) {
        const struct ask_request *request = &requests[i];
        if (request->failure != NULL) {
            log_limited(LOG_WARN, member->id, "failed to reach the peer URL", log_str("address", request->url),
                        log_hex("remote-member-id", member->id), log_str("error", request->failure));
            continue;
        }
        if (!kv_parse_version_response(request->answer, "etcdcluster", &major, &minor)) {
            return VERSION_UNKNOWN;
        }
        bool good =
            major == 3 && (minor <= VERSION_MINOR || (minor == VERSION_MINOR + 1 && downgrading(c, request->url)));
        return good ? VERSION_GOOD : VERSION_BAD;
    }
    return VERSION_UNKNOWN;
}

static const char **other_urls(struct config *c, const struct survey *cluster, uint64_t id, size_t *count)
{
    size_t capacity = 1;
    for (size_t i = 0; i < cluster->member_count; i++) {
        capacity += cluster->members[i].peer_url_count;
    }
    const char **urls = arena_alloc(&c->arena, capacity * sizeof *urls);
    *count = 0;
    for (size_t i = 0; i < cluster->member_count; i++) {
        const struct kv_member *member = &cluster->members[i];
        for (size_t j = 0; j < member->peer_url_count && member->id != id; j++) {
            urls[(*count)++] = member->peer_urls[j];
        }
    }
    return urls;
}

/* At least one member must report a compatible version, and none an incompatible one. */
static const char *check_versions(struct config *c, const struct survey *cluster, uint64_t id)
{
    static const char incompatible[] = "incompatible with current running cluster: no reachable member has a "
                                       "compatible version (see the warnings above)";
    size_t count;
    bool one = false;
    const char **urls = other_urls(c, cluster, id, &count);
    const struct ask_request *requests = ask(c, urls, count, "/version", 5000 + 2 * c->election_timeout_ms, NULL);
    const char *too_old = check_too_old(c, requests, count);
    if (too_old != NULL) {
        return too_old;
    }
    for (size_t i = 0; i < cluster->member_count; i++) {
        const struct kv_member *member = &cluster->members[i];
        if (member->id == id) {
            continue;
        }
        enum version version = check_member_version(c, member, requests);
        requests += member->peer_url_count;
        if (version == VERSION_BAD) {
            log_warn("cluster version of remote member is not compatible", log_hex("remote-member-id", member->id));
            return incompatible;
        }
        one |= version == VERSION_GOOD;
    }
    return one ? NULL : incompatible;
}

/* A restore leaves a learner for each other member, whatever the limit is. */
static bool too_many_learners(const struct config *c, const struct survey *cluster)
{
    if (cluster->self != NULL && kv_learner_is_expected(cluster->self)) {
        return false;
    }
    uint64_t learners = 0;
    for (size_t i = 0; i < cluster->member_count; i++) {
        learners += cluster->members[i].learner;
    }
    return learners > (c->max_learners < 0 ? 0 : (uint64_t)c->max_learners);
}

static const char *check_compatible(struct config *c, const struct survey *cluster, uint64_t id)
{
    const char *error = check_versions(c, cluster, id);
    if (error != NULL) {
        return error;
    }
    if (too_many_learners(c, cluster)) {
        return arena_printf(&c->arena,
                            "membership: too many learner members in cluster: start this member with the same "
                            "--max-learners as the others (this member has %lld)",
                            (long long)c->max_learners);
    }
    return NULL;
}

const char *join_check(struct config *c, const struct survey *cluster, enum start_entry entry, uint64_t *id)
{
    if (entry == START_AS_FOUNDER) {
        size_t count;
        const char **urls = other_urls(c, cluster, *id, &count);
        return check_too_old(c, ask(c, urls, count, "/version", NEW_TIMEOUT_MS, has_response), count);
    }
    const char *error = entry == START_BY_FLAGS ? assign_id(c, cluster, id) : NULL;
    if (error != NULL) {
        return arena_printf(&c->arena, "error validating peerURLs %s: %s. %s", cluster_text(c, cluster), error,
                            right_flags(c, cluster));
    }
    return check_compatible(c, cluster, *id);
}
