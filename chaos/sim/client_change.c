/* Changes that clients ask for, and leases that they hold. */
#include "base/error.h"
#include "chaos/sim/client.h"
#include <stdio.h>
#include <stdlib.h>

enum { OP_PUT, OP_DELETE, OP_TXN, OP_COMPACT, OP_GRANT, OP_REVOKE, OP_OTHER };

typedef Etcdserverpb__InternalRaftRequest Internal;

static struct random *rnd(struct sim_client *c)
{
    return &c->sim->random;
}

static int64_t some_lease(struct sim_client *c)
{
    int64_t newest = c->sim->next_lease;
    return newest == 0 ? 0 : newest - (int64_t)random_below(rnd(c), newest < 6 ? (uint64_t)newest : 6);
}

/* --- changes ------------------------------------------------------------------------------------------------------ */

static void read_operations(const Etcdserverpb__TxnResponse *response, struct model_outcome *reported)
{
    for (size_t i = 0; i < response->n_responses; i++) {
        const Etcdserverpb__ResponseOp *op = response->responses[i];
        if (op->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE) {
            reported->deleted += op->response_delete_range->deleted;
        } else if (op->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE) {
            reported->digest ^= sim_client_digest(op->response_range->kvs, op->response_range->n_kvs);
        } else if (op->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN) {
            read_operations(op->response_txn, reported);
        }
    }
}

static void read_txn(const Etcdserverpb__TxnResponse *response, struct model_outcome *reported)
{
    reported->revision = response->header->revision;
    reported->succeeded = response->succeeded;
    read_operations(response, reported);
}

static struct model_outcome outcome_of(const struct sim_client *c, const ProtobufCMessage *response)
{
    struct model_outcome reported = {0};
    switch (c->kind) {
    case OP_PUT:
        reported.revision = ((const Etcdserverpb__PutResponse *)response)->header->revision;
        break;
    case OP_DELETE:
        reported.revision = ((const Etcdserverpb__DeleteRangeResponse *)response)->header->revision;
        reported.deleted = ((const Etcdserverpb__DeleteRangeResponse *)response)->deleted;
        break;
    case OP_TXN:
        read_txn((const Etcdserverpb__TxnResponse *)response, &reported);
        break;
    default:
        break;
    }
    return reported;
}

/* The state machine's own answers. After any other error nobody knows what became of the request. */
static bool decided(int error)
{
    return error == 0 || (error <= ERR_ROOT_USER_NOT_EXIST && error >= ERR_AUTH_OLD_REVISION) ||
           error == ERR_LEASE_NOT_FOUND || error == ERR_LEASE_EXIST || error == ERR_COMPACTED ||
           error == ERR_FUTURE_REV || error == ERR_NO_SPACE;
}

/* As the slowest clock of a holder may count. */
static uint64_t holds_until(const struct sim_client *c, int64_t ttl_s)
{
    return c->started_ms + (uint64_t)ttl_s * 1000 * 1000 / SIM_RATE_MAX;
}

static void changed(struct core_request *request, int error, ProtobufCMessage *response)
{
    struct sim_client *c = request->owner;
    c->proposed = false;
    sim_trace(c->sim, "answer", c->op_id, (uint64_t)(int64_t)error);
    if (decided(error)) {
        struct model_outcome reported = {.error = error};
        if (error == 0) {
            reported = outcome_of(c, response);
        }
        sim_check_acknowledged(c->sim, c->op_id, &reported);
        if (error == 0 && c->kind == OP_GRANT) {
            int64_t ttl = ((const Etcdserverpb__LeaseGrantResponse *)response)->ttl;
            sim_check_lease_promised(c->sim, c->lease, holds_until(c, ttl));
        }
    }
    sim_client_rest(c);
}

static void propose(struct sim_client *c, int kind, Internal *internal)
{
    c->kind = kind;
    c->request = (struct core_request){.done = changed, .owner = c};
    if (c->sim->users) {
        sim_client_who(c, &c->request.who);
    }
    int error = core_propose(c->at->core, &c->request, internal);
    if (error != 0) {
        c->sim->result->faults[SIM_REFUSED] += error == ERR_NO_SPACE;
        sim_client_rest(c);
        return;
    }
    sim_client_wait(c);
    c->proposed = true;
    c->op_id = c->request.id;
    sim_check_proposed(c->sim, c->op_id, sim_request_digest(internal));
    sim_trace(c->sim, "propose", c->op_id, (uint64_t)kind);
}

void sim_client_propose(struct sim_client *c, Internal *internal)
{
    propose(c, OP_OTHER, internal);
}

static void do_put(struct sim_client *c, bool leased)
{
    Internal internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    char value[MODEL_VALUE_MAX];
    sim_client_key(c);
    snprintf(value, sizeof value, "v%llu", (unsigned long long)++c->sim->values);
    put.key = sim_client_text(c->key);
    put.value = sim_client_text(value);
    put.lease = leased ? some_lease(c) : 0;
    internal.put = &put;
    propose(c, OP_PUT, &internal);
}

static void do_delete(struct sim_client *c)
{
    Internal internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    sim_client_key(c);
    request.key = sim_client_text(c->key);
    if (random_below(rnd(c), 3) == 0) {
        request.range_end = sim_client_end(c, 6);
    }
    internal.delete_range = &request;
    propose(c, OP_DELETE, &internal);
}

