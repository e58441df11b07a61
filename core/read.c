/* Linearizable reads. All barriers that arrived since the last event-loop iteration share one ReadIndex request, and
 * pass once the state machine has applied that index. Ranges and read-only txns then run in small steps, round
 * robin. */
#include "core/core_impl.h"

#include "base/canary.h"
#include "base/check.h"
#include <limits.h>

#define STEP_COST 8 /* the fixed cost of a step, in the units of KV_BUDGET */
#define MAX_ASKED 2 /* concurrent ReadIndex requests */

enum read_state { READ_NONE, READ_BARRIER, READ_READY, READ_RUNNING, READ_COLD, READ_OPEN };

/* --- barriers ----------------------------------------------------------------------------------------------------- */

static struct core_read_batch *gathering(struct core *core)
{
    if (core->reads.gathering == NULL) {
        core->reads.gathering = mem_zalloc(sizeof *core->reads.gathering);
        list_init(&core->reads.gathering->requests);
        list_init(&core->reads.gathering->narrow);
        list_init(&core->reads.gathering->node);
    }
    return core->reads.gathering;
}

int core_barrier(struct core *core, struct core_request *request)
{
    int error = core->stopping ? ERR_STOPPED : core_refusal(core);
    if (error != 0) {
        return error;
    }
    request->state = REQUEST_READING;
    list_push_back(&gathering(core)->requests, &request->node);
    core->stats.reads_pending++;
    return 0;
}

int read_narrow_barrier(struct core *core, struct core_request *request, uint16_t subject)
{
    int error = core_barrier(core, request);
    if (error == 0) {
        request->subject = subject;
        list_remove(&request->node);
        list_push_back(&core->reads.gathering->narrow, &request->node);
    }
    return error;
}

int core_auth_barrier(struct core *core, struct core_request *request)
{
    return read_narrow_barrier(core, request, SUBJECT_AUTH);
}

void read_announce(struct core *core, struct bytes key)
{
    gathering(core)->slots |= UINT64_C(1) << watch_slot(key);
}

int core_key_barrier(struct core *core, struct core_request *request, struct bytes key)
{
    int error = core_barrier(core, request);
    if (error == 0) {
        read_announce(core, key);
    }
    return error;
}

void read_cancel(struct core *core, struct core_request *barrier)
{
    core->stats.reads_pending--;
    list_remove(&barrier->node);
    barrier->state = REQUEST_NONE;
}

/* One ReadIndex request serves a whole batch. While two are outstanding (etcd: one), the next batch keeps growing. */
static bool may_ask(const struct core *core)
{
    return core->reads.gathering != NULL && core->reads.asked < MAX_ASKED;
}

static void request_index(struct core *core, const struct core_read_batch *batch)
{
    raft_read_hint(core->raft, batch->slots);
    raft_read_index(core->raft, batch->context);
}

void read_ask(struct core *core)
{
    struct core_read_batch *batch = core->reads.gathering;
    if (batch != NULL && batch->begun_ms == 0) {
        batch->begun_ms = core->now_ms;
    }
    if (!may_ask(core)) {
        return;
    }
    core->reads.gathering = NULL;
    core->reads.asked++;
    batch->asked = true;
    batch->context = core->reads.next_context++;
    batch->asked_ms = core->now_ms;
    list_push_back(&core->reads.batches, &batch->node);
    if (core->reads.check_ms > core->now_ms + CORE_READ_RETRY_MS) {
        core->reads.check_ms = core->now_ms + CORE_READ_RETRY_MS;
    }
    request_index(core, batch);
}

void read_answered(struct core *core, const struct raft_read *read)
{
    list_each(node, &core->reads.batches)
    {
        struct core_read_batch *batch = container_of(node, struct core_read_batch, node);
        if (batch->context != read->context || batch->answered) {
            continue;
        }
        if (read->error == 0) {
            batch->answered = true;
            batch->index = read->index;
            batch->asked = false;
            core->reads.asked--;
        } else {
            batch->lost = true; /* the role or term changed; read_ask_again or read_leader_changed follows */
        }
        return;
    }
}

/* Once a leader has applied the first entry of its term, Raft can serve all of them (mvcc.md "Linearizable reads"). */
void read_ask_again(struct core *core)
{
    list_each(node, &core->reads.batches)
    {
        struct core_read_batch *batch = container_of(node, struct core_read_batch, node);
        if (!batch->answered && batch->lost) {
            batch->lost = false;
            batch->asked_ms = core->now_ms;
            request_index(core, batch);
        }
    }
}

static void end_barrier(struct core *core, struct core_request *request, int error)
{
    request->state = REQUEST_NONE;
    core->stats.reads_pending--;
    request->agreed_ns = error == 0 ? core->clock_ns : 0;
    request->done(request, error, NULL);
}

