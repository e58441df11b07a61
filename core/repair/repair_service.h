/* Decides how this member responds to another member's repair requests (docs/internals/peer-repair.md), and writes its
 * response to a hash request. The server adds HTTP; the simulators call these functions directly.
 *
 * Thread: the core's. */
#ifndef CORE_REPAIR_REPAIR_SERVICE_H
#define CORE_REPAIR_REPAIR_SERVICE_H

#include "core/core.h"

struct core_repair_status {
    uint64_t member_id, applied, leader, history;
    struct raft_position last; /* the end of its log; zero from an older release */
    int64_t revision;
    int64_t start_s;     /* of its lineage; only 0.2.0 reads it */
    bool serves;         /* self_heal is not off */
    bool heard;          /* the sender is a member, and core_heard_recently */
    bool removed;        /* the sender's ID was removed */
    bool replaces_voter; /* the sender is a learner that a replacement added for a voter, so it may promote itself */
};

/* Accepts any sender, since a member without data may have no ID. It works with --self-heal=off too, so that every
 * member that hears from the sender can veto its replacement. */
struct core_repair_status core_repair_status(const struct core *core, uint64_t from);

enum core_repair_request { CORE_REPAIR_SNAPSHOT, CORE_REPAIR_REPLACEMENT };

struct core_repair_admission {
    enum {
        CORE_REPAIR_ADMITTED,
        CORE_REPAIR_SENDER_REMOVED,
        CORE_REPAIR_UNKNOWN_SENDER,
        CORE_REPAIR_WRONG_RECEIVER,
        CORE_REPAIR_OFF,
    } result;
    const char *reason; /* static; NULL if it is admitted */
};

/* A request must name this member as its receiver, and another member as its sender. A removed member may only continue
 * its own replacement, which core_replace checks. */
struct core_repair_admission core_repair_admit(const struct core *core, enum core_repair_request request, uint64_t from,
                                               uint64_t to);

/* NULL, or why this member sends no snapshot now; the text is valid until the next call. It may start a hash
 * comparison, so a turn must follow. The requester asks again about once a second. */
const char *core_repair_obstacle(struct core *core, uint64_t from, uint64_t min_index);

/* The JSON body of a response to GET /members/hashkv: etcd's fields, and kedge's own under "kedge" unless `core`
 * is NULL. */
const char *core_hash_response(const struct core *core, const struct kv_hash_result *result, struct arena *arena);

#endif
