/* Runs txns (mvcc.md "Txn") in slices. A txn is atomic, and its compares must not see its own writes, so there are
 * three passes:
 *
 *   compare   walks the tree of nested txns, and evaluates each one's compares on the state before the txn. The
 *             operations of the chosen branches become a flat program, and the tree of responses is built.
 *   check     validates each operation of the program, still on the earlier state. An error rejects the whole txn.
 *   execute   runs the program. Each operation sees the effects of the ones before it.
 *
 * Everything is allocated from the caller's arena. */
#include "kv/mvcc/txn.h"
#include "base/check.h"
#include "kv/authorize.h"
#include "kv/mvcc/op.h"

/* The chosen branch of one txn. Its operations from `at` on are not in the program yet. */
struct frame {
    Etcdserverpb__RequestOp **ops;
    Etcdserverpb__ResponseOp **responses;
    size_t count, at;
};

struct op {
    const Etcdserverpb__RequestOp *request;
    Etcdserverpb__ResponseOp *response;
};

enum pass { PASS_COMPARE, PASS_CHECK, PASS_EXECUTE };

struct txn_run {
    struct kv *kv;
    struct arena *arena;
    int64_t current;
    bool read_only;
    struct kv_deferred *deferred; /* NULL: no client waits for the response */
    enum pass pass;
    Etcdserverpb__TxnResponse *response;

    /* compare */
    struct frame *frames; /* a stack, with the outermost txn first */
    size_t depth, frame_capacity;
    const Etcdserverpb__TxnRequest *comparing; /* the txn whose compares are being evaluated, NULL = none */
    Etcdserverpb__TxnResponse *compared;       /* its response */
    size_t compare_at;
    bool compare_open, compare_met; /* a compare's walk is in progress; it has found a key */
    struct index_range compare_range;
    struct index_walk compare_walk;
    struct row_reader rows;

    /* check, execute */
    struct op *program;
    size_t count, capacity, at;
    bool op_open;
    struct kv_pin past; /* read-only txns: the oldest revision that the check pass accepted */
    struct kv_range range;
    Etcdserverpb__RangeResponse *range_result;
    struct txn_delete del;
};

/* --- compare ------------------------------------------------------------------------------------------------------ */

static bool holds(Etcdserverpb__Compare__CompareResult result, int order)
{
    switch (result) {
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL:
        return order == 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__NOT_EQUAL:
        return order != 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER:
        return order > 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__LESS:
        return order < 0;
    default:
        return true;
    }
}

