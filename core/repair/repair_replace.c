/* Replaces a member that lost its log: removes its ID, then adds a learner with the same peer URLs. Both are ordinary
 * membership changes through Raft, so the leader may be an etcd member. Each step follows from the state after a
 * linearizable read: the membership, and the record that the removal leaves (kv/cluster/replacements.h). */
#include "base/law.h"
#include "core/core_impl.h"

#include "core/quorum.h"
#include "kv/cluster/learners.h"
#include "kv/cluster/replacements.h"

struct obstacle {
    enum core_replace_result result;
    const char *reason; /* NULL = there is no obstacle */
};

static struct obstacle later(const char *reason)
{
    return (struct obstacle){CORE_REPLACE_LATER, reason};
}

static struct obstacle declined(const char *reason)
{
    return (struct obstacle){CORE_REPLACE_DECLINED, reason};
}

static void log_refusal(struct core *core, uint64_t old_id, const char *reason)
{
    if (reason != NULL && reason != core->repair.replace.logged_reason) {
        event_add(core, &(struct core_event){.kind = CORE_EVENT_REPLACE_REFUSED, .member = old_id, .reason = reason});
    }
    core->repair.replace.logged_reason = reason;
}

static void finish(struct core *core, struct obstacle outcome)
{
    struct repair_replace *replace = &core->repair.replace;
    struct core_replacement *caller = replace->caller;
    log_refusal(core, replace->old_id, outcome.reason);
    arena_free(&replace->arena);
    replace->running = false;
    replace->caller = NULL;
    if (caller != NULL) {
        caller->result = outcome.result;
        caller->reason = outcome.reason;
        caller->new_id = outcome.result == CORE_REPLACE_DONE ? replace->new_id : 0;
        caller->done(caller);
    }
}

/* --- the checks --------------------------------------------------------------------------------------------------- */

/* How many of the member's peer URLs are in the request. */
static size_t shared_urls(const struct repair_replace *replace, const struct kv_member *member)
{
    size_t shared = 0;
    for (size_t i = 0; i < member->peer_url_count; i++) {
        bool found = false;
        for (size_t k = 0; k < replace->peer_url_count; k++) {
            found |= strcmp(member->peer_urls[i], replace->peer_urls[k]) == 0;
        }
        shared += found;
    }
    return shared;
}

static bool has_same_urls(const struct repair_replace *replace, const struct kv_member *member)
{
    return member->peer_url_count == replace->peer_url_count && shared_urls(replace, member) == member->peer_url_count;
}

/* The checks that need no linearizable read. They come first, because without a quorum that read would time out. */
static struct obstacle check_request(const struct core *core, const struct core_replacement *replacement)
{
    if (core->config.self_heal == SELF_HEAL_OFF) {
        return declined("the member that was asked runs with --self-heal=off");
    }
    if (replacement->peer_url_count == 0) {
        return declined("the request has no peer URLs");
    }
    const struct kv_member *old = kv_member(core->kv, replacement->old_id);
    if (old != NULL && !quorum_can_spare(!old->learner, kv_voter_count(core->kv))) {
        return declined("the other members are too few for a quorum, so they cannot remove the old member");
    }
    if (core->leader == RAFT_NONE) {
        return later("the other members have no quorum");
    }
    return later(core->repair.replace.running ? "a replacement is in progress" : NULL);
}

/* The removal cannot be undone, so whatever would make the second step fail is checked here too.
 *
 * Another voter may be down, since it may have lost its disk as well. But it must have been silent for as long as the
 * old member, and the connected voters must be a quorum. Removing a voter that is down never makes the quorum larger. */
static struct obstacle check_removal(const struct core *core, const struct kv_member *old)
{
    if (!has_same_urls(&core->repair.replace, old)) {
        return declined("the old member has other peer URLs than the request");
    }
    size_t count, learners = 0, voters = !old->learner, connected = 0;
    const struct kv_member *members = kv_members(core->kv, &count);
    for (size_t i = 0; i < count; i++) {
        const struct kv_member *other = &members[i];
        if (other == old) {
            continue;
        }
        if (other->name[0] == '\0') {
            return later("another member was added and has not started yet");
        }
        if (!other->learner && !members_connected(core, other->id) && core_heard_recently(core, other->id)) {
            return later("another member is unreachable, or has only just reconnected");
        }
        learners += other->learner;
        voters += !other->learner;
        connected += !other->learner && members_connected(core, other->id);
    }
    if (!quorum_is_met(connected, voters)) {
        return later("too many other members are unreachable");
    }
    if (learners >= kv_max_learners(core->kv)) {
        return later("--max-learners allows no further learner");
    }
    return later(core_heard_recently(core, old->id)
                     ? "the old member has not been silent for 30 election timeouts, so it may still be running"
                     : NULL);
}

