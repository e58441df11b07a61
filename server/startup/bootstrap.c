/* Initializes a member whose data directory is empty. */
#include "server/startup/bootstrap.h"

#include "base/check.h"
#include "kv/cluster/members_json.h"
#include "kv/kv.h"
#include "raft/ids.h"
#include "server/startup/discover.h"
#include <stdlib.h>

const char **bootstrap_url_texts(struct arena *arena, const struct url_list *urls)
{
    const char **texts = arena_alloc(arena, (urls->count + 1) * sizeof *texts);
    for (size_t i = 0; i < urls->count; i++) {
        texts[i] = urls->items[i].text;
    }
    texts[urls->count] = NULL;
    return texts;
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
    error = error != NULL ? error : join_check_new(c, out->member_id);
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

const char *bootstrap_begin(struct config *c, struct bootstrap *out)
{
    *out = (struct bootstrap){0};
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
