/* Combines the peers' replies into one view of the cluster. */
#include "core/start/survey.h"

#include "core/quorum.h"
#include "raft/ids.h"

#include <inttypes.h>
#include <stdlib.h>

#define DEFAULT_TOKEN "etcd-cluster"

struct combining {
    const struct start_settings *settings;
    const struct survey_asker *asker;
    struct survey_reply *replies; /* a copy, in which replies from other clusters are marked as failed */
    size_t count;
    struct arena *arena;
};

const struct kv_member *survey_find(const struct kv_member *members, size_t count, uint64_t id,
                                    const struct url_list *peer_urls)
{
    const struct kv_member *by_url = NULL;
    for (size_t k = 0; k < count; k++) {
        const struct kv_member *member = &members[k];
        if (member->id == id) {
            return member;
        }
        for (size_t i = 0; i < member->peer_url_count && by_url == NULL; i++) {
            by_url = url_list_has(peer_urls, member->peer_urls[i]) ? member : NULL;
        }
    }
    return by_url;
}

static const struct kv_member *self_in(const struct combining *c, const struct survey_reply *reply)
{
    return survey_find(reply->members, reply->member_count, c->asker->member_id, &c->settings->self.peer_urls);
}

/* --- the cluster -------------------------------------------------------------------------------------------------- */

/* Whether the flags ask for a new cluster whose token differs from the responding cluster's. This needs proof: if the
 * cluster ID is derived from its current member IDs, those are the founders' IDs, which the token determines. The
 * default token never asks for a new cluster, and --self-heal=replace asks to rejoin. */
static bool is_superseded(const struct start_settings *settings, const struct survey_asker *asker,
                          const struct survey_reply *reply)
{
    if (!asker->empty || settings->joins || settings->self_heal == SELF_HEAL_REPLACE ||
        strcmp(settings->token, DEFAULT_TOKEN) == 0) {
        return false;
    }
    bool same_token = false;
    uint64_t *ids = mem_alloc((reply->member_count + 1) * sizeof *ids);
    for (size_t i = 0; i < reply->member_count; i++) {
        const struct kv_member *member = &reply->members[i];
        ids[i] = member->id;
        same_token |=
            member->id == ids_member((const char *const *)member->peer_urls, member->peer_url_count, settings->token);
    }
    const bool has_first_members = ids_cluster(ids, reply->member_count) == reply->cluster_id;
    free(ids);
    return has_first_members && !same_token;
}

static bool lists_own_url(const struct start_settings *settings, const struct survey_reply *reply)
{
    return reply->failure == NULL &&
           survey_find(reply->members, reply->member_count, 0, &settings->self.peer_urls) != NULL;
}

bool survey_follows(const struct start_settings *settings, const struct survey_asker *asker,
                    const struct survey_reply *reply)
{
    if (reply->failure != NULL) {
        return false;
    }
    if (asker->cluster_id != 0) {
        return reply->cluster_id == asker->cluster_id;
    }
    return asker->asked || lists_own_url(settings, reply);
}

/* Marks replies from unjoined members and superseded clusters as failed. Returns such a cluster's ID, or 0. */
static uint64_t drop_useless_lists(struct combining *c)
{
    uint64_t superseded = 0;
    for (struct survey_reply *reply = c->replies; reply < c->replies + c->count; reply++) {
        if (reply->failure == NULL && reply->member_count == 0) {
            reply->failure = "it has not joined the cluster yet";
        } else if (reply->failure == NULL && is_superseded(c->settings, c->asker, reply)) {
            reply->failure = "its cluster has another token";
            superseded = reply->cluster_id;
        }
    }
    return superseded;
}

/* Whether the cluster has served and lists this member as not started, which means that the member was added to it. */
static bool expects_self(const struct combining *c, const struct survey_reply *reply)
{
    bool serves = false;
    for (size_t i = 0; i < reply->member_count; i++) {
        serves |= reply->members[i].client_url_count > 0;
    }
    return serves && self_in(c, reply)->client_url_count == 0;
}

/* A member without data chooses the cluster that lists it. Of several, it prefers the one that it was added to. */
static uint64_t choose_cluster(const struct combining *c)
{
    uint64_t listing = 0, any = 0;
    if (c->asker->cluster_id != 0) {
        return c->asker->cluster_id;
    }
    for (const struct survey_reply *reply = c->replies; reply < c->replies + c->count; reply++) {
        if (lists_own_url(c->settings, reply)) {
            if (expects_self(c, reply)) {
                return reply->cluster_id;
            }
            listing = listing != 0 ? listing : reply->cluster_id;
        }
        any = any == 0 && reply->failure == NULL ? reply->cluster_id : any;
    }
    return listing != 0 ? listing : any;
}

/* Marks the replies of other clusters as failed, and returns whether one of them lists this member's peer URLs. That
 * can follow a restore, which changes the cluster ID unless the token and the founders stay the same. */