/* Finishes at most `max` requests of a batch, and frees the batch once it is empty. Returns how many it finished. */
static unsigned end_batch(struct core *core, struct core_read_batch *batch, int error, unsigned max)
{
    unsigned ended = 0;
    struct list *node = NULL;
    list_splice(&batch->requests, &batch->narrow);
    while (ended < max && (node = list_pop_front(&batch->requests)) != NULL) {
        ended++;
        end_barrier(core, container_of(node, struct core_request, node), error);
    }
    if (list_empty(&batch->requests)) {
        core->reads.asked -= batch->asked;
        list_remove(&batch->node);
        free(batch);
    }
    return ended;
}

/* Asks the new leader. etcd fails these reads instead, but many clients do not retry them. */
void read_leader_changed(struct core *core)
{
    list_each(node, &core->reads.batches)
    {
        struct core_read_batch *batch = container_of(node, struct core_read_batch, node);
        if (!batch->answered) {
            core->stats.reads_failed_total++;
            batch->context = core->reads.next_context++;
            batch->lost = true;
        }
    }
    read_ask_again(core);
}

static struct core_read_batch *first_batch(const struct core *core)
{
    return list_empty(&core->reads.batches) ? NULL : list_first(&core->reads.batches, struct core_read_batch, node);
}

static bool overdue(const struct core *core, const struct core_read_batch *batch)
{
    return batch != NULL && batch->begun_ms != 0 && core->now_ms >= batch->begun_ms + core->config.request_timeout_ms;
}

/* Batches time out in the order in which they started. The batch that is still gathering is the newest. */
static struct core_read_batch *first_overdue(struct core *core)
{
    struct core_read_batch *batch = first_batch(core);
    if (batch == NULL && overdue(core, core->reads.gathering)) {
        batch = core->reads.gathering;
        core->reads.gathering = NULL;
        list_push_back(&core->reads.batches, &batch->node);
    }
    return overdue(core, batch) ? batch : NULL;
}

static bool time_out(struct core *core)
{
    unsigned left = CORE_TURN_ENTRIES;
    struct core_read_batch *batch;
    while (left > 0 && (batch = first_overdue(core)) != NULL) {
        core->stats.reads_slow_total++;
        left -= end_batch(core, batch, ERR_TIMEOUT, left);
    }
    return left == 0;
}

bool read_retry(struct core *core)
{
    bool more = time_out(core);
    if (core->now_ms < core->reads.check_ms) {
        return more;
    }
    core->reads.check_ms = UINT64_MAX;
    list_each(node, &core->reads.batches)
    {
        struct core_read_batch *batch = container_of(node, struct core_read_batch, node);
        if (!batch->asked) {
            continue;
        }
        if (core->now_ms >= batch->asked_ms + CORE_READ_RETRY_MS) {
            batch->asked_ms = core->now_ms;
            batch->lost = false;
            core->stats.reads_repeated_total++;
            request_index(core, batch);
        }
        if (core->reads.check_ms > batch->asked_ms + CORE_READ_RETRY_MS) {
            core->reads.check_ms = batch->asked_ms + CORE_READ_RETRY_MS;
        }
    }
    return more;
}

uint64_t read_deadline(const struct core *core)
{
    if (may_ask(core)) {
        return core->now_ms;
    }
    const struct core_read_batch *batch = first_batch(core) != NULL ? first_batch(core) : core->reads.gathering;
    if (batch == NULL) {
        return UINT64_MAX;
    }
    if (batch->begun_ms == 0) {
        return core->now_ms;
    }
    uint64_t over = batch->begun_ms + core->config.request_timeout_ms;
    return over < core->reads.check_ms ? over : core->reads.check_ms;
}

/* --- ranges ------------------------------------------------------------------------------------------------------- */

static void range_ready(struct core_request *barrier, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core_range *range = barrier->owner;
    if (error != 0) {
        range->state = READ_NONE;
        range->done(range, error);
        return;
    }
    range->state = READ_READY;
    range->agreed_ns = barrier->agreed_ns;
    list_push_back(&range->core->reads.ranges, &range->node);
}

/* Identifies the user, with the current auth state. */
static int identify_user(core_who *who, void *owner, struct auth_who *out)
{
    *out = (struct auth_who){.name = ""};
    return who == NULL ? 0 : who(owner, out);
}

static int permit_range(struct core *core, const struct core_range *range)
{
    struct auth_who who;
    int error = identify_user(range->who, range->owner, &who);
    return error != 0 ? error : kv_permit_range(core->kv, &who, range->request);
}

