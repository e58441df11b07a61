/* The database functions of a start in memory. */
#include "tests/support/memory_start.h"

#include "base/check.h"
#include "base/error.h"
#include "core/fence.h"
#include "kv/cluster/members_json.h"
#include "tests/support/memory_member.h"

static struct memory_start *of_start(struct start *start)
{
    return container_of(start, struct memory_start, start);
}

static int open_backend(struct start *start, bool create, struct kv **kv, char **reason)
{
    struct memory_start *m = of_start(start);
    if (*m->backend == NULL && !create) {
        return ERR_ABSENT;
    }
    if (m->corrupt) {
        *reason = mem_strdup("db: a page is corrupt");
        return ERR_CORRUPT_DATA;
    }
    *m->backend = *m->backend != NULL ? *m->backend : backend_open_memory();
    m->kv.member_id = start->facts.files.self.node_id;
    return kv_open(&m->kv, *m->backend, kv, reason);
}

static void close_backend(struct start *start)
{
    kv_close(start->kv);
}

/* A received snapshot is never kept, so there is none to install. */
static int take_snapshot(struct start *start, struct kv **kv, char **reason)
{
    (void)start, (void)kv, (void)reason;
    return 0;
}

static int set_backend_aside(struct start *start, const char *dir, bool keep_spare, char **reason)
{
    (void)dir, (void)keep_spare, (void)reason;
    struct memory_start *m = of_start(start);
    if (*m->backend != NULL) {
        if (m->set_aside != NULL) {
            backend_close(m->set_aside);
        }
        m->set_aside = *m->backend;
    }
    *m->backend = NULL;
    m->corrupt = false;
    return 0;
}

static int place(struct start *start, struct raft_position at, char **reason)
{
    (void)at, (void)reason;
    struct memory_start *m = of_start(start);
    CHECK(*m->backend == NULL);
    *m->backend = kv_backend(m->downloaded);
    m->downloaded = NULL;
    return 0;
}

static int64_t wall_ms(struct start *start)
{
    return of_start(start)->wall_ms;
}

void memory_start_init(struct memory_start *m, const struct start_settings *settings, struct backend **backend)
{
    *m = (struct memory_start){.start = {.host = &m->host, .settings = *settings},
                               .host = {.open_backend = open_backend,
                                        .close_backend = close_backend,
                                        .take_snapshot = take_snapshot,
                                        .set_backend_aside = set_backend_aside,
                                        .place = place,
                                        .wall_ms = wall_ms},
                               .backend = backend};
}

void memory_start_free(struct memory_start *m)
{
    start_free(&m->start);
    if (m->start.kv != NULL) {
        kv_close(m->start.kv);
    }
    if (m->downloaded != NULL) {
        memory_kv_close(m->downloaded);
    }
    if (m->set_aside != NULL) {
        backend_close(m->set_aside);
    }
    *m = (struct memory_start){0};
}

struct start_member memory_start_member(struct arena *arena, const char *name, const char *peer_url)
{
    struct start_member member = {.name = arena_printf(arena, "%s", name)};
    CHECK(url_list_parse(arena, peer_url, &member.peer_urls) == NULL);
    return member;
}

void memory_start_reply(struct core *peer, uint64_t cluster_id, uint64_t from, int64_t asker_wall_ms,
                        struct arena *arena, struct survey_reply *reply)
{
    struct kv_member *copy;
    const struct bytes json = bytes_str(memory_peer_get(peer, "/members", arena));
    CHECK(members_json_read_list(json, arena, &copy, &reply->member_count) == 0);
    reply->cluster_id = cluster_id;
    reply->members = copy;
    reply->has_status = true;
    reply->status = core_repair_status(peer, from);
    reply->party = takeover_party_of(core_history_describe(peer, arena), asker_wall_ms, asker_wall_ms);
}
