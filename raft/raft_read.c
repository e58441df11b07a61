/* ReadIndex: linearizable reads without a log entry (Raft thesis 6.4). Reads wait until the leader has committed an
 * entry of its own term (step 1; etcd's PR14258). The leader then confirms its leadership with a round of heartbeats
 * that started after the read (step 3); all waiting reads share that round. A sole voter needs no round. A follower
 * forwards reads to the leader. */
#include "base/canary.h"
#include "base/check.h"
#include "base/containers/array.h"
#include "base/error.h"
#include "raft/raft_impl.h"
#include <stdlib.h>

/* --- queues ------------------------------------------------------------------------------------------------------- */

static void push(struct read_queue *q, struct read_request request)
{
    if (q->head + q->count == q->capacity) {
        if (q->head < q->count || q->capacity == 0) {
            q->capacity = q->capacity * 2 + 16;
            q->list = mem_realloc(q->list, q->capacity * sizeof *q->list);
        }
        memmove(q->list, q->list + q->head, q->count * sizeof *q->list);
        q->head = 0;
    }
    q->list[q->head + q->count++] = request;
}

static struct read_request pop(struct read_queue *q)
{
    CHECK(q->count > 0);
    q->count--;
    return q->list[q->head++];
}

static void drop(struct raft *r, struct read_request request)
{
    if (request.from == RAFT_NONE) {
        raft_read_answer(r, request.context, 0, ERR_AGAIN);
    }
    shared_unref(request.data);
}

static void drop_all(struct raft *r, struct read_queue *q)
{
    while (q->count > 0) {
        drop(r, pop(q));
    }
}

/* --- responses ---------------------------------------------------------------------------------------------------- */

void raft_read_answer(struct raft *r, uint64_t context, uint64_t index, int error)
{
    ARRAY_MAKE_ROOM(r->reads, r->read_count, r->read_capacity, 16);
    r->reads[r->read_count++] = (struct raft_read){.context = context, .index = index, .error = error};
}

static void respond(struct raft *r, struct read_request request)
{
    if (request.from == RAFT_NONE) {
        raft_read_answer(r, request.context, request.index, 0);
        return;
    }
    raft_commit_awaited(r, request.from, request.index);
    struct raft_message *m = raft_message_now(r, RAFT_MSG_READ_INDEX_RESPONSE, request.from);
    m->index = request.index;
    raft_attach(r, m, request.data);
    shared_unref(request.data);
}

/* --- the leader --------------------------------------------------------------------------------------------------- */

bool raft_own_term_committed(const struct raft *r)
{
    return raft_log_term(&r->log, r->commit) == r->term;
}

uint64_t raft_reads_position(const struct raft *r)
{
    return r->confirmed_reads + r->confirming.count;
}

void raft_reads_begin(struct raft *r, struct read_request request)
{
    if (!raft_own_term_committed(r) && !CANARY(READ_BEFORE_OWN_TERM)) {
        push(&r->held_reads, request);
        return;
    }
    request.index = r->commit;
    if (CANARY(READ_WITHOUT_QUORUM) || (raft_alone(r) && r->confirming.count == 0)) {
        respond(r, request);
        return;
    }
    push(&r->confirming, request);
    r->heartbeat_wanted = true;
}

void raft_reads_confirm(struct raft *r)
{
    uint64_t position = raft_quorum_read_ack(r);
    while (r->confirming.count > 0 && r->confirmed_reads < position) {
        respond(r, pop(&r->confirming));
        r->confirmed_reads++;
    }
}

/* --- followers ---------------------------------------------------------------------------------------------------- */

/* The low bits of a request's id count the attempts for one read. */
#define ATTEMPT_BITS 8
#define LAST_ATTEMPT ((1u << ATTEMPT_BITS) - 1)

static struct read_request *find_asked(struct raft *r, uint64_t context)
{
    for (size_t i = 0; i < r->asked.count; i++) {
        struct read_request *asked = &r->asked.list[r->asked.head + i];
        if (asked->context == context) {
            return asked;
        }
    }
    return NULL;
}

/* No id is sent twice. A leader of etcd 3.5 or 3.6 would take a late heartbeat response for the first request as
 * confirming the second, and with it every read that it has queued in between (etcd#20418). */
static uint64_t next_id(struct raft *r, uint64_t context)
{
    struct read_request *before = find_asked(r, context);
    if (before != NULL && (before->index & LAST_ATTEMPT) != LAST_ATTEMPT) {
        return ++before->index;
    }
    uint64_t id = r->next_read_id++ << ATTEMPT_BITS;
    if (before != NULL) {
        before->index = id; /* the attempts ran out; a client's request times out long before that */
    } else {
        push(&r->asked, (struct read_request){.context = context, .index = id});
    }
    return id;
}

