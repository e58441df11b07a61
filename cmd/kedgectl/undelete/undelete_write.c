/* Writes deleted keys back, in transactions that succeed only if none of their keys exists. */
#include "base/containers/keymap.h"
#include "cmd/common/signals.h"
#include "cmd/kedgectl/undelete/undelete.h"
#include <inttypes.h>

enum {
    BATCH_KEYS = 128,      /* the default of --max-txn-ops */
    BATCH_BYTES = 1 << 20, /* below the default of --max-request-bytes */
};

/* --- leases ------------------------------------------------------------------------------------------------------- */

struct known_lease {
    struct keymap_node node;
    int64_t id;
    bool lost;
};

static const char *check_lease(struct undelete *u, struct known_lease *lease)
{
    const struct session_call what = {LEASE_TIME_TO_LIVE, true, u->session.timeout_ms};
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    Etcdserverpb__LeaseTimeToLiveResponse *response;
    request.id = lease->id;
    const char *error =
        session_unary(&u->session, &what, &request.base, &etcdserverpb__lease_time_to_live_response__descriptor,
                      (ProtobufCMessage **)&response);
    lease->lost = error == NULL && response->ttl < 0;
    return error == NULL
               ? NULL
               : arena_printf(u->arena, "cannot look up lease %016" PRIx64 ": %s", (uint64_t)lease->id, error);
}

int undelete_check_leases(struct undelete *u)
{
    struct keymap leases;
    const char *error = NULL;
    keymap_init(&leases, 0);
    for (size_t i = 0; i < u->keys.count && error == NULL; i++) {
        struct undelete_key *key = &u->keys.items[i];
        if (key->state != UNDELETE_MISSING || key->lease == 0) {
            continue;
        }
        struct keymap_node *node = keymap_find(&leases, bytes_of(&key->lease, sizeof key->lease));
        if (node == NULL) {
            struct known_lease *lease = arena_zalloc(u->arena, sizeof *lease);
            lease->id = key->lease;
            node = &lease->node;
            keymap_insert(&leases, node, bytes_of(&lease->id, sizeof lease->id));
            error = check_lease(u, lease);
            undelete_progress(u, "Checked the leases of %zu of %zu keys", i + 1, u->keys.count);
        }
        key->lease_lost = container_of(node, struct known_lease, node)->lost;
    }
    keymap_free(&leases);
    return error == NULL ? CLI_OK : cli_fail(CLI_ERROR, "%s", error);
}

/* --- transactions ------------------------------------------------------------------------------------------------- */

static void add_guarded_put(struct arena *arena, Etcdserverpb__TxnRequest *txn, const struct undelete_key *key)
{
    Etcdserverpb__Compare *absent = arena_alloc(arena, sizeof *absent);
    etcdserverpb__compare__init(absent);
    absent->key = pb_binary(key->key);
    absent->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE;
    absent->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
    txn->compare[txn->n_compare++] = absent;

    Etcdserverpb__PutRequest *put = arena_alloc(arena, sizeof *put);
    etcdserverpb__put_request__init(put);
    put->key = pb_binary(key->key);
    put->value = pb_binary(key->value);
    put->lease = key->lease_lost ? 0 : key->lease;

    Etcdserverpb__RequestOp *op = arena_alloc(arena, sizeof *op);
    etcdserverpb__request_op__init(op);
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op->request_put = put;
    txn->success[txn->n_success++] = op;
}

/* NULL or the error. The guards make it safe to send the transaction again after a lost connection. */
static const char *send_txn(struct undelete *u, struct undelete_key **keys, size_t count, bool *succeeded,
                            enum grpc_code *code)
{
    const struct session_call what = {KV_TXN, true, u->session.timeout_ms};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__TxnResponse *response;
    Etcdserverpb__Compare *compares[BATCH_KEYS];
    Etcdserverpb__RequestOp *puts[BATCH_KEYS];
    struct arena arena = {0};
    txn.compare = compares;
    txn.success = puts;
    for (size_t i = 0; i < count; i++) {
        add_guarded_put(&arena, &txn, keys[i]);
    }
    const char *error =
        session_unary_code(&u->session, u->session.client, &arena, &what, &txn.base,
                           &etcdserverpb__txn_response__descriptor, (ProtobufCMessage **)&response, code);
    *succeeded = error == NULL && response->succeeded;
    error = error == NULL ? NULL : arena_printf(u->arena, "%s", error);
    arena_free(&arena);
    return error;
}

/* etcd's errors share a few gRPC codes, so on the wire only their exact text tells them apart. */
static bool is_error(const char *text, int error)
{
    return text != NULL && strcmp(text, error_text(error)) == 0;
}

/* A batch that fails because of one key or its size is halved until the cause is isolated. */
static const char *write_batch(struct undelete *u, struct undelete_key **keys, size_t count)
{
    bool succeeded;
    enum grpc_code code;
    const char *error = send_txn(u, keys, count, &succeeded, &code);
    bool too_large = is_error(error, ERR_REQUEST_TOO_LARGE) || is_error(error, ERR_TOO_MANY_OPS) ||
                     session_message_too_large(code, error);
    bool lease_lost = is_error(error, ERR_LEASE_NOT_FOUND);
    if (error != NULL && !too_large && !lease_lost) {
        return error;
    }
    if (succeeded) {
        for (size_t i = 0; i < count; i++) {
            keys[i]->state = UNDELETE_RESTORED;
        }
        return NULL;
    }
    if (count > 1) {
        error = write_batch(u, keys, count / 2);
        return error != NULL ? error : write_batch(u, keys + count / 2, count - count / 2);
    }
    if (!lease_lost) {
        keys[0]->state = too_large ? UNDELETE_TOO_LARGE : UNDELETE_EXISTS;
        return NULL;
    }
    if (keys[0]->lease_lost) {
        return error;
    }
    keys[0]->lease_lost = true;
    return write_batch(u, keys, 1);
}

/* Takes missing keys from *next on. Returns how many. */
static size_t fill_batch(struct undelete_keys *keys, size_t *next, struct undelete_key *batch[BATCH_KEYS])
{
    size_t count = 0, bytes = 0;
    for (; *next < keys->count && count < BATCH_KEYS; (*next)++) {
        struct undelete_key *key = &keys->items[*next];
        if (key->state != UNDELETE_MISSING) {
            continue;
        }
        bytes += 2 * key->key.len + key->value.len;
        if (count > 0 && bytes > BATCH_BYTES) {
            break;
        }
        batch[count++] = key;
    }
    return count;
}

static volatile sig_atomic_t interrupted;

static void on_signal(int number)
{
    (void)number;
    interrupted = 1;
}

const char *undelete_write(struct undelete *u)
{
    struct undelete_key *batch[BATCH_KEYS];
    const char *error = NULL;
    size_t next = 0, done = 0, total = undelete_count(&u->keys, UNDELETE_MISSING);
    if (!cli_given(u->session.call, "max-request-bytes")) { /* the server once accepted these values */
        u->session.send_limit = SIZE_MAX;
    }
    signals_catch(on_signal); /* so that the report still lists the keys that lost their lease */
    while (error == NULL) {
        size_t count = fill_batch(&u->keys, &next, batch);
        if (count == 0) {
            break;
        }
        undelete_progress(u, "Restored %zu of %zu keys", done, total);
        u->interrupted = interrupted != 0;
        error = u->interrupted ? "interrupted" : write_batch(u, batch, count);
        done += count;
    }
    signals_release(on_signal);
    return error;
}
