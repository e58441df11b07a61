/* Proposes membership changes and leadership transfers (mvcc.md "Membership", "MoveLeader").
 *
 * The checks that etcd makes before proposing are here. Checks that depend only on the log happen at apply
 * (kv/cluster/members.c). Raft accepts one configuration change at a time and silently drops a second, so here each
 * change waits until the previous one is applied. */
#include "core/core_impl.h"

#include "base/check.h"
#include "core/quorum.h"
#include "kv/cluster/learners.h"
#include "kv/cluster/members_json.h"
#include "raft/codec.h"
#include "raft/ids.h"

/* A member counts as healthy once it has been connected for this long without interruption (limits.tsv). */
#define HEALTH_INTERVAL_MS 5000
/* A learner may be promoted once it has this percentage of the leader's log. */
#define LEARNER_READY_PERCENT 90

void members_init(struct core *core)
{
    list_init(&core->members.waiting);
    list_init(&core->members.transfers);
}

/* --- started and connected members -------------------------------------------------------------------------------- */

/* A number of voters, and how many of them have started, which means that they have published a name. */
struct voters {
    size_t count, started;
};

static struct voters voters_without(const struct core *core, uint64_t id)
{
    struct voters voters = {0};
    size_t count;
    const struct kv_member *members = kv_members(core->kv, &count);
    for (size_t i = 0; i < count; i++) {
        if (members[i].learner || members[i].id == id) {
            continue;
        }
        voters.count++;
        voters.started += members[i].name[0] != '\0';
    }
    return voters;
}

static bool started_quorum(struct voters voters)
{
    return quorum_is_met(voters.started, voters.count);
}

/* A host without a peer transport has no connections. */
uint64_t members_active_since(const struct core *core, uint64_t id)
{
    return core->env->active_since_ms == NULL ? 0 : core->env->active_since_ms(core->env, id);
}

bool members_connected(const struct core *core, uint64_t id)
{
    uint64_t since = members_active_since(core, id);
    return id == core->config.member_id || (since != 0 && since + HEALTH_INTERVAL_MS < core->now_ms);
}

/* Such a member stays connected, but acknowledges no entries. It counts as down, as an etcd member that has exited. */
static bool cannot_serve(const struct core *core, uint64_t id)
{
    return core->env->cannot_serve != NULL && core->env->cannot_serve(core->env, id);
}

static size_t connected_voters(const struct core *core)
{
    size_t count, connections = 0;
    const struct kv_member *members = kv_members(core->kv, &count);
    for (size_t i = 0; i < count; i++) {
        connections +=
            !members[i].learner && members_connected(core, members[i].id) && !cannot_serve(core, members[i].id);
    }
    return connections;
}

/* --- etcd's checks; the comments name etcd's functions ------------------------------------------------------------ */

/* mayAddMember. A cluster of one started member may always add a second, which is how a lost cluster is rebuilt. */
static int may_add(const struct core *core, bool learner)
{
    if (!core->config.strict_reconfig) {
        return 0;
    }
    struct voters voters = voters_without(core, RAFT_NONE);
    struct voters after = {.count = voters.count + 1, .started = voters.started};
    bool second = voters.started == 1 && after.count == 2;
    if (!learner && !second && !started_quorum(after)) {
        return ERR_NOT_ENOUGH_STARTED_MEMBERS;
    }
    if (voters.count > 1 && connected_voters(core) < quorum_needed_to_add(voters.count)) {
        return ERR_UNHEALTHY;
    }
    return 0;
}

/* mayRemoveMember. A member that is down may be removed, because the quorum already works without it. The last voter is
 * never removed, even without the strict check, because Raft could not continue. */
static int may_remove(const struct core *core, uint64_t id)
{
    const struct kv_member *member = kv_member(core->kv, id);
    if (member != NULL && member->learner) {
        return 0;
    }
    struct voters voters = voters_without(core, RAFT_NONE), left = voters_without(core, id);
    if (left.count == 0 || (core->config.strict_reconfig && !started_quorum(left))) {
        return ERR_NOT_ENOUGH_STARTED_MEMBERS;
    }
    bool down = id != core->config.member_id && (members_active_since(core, id) == 0 || cannot_serve(core, id));
    if (!core->config.strict_reconfig || down) {
        return 0;
    }
    return quorum_is_met(connected_voters(core) - 1, voters.count - 1) ? 0 : ERR_UNHEALTHY;
}

