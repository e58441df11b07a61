/* Finds the cluster and tells which of its members can help with a repair. */
#include "server/heal/peer_survey.h"

#include "base/version.h"
#include "server/heal/peer_protocol.h"
#include <inttypes.h>

#define MAX_URLS 256
#define MAX_REASON_BYTES 500

/* What one URL said. */
struct reply {
    const char *url;
    const char *failure; /* NULL: `list` is this cluster's */
    struct join_cluster list;
    struct question status;
};

struct surveying {
    const struct peer_client_config *config;
    struct peer_urls *urls;
    struct arena *arena;
    uint64_t cluster_id;
    struct reply *replies;
    size_t count;
};

const char *peer_survey_headers(const struct peer_client_config *config, struct arena *arena, uint64_t cluster_id,
                                uint64_t to)
{
    return arena_printf(arena,
                        "User-Agent: kedge\r\nX-Server-Version: " VERSION_ETCD "\r\nX-Etcd-Cluster-Id: %" PRIx64
                        "\r\nX-Kedge-Fingerprint: %" PRIx64 "\r\nX-Server-From: %" PRIx64 "\r\nX-Raft-To: %" PRIx64
                        "\r\n",
                        cluster_id, config->fingerprint, config->member_id, to);
}

const char *peer_survey_refusal(const struct question *question, struct arena *arena)
{
    const struct bytes text = question->answer;
    size_t len = 0;
    while (len < text.len && len < MAX_REASON_BYTES && text.data[len] >= ' ' && text.data[len] <= '~') {
        len++;
    }
    return len == 0 ? question->failure : arena_printf(arena, "%.*s", (int)len, (const char *)text.data);
}

/* --- asking ------------------------------------------------------------------------------------------------------- */

static void ask(struct surveying *s, struct question *questions, size_t count)
{
    const struct config *config = s->config->config;
    ask_peers(config, s->arena, questions, count, config->election_timeout_ms + 1000, NULL);
}

/* A member without data takes the cluster that lists it. */
static void choose_cluster(struct surveying *s)
{
    uint64_t any = 0;
    for (size_t i = 0; i < s->count && s->cluster_id == 0; i++) {
        const struct reply *reply = &s->replies[i];
        if (reply->failure == NULL && join_find_self(s->config->config, &reply->list, s->config->member_id) != NULL) {
            s->cluster_id = reply->list.cluster_id;
        } else if (reply->failure == NULL && any == 0) {
            any = reply->list.cluster_id;
        }
    }
    s->cluster_id = s->cluster_id != 0 ? s->cluster_id : any;
}

/* Asks the URLs that have not been asked, and then those that their answers name. */
static void ask_for_members(struct surveying *s)
{
    while (s->count < s->urls->count && s->count < MAX_URLS) {
        size_t first = s->count;
        s->count = s->urls->count < MAX_URLS ? s->urls->count : MAX_URLS;
        struct question *questions = arena_alloc(s->arena, (s->count - first) * sizeof *questions);
        for (size_t i = first; i < s->count; i++) {
            questions[i - first] = (struct question){.url = s->urls->items[i], .path = "/members"};
        }
        ask(s, questions, s->count - first);
        for (size_t i = first; i < s->count; i++) {
            s->replies[i].url = questions[i - first].url;
            s->replies[i].failure = join_read_cluster(&questions[i - first], s->arena, &s->replies[i].list);
        }
        choose_cluster(s);
        for (struct reply *reply = &s->replies[first]; reply < &s->replies[s->count]; reply++) {
            if (reply->failure == NULL && reply->list.cluster_id != s->cluster_id) {
                reply->failure = arena_printf(s->arena, "it belongs to cluster %" PRIx64 ", not %" PRIx64,
                                              reply->list.cluster_id, s->cluster_id);
            } else if (reply->failure == NULL && reply->list.count == 0) {
                reply->failure = "it has not joined the cluster yet";
            } else if (reply->failure == NULL) {
                peer_urls_add_members(s->urls, reply->list.members, reply->list.count);
            }
        }
    }
}

static void ask_for_status(struct surveying *s)
{
    struct question *questions = arena_alloc(s->arena, (s->count + 1) * sizeof *questions);
    const char *headers = peer_survey_headers(s->config, s->arena, s->cluster_id, RAFT_NONE);
    size_t count = 0;
    for (size_t i = 0; i < s->count; i++) {
        if (s->replies[i].failure == NULL) {
            questions[count++] =
                (struct question){.url = s->replies[i].url, .path = REPAIR_STATUS_PATH, .headers = headers};
        }
    }
    ask(s, questions, count);
    for (size_t i = 0; i < s->count; i++) {
        struct reply *reply = &s->replies[i];
        if (reply->failure == NULL) {
            reply->status = *questions++;
            bool known = reply->status.status == 200 || reply->status.status == 404;
            reply->failure = known ? NULL : peer_survey_refusal(&reply->status, s->arena);
        }
    }
}

/* --- combining the answers ---------------------------------------------------------------------------------------- */

/* etcd does not tell its applied index, so its list is used only if no kedge member answers. */
static const struct reply *most_advanced(const struct surveying *s)
{
    const struct reply *best = NULL;
    for (const struct reply *reply = s->replies; reply < &s->replies[s->count]; reply++) {
        if (reply->failure == NULL && (best == NULL || question_number(&reply->status, REPAIR_APPLIED_HEADER) >
                                                           question_number(&best->status, REPAIR_APPLIED_HEADER))) {
            best = reply;
        }
    }
    return best;
}