/* --- the steps ---------------------------------------------------------------------------------------------------- */

static void step(struct core *core);

static void finish_on_error(struct core *core, int error)
{
    if (error != 0) {
        finish(core, later(error_text(error)));
    }
}

static void continue_after(struct core *core, int error, enum core_event_kind kind, uint64_t member)
{
    if (error != 0) {
        finish_on_error(core, error);
        return;
    }
    if (kind != CORE_EVENT_NONE) {
        event_add(core, &(struct core_event){.kind = kind, .member = member});
    }
    step(core);
}

static void up_to_date(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    continue_after(request->owner, error, CORE_EVENT_NONE, 0);
}

static void removed(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core *core = request->owner;
    continue_after(core, error, CORE_EVENT_REPLACE_REMOVED, core->repair.replace.old_id);
}

static void added(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core *core = request->owner;
    continue_after(core, error, CORE_EVENT_REPLACE_ADDED, core->repair.replace.new_id);
}

static const struct kv_member *url_owner(const struct core *core)
{
    size_t count;
    const struct kv_member *members = kv_members(core->kv, &count);
    for (size_t i = 0; i < count; i++) {
        if (shared_urls(&core->repair.replace, &members[i]) > 0) {
            return &members[i];
        }
    }
    return NULL;
}

static void add_learner(struct core *core)
{
    struct repair_replace *replace = &core->repair.replace;
    const struct kv_member *old = kv_awaits_replacement(core->kv, replace->old_id);
    if (old == NULL) {
        finish(core, declined("the old member was removed, and the member that was asked knows of no replacement that "
                              "removed it; an operator's removal is final"));
    } else if (!has_same_urls(replace, old)) {
        finish(core, declined("the old member had other peer URLs than the request"));
    } else {
        replace->request = (struct core_request){.done = added, .owner = core};
        finish_on_error(core, core_member_add(core, &replace->request, replace->peer_urls, replace->peer_url_count,
                                              true, &replace->new_id));
    }
}

static void step(struct core *core)
{
    struct repair_replace *replace = &core->repair.replace;
    const struct kv_member *old = kv_member(core->kv, replace->old_id), *owner = url_owner(core);
    if (old != NULL) {
        struct obstacle obstacle = check_removal(core, old);
        if (obstacle.reason != NULL) {
            finish(core, obstacle);
            return;
        }
        CHECK_LAW(11, !core_heard_recently(core, old->id), "a member that may be running is never replaced");
        replace->request = (struct core_request){.done = removed, .owner = core};
        finish_on_error(core,
                        members_remove(core, &replace->request, replace->old_id, bytes_str(KV_REPLACEMENT_CONTEXT)));
    } else if (!kv_member_removed(core->kv, replace->old_id)) {
        finish(core, declined("the old ID was never a member of this cluster"));
    } else if (owner == NULL) {
        add_learner(core);
    } else if (owner->learner && owner->name[0] == '\0' && has_same_urls(replace, owner)) {
        replace->new_id = owner->id;
        finish(core, (struct obstacle){CORE_REPLACE_DONE, NULL});
    } else {
        finish(core, declined("the old member was removed, and another member now has its peer URLs"));
    }
}

bool core_replace(struct core *core, struct core_replacement *replacement)
{
    struct repair_replace *replace = &core->repair.replace;
    struct obstacle obstacle = check_request(core, replacement);
    if (obstacle.reason == NULL) {
        replace->request = (struct core_request){.done = up_to_date, .owner = core};
        int error = core_barrier(core, &replace->request);
        obstacle = later(error == 0 ? NULL : error_text(error));
    }
    if (obstacle.reason != NULL) {
        log_refusal(core, replacement->old_id, obstacle.reason);
        replacement->result = obstacle.result;
        replacement->reason = obstacle.reason;
        replacement->new_id = 0;
        return false;
    }
    replace->running = true;
    replace->caller = replacement;
    replace->old_id = replacement->old_id;
    replace->peer_url_count = replacement->peer_url_count;
    replace->peer_urls = arena_alloc(&replace->arena, replace->peer_url_count * sizeof *replace->peer_urls);
    for (size_t i = 0; i < replace->peer_url_count; i++) {
        replace->peer_urls[i] = arena_printf(&replace->arena, "%s", replacement->peer_urls[i]);
    }
    return true;
}

void core_replace_cancel(struct core *core, struct core_replacement *replacement)
{
    if (core->repair.replace.caller == replacement) {
        core->repair.replace.caller = NULL;
    }
}
