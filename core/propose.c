/* Tracks proposals: assigns a request id, encodes the request once, proposes it to Raft, and finds it again by id
 * when its entry is applied. A proposal is applied even if its caller has gone. */
#include "core/core_impl.h"

#include "base/check.h"
#include "base/pb/pb.h"
#include "core/quorum.h"
#include "kv/mvcc/txn_mixed.h"
#include "kv/raft_internal.pb-c.h"
#include "kv/usage/quota.h"

/* The protobuf tags (field number and wire type) of InternalRaftRequest and its RequestHeader. */
enum { PUT_TAG = 4 << 3 | 2, DELETE_TAG = 5 << 3 | 2, TXN_TAG = 6 << 3 | 2, HEADER_TAG = 100 << 3 | 2 };
enum { HEADER_ID_TAG = 1 << 3, HEADER_NAME_TAG = 2 << 3 | 2, HEADER_REVISION_TAG = 3 << 3 };
enum { HEADER_TIME_TAG = 1000 << 3 };

static struct core_request **bucket(struct core *core, uint64_t id)
{
    return &core->proposals.table[id % CORE_TABLE_BUCKETS];
}

/* The middle bits of a request ID are the start time, so that a restarted member reuses none of its old IDs. */
void propose_init(struct core *core)
{
    list_init(&core->proposals.fresh);
    list_init(&core->proposals.timeouts);
    list_init(&core->proposals.doubtful);
    list_init(&core->proposals.waiting);
    list_init(&core->proposals.behind_abandoned);
    uint64_t clock = (uint64_t)core->wall_ms & 0xffffffffff;
    core->proposals.next_id = (core->config.member_id & 0xffff) << 48 | clock << 8;
    core->proposals.first_id = core->proposals.next_id;
}

bool propose_is_from_earlier_run(const struct core *core, uint64_t id)
{
    const struct proposals *p = &core->proposals;
    return id >> 48 == p->first_id >> 48 && (id <= p->first_id || id > p->next_id); /* the clock may have gone back */
}

uint64_t core_next_id(struct core *core)
{
    return ++core->proposals.next_id;
}

static void table_add(struct core *core, struct core_request *request)
{
    struct core_request **head = bucket(core, request->id);
    request->next_in_table = *head;
    *head = request;
}

struct core_request *propose_find(struct core *core, uint64_t id)
{
    struct core_request *request = *bucket(core, id);
    while (request != NULL && request->id != id) {
        request = request->next_in_table;
    }
    return request;
}

/* As in etcd, an error response counts as a success. Only a proposal that never reached the log counts as failed. */
static void record_latency(struct core *core, const struct core_request *request)
{
    if (request->kind != 0 && request->begun_ns != 0) {
        histogram_observe(&core->times.requests[request->kind][request->state != REQUEST_WAITING],
                          core->clock_ns - request->begun_ns);
    }
}

struct core_request *propose_take(struct core *core, uint64_t id)
{
    for (struct core_request **at = bucket(core, id); *at != NULL; at = &(*at)->next_in_table) {
        struct core_request *request = *at;
        if (request->id == id) {
            *at = request->next_in_table;
            list_remove(&request->node);
            record_latency(core, request);
            if (request->state == REQUEST_WAITING) { /* it never reached a log */
                quota_release(core->kv, id);
            }
            shared_unref(request->data);
            request->state = REQUEST_NONE;
            core->stats.proposals_pending--;
            return request;
        }
    }
    return NULL;
}

/* The tag of a request whose encoded bytes can be copied into the entry unchanged; 0 for other requests. */
static uint8_t tag_of(const Etcdserverpb__InternalRaftRequest *internal)
{
    return internal->put != NULL            ? PUT_TAG
           : internal->delete_range != NULL ? DELETE_TAG
           : internal->txn != NULL          ? TXN_TAG
                                            : 0;
}

static uint8_t *put_number(uint8_t *at, uint64_t tag, uint64_t value)
{
    at += varint_put(at, tag);
    return at + varint_put(at, value);
}

static uint8_t *put_bytes(uint8_t *at, uint64_t tag, struct bytes value)
{
    at = put_number(at, tag, value.len);
    memcpy(at, value.data, value.len);
    return at + value.len;
}

static size_t time_field_size(const Etcdserverpb__RequestHeader *header)
{
    return header->time == 0 ? 0 : varint_size(HEADER_TIME_TAG) + varint_size((uint64_t)header->time);
}