static const struct reply *reply_of(const struct surveying *s, const struct kv_member *member)
{
    const struct reply *found = NULL;
    for (const struct reply *reply = s->replies; reply < &s->replies[s->count]; reply++) {
        for (size_t i = 0; i < member->peer_url_count; i++) {
            if (strcmp(reply->url, member->peer_urls[i]) == 0 && (found == NULL || found->failure != NULL)) {
                found = reply;
            }
        }
    }
    return found;
}

static struct surveyed_peer describe(const struct surveying *s, const struct kv_member *member)
{
    const struct reply *reply = reply_of(s, member);
    struct surveyed_peer peer = {.member = member, .kind = PEER_KIND_SILENT};
    if (reply == NULL || reply->failure != NULL) {
        peer.problem = reply == NULL ? "it has no peer URL of its own" : reply->failure;
        return peer;
    }
    const struct question *status = &reply->status;
    peer.url = reply->url;
    if (status->status == 404) {
        peer.kind = PEER_KIND_FOREIGN;
        peer.problem = "it runs etcd, or a kedge release that does not serve repairs";
    } else if (question_number(status, REPAIR_MEMBER_HEADER) != member->id) {
        peer.problem = "another member answers at its peer URL";
    } else {
        peer.kind = question_number(status, REPAIR_SERVES_HEADER) != 0 ? PEER_KIND_HELPER : PEER_KIND_DECLINES;
        peer.problem = peer.kind == PEER_KIND_DECLINES ? "it runs with --self-heal=off" : NULL;
        peer.leads = question_number(status, REPAIR_LEADER_HEADER) == member->id;
        peer.heard = question_number(status, REPAIR_HEARD_HEADER) != 0;
        peer.applied = question_number(status, REPAIR_APPLIED_HEADER);
    }
    return peer;
}

/* Any list that shows the member as started counts, since the others may lag. */
static bool has_started(const struct surveying *s, uint64_t id)
{
    for (const struct reply *reply = s->replies; reply < &s->replies[s->count]; reply++) {
        for (size_t i = 0; reply->failure == NULL && i < reply->list.count; i++) {
            if (reply->list.members[i].id == id && reply->list.members[i].client_url_count > 0) {
                return true;
            }
        }
    }
    return false;
}

static bool has_own_urls(const struct surveying *s, const struct kv_member *member)
{
    struct url_list urls;
    return url_list_of(s->arena, member->peer_urls, member->peer_url_count, &urls) == NULL &&
           url_list_equal(&urls, &s->config->config->initial_advertise_peer_urls);
}

static bool quorum_answered(const struct peer_survey *survey)
{
    const struct kv_member *self = survey->cluster.self;
    size_t voters = self != NULL && !self->learner, answered = 0;
    for (size_t i = 0; i < survey->peer_count; i++) {
        const struct surveyed_peer *peer = &survey->peers[i];
        voters += !peer->member->learner;
        answered += !peer->member->learner && peer->kind != PEER_KIND_SILENT;
    }
    return answered > voters / 2;
}

static void combine(const struct surveying *s, const struct reply *best, struct peer_survey *out)
{
    struct peer_cluster *cluster = &out->cluster;
    const struct kv_member *self = join_find_self(s->config->config, &best->list, s->config->member_id);
    cluster->cluster = best->list;
    cluster->cluster.member_id = self != NULL ? self->id : RAFT_NONE;
    cluster->self = self;
    out->peers = arena_alloc(s->arena, best->list.count * sizeof *out->peers);
    for (size_t i = 0; i < best->list.count; i++) {
        if (&best->list.members[i] != self) {
            const struct surveyed_peer peer = out->peers[out->peer_count++] = describe(s, &best->list.members[i]);
            cluster->reachable += peer.kind != PEER_KIND_SILENT;
            cluster->helpers += peer.kind == PEER_KIND_HELPER;
        }
    }
    for (const struct reply *reply = s->replies; reply < &s->replies[s->count]; reply++) {
        cluster->removed |= reply->failure == NULL && question_number(&reply->status, REPAIR_REMOVED_HEADER) != 0;
        cluster->has_leader |= reply->failure == NULL && question_number(&reply->status, REPAIR_LEADER_HEADER) != 0;
    }
    cluster->started = self != NULL && has_started(s, self->id);
    cluster->quorum = quorum_answered(out);
    /* A minority may not know that this learner has started, and has been promoted, since it was cut off. */
    cluster->awaited = self != NULL && self->learner && !cluster->started && has_own_urls(s, self) && cluster->quorum;
}

static const char *failures(const struct surveying *s)
{
    const char *text = s->count == 0 ? "no other member is known" : "no other member answers";
    for (size_t i = 0; i < s->count; i++) {
        text =
            arena_printf(s->arena, "%s%s %s: %s", text, i == 0 ? ":" : ";", s->replies[i].url, s->replies[i].failure);
    }
    return text;
}

void peer_survey_run(const struct peer_client_config *config, struct peer_urls *urls, struct arena *arena,
                     struct peer_survey *out)
{
    struct surveying s = {.config = config,
                          .urls = urls,
                          .arena = arena,
                          .cluster_id = config->cluster_id,
                          .replies = arena_zalloc(arena, MAX_URLS * sizeof *s.replies)};
    *out = (struct peer_survey){0};
    ask_for_members(&s);
    if (most_advanced(&s) == NULL) {
        peer_urls_add_dns(urls, config->config);
        ask_for_members(&s);
    }
    ask_for_status(&s);
    const struct reply *best = most_advanced(&s);
    if (best == NULL) {
        out->failure = failures(&s);
    } else {
        combine(&s, best, out);
    }
}
