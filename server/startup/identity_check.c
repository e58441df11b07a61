/* Detects a data directory that belongs to a different member than the flags describe. */
#include "server/startup/identity_check.h"

#include "base/check.h"
#include "kv/cluster/members.h"
#include "server/startup/advice.h"
#include "server/startup/refuse.h"
#include <inttypes.h>

/* An address belongs to one member only, a name may be several's. */
enum { SAME_NAME = 1, SAME_URL = 2, SAME_BOTH = SAME_NAME | SAME_URL };

static int likeness(const struct kv_member *one, const struct config *config)
{
    int same = strcmp(one->name, config->name) == 0 ? SAME_NAME : 0;
    for (size_t i = 0; i < one->peer_url_count; i++) {
        same |= url_list_has(&config->initial_advertise_peer_urls, one->peer_urls[i]) ? SAME_URL : 0;
    }
    return same;
}

static bool visit(void *members, struct bytes key, struct bytes value)
{
    return members_load(members, key, value) == 0;
}

/* Gives the id that fits best, and how well it and `id` do. */
static uint64_t find(struct member *member, uint64_t id, int *best, int *own)
{
    struct members members = {0};
    struct backend_read *read;
    uint64_t found = id;
    CHECK(backend_read_begin(member->backend, &read) == 0);
    (void)backend_scan(read, BACKEND_MEMBERS, (struct bytes){0}, visit, &members); /* damage is told where it matters */
    backend_read_end(read);
    *own = 0;
    for (size_t i = 0; i < members.count; i++) {
        *own = members.items[i].id == id ? likeness(&members.items[i], member->config) : *own;
    }
    *best = *own;
    for (size_t i = 0; i < members.count; i++) {
        int same = likeness(&members.items[i], member->config);
        if (same > *best) {
            *best = same;
            found = members.items[i].id;
        }
    }
    members_free(&members);
    return found;
}

uint64_t identity_from_flags(struct member *member, uint64_t id)
{
    int best, own;
    return find(member, id, &best, &own);
}

void identity_check(struct member *member)
{
    int best, own;
    uint64_t meant = find(member, member->id, &best, &own);
    if (member->config->force_new_cluster || best != SAME_BOTH || own != 0) {
        return;
    }
    struct arena *arena = &member->arena;
    refuse_start("the data directory belongs to another member", member->config->data_dir,
                 arena_printf(arena,
                              "it holds the data of member %" PRIx64
                              ", but the configured name and peer URLs are those of member %" PRIx64
                              "; were directories swapped or copied?",
                              member->id, meant),
                 arena_printf(arena, "give each member its own directory; if this member's is lost, %s",
                              advice_rejoin(arena, member->config, meant)));
}