/* Encodes the entry from the request's original bytes, followed by the header, which has the higher field number. */
static struct shared *encode_around(const Etcdserverpb__RequestHeader *header, uint8_t tag, struct bytes request)
{
    struct bytes name = bytes_str(header->username);
    size_t len = 1 + varint_size(header->id);
    len += name.len == 0 ? 0 : 1 + varint_size(name.len) + name.len;
    len += header->auth_revision == 0 ? 0 : 1 + varint_size(header->auth_revision);
    len += time_field_size(header);
    struct shared *data =
        shared_new(1 + varint_size(request.len) + request.len + varint_size(HEADER_TAG) + varint_size(len) + len);
    mem_prefault(data->data, data->len);
    uint8_t *at = put_bytes(data->data, tag, request);
    at = put_number(at, HEADER_TAG, len);
    at = put_number(at, HEADER_ID_TAG, header->id);
    at = name.len == 0 ? at : put_bytes(at, HEADER_NAME_TAG, name);
    at = header->auth_revision == 0 ? at : put_number(at, HEADER_REVISION_TAG, header->auth_revision);
    at = header->time == 0 ? at : put_number(at, HEADER_TIME_TAG, (uint64_t)header->time);
    CHECK(at == data->data + data->len);
    return data;
}

static struct shared *encode(const Etcdserverpb__InternalRaftRequest *internal, struct bytes encoded)
{
    uint8_t tag = tag_of(internal);
    if (tag != 0 && encoded.len > 0) {
        return encode_around(internal->header, tag, encoded);
    }
    struct shared *data = shared_new(pb_size(&internal->base));
    pb_write(&internal->base, data->data, data->len);
    return data;
}

/* The entry of a proposal that cannot go yet is kept until it can or the request's time is over. */
static void queue_entry(struct core_request *request, struct list *queue)
{
    struct core_waiting *waiting = mem_zalloc(sizeof *waiting);
    waiting->request = request;
    request->state = REQUEST_WAITING;
    request->waiting = waiting;
    list_push_back(queue, &waiting->node);
}

/* From now on its entry is known by its id. */
static void register_request(struct core *core, struct core_request *request, struct shared *data)
{
    request->data = data;
    request->waiting = NULL;
    request->state = REQUEST_PROPOSED;
    table_add(core, request);
    list_push_back(&core->proposals.fresh, &request->node);
    core->stats.proposals_pending++;
}

/* Whether this process has not run for an election timeout past Raft's deadline. */
static bool was_paused(const struct core *core, uint64_t now_ms)
{
    return core->raft_deadline_ms != 0 && now_ms > core->raft_deadline_ms &&
           now_ms - core->raft_deadline_ms > core->config.election_ms;
}

/* Timeouts start in a turn, because the core's clock does not advance between turns and may be far behind. */
void propose_stamp(struct core *core)
{
    if (was_paused(core, core->now_ms)) {
        core->proposals.held_until_ms = core->now_ms + 2 * (uint64_t)core->config.heartbeat_ms;
    }
    list_each(node, &core->proposals.fresh)
    {
        struct core_request *request = container_of(node, struct core_request, node);
        request->begun_ms = core->now_ms;
        request->begun_ns = core->clock_ns;
        request->expires_ms = core->now_ms + core->config.request_timeout_ms;
    }
    list_splice(&core->proposals.timeouts, &core->proposals.fresh);
}

void propose_queue(struct core *core, struct core_request *request, struct shared *data, struct list *queue)
{
    request->index = 0;
    register_request(core, request, data);
    queue_entry(request, queue);
}

/* A proposal waits if there is no leader, and also during a leadership transfer, where etcd refuses it (raft.md "etcd's
 * use of proposals"). In both cases it has reached no log. */
static bool must_wait(int error)
{
    return error == ERR_NO_LEADER || error == ERR_PROPOSAL_DROPPED;
}

/* After a pause, the other members may have closed their connections and elected another leader. The proposals of all
 * clients that waited would be lost, so they wait a little longer, until this member has found out. */
bool propose_is_held(const struct core *core)
{
    return core->now_ms < core->proposals.held_until_ms || was_paused(core, core_clock_ns(core) / 1000000);
}

/* Gives the entry to Raft. On the leader, also sets request->index. */
static int give_to_raft(struct core *core, struct core_request *request, struct shared *data, enum propose_kind kind)
{
    struct raft_position at = {0};
    if (kind == PROPOSE_LEADING && raft_status(core->raft).role != RAFT_LEADER) {
        return ERR_NOT_LEADER;
    }
    if (kind != PROPOSE_LEADING && propose_is_held(core)) {
        return ERR_NO_LEADER;
    }
    int error = raft_propose(core->raft, RAFT_ENTRY_NORMAL, data, &at);
    request->index = at.index;
    return kind == PROPOSE_LEADING && must_wait(error) ? ERR_NOT_LEADER : error;
}