int core_range(struct core *core, struct core_range *range, const Etcdserverpb__RangeRequest *request)
{
    range->core = core;
    range->request = request;
    range->authorized = CANARY(REVOKED_YET_ALLOWED) && permit_range(core, range) == 0;
    range->barrier = (struct core_request){.done = range_ready, .owner = range};
    if (!request->serializable) {
        range->state = READ_BARRIER;
        return core_key_barrier(core, &range->barrier, bytes_of(request->key.data, request->key.len));
    }
    if (core->stopping) {
        return ERR_STOPPED;
    }
    range->state = READ_READY;
    list_push_back(&core->reads.ranges, &range->node);
    return 0;
}

void core_range_resume(struct core_range *range)
{
    CHECK(range->state == READ_COLD);
    range->state = READ_RUNNING;
    list_push_back(&range->core->reads.ranges, &range->node);
}

void core_range_cancel(struct core_range *range)
{
    switch (range->state) {
    case READ_BARRIER:
        read_cancel(range->core, &range->barrier);
        break;
    case READ_RUNNING:
        list_remove(&range->node);
        kv_range_end(&range->range);
        break;
    case READ_COLD:
        kv_range_end(&range->range);
        break;
    case READ_READY:
        list_remove(&range->node);
        break;
    default:
        break;
    }
    range->state = READ_NONE;
}

static void finish_range(struct core_range *range, int error)
{
    if (range->state == READ_RUNNING && error != 0) {
        kv_range_end(&range->range);
    }
    list_remove(&range->node);
    range->state = error == 0 ? READ_OPEN : READ_NONE;
    range->done(range, error);
}

static int start_range(struct core *core, struct core_range *range)
{
    int error = range->authorized ? 0 : permit_range(core, range);
    return error != 0 ? error : kv_range_start(core->kv, range->request, &range->range);
}

/* Lets the caller prefetch the range's records. Returns true if the range is out of the list meanwhile. */
static bool pause_range(struct core_range *range)
{
    if (range->cold == NULL) {
        kv_fetch_end(kv_range_fetch(&range->range));
        return false;
    }
    list_remove(&range->node);
    range->state = READ_COLD;
    range->cold(range);
    return true;
}

/* Runs one slice of a range. *cost includes the response. Returns true if it is out of the list. */
static bool range_step(struct core *core, struct list *node, uint64_t *cost)
{
    struct core_range *range = container_of(node, struct core_range, node);
    int error = 0;
    if (range->state == READ_READY) {
        error = start_range(core, range);
        range->state = error == 0 ? READ_RUNNING : READ_READY;
    }
    if (error == 0) {
        error = kv_range_resolve(&range->range, KV_BUDGET);
        *cost = KV_BUDGET;
        if (error == KV_MORE) {
            return false;
        }
        if (error == KV_COLD) {
            return pause_range(range);
        }
        if (2 * range->range.kvs < KV_BUDGET) {
            *cost = STEP_COST + 2 * range->range.kvs;
        }
    }
    finish_range(range, error);
    return true;
}

/* --- read-only txns ----------------------------------------------------------------------------------------------- */

static void txn_ready(struct core_request *barrier, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core_txn_read *txn = barrier->owner;
    if (error != 0) {
        txn->state = READ_NONE;
        txn->done(txn, error, NULL);
        return;
    }
    txn->state = READ_READY;
    txn->agreed_ns = barrier->agreed_ns;
    list_push_back(&txn->core->reads.txns, &txn->node);
}

int core_txn_read(struct core *core, struct core_txn_read *txn, const Etcdserverpb__TxnRequest *request,
                  struct arena *arena)
{
    txn->core = core;
    txn->kv = NULL;
    txn->read =
        (struct kv_txn_read){.request = request, .arena = arena, .deferred.above_bytes = txn->defer_above_bytes};
    txn->barrier = (struct core_request){.done = txn_ready, .owner = txn};
    if (!kv_txn_serializable(request)) {
        txn->state = READ_BARRIER;
        return core_barrier(core, &txn->barrier);
    }
    if (core->stopping) {
        return ERR_STOPPED;
    }
    txn->state = READ_READY;
    list_push_back(&core->reads.txns, &txn->node);
    return 0;
}

void core_txn_read_cancel(struct core_txn_read *txn)
{
    switch (txn->state) {
    case READ_BARRIER:
        read_cancel(txn->core, &txn->barrier);
        break;
    case READ_RUNNING:
        kv_txn_read_cancel(txn->kv, &txn->read);
        list_remove(&txn->node);
        break;
    case READ_READY:
        list_remove(&txn->node);
        break;
    default:
        break;
    }
    txn->state = READ_NONE;
}

