/* Sends make-mirror's requests to the source and the destination, and retries while either is unavailable. */
#include "base/os/clock.h"
#include "cmd/kedgectl/mirror/mirror.h"

#include "base/net/loop.h"
#include <stdio.h>
#include <unistd.h>

enum { RETRY_MS = 200, PATIENCE_MS = 1000 };

static const char *side(const struct mirror *m, const struct client *client)
{
    return client == m->destination ? "destination" : "source";
}

static void report_offline(struct mirror *m, const struct client *client, const char *why)
{
    if (m->away != client) {
        m->away = client;
        fprintf(stderr, "The %s is unavailable, waiting for it: %s\n", side(m, client), why);
    }
}

void mirror_answered(struct mirror *m, const struct client *client)
{
    if (m->away == client) {
        m->away = NULL;
        fprintf(stderr, "The %s is available again\n", side(m, client));
    }
}

static void on_waiting(void *owner, struct client *client, uint64_t since_ms)
{
    struct arena arena = {0};
    if (clock_monotonic_ns() / 1000000 - since_ms >= PATIENCE_MS) {
        report_offline(owner, client, client_connect_errors(client, &arena));
    }
    arena_free(&arena);
}

struct client *mirror_client(struct mirror *m, struct loop *loop, const char *const *endpoints,
                             const struct session_tls *tls, const struct login *login)
{
    struct client_options options = session_options(m->session, endpoints);
    options.tls = &tls->options;
    options.tls_always = tls->always;
    login_apply(login, &options);
    options.connect_wait_ms = 0; /* a mirror runs until it is stopped, and reports each outage */
    options.on_waiting = on_waiting;
    options.owner = m;
    return client_new(loop, &options);
}

/* Temporary errors: no leader, a restart, a broken connection, or too many requests. */
static bool will_pass(const struct client *client, const struct client_status *status)
{
    return (status->code == GRPC_UNAVAILABLE && !client_no_grpc_endpoint(client)) ||
           strcmp(status->text, error_text(ERR_REQUEST_TOO_MANY_REQUESTS)) == 0;
}

const char *mirror_ask(struct mirror *m, struct client *client, struct arena *arena, const char *path,
                       const ProtobufCMessage *request, const ProtobufCMessageDescriptor *type,
                       ProtobufCMessage **response)
{
    uint64_t begun_ms = clock_monotonic_ns() / 1000000;
    struct client_status status = {0};
    while (client_unary(client, path, 0, request, type, arena, response, &status) != GRPC_OK) {
        if (!will_pass(client, &status)) {
            return session_failure(m->session, client, arena, &status, false);
        }
        if (clock_monotonic_ns() / 1000000 - begun_ms >= PATIENCE_MS) {
            report_offline(m, client, status.text);
        }
        usleep(RETRY_MS * 1000);
    }
    mirror_answered(m, client);
    return NULL;
}

/* --- transactions ------------------------------------------------------------------------------------------------- */

const char *mirror_txn_commit(struct mirror_txn *txn)
{
    Etcdserverpb__TxnRequest request = ETCDSERVERPB__TXN_REQUEST__INIT;
    ProtobufCMessage *response;
    if (txn->count == 0) {
        return NULL;
    }
    request.success = txn->ops;
    request.n_success = txn->count;
    const char *error = mirror_ask(txn->mirror, txn->mirror->destination, txn->arena, KV_TXN, &request.base,
                                   &etcdserverpb__txn_response__descriptor, &response);
    txn->mirror->copied += error == NULL ? (int64_t)txn->count : 0;
    txn->count = 0;
    return error;
}

static const char *add(struct mirror_txn *txn, Etcdserverpb__RequestOp **op)
{
    bool full = txn->mirror->max_ops > 0 && txn->count >= txn->mirror->max_ops;
    const char *error = full ? mirror_txn_commit(txn) : NULL;
    *op = arena_alloc(txn->arena, sizeof **op);
    etcdserverpb__request_op__init(*op);
    txn->ops[txn->count++] = *op;
    return error;
}

const char *mirror_txn_put(struct mirror_txn *txn, ProtobufCBinaryData key, ProtobufCBinaryData value)
{
    Etcdserverpb__RequestOp *op;
    Etcdserverpb__PutRequest *request = arena_alloc(txn->arena, sizeof *request);
    const char *error = add(txn, &op);
    etcdserverpb__put_request__init(request);
    request->key = key;
    request->value = value;
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op->request_put = request;
    return error;
}

const char *mirror_txn_delete(struct mirror_txn *txn, ProtobufCBinaryData key)
{
    Etcdserverpb__RequestOp *op;
    Etcdserverpb__DeleteRangeRequest *request = arena_alloc(txn->arena, sizeof *request);
    const char *error = add(txn, &op);
    etcdserverpb__delete_range_request__init(request);
    request->key = key;
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    op->request_delete_range = request;
    return error;
}
