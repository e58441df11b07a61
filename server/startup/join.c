/* Joins a running cluster as etcd 3.7.1 does (etcdserver/bootstrap.go, cluster_util.go; membership:
 * ValidateClusterAndAssignIDs), with one more check: a member that has run before and has lost its data gets an
 * error. etcd would start it with an empty log under its old ID, without its votes and the entries that it had
 * acknowledged. */
#include "server/startup/join.h"

#include "base/log.h"
#include "base/version.h"
#include "kv/cluster/members_json.h"
#include "server/startup/advice.h"
#include <inttypes.h>
#include <stdlib.h>

#define NEW_TIMEOUT_MS 1000
#define MEMBERS_TIMEOUT_MS 10000
#define RESOLVE_TIMEOUT_S 30

/* --- one question to several members ------------------------------------------------------------------------------ */

static struct question *ask(struct config *c, const char *const *urls, size_t count, const char *path,
                            uint64_t timeout_ms, bool (*enough)(const struct question *question))
{
    struct question *questions = arena_alloc(&c->arena, (count + 1) * sizeof *questions);
    for (size_t i = 0; i < count; i++) {
        questions[i] = (struct question){.url = urls[i], .path = path};
    }
    ask_peers(c, &c->arena, questions, count, timeout_ms, enough);
    return questions;
}

static int compare_texts(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* The other members' URLs, sorted. */
static const char **other_urls(struct config *c, size_t *count)
{
    size_t room = 1;
    for (size_t i = 0; i < c->initial_member_count; i++) {
        room += c->initial_members[i].peer_urls.count;
    }
    const char **urls = arena_alloc(&c->arena, room * sizeof *urls);
    *count = 0;
    for (size_t i = 0; i < c->initial_member_count; i++) {
        const struct config_member *member = &c->initial_members[i];
        for (size_t j = 0; j < member->peer_urls.count && strcmp(member->name, c->name) != 0; j++) {
            urls[(*count)++] = member->peer_urls.items[j].text;
        }
    }
    qsort(urls, *count, sizeof *urls, compare_texts);
    return urls;
}

const char *join_read_cluster(const struct question *question, struct arena *arena, struct join_cluster *out)
{
    struct kv_member *members = NULL;
    if (question->failure != NULL) {
        return question->failure;
    }
    if (members_json_read_list(question->answer, arena, &members, &out->count) != 0) {
        return "the response is not a member list";
    }
    out->cluster_id = question_number(question, "x-etcd-cluster-id");
    out->members = members;
    return out->cluster_id == 0 ? "the response has no cluster ID" : NULL;
}

static bool is_cluster(const struct question *question)
{
    struct join_cluster ignored;
    struct arena arena = {0};
    bool valid = join_read_cluster(question, &arena, &ignored) == NULL;
    arena_free(&arena);
    return valid;
}

static bool find_cluster(struct config *c, uint64_t timeout_ms, bool loud, struct join_cluster *out)
{
    size_t count;
    const char **urls = other_urls(c, &count);
    const struct question *questions = ask(c, urls, count, "/members", timeout_ms, is_cluster);
    for (size_t i = 0; i < count; i++) {
        const char *failure = questions[i].over ? join_read_cluster(&questions[i], &c->arena, out) : NULL;
        if (questions[i].over && failure == NULL) {
            return true;
        }
        if (loud && failure != NULL) {
            log_warn("failed to get cluster response",
                     log_str("address", arena_printf(&c->arena, "%s/members", urls[i])), log_str("error", failure));
        }
    }
    return false;
}

/* kedge publishes itself with an entry that etcd 3.4 does not know. Members that apply it panic, also after a restart.
 * Returns NULL, or the error if a response to /version shows such a server or cluster. */
static const char *check_too_old(struct config *c, const struct question *questions, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        unsigned major, minor;
        if (!questions[i].over || questions[i].failure != NULL) {
            continue;
        }
        bool server = kv_parse_version_response(questions[i].answer, "etcdserver", &major, &minor) && major == 3 &&
                      minor < VERSION_OLDEST_MINOR;
        /* Every cluster has version 3.0 until its leader has heard from all members. */
        if (server || (kv_parse_version_response(questions[i].answer, "etcdcluster", &major, &minor) && major == 3 &&
                       minor > 0 && minor < VERSION_OLDEST_MINOR)) {
            return arena_printf(&c->arena,
                                "the member at %s %s %u.%u, and kedge can only share a cluster with etcd 3.5 or later. "
                                "If you added this member, remove it with `etcdctl member remove`. Then upgrade all "
                                "members to etcd 3.5, or restore a snapshot into a new cluster with `kedgeutl snapshot "
                                "restore`",
                                questions[i].url, server ? "runs etcd" : "reports the cluster version", major, minor);
        }
    }
    return NULL;
}