static void finish_txn(struct core_txn_read *txn, int error, Etcdserverpb__TxnResponse *response)
{
    list_remove(&txn->node);
    txn->state = READ_NONE;
    txn->done(txn, error, response);
}

static bool txn_step(struct core *core, struct list *node, uint64_t *cost)
{
    struct core_txn_read *txn = container_of(node, struct core_txn_read, node);
    if (txn->kv == NULL) {
        int error = identify_user(txn->who, txn->owner, &txn->read.who);
        if (error != 0) {
            finish_txn(txn, error, NULL);
            return true;
        }
        txn->kv = core->kv; /* the txn stays on this generation, even if a snapshot replaces it */
    }
    txn->state = READ_RUNNING;
    if (kv_txn_read_step(txn->kv, &txn->read, KV_BUDGET) == KV_MORE) {
        *cost = KV_BUDGET;
        return false;
    }
    *cost += STEP_COST * (txn->read.request->n_compare + txn->read.request->n_success + txn->read.request->n_failure);
    Etcdserverpb__TxnResponse *response = txn->read.error == 0 ? txn->read.response : NULL;
    if (response != NULL && response->header != NULL) {
        core_header(core, response->header, false);
    }
    finish_txn(txn, txn->read.error, response);
    return true;
}

/* --- the turn ----------------------------------------------------------------------------------------------------- */

/* Runs one slice of each read, within the turn's budget. Unfinished reads move to the end of the list. */
static void serve_list(struct core *core, struct list *list,
                       bool (*step)(struct core *core, struct list *node, uint64_t *cost))
{
    uint64_t left = CORE_TURN_STEPS * KV_BUDGET;
    while (left > 0 && !list_empty(list)) {
        struct list *node = list->next;
        uint64_t cost = STEP_COST;
        if (!step(core, node, &cost)) {
            list_remove(node);
            list_push_back(list, node);
        }
        left -= cost < left && !core_turn_overdue(core) ? cost : left;
    }
}

static bool serve_barriers(struct core *core)
{
    unsigned left = CORE_TURN_ENTRIES;
    struct core_read_batch *batch;
    while ((batch = first_batch(core)) != NULL && batch->answered && batch->index <= core->applied) {
        if (left == 0) {
            return true;
        }
        left -= end_batch(core, batch, 0, left);
    }
    return false;
}

/* Passes the narrow barriers that no unapplied entry affects. The others then wait like ordinary barriers. */
static bool serve_narrow_barriers(struct core *core)
{
    unsigned left = CORE_TURN_ENTRIES;
    list_each(node, &core->reads.batches)
    {
        struct core_read_batch *batch = container_of(node, struct core_read_batch, node);
        if (!batch->answered || list_empty(&batch->narrow) || !unapplied_scan(core, batch->index)) {
            continue;
        }
        for (; !list_empty(&batch->narrow); left--) {
            if (left == 0) {
                return true;
            }
            struct core_request *request = container_of(list_pop_front(&batch->narrow), struct core_request, node);
            if (unapplied_affects(core, request->subject)) {
                list_push_back(&batch->requests, &request->node);
            } else {
                end_barrier(core, request, 0);
            }
        }
        if (list_empty(&batch->requests)) {
            end_batch(core, batch, 0, 0);
        }
    }
    return false;
}

bool read_serve(struct core *core)
{
    bool more = serve_barriers(core);
    more |= serve_narrow_barriers(core);
    serve_list(core, &core->reads.ranges, range_step);
    serve_list(core, &core->reads.txns, txn_step);
    return more || may_ask(core) || !list_empty(&core->reads.ranges) || !list_empty(&core->reads.txns);
}

void read_init(struct core *core)
{
    core->reads.next_context = 1;
    core->reads.check_ms = UINT64_MAX;
    list_init(&core->reads.batches);
    list_init(&core->reads.ranges);
    list_init(&core->reads.txns);
}

void read_refuse(struct core *core, int error)
{
    if (core->reads.gathering != NULL) {
        list_push_back(&core->reads.batches, &core->reads.gathering->node);
        core->reads.gathering = NULL;
    }
    while (!list_empty(&core->reads.batches)) {
        end_batch(core, first_batch(core), error, UINT_MAX);
    }
}

void read_fail_all(struct core *core, int error)
{
    read_refuse(core, error);
    while (!list_empty(&core->reads.ranges)) {
        finish_range(list_first(&core->reads.ranges, struct core_range, node), error);
    }
    while (!list_empty(&core->reads.txns)) {
        struct core_txn_read *txn = list_first(&core->reads.txns, struct core_txn_read, node);
        if (txn->state == READ_RUNNING) {
            kv_txn_read_cancel(txn->kv, &txn->read);
        }
        finish_txn(txn, error, NULL);
    }
}