static bool drop_other_clusters(struct combining *c)
{
    const uint64_t id = choose_cluster(c);
    bool listed = false;
    for (struct survey_reply *reply = c->replies; reply < c->replies + c->count; reply++) {
        if (reply->failure == NULL && reply->cluster_id != id) {
            listed |= lists_own_url(c->settings, reply);
            reply->failure =
                arena_printf(c->arena, "it belongs to cluster %" PRIx64 ", not %" PRIx64, reply->cluster_id, id);
        }
    }
    return listed;
}

/* --- one history's view ------------------------------------------------------------------------------------------- */

static bool is_of(const struct survey_reply *reply, uint64_t history)
{
    return reply->failure == NULL && (reply->status.history == 0 || reply->status.history == history);
}

/* etcd does not report its applied index, so its member list is used only if no kedge member responds. */
static const struct survey_reply *most_advanced(const struct combining *c, uint64_t history)
{
    const struct survey_reply *best = NULL;
    for (const struct survey_reply *reply = c->replies; reply < c->replies + c->count; reply++) {
        if (reply->failure == NULL && reply->status.history == history &&
            (best == NULL || reply->status.applied > best->status.applied)) {
            best = reply;
        }
    }
    return best;
}

const struct survey_reply *survey_reply_of(const struct survey_reply *replies, size_t count,
                                           const struct kv_member *member)
{
    const struct survey_reply *found = NULL;
    for (const struct survey_reply *reply = replies; reply < replies + count; reply++) {
        for (size_t i = 0; i < member->peer_url_count; i++) {
            if (strcmp(reply->url, member->peer_urls[i]) == 0 && (found == NULL || found->failure != NULL)) {
                found = reply;
            }
        }
    }
    return found;
}

static const char *why_silent(const struct survey_reply *reply, const struct kv_member *member, uint64_t history)
{
    if (reply == NULL) {
        return "it has no peer URL of its own";
    }
    if (reply->failure != NULL || reply->status_failure != NULL) {
        return reply->failure != NULL ? reply->failure : reply->status_failure;
    }
    if (reply->has_status && reply->status.member_id != member->id) {
        return "another member answers at its peer URL";
    }
    return is_of(reply, history) ? NULL : "it belongs to another cluster history";
}

static struct survey_peer describe(const struct combining *c, const struct kv_member *member, uint64_t history)
{
    const struct survey_reply *reply = survey_reply_of(c->replies, c->count, member);
    const char *problem = why_silent(reply, member, history);
    if (problem != NULL) {
        return (struct survey_peer){.member = member, .kind = SURVEY_SILENT, .problem = problem};
    }
    const struct core_repair_status *status = &reply->status;
    problem = !reply->has_status ? "it runs etcd, or a kedge release that does not serve repairs"
              : !status->serves  ? "it runs with --self-heal=off"
                                 : NULL;
    return (struct survey_peer){.member = member,
                                .kind = problem == NULL ? SURVEY_HELPER : SURVEY_DECLINES,
                                .url = reply->url,
                                .problem = problem,
                                .leads = status->leader == member->id,
                                .heard = status->heard,
                                .applied = status->applied,
                                .history = status->history};
}

/* Any list that shows the member as started counts: the others may lag, or belong to a second bootstrap. */
static bool has_started(const struct combining *c, uint64_t id)
{
    for (const struct survey_reply *reply = c->replies; reply < c->replies + c->count; reply++) {
        for (size_t i = 0; reply->failure == NULL && i < reply->member_count; i++) {
            if (reply->members[i].id == id && reply->members[i].client_url_count > 0) {
                return true;
            }
        }
    }
    return false;
}

static bool has_own_urls(const struct combining *c, const struct kv_member *member)
{
    struct url_list urls;
    return url_list_of(c->arena, member->peer_urls, member->peer_url_count, &urls) == NULL &&
           url_list_equal(&urls, &c->settings->self.peer_urls);
}

static bool quorum_answered(const struct survey *survey)
{
    size_t voters = survey->self != NULL && !survey->self->learner, answered = 0;
    for (const struct survey_peer *peer = survey->peers; peer < survey->peers + survey->peer_count; peer++) {
        voters += !peer->member->learner;
        answered += !peer->member->learner && peer->kind != SURVEY_SILENT;
    }
    return quorum_is_met(answered, voters);
}

/* Followers come first, to spare the leader. */
static int by_preference(const void *a, const void *b)
{
    const struct survey_peer *x = a, *y = b;
    if (x->leads != y->leads) {
        return x->leads ? 1 : -1;
    }
    if (x->applied != y->applied) {
        return x->applied < y->applied ? 1 : -1;
    }
    return x->member->id < y->member->id ? -1 : 1;
}