/* --- what was found ----------------------------------------------------------------------------------------------- */

const struct kv_member *join_find_self(const struct config *c, const struct join_cluster *cluster, uint64_t id)
{
    const struct kv_member *by_url = NULL;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct kv_member *member = &cluster->members[i];
        if (member->id == id) {
            return member;
        }
        for (size_t j = 0; j < member->peer_url_count && by_url == NULL; j++) {
            by_url = url_list_has(&c->initial_advertise_peer_urls, member->peer_urls[j]) ? member : NULL;
        }
    }
    return by_url;
}

/* The member has served before: what it promised then is not here any more. */
static const char *check_wiped(struct config *c, const struct join_cluster *cluster, uint64_t own_id)
{
    const struct kv_member *self = join_find_self(c, cluster, own_id);
    if (self == NULL || self->client_url_count == 0) {
        return NULL;
    }
    return arena_printf(&c->arena,
                        "member %" PRIx64 " has already been bootstrapped: it was part of cluster %" PRIx64
                        " before, but its data directory %s is now empty. If that is the wrong directory, correct "
                        "--data-dir. If the data is lost, remove the member and add it again: %s",
                        self->id, cluster->cluster_id, c->data_dir, advice_rejoin(&c->arena, c, self->id));
}

/* The value of --initial-cluster with which this member can join. One that never started has no name to be known by. */
static const char *initial_cluster(struct config *c, const struct join_cluster *cluster)
{
    const struct kv_member *self = join_find_self(c, cluster, 0);
    const char *text = "";
    for (size_t i = 0; i < cluster->count; i++) {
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

/* Has anybody in it come so far as to serve? Before that a list may not be complete. */
static bool serves(const struct join_cluster *cluster)
{
    bool found = false;
    for (size_t i = 0; i < cluster->count; i++) {
        found |= cluster->members[i].client_url_count > 0;
    }
    return found;
}

/* A cluster runs that this member is in by another id than it would begin with, or not in at all: it was added, or
 * removed, or is to be added. As a founder it would stay alone, or end at once as removed, and leave a log that is of
 * no use. */
static const char *check_founder(struct config *c, const struct join_cluster *cluster, uint64_t own_id)
{
    const struct kv_member *self = join_find_self(c, cluster, own_id);
    if (!serves(cluster) || (self != NULL && self->id == own_id)) {
        return NULL;
    }
    if (self != NULL) {
        return arena_printf(&c->arena,
                            "this member was added to cluster %" PRIx64
                            ", which is already running, but --initial-cluster-state=new bootstraps a new cluster: "
                            "start it with `--initial-cluster-state=existing --initial-cluster=%s`",
                            cluster->cluster_id, initial_cluster(c, cluster));
    }
    return arena_printf(&c->arena,
                        "the other members of --initial-cluster are already running as cluster %" PRIx64
                        ", and this member is not (or no longer) part of it. To join them: %s. To bootstrap a new "
                        "cluster instead, stop the others and empty their data directories",
                        cluster->cluster_id, advice_rejoin(&c->arena, c, 0));
}

static bool has_response(const struct question *question)
{
    return question->failure == NULL;
}

const char *join_check_new(struct config *c, uint64_t member_id)
{
    struct join_cluster found = {0};
    if (!find_cluster(c, NEW_TIMEOUT_MS, false, &found)) {
        return NULL;
    }
    const char *error = check_wiped(c, &found, member_id);
    error = error != NULL ? error : check_founder(c, &found, member_id);
    if (error != NULL) {
        return error;
    }
    size_t count;
    const char **urls = other_urls(c, &count);
    return check_too_old(c, ask(c, urls, count, "/version", NEW_TIMEOUT_MS, has_response), count);
}

/* Go's %v of the cluster, which is part of etcd's message. */
static const char *cluster_text(struct config *c, const struct join_cluster *cluster)
{
    struct buffer out = {0};
    buffer_printf(&out, "{ClusterID:%" PRIx64 " Members:[", cluster->cluster_id);
    for (size_t i = 0; i < cluster->count; i++) {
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
    const char *text = arena_printf(&c->arena, "%.*s", (int)out.len, (const char *)out.data);
    buffer_free(&out);
    return text;
}

/* Which of the configured members has the URLs of the cluster's member? NULL: none, *why = the last comparison. */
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

static const char *assign_id(struct config *c, struct join_cluster *cluster)
{
    if (cluster->count != c->initial_member_count) {
        return "member count is unequal";
    }
    for (size_t i = 0; i < cluster->count; i++) {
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
            cluster->member_id = member->id;
        }
    }
    return cluster->member_id == 0 ? "no member of the cluster has this member's peer URLs" : NULL;
}

/* The only one that was added and has not started: the member that is meant, if this one has other URLs than it. */
static const struct kv_member *awaited(const struct join_cluster *cluster)
{
    const struct kv_member *found = NULL;
    for (size_t i = 0; i < cluster->count; i++) {
        if (cluster->members[i].name[0] == '\0' && cluster->members[i].peer_url_count > 0) {
            if (found != NULL) {
                return NULL;
            }
            found = &cluster->members[i];
        }
    }
    return found;
}

/* What would have fitted. */
static const char *right_flags(struct config *c, const struct join_cluster *cluster)
{
    const struct kv_member *other = awaited(cluster);
    const char *urls = url_list_text(&c->arena, &c->initial_advertise_peer_urls);
    if (join_find_self(c, cluster, 0) != NULL) {
        return arena_printf(&c->arena, "Start this member with `--initial-cluster=%s`", initial_cluster(c, cluster));
    }
    if (other != NULL) {
        return arena_printf(&c->arena,
                            "The member that was added but has not started has the peer URL %s, but this member has "
                            "%s: correct its --initial-advertise-peer-urls, or run `kedgectl member update %" PRIx64
                            " --peer-urls=%s`",
                            other->peer_urls[0], urls, other->id, urls);
    }
    return arena_printf(&c->arena, "This member was not added to the cluster, or was removed: %s",
                        advice_rejoin(&c->arena, c, 0));
}

/* One above this version may be joined while the cluster is on its way down. */
static bool downgrading(struct config *c, const char *url)
{
    const struct question *question = ask(c, &url, 1, "/downgrade/enabled", MEMBERS_TIMEOUT_MS, NULL);
    return question->failure == NULL && bytes_equal(question->answer, bytes_str("true"));
}

enum version { VERSION_UNKNOWN, VERSION_GOOD, VERSION_BAD };

/* By the first of a member's URLs that has answered. */
static enum version judge(struct config *c, const struct kv_member *member, const struct question *questions)
{
    unsigned major, minor;
    for (size_t i = 0; i < member->peer_url_count; i++) {
        const struct question *question = &questions[i];
        if (question->failure != NULL) {
            log_warn("failed to reach the peer URL", log_str("address", question->url),
                     log_hex("remote-member-id", member->id), log_str("error", question->failure));
            continue;
        }
        if (!kv_parse_version_response(question->answer, "etcdcluster", &major, &minor)) {
            return VERSION_UNKNOWN;
        }
        bool good =
            major == 3 && (minor <= VERSION_MINOR || (minor == VERSION_MINOR + 1 && downgrading(c, question->url)));
        return good ? VERSION_GOOD : VERSION_BAD;
    }
    return VERSION_UNKNOWN;
}

/* At least one member must be of a version that this one can speak with, and none of another. */
static const char *check_versions(struct config *c, const struct join_cluster *cluster)
{
    static const char incompatible[] = "incompatible with current running cluster: no reachable member has a "
                                       "compatible version (see the warnings above)";
    size_t count = 0, room = 1;
    bool one = false;
    for (size_t i = 0; i < cluster->count; i++) {
        room += cluster->members[i].peer_url_count;
    }
    const char **urls = arena_alloc(&c->arena, room * sizeof *urls);
    for (size_t i = 0; i < cluster->count; i++) {
        const struct kv_member *member = &cluster->members[i];
        for (size_t j = 0; j < member->peer_url_count && member->id != cluster->member_id; j++) {
            urls[count++] = member->peer_urls[j];
        }
    }
    const struct question *questions = ask(c, urls, count, "/version", 5000 + 2 * c->election_timeout_ms, NULL);
    const char *too_old = check_too_old(c, questions, count);
    if (too_old != NULL) {
        return too_old;
    }
    for (size_t i = 0; i < cluster->count; i++) {
        const struct kv_member *member = &cluster->members[i];
        if (member->id == cluster->member_id) {
            continue;
        }
        enum version version = judge(c, member, questions);
        questions += member->peer_url_count;
        if (version == VERSION_BAD) {
            log_warn("cluster version of remote member is not compatible", log_hex("remote-member-id", member->id));
            return incompatible;
        }
        one |= version == VERSION_GOOD;
    }
    return one ? NULL : incompatible;
}

static bool too_many_learners(const struct config *c, const struct join_cluster *cluster)
{
    uint64_t learners = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        learners += cluster->members[i].learner;
    }
    return learners > (c->max_learners < 0 ? 0 : (uint64_t)c->max_learners);
}

const char *join_check_compatible(struct config *c, const struct join_cluster *cluster)
{
    const char *error = check_versions(c, cluster);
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

const char *join_existing(struct config *c, struct join_cluster *out)
{
    *out = (struct join_cluster){0};
    if (!find_cluster(c, MEMBERS_TIMEOUT_MS, true, out) || out->count == 0) {
        const char *twin = config_duplicate_name_advice(c);
        return arena_printf(
            &c->arena,
            "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs. %s",
            twin != NULL
                ? twin
                : "None of the other members in --initial-cluster responds (see the warnings above): start them first, "
                  "or correct their addresses; to bootstrap a new cluster, use --initial-cluster-state=new");
    }
    const char *error = assign_id(c, out);
    if (error != NULL) {
        return arena_printf(&c->arena, "error validating peerURLs %s: %s. %s", cluster_text(c, out), error,
                            right_flags(c, out));
    }
    error = join_check_compatible(c, out);
    return error != NULL ? error : check_wiped(c, out, out->member_id);
}

bool join_awaits_other_id(struct config *c, uint64_t id)
{
    struct join_cluster found = {0};
    if (!find_cluster(c, NEW_TIMEOUT_MS, false, &found) || !serves(&found)) {
        return false;
    }
    for (size_t i = 0; i < found.count; i++) {
        if (found.members[i].id == id) {
            return false;
        }
    }
    const struct kv_member *self = join_find_self(c, &found, 0);
    return self != NULL && self->client_url_count == 0;
}
