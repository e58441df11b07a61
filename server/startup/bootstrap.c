/* Initializes a member whose data directory is empty. */
#include "server/startup/bootstrap.h"

#include "base/check.h"
#include "base/log.h"
#include "kv/cluster/members_json.h"
#include "kv/kv.h"
#include "raft/ids.h"
#include "server/startup/discover.h"
#include <stdlib.h>

#define DEFAULT_TOKEN "etcd-cluster"
#define MEMBERS_TIMEOUT_MS 1000

const char **bootstrap_url_texts(struct arena *arena, const struct url_list *urls)
{
    const char **texts = arena_alloc(arena, (urls->count + 1) * sizeof *texts);
    for (size_t i = 0; i < urls->count; i++) {
        texts[i] = urls->items[i].text;
    }
    texts[urls->count] = NULL;
    return texts;
}

/* Only proof counts. A cluster whose ID follows from its members' IDs still has its first members, so all of those IDs
 * come from its token. Members that were added later have IDs that say nothing about the token. */
bool bootstrap_supersedes(struct config *c, const struct join_cluster *cluster)
{
    if (strcmp(c->initial_cluster_state, "new") != 0 || strcmp(c->initial_cluster_token, DEFAULT_TOKEN) == 0 ||
        c->self_heal == SELF_HEAL_REPLACE) {
        return false;
    }
    uint64_t *ids = arena_alloc(&c->arena, (cluster->count + 1) * sizeof *ids);
    for (size_t i = 0; i < cluster->count; i++) {
        const struct kv_member *member = &cluster->members[i];
        ids[i] = member->id;
        if (member->id ==
            ids_member((const char *const *)member->peer_urls, member->peer_url_count, c->initial_cluster_token)) {
            return false;
        }
    }
    return ids_cluster(ids, cluster->count) == cluster->cluster_id;
}

/* Requests the member list from every peer URL of the other initial members. */
static const struct question *ask_for_members(struct config *c, size_t *count)
{
    size_t room = 1;
    for (size_t i = 0; i < c->initial_member_count; i++) {
        room += c->initial_members[i].peer_urls.count;
    }
    struct question *questions = arena_alloc(&c->arena, room * sizeof *questions);
    *count = 0;
    for (size_t i = 0; i < c->initial_member_count; i++) {
        const struct config_member *member = &c->initial_members[i];
        for (size_t j = 0; j < member->peer_urls.count && member != config_self(c); j++) {
            questions[(*count)++] = (struct question){.url = member->peer_urls.items[j].text, .path = "/members"};
        }
    }
    ask_peers(c, &c->arena, questions, *count, MEMBERS_TIMEOUT_MS, NULL);
    return questions;
}

/* The ID of an old cluster that still runs on the peers' addresses, or 0. Every peer that responds must belong either to
 * such a cluster or to the new one, and the new one must not have seen this member before. */
static uint64_t superseded_cluster(struct config *c, const struct bootstrap *begun)
{
    size_t count;
    uint64_t old_id = 0;
    const struct question *questions = ask_for_members(c, &count);
    for (size_t i = 0; i < count; i++) {
        struct join_cluster cluster = {0};
        if (join_read_cluster(&questions[i], &c->arena, &cluster) != NULL) {
            continue;
        }
        const struct kv_member *self = join_find_self(c, &cluster, begun->member_id);
        if (bootstrap_supersedes(c, &cluster)) {
            old_id = cluster.cluster_id;
        } else if (cluster.cluster_id != begun->cluster_id || (self != NULL && self->client_url_count > 0)) {
            return 0;
        }
    }
    return old_id;
}

static const char *check_new(struct config *c, const struct bootstrap *begun)
{
    const char *error = join_check_new(c, begun->member_id);
    const uint64_t old_id = error != NULL ? superseded_cluster(c, begun) : 0;
    if (old_id == 0) {
        return error;
    }
    log_warn("bootstrapping a new cluster, although a cluster with another token still runs on its peer URLs",
             log_hex("cluster-id", begun->cluster_id), log_hex("other-cluster-id", old_id),
             log_str("advice", "restart the other members with the new --initial-cluster-token and empty data "
                               "directories; to join their cluster instead, run `kedgectl member replace` and start "
                               "this member with --initial-cluster-state=existing"));
    return NULL;
}

struct founder {
    uint64_t id;
    const struct config_member *member;
};