/* mayPromoteMember. The member must be in Raft's configuration. Apply checks whether it is a learner. */
static int may_promote(const struct core *core, uint64_t id)
{
    struct raft_progress learner, leader;
    if (!raft_progress(core->raft, core->config.member_id, &leader)) {
        return ERR_NOT_LEADER;
    }
    if (!raft_progress(core->raft, id, &learner)) {
        return ERR_MEMBER_NOT_FOUND;
    }
    if (learner.match * 100 < leader.match * LEARNER_READY_PERCENT) {
        return ERR_LEARNER_NOT_READY;
    }
    struct voters voters = voters_without(core, RAFT_NONE);
    struct voters after = {.count = voters.count + 1, .started = voters.started + 1};
    return core->config.strict_reconfig && !started_quorum(after) ? ERR_NOT_ENOUGH_STARTED_MEMBERS : 0;
}

/* --- proposing ---------------------------------------------------------------------------------------------------- */

static int propose(struct core *core, struct core_request *request, enum raft_conf_change_type type, uint64_t node_id,
                   struct bytes context)
{
    int refusal = core_files_missing(core) ? ERR_MEMBER_FILES_MISSING : core_refusal(core);
    if (refusal != 0) {
        return refusal;
    }
    struct buffer out = {0};
    request->id = core_next_id(core);
    raft_conf_change_encode(&out, &(struct raft_conf_change){request->id, type, node_id, context});
    propose_queue(core, request, shared_copy(buffer_bytes(&out)), &core->members.waiting);
    buffer_free(&out);
    return 0;
}

static int propose_member(struct core *core, struct core_request *request, enum raft_conf_change_type type,
                          const struct kv_member *member)
{
    struct buffer json = {0};
    if (type == RAFT_ADD_LEARNER) {
        members_json_add_learner(&json, member, kv_max_learners(core->kv));
    } else {
        members_json_write(&json, member);
    }
    int error = propose(core, request, type, member->id, buffer_bytes(&json));
    buffer_free(&json);
    return error;
}

int core_member_add(struct core *core, struct core_request *request, char *const *peer_urls, size_t peer_url_count,
                    bool learner, uint64_t *id)
{
    int error = core->stopping ? ERR_STOPPED : may_add(core, learner);
    if (error != 0) {
        return error;
    }
    int64_t seconds = core->wall_ms / 1000;
    do { /* a member that was added and removed within this second has the same ID */
        *id = ids_member_added((const char *const *)peer_urls, peer_url_count, "", seconds++);
    } while (kv_member_removed(core->kv, *id));
    const struct kv_member member = {
        .id = *id, .name = "", .peer_urls = peer_urls, .peer_url_count = peer_url_count, .learner = learner};
    return propose_member(core, request, learner ? RAFT_ADD_LEARNER : RAFT_ADD_NODE, &member);
}

int core_member_update(struct core *core, struct core_request *request, uint64_t id, char *const *peer_urls,
                       size_t peer_url_count)
{
    const struct kv_member member = {.id = id, .name = "", .peer_urls = peer_urls, .peer_url_count = peer_url_count};
    return core->stopping ? ERR_STOPPED : propose_member(core, request, RAFT_UPDATE_NODE, &member);
}

int members_remove(struct core *core, struct core_request *request, uint64_t id, struct bytes context)
{
    int error = core->stopping ? ERR_STOPPED : may_remove(core, id);
    return error != 0 ? error : propose(core, request, RAFT_REMOVE_NODE, id, context);
}

int core_member_remove(struct core *core, struct core_request *request, uint64_t id)
{
    return members_remove(core, request, id, (struct bytes){0});
}

/* Counts the result of a promotion for the metrics. Only the leader calls this. */
void members_promoted(struct core *core, int error)
{
    size_t count = sizeof core->stats.promotions_failed / sizeof core->stats.promotions_failed[0], i = 0;
    if (error == 0) {
        core->stats.promotions_total++;
        return;
    }
    while (i < count - 1 && core->stats.promotions_failed[i].error != 0 &&
           core->stats.promotions_failed[i].error != error) {
        i++;
    }
    core->stats.promotions_failed[i].error = error;
    core->stats.promotions_failed[i].count++;
}

int members_propose_promotion(struct core *core, struct core_request *request, uint64_t id)
{
    struct buffer json = {0};
    members_json_promote(&json, id);
    int error = propose(core, request, RAFT_ADD_NODE, id, buffer_bytes(&json));
    buffer_free(&json);
    return error;
}