/* A proposal keeps its quota reservation (its hold) after a cancellation or a timeout, because it may still be applied.
 * It counts as lost once the request timeout has passed and this member has applied its expected index. */
static void release_lost_holds(struct core *core)
{
    const struct quota_hold *hold;
    while ((hold = quota_oldest_hold(core->kv)) != NULL && hold->expires_ms <= core->now_ms &&
           (core->applied >= hold->index || core->applied >= raft_status(core->raft).last_index)) {
        quota_release(core->kv, hold->request_id);
    }
}

/* etcd refuses an anonymous write only when it applies it. A large one would delay everybody else's writes until then. */
static bool is_large_anonymous_write(const struct core *core, const struct core_request *request,
                                     const Etcdserverpb__InternalRaftRequest *internal, size_t bytes)
{
    enum { CHEAP_BYTES = 1024 };
    return bytes > CHEAP_BYTES && request->who.revision == 0 && kv_auth(core->kv)->enabled &&
           (internal->put != NULL || internal->delete_range != NULL || internal->txn != NULL);
}

/* The checks are in etcd's order, so that a request with several faults gets etcd's error. */
static int admit(struct core *core, struct core_request *request, const Etcdserverpb__InternalRaftRequest *internal,
                 size_t bytes)
{
    int error = core_refusal(core);
    error = error != 0 ? error : space_admit(core, internal, bytes);
    if (error == 0 && is_large_anonymous_write(core, request, internal, bytes)) {
        error = ERR_USER_EMPTY;
    }
    if (error == 0 && internal->txn != NULL) {
        error = txn_mixed_admit(core->kv, request->who, internal->txn, &request->refusal);
    }
    if (error != 0) {
        return error;
    }
    struct quota_admission admission = {.request = internal, .request_id = request->id, .who = request->who};
    release_lost_holds(core);
    error = quota_admit(core->kv, &admission);
    request->refusal = admission.refusal;
    if (admission.hold != NULL) {
        admission.hold->expires_ms = core->now_ms + core->config.request_timeout_ms;
        admission.hold->index = raft_status(core->raft).last_index + 1;
    }
    return error;
}

/* Authenticate and listing alarms go through the Raft log, as in etcd, but change no stored data. */
static bool stores_nothing(const Etcdserverpb__InternalRaftRequest *internal)
{
    return internal->authenticate != NULL ||
           (internal->alarm != NULL && internal->alarm->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET);
}

/* A request arrives between two turns, and the last turn of an idle member may be long ago. */
int64_t propose_wall_now_ms(const struct core *core)
{
    uint64_t now_ms = core_clock_ns(core) / 1000000;
    return core->wall_ms + (int64_t)(now_ms > core->now_ms ? now_ms - core->now_ms : 0);
}

int propose_internal(struct core *core, struct core_request *request, Etcdserverpb__InternalRaftRequest *internal,
                     enum propose_kind kind)
{
    request->refusal = NULL;
    if (core->stopping) {
        return ERR_STOPPED;
    }
    if (core_files_missing(core) && !stores_nothing(internal)) {
        return ERR_MEMBER_FILES_MISSING;
    }
    Etcdserverpb__RequestHeader header = ETCDSERVERPB__REQUEST_HEADER__INIT;
    request->id = core_next_id(core);
    request->kind = core_kind_of_entry(&internal->base);
    header.id = request->id;
    header.time = propose_wall_now_ms(core) / 1000;
    header.expiry = internal->lease_revoke != NULL && kind == PROPOSE_LEADING;
    if (request->who.name != NULL) {
        header.username = (char *)(uintptr_t)request->who.name;
        header.auth_revision = request->who.revision;
    }
    internal->header = &header;
    struct shared *data = encode(internal, request->encoded);
    internal->header = NULL;
    /* etcd's header has no time, and a request that etcd accepts must not be too large here. */
    int error = kind == PROPOSE_ADMITTED ? admit(core, request, internal, data->len - time_field_size(&header)) : 0;
    /* A full disk can stop apply, so the requests that free space must still reach the log. */
    if (error == 0 && kind == PROPOSE_ADMITTED && abandoned_holds(core) && !space_is_freed_by(internal) &&
        !request->cleans_up) {
        propose_queue(core, request, data, &core->proposals.behind_abandoned);
        return 0;
    }
    if (error == 0) {
        error = give_to_raft(core, request, data, kind);
    }
    if (error != 0 && !must_wait(error)) {
        quota_release(core->kv, request->id);
        shared_unref(data);
        return error;
    }
    register_request(core, request, data);
    if (error != 0) {
        queue_entry(request, &core->proposals.waiting);
    }
    return 0;
}

