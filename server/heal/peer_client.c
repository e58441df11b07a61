/* Chooses the peers to ask for a snapshot or a replacement, and decides whether trying again can help. */
#include "server/heal/peer_client.h"

#include "base/check.h"
#include "base/log.h"
#include "server/heal/peer_download.h"
#include "server/heal/peer_protocol.h"
#include "server/heal/peer_survey.h"
#include <inttypes.h>
#include <stdlib.h>

struct peer_client {
    struct peer_client_config config;
    struct peer_urls urls;
    struct arena arena; /* of the last call */
    const char *reason;
    struct peer_survey survey;
    struct peer_frame fetched;
};

struct peer_client *peer_client_new(const struct peer_client_config *config)
{
    struct peer_client *client = mem_alloc(sizeof *client);
    *client = (struct peer_client){
        .config = *config, .urls = {.own = &config->config->initial_advertise_peer_urls}, .reason = ""};
    peer_urls_add_flags(&client->urls, config->config);
    peer_urls_add_files(&client->urls, config->snap_dir, config->wal_dir);
    return client;
}

void peer_client_free(struct peer_client *client)
{
    if (client != NULL) {
        peer_urls_free(&client->urls);
        peer_frame_free(&client->fetched);
        arena_free(&client->arena);
        free(client);
    }
}

void peer_client_add_members(struct peer_client *client, const struct kv_member *members, size_t count)
{
    peer_urls_add_members(&client->urls, members, count);
}

void peer_client_add_entry(struct peer_client *client, const struct raft_entry *entry)
{
    peer_urls_add_entry(&client->urls, entry);
}

const char *peer_client_reason(const struct peer_client *client)
{
    return client->reason;
}

static enum peer_outcome survey(struct peer_client *client, const struct peer_client_config *as)
{
    arena_reset(&client->arena);
    peer_survey_run(as, &client->urls, &client->arena, &client->survey);
    client->reason = client->survey.failure != NULL ? client->survey.failure : "";
    if (client->survey.failure == NULL) {
        return PEER_DONE;
    }
    return client->urls.count == 0 && *as->config->discovery.srv == '\0' ? PEER_NEVER : PEER_LATER;
}

enum peer_outcome peer_client_look(struct peer_client *client, struct peer_cluster *out)
{
    enum peer_outcome outcome = survey(client, &client->config);
    *out = client->survey.cluster;
    return outcome;
}

/* --- asking the helpers in turn ----------------------------------------------------------------------------------- */

static const char *name_of(struct peer_client *client, const struct kv_member *member)
{
    return member->name[0] != '\0' ? member->name : arena_printf(&client->arena, "%" PRIx64, member->id);
}

/* Followers first, to spare the leader; among them the most advanced. */
static int by_preference(const void *a, const void *b)
{
    const struct surveyed_peer *x = a, *y = b;
    if (x->leads != y->leads) {
        return x->leads ? 1 : -1;
    }
    return (x->applied < y->applied) - (x->applied > y->applied);
}

static struct question question_for(struct peer_client *client, const struct peer_client_config *as,
                                    const struct surveyed_peer *peer, const char *path)
{
    uint64_t cluster_id = client->survey.cluster.cluster.cluster_id;
    return (struct question){.url = peer->url,
                             .path = path,
                             .headers = peer_survey_headers(as, &client->arena, cluster_id, peer->member->id)};
}

static void note_refusal(struct peer_client *client, struct surveyed_peer *peer, const struct question *question)
{
    peer->problem = peer_survey_refusal(question, &client->arena);
    if (question->status == REFUSAL_OFF || question->status == REFUSAL_DECLINED) {
        peer->kind = PEER_KIND_DECLINES;
    }
}

/* After every helper has refused. */
static enum peer_outcome give_up(struct peer_client *client, const char *what)
{
    const struct peer_survey *found = &client->survey;
    bool hopeless = true;
    client->reason = found->peer_count == 0 ? "the cluster has no other member" : what;
    for (size_t i = 0; i < found->peer_count; i++) {
        const struct surveyed_peer *peer = &found->peers[i];
        hopeless &= peer->kind == PEER_KIND_FOREIGN || peer->kind == PEER_KIND_DECLINES;
        client->reason = arena_printf(&client->arena, "%s%s %s: %s", client->reason, i == 0 ? ":" : ";",
                                      name_of(client, peer->member), peer->problem);
    }
    return hopeless ? PEER_NEVER : PEER_LATER;
}

/* --- snapshots ---------------------------------------------------------------------------------------------------- */

static enum peer_outcome removed(struct peer_client *client)
{
    client->reason =
        arena_printf(&client->arena, "member %" PRIx64 " was removed from the cluster", client->config.member_id);
    return PEER_REMOVED;
}

