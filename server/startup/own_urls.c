/* Finds this member in a member list, also under another form of its peer URLs. */
#include "server/startup/own_urls.h"

#include "base/check.h"

static bool resolves_to_advertised(const struct config *config, const struct url_list *urls)
{
    struct arena arena = {0};
    const bool same = config_same_urls(&arena, &config->initial_advertise_peer_urls, urls, 0) == NULL;
    arena_free(&arena);
    return same;
}

struct start_member own_urls_of_flags(struct config *config)
{
    const struct config_member *listed = config_self(config);
    const bool is_listed = listed != NULL && resolves_to_advertised(config, &listed->peer_urls);
    return (struct start_member){config->name, is_listed ? listed->peer_urls : config->initial_advertise_peer_urls};
}

/* Only a member with this name or with none is looked up, so that a slow resolver delays a start as little as it can. */
static bool is_other_form(const struct config *config, const struct kv_member *member)
{
    struct arena arena = {0};
    struct url_list urls;
    const bool same = (*member->name == '\0' || strcmp(member->name, config->name) == 0) &&
                      url_list_of(&arena, member->peer_urls, member->peer_url_count, &urls) == NULL &&
                      resolves_to_advertised(config, &urls);
    arena_free(&arena);
    return same;
}

/* The list does not outlive the procedure. */
static void copy_urls(struct arena *arena, const struct kv_member *member, struct url_list *out)
{
    char **texts = arena_alloc(arena, member->peer_url_count * sizeof *texts);
    for (size_t i = 0; i < member->peer_url_count; i++) {
        texts[i] = arena_printf(arena, "%s", member->peer_urls[i]);
    }
    CHECK(url_list_of(arena, texts, member->peer_url_count, out) == NULL);
}

bool own_urls_take_listed(struct config *config, const struct kv_member *members, size_t count,
                          struct start_member *self)
{
    if (survey_find(members, count, UINT64_MAX, &self->peer_urls) != NULL) {
        return true;
    }
    if (survey_find(members, count, UINT64_MAX, &config->initial_advertise_peer_urls) != NULL) {
        self->peer_urls = config->initial_advertise_peer_urls;
        return true;
    }
    for (size_t i = 0; i < count; i++) {
        if (is_other_form(config, &members[i])) {
            copy_urls(&config->arena, &members[i], &self->peer_urls);
            return true;
        }
    }
    return false;
}

void own_urls_take_replied(struct config *config, const struct survey_reply *replies, size_t count,
                           struct start_member *self)
{
    for (const struct survey_reply *reply = replies; reply < replies + count; reply++) {
        if (reply->failure == NULL && own_urls_take_listed(config, reply->members, reply->member_count, self)) {
            return;
        }
    }
}