int core_propose(struct core *core, struct core_request *request, Etcdserverpb__InternalRaftRequest *internal)
{
    return propose_internal(core, request, internal, PROPOSE_ADMITTED);
}

void propose_unqueue(struct core_waiting *waiting)
{
    list_remove(&waiting->node);
    waiting->request->waiting = NULL;
    free(waiting);
}

void propose_end(struct core *core, struct core_request *request, int error)
{
    if (request->waiting != NULL) {
        propose_unqueue(request->waiting);
    }
    CHECK(propose_take(core, request->id) == request);
    if (request->promotes) {
        members_promoted(core, error);
    }
    if (request->done != NULL) {
        request->done(request, error, NULL);
    }
}

void propose_waiting(struct core *core)
{
    while (!list_empty(&core->proposals.waiting)) {
        struct core_waiting *waiting = list_first(&core->proposals.waiting, struct core_waiting, node);
        struct core_request *request = waiting->request;
        int error = give_to_raft(core, request, request->data, PROPOSE_OWN);
        if (must_wait(error)) {
            return;
        }
        propose_unqueue(waiting);
        request->state = REQUEST_PROPOSED;
        if (error != 0) {
            propose_end(core, request, error);
        }
    }
}

void propose_resume(struct core *core)
{
    abandoned_forget_applied(core);
    if (!list_empty(&core->proposals.behind_abandoned) && !abandoned_holds(core)) {
        list_splice(&core->proposals.waiting, &core->proposals.behind_abandoned);
        propose_waiting(core);
    }
}

/* --- lost proposals and timeouts ---------------------------------------------------------------------------------- */

/* A proposal that was sent to the old leader may be lost, and only a timeout can show that. So it now gets at most one
 * election timeout. All get the same limit, which keeps both lists sorted. Queued proposals are not affected. */
void propose_leader_changed(struct core *core)
{
    uint64_t over = core->now_ms + core->config.election_ms;
    propose_stamp(core);
    for (struct list *node = core->proposals.timeouts.next, *next; node != &core->proposals.timeouts; node = next) {
        struct core_request *request = container_of(node, struct core_request, node);
        next = node->next;
        if (request->state == REQUEST_PROPOSED) {
            request->expires_ms = request->expires_ms < over ? request->expires_ms : over;
            list_remove(node);
            list_push_back(&core->proposals.doubtful, node);
        }
    }
}

/* This member has stopped serving. Queued proposals are in no log, so they fail at once and their clients may retry
 * elsewhere. The others get a shorter timeout, because this member will not learn their outcome. */
void propose_refuse(struct core *core, int refusal)
{
    struct list waiting;
    list_init(&waiting);
    list_splice(&waiting, &core->proposals.waiting);
    list_splice(&waiting, &core->proposals.behind_abandoned);
    while (!list_empty(&waiting)) {
        propose_end(core, list_first(&waiting, struct core_waiting, node)->request, refusal);
    }
    propose_leader_changed(core);
}

/* True if the new leader's first entry is applied, and the old leader was disconnected before the election. One that
 * was still connected, as after a leadership transfer, may have forwarded proposals that are not yet committed. */
static bool old_leader_is_gone(const struct core *core)
{
    uint64_t old = core->elected.previous;
    return old != RAFT_NONE && old != core->config.member_id && old != core->elected.leader &&
           core->env->active_since_ms != NULL && !core->elected.previous_was_connected &&
           members_active_since(core, old) == 0 && raft_term_at(core->raft, core->applied) == core->elected.term;
}

/* A proposal is lost if another entry was applied in its place, or if it went to a leader that is gone. */
void propose_end_lost(struct core *core)
{
    if (list_empty(&core->proposals.doubtful)) {
        return;
    }
    bool gone = old_leader_is_gone(core);
    struct list now;
    list_init(&now);
    list_splice(&now, &core->proposals.doubtful);
    struct list *node;
    while ((node = list_pop_front(&now)) != NULL) {
        struct core_request *request = container_of(node, struct core_request, node);
        list_push_back(&core->proposals.doubtful, node);
        if (request->index == 0 ? gone : request->index <= core->applied) {
            propose_end(core, request, ERR_TIMEOUT_DUE_TO_LEADER_FAIL);
        }
    }
}