static void forward_to_leader(struct raft *r, struct read_request request)
{
    if (request.data == NULL) {
        request.data = shared_new(8);
        put_be64(request.data->data, next_id(r, request.context));
    }
    const struct raft_entry entry = {.data = request.data};
    raft_forward(r, RAFT_MSG_READ_INDEX, request.from == RAFT_NONE ? r->id : request.from, &entry);
    struct raft_message *m = &r->out[r->out_count - 1];
    m->reject_hint = r->read_hint;
    r->read_hint = 0;
    if (request.from == RAFT_NONE) {
        m->log_term = r->term; /* see confirms_itself */
    }
    shared_unref(request.data);
}

/* The response to any attempt answers the read, because every attempt was sent after the read began. A response to a
 * request from an earlier term, or from before a restart, matches nothing. */
void raft_step_read_index_response(struct raft *r, const struct raft_message *m)
{
    struct bytes name = shared_bytes(m->entries[0].data);
    if (name.len != 8 || r->role == RAFT_LEADER) {
        return;
    }
    uint64_t id = get_be64(name.data);
    for (size_t i = 0; i < r->asked.count; i++) {
        struct read_request *asked = &r->asked.list[r->asked.head + i];
        if (id >> ATTEMPT_BITS == asked->index >> ATTEMPT_BITS && id <= asked->index) {
            raft_read_answer(r, asked->context, m->index, 0);
            memmove(asked, asked + 1, (r->asked.count - i - 1) * sizeof *asked);
            r->asked.count--;
            return;
        }
    }
}

/* --- all roles ---------------------------------------------------------------------------------------------------- */

static void route_read(struct raft *r, struct read_request request)
{
    if (r->role == RAFT_LEADER) {
        raft_reads_begin(r, request);
    } else if (r->leader != RAFT_NONE) {
        forward_to_leader(r, request);
    } else if (request.from == RAFT_NONE) {
        push(&r->held_reads, request);
    } else {
        shared_unref(request.data); /* no leader is known; the requesting member will retry */
    }
}

void raft_read_index(struct raft *r, uint64_t context)
{
    raft_event(r);
    r->dirty = true;
    route_read(r, (struct read_request){.context = context});
}

void raft_read_hint(struct raft *r, uint64_t bits)
{
    r->read_hint |= bits;
}

/* Raft thesis 6.4, step 3, needs a quorum that was still in the leader's term after the read began. A follower's
 * request proves that for the follower, because it carries the follower's term. With the leader, that is a quorum of
 * three. */
static bool confirms_itself(struct raft *r, const struct raft_message *m)
{
    if (r->role != RAFT_LEADER || m->log_term != r->term || !raft_own_term_committed(r)) {
        return false;
    }
    return raft_quorum_with(r, m->from) || CANARY(READ_WITH_ANY_FOLLOWER);
}

void raft_step_read_index(struct raft *r, const struct raft_message *m)
{
    struct read_request request = {.from = m->from, .data = shared_ref(m->entries[0].data)};
    raft_read_hint(r, m->log_term != 0 ? m->reject_hint : UINT64_MAX);
    if (confirms_itself(r, m)) {
        r->hint_wanted = true;
        request.index = r->commit;
        respond(r, request);
        return;
    }
    route_read(r, request);
}

void raft_reads_release(struct raft *r)
{
    if (r->held_reads.count == 0 || r->leader == RAFT_NONE || (r->role == RAFT_LEADER && !raft_own_term_committed(r))) {
        return;
    }
    for (size_t n = r->held_reads.count; n > 0; n--) {
        route_read(r, pop(&r->held_reads));
    }
}

/* Local reads that are still held keep waiting. Other local reads fail with ERR_AGAIN, and remote ones are dropped. */
void raft_reads_reset(struct raft *r)
{
    for (size_t n = r->held_reads.count; n > 0; n--) {
        struct read_request request = pop(&r->held_reads);
        if (request.from == RAFT_NONE) {
            push(&r->held_reads, request);
        } else {
            drop(r, request);
        }
    }
    drop_all(r, &r->confirming);
    drop_all(r, &r->asked);
    r->confirmed_reads = 0;
}

void raft_reads_free(struct raft *r)
{
    drop_all(r, &r->held_reads);
    drop_all(r, &r->confirming);
    drop_all(r, &r->asked);
    free(r->held_reads.list);
    free(r->confirming.list);
    free(r->asked.list);
    free(r->reads);
}
