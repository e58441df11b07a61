/* Checks who sends a repair request, and whether this member may serve it. */
#include "core/repair/repair_service.h"

#include "core/core_impl.h"
#include "kv/cluster/replacements.h"
#include <inttypes.h>
#include <stdio.h>

struct core_repair_status core_repair_status(const struct core *core, uint64_t from)
{
    const uint64_t last_index = core_raft_status(core).last_index;
    return (struct core_repair_status){.member_id = core->config.member_id,
                                       .applied = kv_applied_index(core->kv),
                                       .leader = core_raft_status(core).leader,
                                       .history = core_history(core),
                                       .last = {last_index, raft_term_at(core->raft, last_index)},
                                       .revision = kv_revision(core->kv),
                                       .start_s = core_lineage(core)->start_s,
                                       .serves = core->config.self_heal != SELF_HEAL_OFF,
                                       .heard = kv_member(core->kv, from) != NULL && core_heard_recently(core, from),
                                       .removed = kv_member_removed(core->kv, from),
                                       .replaces_voter = kv_replaces_voter(core->kv, from)};
}

struct core_repair_admission core_repair_admit(const struct core *core, enum core_repair_request request, uint64_t from,
                                               uint64_t to)
{
    bool removed = kv_member_removed(core->kv, from);
    if (removed && request != CORE_REPAIR_REPLACEMENT) {
        return (struct core_repair_admission){CORE_REPAIR_SENDER_REMOVED, "the sender was removed from the cluster"};
    }
    if (from == core->config.member_id || (!removed && kv_member(core->kv, from) == NULL)) {
        return (struct core_repair_admission){CORE_REPAIR_UNKNOWN_SENDER,
                                              "the sender is not another member of this cluster"};
    }
    if (to != core->config.member_id) {
        return (struct core_repair_admission){CORE_REPAIR_WRONG_RECEIVER, "the request is for another member"};
    }
    if (core->config.self_heal == SELF_HEAL_OFF) {
        return (struct core_repair_admission){CORE_REPAIR_OFF, "it runs with --self-heal=off"};
    }
    return (struct core_repair_admission){CORE_REPAIR_ADMITTED, NULL};
}

const char *core_repair_obstacle(struct core *core, uint64_t from, uint64_t min_index)
{
    uint64_t applied = kv_applied_index(core->kv);
    /* A member has no peer port while it repairs itself, so a request with a connected member's ID is not genuine. */
    if (members_active_since(core, from) != 0) {
        return "it is still connected to a running member with the sender's ID";
    }
    if (repair_doubt_unexplained(core)) {
        return "its data differs from another member's, and no majority shows which is right; run kedgectl status";
    }
    if (core_backend_suspect(core)) {
        return "its own database may be corrupt";
    }
    if (applied < min_index) {
        snprintf(core->repair.obstacle, sizeof core->repair.obstacle,
                 "it has applied index %" PRIu64 ", but %" PRIu64 " is needed", applied, min_index);
        return core->repair.obstacle;
    }
    if (core_files_missing(core)) {
        return "its own files are missing";
    }
    if (core_disk_hangs(core) || core_degraded(core)) {
        return "its disk is full or does not respond";
    }
    return repair_doubt_obstacle(core);
}