static bool reached_since(struct core *core, uint64_t id, uint64_t since_ms)
{
    if (id == core->config.member_id || core->env->active_since_ms == NULL) {
        return true;
    }
    uint64_t active = core->env->active_since_ms(core->env, id);
    return active != 0 && active < since_ms;
}

/* This selects the text of a timeout, so it counts learners, as etcd does. */
static bool quorum_reached_since(struct core *core, uint64_t since_ms)
{
    size_t count, reached = 0;
    const struct kv_member *members = kv_members(core->kv, &count);
    for (size_t i = 0; i < count; i++) {
        reached += reached_since(core, members[i].id, since_ms);
    }
    return quorum_is_met(reached, count);
}

/* Chooses among etcd's errors for a proposal that timed out (errors.tsv). */
static int timeout_error(struct core *core, const struct core_request *request)
{
    if (request->state == REQUEST_WAITING && (core->leader == RAFT_NONE || !abandoned_holds(core))) {
        return ERR_CONTEXT_DEADLINE_EXCEEDED; /* it never found a leader (grpc.md) */
    }
    if (request->begun_ms < core->elected.ms &&
        request->begun_ms + 2 * (uint64_t)core->config.election_ms > core->elected.ms) {
        return ERR_TIMEOUT_DUE_TO_LEADER_FAIL;
    }
    bool reached = core->leader == RAFT_NONE                ? true
                   : core->leader != core->config.member_id ? reached_since(core, core->leader, request->begun_ms)
                                                            : quorum_reached_since(core, request->begun_ms);
    return reached ? ERR_TIMEOUT : ERR_TIMEOUT_DUE_TO_CONNECTION_LOST;
}

static struct core_request *first_due(struct core *core, struct list *list)
{
    struct core_request *request = list_empty(list) ? NULL : list_first(list, struct core_request, node);
    return request != NULL && request->expires_ms <= core->now_ms ? request : NULL;
}

bool propose_timeouts(struct core *core)
{
    if (core->proposals.held_until_ms != 0 && core->now_ms >= core->proposals.held_until_ms) {
        core->proposals.held_until_ms = 0;
        propose_waiting(core);
    }
    for (unsigned i = 0; i < CORE_TURN_ENTRIES; i++) {
        struct core_request *request = first_due(core, &core->proposals.doubtful);
        if (request != NULL) {
            core->stats.proposals_failed_total++;
            propose_end(core, request, ERR_TIMEOUT_DUE_TO_LEADER_FAIL);
            continue;
        }
        request = first_due(core, &core->proposals.timeouts);
        if (request == NULL) {
            return false;
        }
        core->stats.proposals_failed_total++;
        abandoned_add(core, request);
        propose_end(core, request, timeout_error(core, request));
    }
    return true;
}

void propose_fail_all(struct core *core, int error)
{
    list_splice(&core->proposals.doubtful, &core->proposals.timeouts);
    list_splice(&core->proposals.doubtful, &core->proposals.fresh);
    while (!list_empty(&core->proposals.doubtful)) {
        propose_end(core, list_first(&core->proposals.doubtful, struct core_request, node), error);
    }
}

uint64_t propose_deadline(const struct core *core)
{
    uint64_t at = list_empty(&core->proposals.fresh) ? UINT64_MAX : core->now_ms;
    if (!list_empty(&core->proposals.timeouts)) {
        at = list_first(&core->proposals.timeouts, struct core_request, node)->expires_ms;
    }
    if (!list_empty(&core->proposals.doubtful)) {
        uint64_t doubtful = list_first(&core->proposals.doubtful, struct core_request, node)->expires_ms;
        at = doubtful < at ? doubtful : at;
    }
    uint64_t held = core->proposals.held_until_ms;
    return held != 0 && held < at ? held : at;
}

void own_propose(struct core *core, struct core_own *own, Etcdserverpb__InternalRaftRequest *internal,
                 enum propose_kind kind,
                 void (*done)(struct core_request *request, int error, ProtobufCMessage *response))
{
    CHECK(!own->in_flight);
    own->core = core;
    own->request.owner = own;
    own->request.done = done;
    own->retry_ms = core->now_ms + core->config.election_ms;
    own->in_flight = propose_internal(core, &own->request, internal, kind) == 0;
}