static struct survey view_of(const struct combining *c, uint64_t history)
{
    const struct survey_reply *best = most_advanced(c, history);
    const struct kv_member *self = self_in(c, best);
    struct survey view = {.cluster_id = best->cluster_id,
                          .history = history,
                          .members = best->members,
                          .member_count = best->member_count,
                          .foreign = history != 0 && c->asker->history != 0 && history != c->asker->history,
                          .self = self,
                          .started = self != NULL && has_started(c, self->id),
                          .peers = arena_alloc(c->arena, best->member_count * sizeof *view.peers)};
    for (const struct kv_member *member = best->members; member < best->members + best->member_count; member++) {
        view.serves |= member->client_url_count > 0;
        if (member != self) {
            view.peers[view.peer_count++] = describe(c, member, history);
        }
    }
    qsort(view.peers, view.peer_count, sizeof *view.peers, by_preference);
    bool restored = false;
    view.corrupt = true;
    for (const struct survey_reply *reply = c->replies; reply < c->replies + c->count; reply++) {
        const Kedgepb__History *description = reply->party.description;
        restored |= description != NULL && description->id == history && description->standing != NULL &&
                    description->standing->source != 0;
        view.corrupt &= reply->failure != NULL || reply->status.history != history ||
                        (description != NULL && description->standing != NULL && description->standing->corrupt);
        view.removed |= is_of(reply, history) && reply->status.removed;
        view.replaces_voter |= is_of(reply, history) && reply->status.replaces_voter;
    }
    view.quorum = quorum_answered(&view);
    /* A waiting restore keeps its member IDs when it restarts under a new history ID. */
    const bool joins_again = view.foreign && c->asker->joins == history;
    if (self != NULL && (self->id != c->asker->member_id || joins_again) && !view.started && has_own_urls(c, self)) {
        view.expected = takeover_place_of(self, restored) == KEDGEPB__STANDING__PLACE__EXPECTED;
        view.awaited = self->learner && !view.expected;
    }
    return view;
}

/* Ranks the views of different histories. A learner that was added for this member counts most, because it is an
 * operator's decision. The view of a peer without a known history counts least. */
static unsigned weight(const struct combining *c, const struct survey *view)
{
    const bool own = view->history != 0 && view->history == c->asker->history;
    return (view->awaited && view->quorum ? 8U : 0) + (own ? 4U : 0) + (view->history != 0 ? 2U : 0) + view->quorum;
}

static const char *failures(const struct combining *c)
{
    const char *text = c->count == 0 ? "no other member is known" : "no other member answers";
    for (size_t i = 0; i < c->count; i++) {
        text =
            arena_printf(c->arena, "%s%s %s: %s", text, i == 0 ? ":" : ";", c->replies[i].url, c->replies[i].failure);
    }
    return text;
}

struct survey survey_combine(const struct start_settings *settings, const struct survey_asker *asker,
                             const struct survey_reply *replies, size_t count, struct arena *arena)
{
    struct combining c = {settings, asker, arena_alloc(arena, (count + 1) * sizeof *replies), count, arena};
    for (size_t i = 0; i < count; i++) {
        c.replies[i] = replies[i];
    }
    const uint64_t superseded = drop_useless_lists(&c);
    const bool listed_elsewhere = drop_other_clusters(&c);
    struct survey best = {0};
    for (const struct survey_reply *reply = c.replies; reply < c.replies + count; reply++) {
        if (reply->failure == NULL && (asker->joins == 0 || reply->status.history == asker->joins)) {
            const struct survey view = view_of(&c, reply->status.history);
            best = best.members == NULL || weight(&c, &view) > weight(&c, &best) ? view : best;
        }
    }
    if (best.members == NULL) {
        best = (struct survey){
            .failure = failures(&c), .alone = count == 0 && !settings->discovers, .foreign = listed_elsewhere};
    }
    best.superseded = superseded;
    return best;
}

/* --- who can help ------------------------------------------------------------------------------------------------- */

static size_t count_peers(const struct survey *survey, enum survey_peer_kind kind)
{
    size_t count = 0;
    for (size_t i = 0; i < survey->peer_count; i++) {
        count += survey->peers[i].kind == kind;
    }
    return count;
}

bool survey_has_helper(const struct survey *survey)
{
    return count_peers(survey, SURVEY_HELPER) > 0;
}

bool survey_is_hopeless(const struct survey *survey)
{
    return survey->failure != NULL ? survey->alone : count_peers(survey, SURVEY_DECLINES) == survey->peer_count;
}

const char *survey_problems(const struct survey *survey, const char *what, struct arena *arena)
{
    if (survey->failure != NULL || survey->peer_count == 0) {
        return survey->failure != NULL ? survey->failure : "the cluster has no other member";
    }
    for (size_t i = 0; i < survey->peer_count; i++) {
        const struct kv_member *member = survey->peers[i].member;
        const char *name = member->name[0] != '\0' ? member->name : arena_printf(arena, "%" PRIx64, member->id);
        const char *problem = survey->peers[i].problem;
        what = arena_printf(arena, "%s%s %s: %s", what, i == 0 ? ":" : ";", name,
                            problem != NULL ? problem : "it was not asked");
    }
    return what;
}