int members_promote(struct core *core, struct core_request *request, uint64_t id)
{
    int error = may_promote(core, id);
    if (error != 0) {
        if (error != ERR_NOT_LEADER) {
            members_promoted(core, error);
        }
        return error;
    }
    request->promotes = true;
    return members_propose_promotion(core, request, id);
}

/* True until this leader's last membership change is applied, even if its request was canceled. */
static bool change_in_progress(const struct core *core)
{
    return core->members.change_at.term == core->term && core->members.change_at.index > core->applied;
}

/* A new leader must first apply the entries of earlier terms, which may include a membership change. A leader that is
 * transferring leadership leaves changes to its successor. */
static bool leader_takes_changes(const struct core *core)
{
    return core->leading && raft_status(core->raft).transferee == RAFT_NONE;
}

static bool may_propose(const struct core *core)
{
    return core->leader != RAFT_NONE && !raft_status(core->raft).leader_gone &&
           (core->role != RAFT_LEADER || leader_takes_changes(core)) && !change_in_progress(core) &&
           propose_find((struct core *)core, core->members.change_id) == NULL;
}

static void propose_next(struct core *core)
{
    struct core_waiting *waiting = list_first(&core->members.waiting, struct core_waiting, node);
    struct core_request *request = waiting->request;
    struct raft_position at;
    int error = raft_propose(core->raft, RAFT_ENTRY_CONF_CHANGE, request->data, &at);
    if (error == ERR_NO_LEADER) {
        return;
    }
    propose_unqueue(waiting);
    request->state = REQUEST_PROPOSED;
    core->members.change_id = request->id;
    core->members.change_at = at; /* {0, 0} if the leader is another member */
    if (error != 0) {
        propose_end(core, request, error);
    }
}

/* --- leadership --------------------------------------------------------------------------------------------------- */

int core_transfer(struct core *core, struct core_request *request, uint64_t to)
{
    const struct kv_member *member = kv_member(core->kv, to);
    if (core->stopping) {
        return ERR_STOPPED;
    }
    if (core->role != RAFT_LEADER) {
        return ERR_NOT_LEADER;
    }
    if (member == NULL || member->learner) {
        return ERR_BAD_LEADER_TRANSFEREE;
    }
    int error = raft_transfer(core->raft, to);
    if (error != 0) {
        return error;
    }
    request->id = to;
    request->expires_ms = core->now_ms + core->config.request_timeout_ms;
    request->state = REQUEST_TRANSFER;
    request->reached = false;
    list_push_back(&core->members.transfers, &request->node);
    return 0;
}

static void transfer_end(struct core_request *request, int error)
{
    list_remove(&request->node);
    request->state = REQUEST_NONE;
    request->done(request, error, NULL);
}

/* Whether a transfer has failed: Raft aborted it after an election timeout, or the transferee disconnected, as when all
 * members stop at once. (etcd's MoveLeader waits for the request timeout.) A transferee that was never connected may
 * still succeed: a member that has just started hears the leader before the leader counts it as connected. */
static bool transfer_failed(const struct core *core, struct core_request *request)
{
    struct raft_status status = raft_status(core->raft);
    bool active = members_active_since(core, request->id) != 0;
    request->reached |= active;
    return status.role == RAFT_LEADER && ((request->reached && !active) || status.transferee == RAFT_NONE);
}

void members_slice(struct core *core)
{
    list_each(node, &core->members.transfers)
    {
        struct core_request *request = container_of(node, struct core_request, node);
        if (core->leader == request->id || core->now_ms >= request->expires_ms || transfer_failed(core, request)) {
            transfer_end(request, core->leader == request->id ? 0 : ERR_TIMEOUT_LEADER_TRANSFER);
        }
    }
    if (!list_empty(&core->members.waiting) && may_propose(core)) {
        propose_next(core);
    }
}

uint64_t members_deadline(const struct core *core)
{
    if (!list_empty(&core->members.waiting) && may_propose(core)) {
        return core->now_ms;
    }
    uint64_t at = UINT64_MAX;
    if (!list_empty(&core->members.transfers)) {
        uint64_t expires = list_first(&core->members.transfers, struct core_request, node)->expires_ms;
        at = expires < at ? expires : at;
    }
    return at;
}

void members_fail_all(struct core *core, int error)
{
    while (!list_empty(&core->members.transfers)) {
        transfer_end(list_first(&core->members.transfers, struct core_request, node), error);
    }
}
