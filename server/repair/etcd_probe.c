/* Asks the expected members that do not know this one for their member lists. */
#include "server/repair/etcd_probe.h"

#include "core/fence.h"
#include "core/health/vitals.h"
#include "kv/cluster/members_json.h"
#include "server/cluster/peers.h"

#define INTERVAL_MS 1000
#define CALLS (sizeof((struct etcd_probe *)0)->calls / sizeof(struct etcd_probe_call))

/* A member that is joining has an empty list, or one with its new ID. A recovery stops the members that it has removed. */
static bool is_old_list(struct core *core, uint64_t expected_id, const struct kv_member *members, size_t count)
{
    bool stops_all = true;
    for (size_t i = 0; i < count; i++) {
        if (kv_member(core_kv(core), members[i].id) != NULL || members[i].id == expected_id) {
            return false;
        }
        stops_all &= kv_member_removed(core_kv(core), members[i].id);
    }
    return !stops_all;
}

static void responded(struct peer_call *call, int error)
{
    const struct etcd_probe *self = call->owner;
    struct arena arena = {0};
    struct kv_member *members = NULL;
    size_t count = 0;
    container_of(call, struct etcd_probe_call, call)->busy = false;
    struct vitals *vitals = self->member->engine.peers->vitals;
    if (error == 0 && call->status == 200 && vitals != NULL && core_expects(self->member->core, call->to) &&
        members_json_read_list(call->answer, &arena, &members, &count) == 0) {
        const struct holders_cluster cluster = vitals_cluster(vitals, &arena);
        holders_note_etcd(&vitals->holders, &cluster, call->to,
                          is_old_list(self->member->core, call->to, members, count));
    }
    arena_free(&arena);
}

static void ask(struct etcd_probe *self, uint64_t id)
{
    struct etcd_probe_call *slot = NULL;
    for (size_t i = 0; i < CALLS; i++) {
        if (self->calls[i].busy && self->calls[i].call.to == id) {
            return;
        }
        slot = self->calls[i].busy ? slot : &self->calls[i];
    }
    if (slot != NULL) {
        *slot = (struct etcd_probe_call){.call = {.to = id,
                                                  .method = "GET",
                                                  .path = "/members",
                                                  .timeout_ms = INTERVAL_MS + self->member->config->election_timeout_ms,
                                                  .done = responded,
                                                  .owner = self},
                                         .busy = true};
        peer_call_start(self->member->engine.peers->transport, &slot->call);
    }
}

static void probe(struct loop_timer *timer)
{
    struct etcd_probe *self = container_of(timer, struct etcd_probe, timer);
    const struct member *member = self->member;
    size_t count;
    bool expects_any = false;
    const struct kv_member *members = kv_members(core_kv(member->core), &count);
    for (size_t i = 0; i < count; i++) {
        const struct peer_failure *failure = peer_last_failure(member->engine.peers->transport, members[i].id);
        const bool is_expected = core_expects(member->core, members[i].id);
        expects_any |= is_expected;
        if (is_expected && failure != NULL && failure->cause == PEER_CAUSE_UNKNOWN_SENDER) {
            ask(self, members[i].id);
        }
    }
    /* No change of the membership adds an expected member. But a member that is joining has no list yet. */
    if (expects_any || !core_ready(member->core)) {
        loop_timer_set(member->loop, timer, loop_now_ms(member->loop) + INTERVAL_MS);
    }
}

void etcd_probe_start(struct etcd_probe *self, struct member *member)
{
    *self = (struct etcd_probe){.member = member, .timer.fire = probe};
    loop_timer_set(member->loop, &self->timer, loop_now_ms(member->loop) + INTERVAL_MS);
}

void etcd_probe_stop(struct etcd_probe *self)
{
    if (self->member == NULL) {
        return;
    }
    loop_timer_stop(self->member->loop, &self->timer);
    for (size_t i = 0; i < CALLS; i++) {
        peer_call_cancel(&self->calls[i].call);
    }
}