enum peer_outcome peer_client_fetch(struct peer_client *client, uint64_t min_index, struct peer_fetched *out)
{
    struct peer_survey *found = &client->survey;
    CHECK(client->config.member_id != RAFT_NONE);
    peer_frame_free(&client->fetched);
    enum peer_outcome outcome = survey(client, &client->config);
    if (outcome != PEER_DONE || found->cluster.removed) {
        return outcome != PEER_DONE ? outcome : removed(client);
    }
    const char *path = arena_printf(&client->arena, REPAIR_SNAPSHOT_PATH "?min-index=%" PRIu64, min_index);
    qsort(found->peers, found->peer_count, sizeof *found->peers, by_preference);
    for (struct surveyed_peer *peer = found->peers; peer < &found->peers[found->peer_count]; peer++) {
        if (peer->kind != PEER_KIND_HELPER) {
            continue;
        }
        struct question question = question_for(client, &client->config, peer, path);
        struct peer_download download = {.config = client->config.config,
                                         .snap_dir = client->config.snap_dir,
                                         .min_index = min_index,
                                         .arena = &client->arena};
        peer_download_run(&download, &question);
        if (question.failure == NULL) {
            const struct peer_frame *frame = &download.frame;
            *out =
                (struct peer_fetched){frame->at, frame->conf, frame->v2_json, peer->member->id, frame->database_bytes};
            client->fetched = download.frame;
            return PEER_DONE;
        }
        if (download.frame.part >= FRAME_DATABASE && !download.failed_locally) {
            log_warn("failed to download a snapshot", log_hex("remote-peer-id", peer->member->id),
                     log_str("error", question.failure));
        }
        peer_frame_free(&download.frame);
        if (download.failed_locally) {
            client->reason = question.failure;
            return PEER_LATER;
        }
        note_refusal(client, peer, &question);
    }
    return give_up(client, "no peer provides a snapshot");
}

/* --- replacement -------------------------------------------------------------------------------------------------- */

static bool is_replaced(const struct peer_cluster *cluster, uint64_t old_id)
{
    return cluster->awaited && cluster->self->id != old_id;
}

static bool vetoed(struct peer_client *client, uint64_t old_id)
{
    const struct peer_survey *found = &client->survey;
    for (size_t i = 0; i < found->peer_count && !found->cluster.removed; i++) {
        if (found->peers[i].heard) {
            client->reason = arena_printf(&client->arena,
                                          "%s has heard from member %" PRIx64 " recently, so it may still be running",
                                          name_of(client, found->peers[i].member), old_id);
            return true;
        }
    }
    return false;
}

/* This process has no peer port yet, so an answer at its peer URLs comes from another one. To wait for that one's silence
 * would turn its next restart into its removal. */
static bool is_duplicate(struct peer_client *client)
{
    const struct config *config = client->config.config;
    const struct url_list *own = &config->initial_advertise_peer_urls;
    struct question *questions = arena_alloc(&client->arena, (own->count + 1) * sizeof *questions);
    for (size_t i = 0; i < own->count; i++) {
        questions[i] = (struct question){.url = own->items[i].text, .path = "/members"};
    }
    ask_peers(config, &client->arena, questions, own->count, config->election_timeout_ms + 1000, NULL);
    for (size_t i = 0; i < own->count; i++) {
        struct join_cluster cluster;
        if (join_read_cluster(&questions[i], &client->arena, &cluster) == NULL) {
            client->reason = arena_printf(&client->arena,
                                          "a running member already answers at %s: do not start a member twice, and "
                                          "give a new member peer URLs of its own",
                                          questions[i].url);
            return true;
        }
    }
    return false;
}

static enum peer_outcome ask_to_replace(struct peer_client *client, const struct peer_client_config *as)
{
    struct peer_survey *found = &client->survey;
    const struct config *config = as->config;
    uint64_t request_timeout_ms = 5000 + 2 * config->election_timeout_ms;
    for (struct surveyed_peer *peer = found->peers; peer < &found->peers[found->peer_count]; peer++) {
        if (peer->kind != PEER_KIND_HELPER) {
            continue;
        }
        struct question question = question_for(client, as, peer, REPAIR_REPLACE_PATH);
        question.body = url_list_text(&client->arena, &config->initial_advertise_peer_urls);
        ask_peers(config, &client->arena, &question, 1, 3 * request_timeout_ms, NULL); /* it takes two proposals */
        if (question.failure == NULL) {
            return PEER_DONE;
        }
        note_refusal(client, peer, &question);
    }
    return give_up(client, "no peer replaces this member");
}

enum peer_outcome peer_client_replace(struct peer_client *client, uint64_t old_id, struct peer_cluster *out)
{
    const struct peer_cluster *cluster = &client->survey.cluster;
    struct peer_client_config as = client->config;
    as.member_id = old_id;
    enum peer_outcome outcome = survey(client, &as);
    outcome = outcome == PEER_DONE && is_duplicate(client) ? PEER_NEVER : outcome;
    if (outcome == PEER_DONE && !is_replaced(cluster, old_id)) {
        outcome = vetoed(client, old_id) ? PEER_LATER : ask_to_replace(client, &as);
        outcome = outcome == PEER_DONE ? survey(client, &as) : outcome;
    }
    if (outcome == PEER_DONE && !is_replaced(cluster, old_id)) {
        client->reason = "the new learner is not confirmed by a quorum yet";
        outcome = PEER_LATER;
    }
    *out = *cluster;
    return outcome;
}