static int by_id(const void *a, const void *b)
{
    const struct founder *x = a, *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

static struct founder *founders(struct config *c, struct bootstrap *out)
{
    size_t count = c->initial_member_count;
    struct founder *list = arena_alloc(&c->arena, (count + 1) * sizeof *list);
    uint64_t *ids = arena_alloc(&c->arena, (count + 1) * sizeof *ids);
    for (size_t i = 0; i < count; i++) {
        const struct config_member *member = &c->initial_members[i];
        ids[i] = ids_member(bootstrap_url_texts(&c->arena, &member->peer_urls), member->peer_urls.count,
                            c->initial_cluster_token);
        list[i] = (struct founder){ids[i], member};
        if (strcmp(member->name, c->name) == 0) {
            out->member_id = ids[i];
        }
    }
    out->cluster_id = ids_cluster(ids, count);
    qsort(list, count, sizeof *list, by_id);
    return list;
}

/* One entry a member, by ascending id, term 1, all committed: every member writes the same ones. */
static const char *begin_new(struct config *c, struct bootstrap *out)
{
    const struct founder *list = founders(c, out);
    const char *error = NULL;
    if (c->discovery.endpoints.count > 0) {
        error = discover_by_cluster(c, out->member_id);
        list = founders(c, out);
    }
    error = error != NULL ? error : check_new(c, out);
    if (error != NULL) {
        return error;
    }
    out->entry_count = c->initial_member_count;
    out->entries = arena_zalloc(&c->arena, out->entry_count * sizeof *out->entries);
    for (size_t i = 0; i < out->entry_count; i++) {
        const struct config_member *member = list[i].member;
        struct bytes change =
            kv_bootstrap_conf_change(list[i].id, member->name, bootstrap_url_texts(&c->arena, &member->peer_urls),
                                     member->peer_urls.count, &c->arena);
        out->entries[i] =
            (struct raft_entry){.index = i + 1, .term = 1, .type = RAFT_ENTRY_CONF_CHANGE, .data = shared_copy(change)};
    }
    out->state = (struct raft_hard_state){.term = 1, .commit = out->entry_count};
    return NULL;
}

static const char *begin_existing(struct config *c, struct bootstrap *out)
{
    struct join_cluster cluster;
    const char *error = join_existing(c, &cluster);
    out->member_id = cluster.member_id;
    out->cluster_id = cluster.cluster_id;
    out->remotes = cluster.members;
    out->remote_count = cluster.count;
    return error;
}

/* Who is asked for the others: --initial-cluster, DNS, or a cluster that is asked later, when this member's id is known. */
static const char *find_others(struct config *c)
{
    if (*c->discovery.srv != '\0') {
        return discover_by_dns(c);
    }
    if (c->discovery.endpoints.count == 0) {
        return NULL;
    }
    if (strcmp(c->initial_cluster_state, "new") != 0) {
        return "discovery URL should not be set when joining existing initial cluster: list the members in "
               "--initial-cluster instead of using --discovery-endpoints";
    }
    const struct config_member self = {.name = c->name, .peer_urls = c->initial_advertise_peer_urls};
    c->initial_cluster = config_members_text(&c->arena, &self, 1);
    c->initial_cluster_token = c->discovery.token;
    return config_parse_members(c);
}

const char *bootstrap_check(struct config *c)
{
    const char *error = find_others(c);
    if (error != NULL) {
        return error;
    }
    error = config_check_bootstrap(c);
    if (error != NULL && config_self(c) == NULL) {
        return arena_printf(&c->arena,
                            "%s: add `,%s=%s` to --initial-cluster, or give this member the --name that it has there",
                            error, c->name, url_list_text(&c->arena, &c->initial_advertise_peer_urls));
    }
    return error;
}

const char *bootstrap_begin(struct config *c, struct bootstrap *out)
{
    *out = (struct bootstrap){0};
    const char *error = bootstrap_check(c);
    if (error != NULL) {
        return error;
    }
    return strcmp(c->initial_cluster_state, "new") == 0 ? begin_new(c, out) : begin_existing(c, out);
}

const char *bootstrap_join(struct config *c, const struct join_cluster *cluster, struct bootstrap *out)
{
    struct buffer json = {0};
    struct kv_member *members;
    *out = (struct bootstrap){.member_id = cluster->member_id, .cluster_id = cluster->cluster_id};
    members_json_list(&json, cluster->members, cluster->count);
    CHECK(members_json_read_list(buffer_bytes(&json), &c->arena, &members, &out->remote_count) == 0);
    buffer_free(&json);
    out->remotes = members;
    return join_check_compatible(c, cluster);
}

void bootstrap_free(struct bootstrap *b)
{
    for (size_t i = 0; i < b->entry_count; i++) {
        shared_unref(b->entries[i].data);
    }
    b->entry_count = 0;
}
