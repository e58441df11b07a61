/* A damaged member's requests to its peers, as server/heal/peer_client.h makes them. A real request blocks. Here one
 * that takes time answers "later", and a later attempt gets its result. */
#include "base/error.h"
#include "chaos/sim/sim_impl.h"
#include "chaos/sim/snapshot.h"
#include "core/repair_service.h"
#include <stdlib.h>

static struct sim_member *member_of(struct heal *heal)
{
    return container_of(heal, struct sim_member, repair.heal);
}

static int answer(int error, char **reason, const char *text)
{
    if (reason != NULL) {
        free(*reason);
        *reason = mem_strdup(text);
    }
    return error;
}

/* The peers that answer, starting with a random one. Returns 0 if there are any. */
static int find_peers(struct sim_member *m, struct sim_member **peers, size_t *count, char **reason)
{
    struct sim *s = m->sim;
    size_t first = random_below(&s->random, s->member_count);
    *count = 0;
    if (sim_disk_dead(m)) {
        return answer(ERR_IO, reason, "the process has crashed");
    }
    if (s->config.members == 1) {
        return answer(ERR_ABSENT, reason, "there is no other member");
    }
    for (size_t i = 0; i < s->member_count; i++) {
        struct sim_member *peer = &s->members[(first + i) % s->member_count];
        size_t listed = 0;
        if (peer != m && sim_member_awake(peer) && !peer->crashed && !s->net.cut[m->slot][peer->slot] &&
            !s->net.cut[peer->slot][m->slot]) {
            kv_members(peer->kv, &listed);
        }
        if (listed > 0) {
            peers[(*count)++] = peer;
        }
    }
    return *count > 0 ? 0 : answer(ERR_AGAIN, reason, "no peer answers");
}

/* --- the cluster -------------------------------------------------------------------------------------------------- */

static void describe(const struct sim_member *m, const struct kv *kv, struct heal_cluster *out, size_t *voters)
{
    char url[SIM_URL_BYTES];
    size_t count;
    const struct kv_member *members = kv_members(kv, &count);
    sim_peer_url(m->slot, url);
    for (size_t i = 0; i < count; i++) {
        *voters += !members[i].learner;
        if (strcmp(members[i].peer_urls[0], url) == 0) {
            out->id = members[i].id;
        }
    }
}

int sim_repair_look(struct heal *heal, struct heal_cluster *out, char **reason)
{
    struct sim_member *m = member_of(heal), *peers[SIM_MEMBERS_MAX];
    size_t count, voters = 0, answering = 0;
    int error = find_peers(m, peers, &count, reason);
    if (error != 0) {
        return error;
    }
    const struct kv *newest = peers[0]->kv;
    for (size_t i = 1; i < count; i++) {
        newest = kv_applied_index(peers[i]->kv) > kv_applied_index(newest) ? peers[i]->kv : newest;
    }
    *out = (struct heal_cluster){.cluster_id = SIM_CLUSTER_ID};
    describe(m, newest, out, &voters);
    out->learner = out->id != 0;
    for (size_t i = 0; i < count; i++) {
        const struct kv_member *self = kv_member(peers[i]->kv, out->id), *peer = kv_member(newest, peers[i]->id);
        out->learner &= self == NULL || self->learner;
        out->started |= self != NULL && self->client_url_count > 0;
        answering += peer != NULL && !peer->learner;
    }
    out->quorum = answering > voters / 2;
    m->repair.peer_answered |= out->started;
    return 0;
}

/* --- snapshots ---------------------------------------------------------------------------------------------------- */

static void drop_fetched(struct sim_member *m)
{
    if (m->repair.fetched != NULL) {
        kv_close(m->repair.fetched);
        backend_close(m->built);
        m->repair.fetched = NULL;
        m->built = NULL;
    }
}

int sim_repair_fetch(struct heal *heal, uint64_t min_index, struct raft_position *at, struct kv **kv, char **reason)
{
    struct sim_member *m = member_of(heal), *peers[SIM_MEMBERS_MAX];
    struct sim_repair *r = &m->repair;
    size_t count;
    int error = find_peers(m, peers, &count, reason);
    if (error != 0) {
        return error;
    }
    drop_fetched(m);
    *at = r->downloaded;
    r->downloaded.index = 0;
    if (at->index != 0 && at->index >= min_index && sim_image_build(m, *at, &r->fetched) == 0) {
        *kv = r->fetched;
        return 0;
    }
    for (size_t i = 0; i < count && r->download == NULL; i++) {
        struct sim_member *peer = peers[i];
        peer->dirty = true;
        if (peer->damage.store == SIM_STORE_SOUND && core_repair_obstacle(peer->core, m->id, min_index) == NULL) {
            r->download = sim_image_download(peer, m);
        }
    }
    return answer(ERR_AGAIN, reason, "no peer has sent a snapshot yet");
}

/* --- replacement -------------------------------------------------------------------------------------------------- */

static void replaced(struct core_replacement *replacement)
{
    struct sim_member *m = replacement->owner;
    m->repair.asked = NULL;
    m->repair.replaced = replacement->result == CORE_REPLACE_DONE && m->repair.open;
    sim_trace(m->sim, replacement->result == CORE_REPLACE_DONE ? "replaced" : replacement->reason, m->slot, 0);
}

int sim_repair_replace(struct heal *heal, uint64_t old_id, char **reason)
{
    struct sim_member *m = member_of(heal), *peers[SIM_MEMBERS_MAX];
    struct sim_repair *r = &m->repair;
    char url[SIM_URL_BYTES], *urls[] = {url};
    size_t count;
    int error = find_peers(m, peers, &count, reason);
    if (error != 0) {
        return error;
    }
    for (size_t i = 0; i < count; i++) {
        if (core_heard_recently(peers[i]->core, old_id)) {
            return answer(ERR_AGAIN, reason, "a peer has heard the old ID recently");
        }
    }
    if (r->asked == NULL && !r->replaced) {
        sim_peer_url(m->slot, url);
        r->replacement = (struct core_replacement){
            .old_id = old_id, .peer_urls = urls, .peer_url_count = 1, .done = replaced, .owner = m};
        r->asked = peers[0];
        peers[0]->dirty = true;
        if (core_replace(peers[0]->core, &r->replacement)) {
            m->sim->episodes.milestone = true;
        } else {
            replaced(&r->replacement);
        }
    }
    bool done = r->replaced;
    r->replaced = false;
    return done ? 0 : answer(ERR_AGAIN, reason, "the peer has not replaced this member yet");
}

void sim_repair_cut(struct sim_member *m)
{
    for (unsigned i = 0; i < m->sim->member_count; i++) {
        struct sim_repair *r = &m->sim->members[i].repair;
        if (r->asked != NULL && (r->asked == m || r == &m->repair)) {
            core_replace_cancel(r->asked->core, &r->replacement);
            r->asked = NULL;
        }
    }
}
