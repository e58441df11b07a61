/* Checks the flags of a first start, and completes them by discovery. */
#include "server/startup/bootstrap.h"

#include "raft/ids.h"
#include "server/startup/discover.h"

#include <string.h>

const char **bootstrap_url_texts(struct arena *arena, const struct url_list *urls)
{
    const char **texts = arena_alloc(arena, (urls->count + 1) * sizeof *texts);
    for (size_t i = 0; i < urls->count; i++) {
        texts[i] = urls->items[i].text;
    }
    texts[urls->count] = NULL;
    return texts;
}

/* A discovery service is asked later, because it needs this member's ID. */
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

const char *bootstrap_prepare(struct config *c)
{
    const char *error = bootstrap_check(c);
    if (error != NULL || c->discovery.endpoints.count == 0) {
        return error;
    }
    const struct url_list *urls = &config_self(c)->peer_urls;
    return discover_by_cluster(c,
                               ids_member(bootstrap_url_texts(&c->arena, urls), urls->count, c->initial_cluster_token));
}
