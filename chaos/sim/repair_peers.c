/* A starting member's requests to its peers. A real request blocks. Here one that takes time answers "later", and a
 * later attempt gets its result. */
#include "base/error.h"
#include "chaos/sim/sim_impl.h"
#include "chaos/sim/snapshot.h"
#include "tests/support/memory_start.h"
#include <stdlib.h>

static struct sim_member *member_of(struct start *start)
{
    return container_of(start, struct sim_member, repair.start);
}

static int later(char **reason, const char *text)
{
    *reason = mem_strdup(text);
    return ERR_AGAIN;
}

/* The member that answers at this URL, or NULL. */
static struct sim_member *peer_at(struct sim_member *m, const char *url)
{
    struct sim *s = m->sim;
    for (struct sim_member *peer = s->members; peer < s->members + s->member_count && !sim_disk_dead(m); peer++) {
        if (peer != m && sim_member_awake(peer) && peer->core != NULL && !peer->crashed &&
            strcmp(sim_member_url(peer), url) == 0) {
            return s->net.cut[m->slot][peer->slot] || s->net.cut[peer->slot][m->slot] ? NULL : peer;
        }
    }
    return NULL;
}

/* --- the survey --------------------------------------------------------------------------------------------------- */

void sim_repair_ask(struct start *start, const struct survey_asker *asker, struct survey_reply *replies, size_t count,
                    bool patient)
{
    (void)patient;
    struct sim_member *m = member_of(start);
    for (struct survey_reply *reply = replies; reply < replies + count; reply++) {
        const struct sim_member *peer = peer_at(m, reply->url);
        if (peer == NULL) {
            reply->failure = "it does not answer";
        } else {
            memory_start_reply(peer->core, m->sim->cluster_id, asker->member_id, start->host->wall_ms(start),
                               &start->arena, reply);
        }
    }
}

/* The founders may all be gone by the time that a member joins. */
void sim_repair_find_peers(struct start *start)
{
    const struct sim *s = member_of(start)->sim;
    for (const struct sim_member *peer = s->members; peer < s->members + s->member_count; peer++) {
        if (peer->state != SIM_ABSENT) {
            peer_urls_add(&start->urls, sim_member_url(peer));
        }
    }
}

/* --- snapshots ---------------------------------------------------------------------------------------------------- */

int sim_repair_download(struct start *start, const struct survey_peer *from, uint64_t min_index,
                        struct raft_position *at, struct kv **kv, char **reason)
{
    struct sim_member *m = member_of(start), *peer = peer_at(m, from->url);
    struct sim_repair *r = &m->repair;
    if (peer == NULL) {
        return later(reason, "it does not answer");
    }
    sim_repair_drop_download(m);
    *at = r->downloaded;
    r->downloaded.index = 0;
    if (at->index != 0 && at->index >= min_index && sim_snapshot_build(m, *at, &r->fetched) == 0) {
        *kv = r->fetched;
        return 0;
    }
    if (r->download != NULL || peer->damage.backend != SIM_BACKEND_SOUND) {
        return later(reason, "it has not sent a snapshot yet");
    }
    const char *obstacle = core_repair_obstacle(peer->core, start->facts.files.self.node_id, min_index);
    peer->dirty = true;
    r->download = obstacle == NULL ? sim_snapshot_download(peer, m) : NULL;
    return later(reason, obstacle != NULL ? obstacle : "it has not sent a snapshot yet");
}

void sim_repair_drop_download(struct sim_member *m)
{
    if (m->repair.fetched != NULL) {
        kv_close(m->repair.fetched);
        backend_close(m->built);
        m->repair.fetched = NULL;
        m->built = NULL;
    }
}

/* --- replacement -------------------------------------------------------------------------------------------------- */

static void replaced(struct core_replacement *replacement)
{
    struct sim_member *m = replacement->owner;
    m->repair.asked = NULL;
    sim_trace(m->sim, replacement->result == CORE_REPLACE_DONE ? "replaced" : replacement->reason, m->slot, 0);
}

void sim_repair_request_replacement(struct sim_member *m, struct sim_member *peer, uint64_t old_id)
{
    struct sim_repair *r = &m->repair;
    char *urls[] = {(char *)sim_member_url(m)};
    if (r->asked != NULL) {
        return;
    }
    r->replacement = (struct core_replacement){
        .old_id = old_id, .peer_urls = urls, .peer_url_count = 1, .done = replaced, .owner = m};
    r->asked = peer;
    peer->dirty = true;
    if (core_replace(peer->core, &r->replacement)) {
        m->sim->episodes.milestone = true;
    } else {
        replaced(&r->replacement);
    }
}

/* The next survey shows whether it has worked. */
int sim_repair_replace(struct start *start, const struct survey_peer *from, uint64_t old_id, char **reason)
{
    struct sim_member *m = member_of(start), *peer = peer_at(m, from->url);
    if (peer != NULL) {
        sim_repair_request_replacement(m, peer, old_id);
    }
    return later(reason, "it has not replaced this member yet");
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