static int order_numbers(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

/* If target_union does not match the target, it counts as zero or empty. */
static int compare_fields(const Etcdserverpb__Compare *c, const struct row_fields *fields)
{
    switch (c->target) {
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE:
        return bytes_compare(fields->value, c->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE
                                                ? pb_bytes(c->value)
                                                : (struct bytes){0});
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE:
        return order_numbers(
            fields->create_revision,
            c->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION ? c->create_revision : 0);
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD:
        return order_numbers(fields->mod_revision,
                             c->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION ? c->mod_revision
                                                                                                      : 0);
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION:
        return order_numbers(fields->version,
                             c->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION ? c->version : 0);
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE:
        return order_numbers(fields->lease,
                             c->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_LEASE ? c->lease : 0);
    default:
        return 0;
    }
}

/* 1 = the compare holds for this key, 0 = not, or an error. */
static int compare_key(struct txn_run *run, const Etcdserverpb__Compare *c, const struct index_change *change,
                       size_t *budget)
{
    struct row_fields fields = {
        .create_revision = change->created,
        .mod_revision = change->main,
        .version = change->version,
    };
    if (c->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE ||
        c->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE) {
        struct bytes row;
        kv_spend_row(budget, change->len);
        if (row_reader_get(run->kv, &run->rows, index_change_revision(change), &row) != 0 ||
            row_decode(row, &fields) != 0) {
            return ERR_CORRUPT_DATA;
        }
    }
    return holds(c->result, compare_fields(c, &fields));
}

static int compare_nothing(const Etcdserverpb__Compare *c)
{
    struct row_fields none = {0};
    return c->target != ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE && holds(c->result, compare_fields(c, &none));
}

/* Evaluates one compare on all keys of its range. KV_MORE, an error, or KV_DONE with the result in *met. */
static int compare_one(struct txn_run *run, const Etcdserverpb__Compare *c, size_t *budget, bool *met)
{
    if (!run->compare_open) {
        run->compare_range = (struct index_range){pb_bytes(c->key), pb_bytes(c->range_end)};
        index_walk_range(&run->compare_walk, run->kv->index, &run->compare_range);
        run->compare_open = true;
        run->compare_met = false;
    }
    int result = 1;
    while (result == 1) {
        if (*budget == 0) {
            return KV_MORE;
        }
        const struct index_key *key = index_walk_next(&run->compare_walk);
        if (key == NULL) {
            result = run->compare_met ? 1 : compare_nothing(c);
            break;
        }
        --*budget;
        const struct index_change *change = index_at(run->kv->index, key, run->current);
        if (change != NULL) {
            run->compare_met = true;
            result = compare_key(run, c, change, budget);
        }
    }
    run->compare_open = false;
    index_walk_end(&run->compare_walk);
    *met = result == 1;
    return result < 0 ? result : KV_DONE;
}

static void *grown(struct arena *arena, void *old, size_t count, size_t *capacity, size_t size)
{
    if (count < *capacity) {
        return old;
    }
    *capacity = *capacity == 0 ? 16 : *capacity * 2;
    void *more = arena_alloc(arena, *capacity * size);
    if (count > 0) {
        memcpy(more, old, count * size);
    }
    return more;
}

/* Pushes the branch that the compares have chosen. */
static void enter_branch(struct txn_run *run, bool succeeded)
{
    const Etcdserverpb__TxnRequest *txn = run->comparing;
    Etcdserverpb__TxnResponse *response = run->compared;
    struct frame frame = {
        .ops = succeeded ? txn->success : txn->failure,
        .count = succeeded ? txn->n_success : txn->n_failure,
    };
    frame.responses = arena_alloc(run->arena, (frame.count + 1) * sizeof frame.responses[0]);
    response->succeeded = succeeded;
    if (!succeeded && run->kv->config.watch != NULL) {
        /* After a conflict, kube-apiserver 1.38 waits for its watch to reach the response's revision. */
        watch_progress_wanted(run->kv->config.watch, WATCH_ALL_SLOTS);
    }
    response->n_responses = frame.count;
    response->responses = frame.responses;
    run->frames = grown(run->arena, run->frames, run->depth, &run->frame_capacity, sizeof frame);
    run->frames[run->depth++] = frame;
    run->comparing = NULL;
    run->compare_at = 0;
}

static Etcdserverpb__TxnResponse *txn_response_new(struct arena *arena)
{
    Etcdserverpb__TxnResponse *response = arena_alloc(arena, sizeof *response);
    etcdserverpb__txn_response__init(response);
    response->header = arena_alloc(arena, sizeof *response->header);
    etcdserverpb__response_header__init(response->header);
    return response;
}

/* Adds the next operation of the innermost branch to the program, enters a nested txn, or leaves a finished branch. */
static void take_op(struct txn_run *run)
{
    struct frame *frame = &run->frames[run->depth - 1];
    if (frame->at == frame->count) {
        run->depth--;
        return;
    }
    Etcdserverpb__RequestOp *request = frame->ops[frame->at];
    Etcdserverpb__ResponseOp *response = arena_alloc(run->arena, sizeof *response);
    etcdserverpb__response_op__init(response);
    frame->responses[frame->at++] = response;
    if (request->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
        run->comparing = request->request_txn;
        run->compared = txn_response_new(run->arena);
        response->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN;
        response->response_txn = run->compared;
        return;
    }
    if (request->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST__NOT_SET) {
        /* Only a peer can commit an empty operation. It does nothing, but the encoder needs a response for each one. */
        response->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN;
        response->response_txn = txn_response_new(run->arena);
        return;
    }
    run->program = grown(run->arena, run->program, run->count, &run->capacity, sizeof run->program[0]);
    run->program[run->count++] = (struct op){request, response};
}

static int pass_compare(struct txn_run *run, size_t *budget)
{
    while (run->comparing != NULL || run->depth > 0) {
        if (*budget == 0) {
            return KV_MORE;
        }
        if (run->comparing == NULL) {
            take_op(run);
            --*budget;
            continue;
        }
        bool met = true;
        if (run->compare_at < run->comparing->n_compare) {
            int progress = compare_one(run, run->comparing->compare[run->compare_at], budget, &met);
            if (progress != KV_DONE) {
                return progress;
            }
            run->compare_at++;
        }
        if (!met || run->compare_at == run->comparing->n_compare) {
            enter_branch(run, met);
        }
    }
    return KV_DONE;
}

/* --- check -------------------------------------------------------------------------------------------------------- */

/* Pins a validated revision until it is read, because a compaction may be applied between two steps of a read-only txn.
 * A write txn needs no pin, because no other entry is applied during it. */
static void pin_revision(struct txn_run *run, int64_t revision)
{
    bool held = run->past.revision != 0 && run->past.revision <= revision;
    if (run->read_only && revision > 0 && !held) {
        kv_pin_drop(&run->past);
        kv_pin_take(run->kv, &run->past, revision);
    }
}

static int check_range(struct txn_run *run, const Etcdserverpb__RangeRequest *request)
{
    if (request->revision == 0) {
        return 0;
    }
    if (request->revision > run->current) {
        return ERR_FUTURE_REV;
    }
    if (request->revision < run->kv->compact_revision) {
        return ERR_COMPACTED;
    }
    pin_revision(run, request->revision);
    return 0;
}

static int check_op(struct txn_run *run, const Etcdserverpb__RequestOp *op)
{
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return check_range(run, op->request_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return txn_check_put(run->kv, op->request_put);
    default:
        return 0;
    }
}

static int pass_check(struct txn_run *run, size_t *budget, int *error)
{
    while (run->at < run->count) {
        if (*budget == 0) {
            return KV_MORE;
        }
        --*budget;
        *error = check_op(run, run->program[run->at++].request);
        if (*error != 0) {
            break;
        }
    }
    return KV_DONE;
}

/* --- execute ------------------------------------------------------------------------------------------------------ */

/* Ends the started range and records it as a deferred read, which later sees the same state as the range would now. */
static void defer_range(struct txn_run *run, const struct op *op)
{
    const Etcdserverpb__RangeRequest *request = op->request->request_range;
    op->response->response_range =
        range_response(&(struct kv_range){.header_revision = run->range.header_revision}, run->arena);
    const struct deferred_read read = {
        .response = &op->response->response_range->base,
        .request = request,
        .revision = request->revision > 0 ? request->revision : run->current,
        .own_changes = request->revision > 0 || run->read_only ? 0 : run->kv->write.sub,
    };
    deferred_add(run->kv, run->deferred, run->arena, read);
    kv_range_end(&run->range);
}

static int run_range(struct txn_run *run, const struct op *op, size_t *budget)
{
    op->response->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE;
    if (run->deferred == NULL) {
        budget_spend(budget, 1);
        op->response->response_range = range_response(&(struct kv_range){0}, run->arena);
        return KV_DONE;
    }
    if (!run->op_open) {
        int64_t current = run->read_only ? run->current : kv_write_revision(run->kv);
        range_start_at(run->kv, op->request->request_range, current, &run->range);
        budget_spend(budget, 1);
        if (!deferred_range_fits(run->deferred, &run->range, budget)) {
            defer_range(run, op);
            return KV_DONE;
        }
        run->op_open = true;
        run->range_result = NULL;
    }
    if (run->range_result == NULL) {
        int progress = range_resolve(&run->range, budget);
        if (progress != KV_DONE) {
            return progress;
        }
        run->range_result = op->response->response_range = range_response(&run->range, run->arena);
    }
    int progress = range_fill(&run->range, run->range_result, run->arena, budget);
    if (progress == KV_COLD) {
        defer_range(run, op);
        progress = KV_DONE;
    }
    if (progress == KV_DONE) {
        kv_range_end(&run->range);
        run->op_open = false;
    }
    return progress;
}

/* The size of the old record that this put must read, or 0 if it reads none. */
static size_t old_bytes(const struct txn_run *run, const Etcdserverpb__PutRequest *put)
{
    if (!put->ignore_value && !put->ignore_lease && !(put->prev_kv && run->deferred != NULL)) {
        return 0;
    }
    const struct index_key *key = index_find(run->kv->index, pb_bytes(put->key));
    return key == NULL ? 0 : key->newest.len;
}

static int run_put(struct txn_run *run, const struct op *op, size_t *budget)
{
    Etcdserverpb__PutResponse *response = arena_alloc(run->arena, sizeof *response);
    etcdserverpb__put_response__init(response);
    op->response->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT;
    op->response->response_put = response;
    kv_spend_row(budget, old_bytes(run, op->request->request_put));
    return txn_put(run->kv, op->request->request_put, run->deferred, run->arena, response);
}

static int run_delete(struct txn_run *run, const struct op *op, size_t *budget)
{
    if (!run->op_open) {
        Etcdserverpb__DeleteRangeResponse *response = arena_alloc(run->arena, sizeof *response);
        etcdserverpb__delete_range_response__init(response);
        op->response->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE;
        op->response->response_delete_range = response;
        txn_delete_begin(&run->del, run->kv, op->request->request_delete_range, run->deferred, run->arena, response);
        run->op_open = true;
    }
    int progress = txn_delete_step(&run->del, run->kv, run->arena, budget);
    run->op_open = progress == KV_MORE;
    return progress;
}

static int run_op(struct txn_run *run, const struct op *op, size_t *budget)
{
    switch (op->request->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return run_range(run, op, budget);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return run_put(run, op, budget);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return run_delete(run, op, budget);
    default:
        return KV_DONE; /* an op without a request: validation rejects it, and etcd's apply skips it */
    }
}

static int pass_execute(struct txn_run *run, size_t *budget)
{
    while (run->at < run->count) {
        if (*budget == 0) {
            return KV_MORE;
        }
        int progress = run_op(run, &run->program[run->at], budget);
        if (progress < 0) {
            return progress;
        }
        run->at += progress == KV_DONE;
        if (progress == KV_MORE) {
            return KV_MORE;
        }
    }
    return KV_DONE;
}

/* --- steps -------------------------------------------------------------------------------------------------------- */

struct txn_run *txn_begin(struct kv *kv, const Etcdserverpb__TxnRequest *request, int64_t current, bool read_only,
                          struct kv_deferred *deferred, struct arena *arena)
{
    struct txn_run *run = arena_zalloc(arena, sizeof *run);
    run->kv = kv;
    run->arena = arena;
    run->current = current;
    run->read_only = read_only;
    run->deferred = deferred;
    run->response = txn_response_new(arena);
    run->comparing = request;
    run->compared = run->response;
    return run;
}

static int step(struct txn_run *run, size_t *budget, int *error)
{
    *error = 0;
    if (run->pass == PASS_COMPARE) {
        int progress = pass_compare(run, budget);
        if (progress != KV_DONE) {
            return progress;
        }
        run->pass = PASS_CHECK;
    }
    if (run->pass == PASS_CHECK) {
        int progress = pass_check(run, budget, error);
        if (progress != KV_DONE || *error != 0) {
            return progress;
        }
        run->pass = PASS_EXECUTE;
        run->at = 0;
    }
    return pass_execute(run, budget);
}

int txn_step(struct txn_run *run, size_t *budget, int *error, Etcdserverpb__TxnResponse **response)
{
    int progress = step(run, budget, error);
    index_walk_pause(&run->compare_walk);
    row_reader_end(&run->rows);
    if (progress == KV_DONE) {
        *response = *error != 0 ? NULL : run->response;
        run->kv->counts.txns += run->count > 1;
        run->response->header->revision = run->read_only ? run->current : kv_write_revision(run->kv);
    }
    return progress;
}

void txn_end(struct txn_run *run)
{
    index_walk_end(&run->compare_walk);
    kv_range_end(&run->range);
    kv_pin_drop(&run->past);
}

/* --- permissions of reads ----------------------------------------------------------------------------------------- */

/* etcd compares the auth revision again after a read. It is newer than this member's only in a token signed by a member
 * that is ahead. A caller without a token (revision 0) gets here with a txn that needs no permissions. */
static int check_revision(const struct kv *kv, const struct auth_who *who)
{
    bool old = kv->auth.enabled && who->revision != 0 && who->revision != kv->auth.revision;
    return old ? ERR_AUTH_OLD_REVISION : 0;
}

/* --- read-only txns ----------------------------------------------------------------------------------------------- */

int kv_permit_range(struct kv *kv, const struct auth_who *who, const Etcdserverpb__RangeRequest *request)
{
    int error = auth_permit(&kv->auth, who, AUTH_READ, pb_bytes(request->key), pb_bytes(request->range_end));
    return error != 0 ? error : check_revision(kv, who);
}

/* KV_MORE, or KV_DONE with either read->allowed or read->error set. */
static int authorize_read(struct kv *kv, struct kv_txn_read *read, size_t *budget)
{
    if (read->authorization == NULL) {
        kv_pin_take(kv, &read->pin, kv->revision); /* keeps `kv` alive between slices */
        read->authorization = authorize_txn(kv, read->who, read->request, read->arena);
    }
    int progress = authorize_step(read->authorization, budget);
    if (progress == KV_MORE) {
        return KV_MORE;
    }
    read->error = progress != KV_DONE ? progress : check_revision(kv, &read->who);
    read->allowed = read->error == 0;
    kv_pin_drop(&read->pin);
    return KV_DONE;
}

int kv_txn_read_step(struct kv *kv, struct kv_txn_read *read, size_t budget)
{
    if (!kv->auth.enabled) {
        read->allowed = true;
    }
    if (!read->allowed && (authorize_read(kv, read, &budget) == KV_MORE || !read->allowed)) {
        return read->error == 0 ? KV_MORE : KV_DONE;
    }
    if (read->work == NULL) {
        kv_pin_drop(&read->pin); /* if authentication was disabled during the authorization */
        kv_pin_take(kv, &read->pin, kv->revision);
        read->work = txn_begin(kv, read->request, kv->revision, true, &read->deferred, read->arena);
    }
    client_read_begin(kv);
    int progress = client_read_end(kv, txn_step(read->work, &budget, &read->error, &read->response));
    if (progress < 0) {
        read->error = progress;
        progress = KV_DONE;
    }
    if (progress != KV_MORE) {
        kv_txn_read_cancel(kv, read);
    }
    return progress;
}

void kv_txn_read_cancel(struct kv *kv, struct kv_txn_read *read)
{
    (void)kv;
    if (read->work != NULL) {
        txn_end(read->work);
        read->work = NULL;
    }
    kv_pin_drop(&read->pin);
}