/* Puts the operation into a txn of its own, in its place. */
static void nest(Etcdserverpb__RequestOp **op, Etcdserverpb__TxnRequest *txn, Etcdserverpb__RequestOp *outer)
{
    etcdserverpb__txn_request__init(txn);
    etcdserverpb__request_op__init(outer);
    outer->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    outer->request_txn = txn;
    txn->success = mem_alloc(sizeof *txn->success);
    txn->success[0] = *op;
    txn->n_success = 1;
    *op = outer;
}

/* If the key has the revision that the client remembers of it (or doesn't exist): put two keys and read around them,
 * otherwise delete some and read. */
static void do_txn(struct sim_client *c)
{
    Internal internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares[] = {&compare};
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__DeleteRangeRequest erase = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    Etcdserverpb__RequestOp a = ETCDSERVERPB__REQUEST_OP__INIT, b = a, d = a;
    Etcdserverpb__RequestOp *success[] = {&a, &b}, *failure[] = {&d, &b};
    char value[MODEL_VALUE_MAX];
    sim_client_key(c);
    snprintf(value, sizeof value, "t%llu", (unsigned long long)++c->sim->values);
    compare.key = put.key = range.key = erase.key = sim_client_text(c->key);
    compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    struct buffer row = {0};
    struct row_fields fields = {0};
    if (kv_row_at(c->at->kv, bytes_str(c->key), kv_revision(c->at->kv), &row) == 0) {
        row_decode(buffer_bytes(&row), &fields);
    }
    compare.mod_revision = random_below(rnd(c), 4) == 0 ? 0 : fields.mod_revision;
    buffer_free(&row);
    put.value = sim_client_text(value);
    range.range_end = erase.range_end = sim_client_end(c, 4);
    a.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    a.request_put = &put;
    b.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    b.request_range = &range;
    d.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    d.request_delete_range = &erase;
    txn.compare = compares;
    txn.n_compare = 1;
    txn.success = success;
    txn.n_success = 2;
    txn.failure = failure;
    txn.n_failure = 2;
    internal.txn = &txn;
    Etcdserverpb__TxnRequest inner[2] = {{.n_success = 0}};
    Etcdserverpb__RequestOp outer[2];
    if (c->sim->users && sim_chance(c->sim, 2)) {
        nest(&success[0], &inner[0], &outer[0]);
        nest(&failure[0], &inner[1], &outer[1]);
    }
    propose(c, OP_TXN, &internal);
    free(inner[0].success);
    free(inner[1].success);
}

static void do_compact(struct sim_client *c)
{
    Internal internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    request.revision = kv_revision(c->at->kv) + 1 - (int64_t)random_below(rnd(c), 30);
    internal.compaction = &request;
    if (request.revision < 1 || c->sim->episodes.keeps_history) {
        sim_client_rest(c);
        return;
    }
    propose(c, OP_COMPACT, &internal);
}

static void do_grant(struct sim_client *c)
{
    Internal internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    c->lease = ++c->sim->next_lease;
    request.id = c->lease;
    request.ttl = 1 + (int64_t)random_below(rnd(c), 6);
    internal.lease_grant = &request;
    propose(c, OP_GRANT, &internal);
}

static void do_revoke(struct sim_client *c)
{
    Internal internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    Etcdserverpb__LeaseRevokeRequest request = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    request.id = some_lease(c);
    internal.lease_revoke = &request;
    propose(c, OP_REVOKE, &internal);
}

static void renewed(struct core_lease_call *call, int error)
{
    struct sim_client *c = call->owner;
    sim_trace(c->sim, "keepalive", (uint64_t)call->id, (uint64_t)(int64_t)error);
    sim_check_renewal(c->at, call->id, container_of(call, struct sim_renewal, call)->before, error);
    if (error == 0) {
        sim_check_lease_promised(c->sim, call->id, holds_until(c, call->ttl_s));
    }
    if (--c->renewing == 0) {
        sim_client_rest(c);
    }
}

/* Prefers a lease that is revoked, although the client's member still has it. */
static int64_t lease_to_renew(struct sim_client *c)
{
    struct sim *s = c->sim;
    for (int64_t id = s->next_lease; id > 0 && id > s->next_lease - 16; id--) {
        if (sim_lease_state(s, id) == SIM_LEASE_GONE && lease_exists(kv_leases(c->at->kv), id) && sim_chance(s, 2)) {
            return id;
        }
    }
    return some_lease(c);
}

/* Renews a few leases at once, as a keepalive stream does. At any member: the leader's clock decides. */
static void do_keepalive(struct sim_client *c)
{
    uint64_t count = sim_between(c->sim, 1, SIM_RENEWALS);
    c->renewing = 0;
    for (size_t i = 0; i < count; i++) {
        int64_t id = lease_to_renew(c);
        c->renewals[i] = (struct sim_renewal){.call = {.done = renewed, .owner = c, .id = id},
                                              .before = sim_lease_state(c->sim, id)};
        c->renewing += id != 0 && core_lease_renew(c->at->core, &c->renewals[i].call) == 0;
    }
    if (c->renewing == 0) {
        sim_client_rest(c);
    } else {
        sim_client_wait(c);
    }
}

/* --- */

void sim_client_change(struct sim_client *c, uint64_t what)
{
    if (what < 50) {
        do_put(c, what < 16);
    } else if (what < 61) {
        do_delete(c);
    } else if (what < 77) {
        do_txn(c);
    } else if (what < 81) {
        do_compact(c);
    } else if (what < 86) {
        do_grant(c);
    } else if (what < 89) {
        do_revoke(c);
    } else {
        do_keepalive(c);
    }
}
