/* Decides when a restored member takes a second voter. Until then, all writes are on one disk. But a quorum of two needs
 * both, and a host that has just failed may fail again.
 *
 * The restored member therefore holds back the first learner that proposes its own promotion (repair_promote.c). When a
 * second learner does so too, both are promoted, one right after the other. A learner that stays alone is promoted once it
 * has been connected for SECOND_VOTER_MS. */
#include "core/core_impl.h"

#include "raft/codec.h"

static bool proposes_own_promotion(const struct raft_message *message)
{
    for (size_t i = 0; message->type == RAFT_MSG_PROPOSE && i < message->entry_count; i++) {
        const struct raft_entry *entry = &message->entries[i];
        struct raft_conf_change change;
        if (entry->type == RAFT_ENTRY_CONF_CHANGE && raft_conf_change_decode(shared_bytes(entry->data), &change) == 0 &&
            change.type == RAFT_ADD_NODE && change.node_id == message->from) {
            return true;
        }
    }
    return false;
}

/* A learner that has reconnected since its proposal may have fallen behind. */
static bool is_held_learner_ready(const struct core *core)
{
    const struct second_voter *state = &core->repair.second_voter;
    const struct kv_member *learner = kv_member(core->kv, state->held);
    const uint64_t since_ms = learner != NULL && learner->learner ? members_active_since(core, state->held) : 0;
    return since_ms != 0 && since_ms == state->held_since_ms;
}

bool second_voter_holds_back(struct core *core, const struct raft_message *message)
{
    struct second_voter *state = &core->repair.second_voter;
    if (core->config.takeover.command_ms == 0 || !proposes_own_promotion(message) || kv_voter_count(core->kv) != 1) {
        return false;
    }
    if (state->held != message->from && is_held_learner_ready(core)) {
        return false;
    }
    state->held = message->from;
    state->held_since_ms = members_active_since(core, message->from);
    return state->held_since_ms == 0 || core->now_ms < state->held_since_ms + SECOND_VOTER_MS;
}

/* If this proposal is lost, the learner repeats its own. */
static void proposal_done(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)error;
    (void)response;
    ((struct second_voter *)request->owner)->busy = false;
}

static bool is_due(const struct core *core)
{
    const struct second_voter *state = &core->repair.second_voter;
    return state->held != 0 && !state->busy && !core->stopping && kv_voter_count(core->kv) > 1;
}

void second_voter_slice(struct core *core)
{
    struct second_voter *state = &core->repair.second_voter;
    if (!is_due(core)) {
        return;
    }
    if (is_held_learner_ready(core)) {
        state->request = (struct core_request){.done = proposal_done, .owner = state};
        state->busy = members_propose_promotion(core, &state->request, state->held) == 0;
    }
    state->held = 0;
}

uint64_t second_voter_deadline(const struct core *core)
{
    return is_due(core) ? core->now_ms : UINT64_MAX;
}
