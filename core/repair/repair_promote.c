/* A learner that replaces a voter promotes itself. It proposes the change through Raft, which needs no credentials and
 * works under an etcd leader.
 *
 * The learner cannot see the leader's record of its progress. Instead it makes one linearizable read per election
 * timeout. A read that completes in time shows that the learner has applied all that was committed before it. */
#include "core/core_impl.h"

#define TIMELY_READS 10
#define TIMELY_READS_AFTER_RESTORE 2

static void read_done(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core *core = request->owner;
    struct repair_promote *promote = &core->repair.promote;
    promote->busy = false;
    promote->timely_reads = error == 0 && core->now_ms <= promote->due_ms ? promote->timely_reads + 1 : 0;
}

/* The membership shows the result. If the proposal was lost, the learner must complete its timely reads again. */
static void proposal_done(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)error;
    (void)response;
    struct core *core = request->owner;
    core->repair.promote.busy = false;
    core->repair.promote.timely_reads = 0;
    core->repair.promote.proposed_at_voters = 0;
}

bool core_promotes_self(const struct core *core)
{
    return core->config.promote_self && !core->repair.promote.over;
}

static bool is_waiting(const struct core *core)
{
    const struct repair_promote *promote = &core->repair.promote;
    return core_promotes_self(core) && !promote->busy && !core->stopping && core->publish.done;
}

static bool has_third_member(const struct core *core)
{
    size_t count;
    const struct kv_member *members = kv_members(core->kv, &count);
    for (const struct kv_member *m = members; m < members + count; m++) {
        if (m->id != core->config.member_id && m->learner && m->client_url_count > 0 &&
            members_active_since(core, m->id) != 0) {
            return true;
        }
    }
    return false;
}

/* The learner also waits by itself, because a restored member of 0.3.0 holds no promotion back. */
static unsigned needed_reads(const struct core *core)
{
    if (core->config.takeover.command_ms == 0) {
        return TIMELY_READS;
    }
    if (kv_voter_count(core->kv) == 1 && !has_third_member(core)) {
        return TIMELY_READS_AFTER_RESTORE + (unsigned)(SECOND_VOTER_MS / core->config.election_ms);
    }
    return TIMELY_READS_AFTER_RESTORE;
}

/* Raft drops a change of members while another one is pending. A learner that waited for its proposal to time out would
 * leave the cluster with two voters for that long. */
static void give_up_overtaken_proposal(struct core *core)
{
    struct repair_promote *promote = &core->repair.promote;
    if (promote->proposed_at_voters != 0 && promote->proposed_at_voters != kv_voter_count(core->kv)) {
        core_cancel(core, &promote->request);
        promote->busy = false;
        promote->proposed_at_voters = 0;
        promote->due_ms = core->now_ms;
    }
}

void repair_promote_slice(struct core *core)
{
    struct repair_promote *promote = &core->repair.promote;
    give_up_overtaken_proposal(core);
    if (!is_waiting(core)) {
        return;
    }
    const struct kv_member *self = kv_member(core->kv, core->config.member_id);
    if (self == NULL || !self->learner) {
        promote->over = true;
        if (self != NULL) {
            event_add(core, &(struct core_event){.kind = CORE_EVENT_PROMOTED});
            repair_notify(core, CORE_REPAIR_PROMOTED);
        }
        return;
    }
    if (core->now_ms < promote->due_ms) {
        return;
    }
    promote->due_ms = core->now_ms + core->config.election_ms;
    if (join_quota_holds_promotion(core)) {
        promote->timely_reads = 0;
        return;
    }
    if (promote->timely_reads < needed_reads(core)) {
        promote->request = (struct core_request){.done = read_done, .owner = core};
        promote->busy = core_barrier(core, &promote->request) == 0;
        promote->timely_reads = promote->busy ? promote->timely_reads : 0;
        return;
    }
    event_add(core, &(struct core_event){.kind = CORE_EVENT_PROMOTING});
    promote->request = (struct core_request){.done = proposal_done, .owner = core};
    promote->busy = members_propose_promotion(core, &promote->request, core->config.member_id) == 0;
    promote->proposed_at_voters = promote->busy ? kv_voter_count(core->kv) : 0;
}

uint64_t repair_promote_deadline(const struct core *core)
{
    return is_waiting(core) ? core->repair.promote.due_ms : UINT64_MAX;
}
