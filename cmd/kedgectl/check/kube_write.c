/* The writes of check kubernetes: the API server's transactions, its leases and its compaction (see kube_impl.h). */
#include "cmd/kedgectl/check/kube_impl.h"
#include <stdlib.h>

enum {
    MAX_IN_FLIGHT = 1000, /* per API server; it bounds the generator's memory, and waiting counts as latency */
    CONFLICT_ONE_IN = 100,
    EVENT_BYTES = 700,
    EVENT_TTL = 3660,
    EVENT_LEASE_USES = 1000,
    EVENT_LEASE_SECONDS = 60,
    ADDRESS_BYTES = 100,
    ADDRESS_TTL = 15,
};

struct kube_write {
    struct list node;
    struct kube_server *server;
    struct kube_change change;
    struct kube_object own;  /* used if change.object is NULL */
    struct kube_write *next; /* the next write to the same object */
    uint64_t retry_ns;
    bool stale;  /* the next attempt compares an old revision, to cause a conflict */
    bool unsure; /* an attempt may have been applied, so the object's revision is unknown */
};

/* A transaction with one comparison, one operation on success, and an optional get on failure. */
struct txn {
    Etcdserverpb__TxnRequest request;
    Etcdserverpb__Compare compare, *compares;
    Etcdserverpb__RequestOp success, failure, *successes, *failures;
    Etcdserverpb__PutRequest put;
    Etcdserverpb__DeleteRangeRequest del;
    Etcdserverpb__RangeRequest get;
};

/* An empty value deletes the key. The caller sets what is compared. */
static void txn_init(struct txn *t, ProtobufCBinaryData key, struct bytes value, bool else_get)
{
    *t = (struct txn){ETCDSERVERPB__TXN_REQUEST__INIT,
                      ETCDSERVERPB__COMPARE__INIT,
                      &t->compare,
                      ETCDSERVERPB__REQUEST_OP__INIT,
                      ETCDSERVERPB__REQUEST_OP__INIT,
                      &t->success,
                      &t->failure,
                      ETCDSERVERPB__PUT_REQUEST__INIT,
                      ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT,
                      ETCDSERVERPB__RANGE_REQUEST__INIT};
    t->compare.key = t->put.key = t->del.key = t->get.key = key;
    t->put.value = pb_binary(value);
    if (value.len > 0) {
        t->success.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        t->success.request_put = &t->put;
    } else {
        t->success.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
        t->success.request_delete_range = &t->del;
    }
    t->failure.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    t->failure.request_range = &t->get;
    t->request.n_compare = t->request.n_success = 1;
    t->request.n_failure = else_get;
    t->request.compare = &t->compares;
    t->request.success = &t->successes;
    t->request.failure = &t->failures;
}

/* The result of a failed transaction's get; NULL if it had none. */
static const Etcdserverpb__RangeResponse *txn_range(const Etcdserverpb__TxnResponse *r)
{
    bool has =
        r->n_responses > 0 && r->responses[0]->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE;
    return has ? r->responses[0]->response_range : NULL;
}

/* --- objects ------------------------------------------------------------------------------------------------------ */

/* A write that is dropped counts too: leaving it out would hide the slowest ones. */
static void finish(struct kube_write *w)
{
    struct kube *k = w->server->kube;
    if (k->measuring) {
        kube_latency_add(&k->result->write, clock_monotonic_ns() - w->change.due_ns);
    }
    if (w->next != NULL) {
        list_push_back(&w->next->server->ready, &w->next->node);
    } else {
        w->change.object->last = NULL;
    }
    k->writes--;
    free(w);
}

static void note_success(struct kube_write *w, int64_t revision)
{
    struct kube *k = w->server->kube;
    bool changed = w->change.bytes > 0 || w->change.object->revision != 0;
    w->change.object->revision = w->change.bytes > 0 ? revision : 0;
    k->revision = revision > k->revision ? revision : k->revision;
    if (k->measuring && changed) {
        k->result->writes++;
        k->result->bytes += w->change.bytes;
        kube_expect_event(k, w->change.resource, revision);
    }
}

static void make_ready(void *state)
{
    struct kube_write *w = state;
    list_push_back(&w->server->ready, &w->node);
}

static struct kube_read read_before(struct kube_write *w, void (*done)(void *state))
{
    return (struct kube_read){
        .watcher = &w->server->watchers[w->change.resource], .due_ns = w->change.due_ns, .done = done, .state = w};
}

static void on_written(struct kube_server *server, void *state, const ProtobufCMessage *response)
{
    const Etcdserverpb__TxnResponse *r = (const Etcdserverpb__TxnResponse *)response;
    struct kube_write *w = state;
    struct kube *k = server->kube;
    bool was_stale = w->stale;
    server->in_flight--;
    w->stale = false;
    if (r == NULL || r->header == NULL) {
        if (w->change.resource == KUBE_ADDRESSES) { /* its lease may expire first, and the next round replaces it */
            finish(w);
            return;
        }
        w->unsure = true;
        w->retry_ns = clock_monotonic_ns() + KUBE_RETRY_NS;
        list_push_back(&k->retries, &w->node);
        return;
    }
    if (r->succeeded) {
        if (was_stale) {
            kube_error(k, "a transaction succeeded although it compared an old revision");
        }
        note_success(w, r->header->revision);
        finish(w);
        return;
    }
    const Etcdserverpb__RangeResponse *current = txn_range(r);
    if (current != NULL) {
        w->change.object->revision = current->n_kvs > 0 ? current->kvs[0]->mod_revision : 0;
    }
    if (!was_stale && !w->unsure) {
        kube_error(k, "a key was changed by someone else; is another check using the same --prefix?");
        w->unsure = true;
    }
    k->result->conflicts++;
    if (current == NULL && k->options->dialect_138 && w->change.resource < KUBE_WATCHED) {
        kube_await(read_before(w, make_ready), r->header->revision); /* the cache must have the current object */
        return;
    }
    make_ready(w);
}

static void on_got(void *state)
{
    struct kube_write *w = state;
    w->change.due_ns = clock_monotonic_ns();
    make_ready(w);
}

static void send_get(struct kube_write *w)
{
    struct kube_read read = read_before(w, on_got);
    read.latency = &w->server->kube->result->pod_get;
    w->change.get_first = false;
    kube_get(read, w->change.name);
}

static void send_write(struct kube_write *w)
{
    struct kube *k = w->server->kube;
    const struct kube_change *c = &w->change;
    if (c->get_first) {
        send_get(w);
        return;
    }
    /* A value begins with the time at which it was due, from which watchers compute their lag. */
    uint8_t value[KUBE_LARGE_VALUE];
    memcpy(value, k->noise + random_below(&k->random, KUBE_NOISE_BYTES - sizeof value), c->bytes);
    put_be64(value, c->due_ns);
    bool cached = k->options->dialect_138 && c->resource < KUBE_WATCHED;
    struct txn t;
    txn_init(&t, kube_object_key(k, c->resource, c->name), bytes_of(value, c->bytes),
             w->unsure || (c->object->revision != 0 && !cached));
    t.put.lease = c->lease;
    t.compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    t.compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    w->stale = w->stale && c->object->revision > 1;
    t.compare.mod_revision = c->object->revision - w->stale;
    w->server->in_flight++;
    kube_call(w->server, c->resource, KV_TXN, &t.request.base, &etcdserverpb__txn_response__descriptor, on_written, w);
    kube_check_quota(w->server, c->bytes);
}

void kube_write(struct kube_server *server, struct kube_change change)
{
    struct kube *k = server->kube;
    struct kube_write *w = mem_alloc(sizeof *w);
    *w = (struct kube_write){.server = server, .change = change};
    list_init(&w->node);
    w->unsure = change.resource == KUBE_ADDRESSES; /* the key disappears if its lease expires */
    w->stale = random_below(&k->random, CONFLICT_ONE_IN) == 0;
    struct kube_object *object = w->change.object = change.object != NULL ? change.object : &w->own;
    if (object->last != NULL) {
        object->last->next = w;
    } else {
        list_push_back(&server->ready, &w->node);
    }
    object->last = w;
    k->writes++;
}

void kube_send_writes(struct kube *k)
{
    bool stopped = k->result->stopped != NULL;
    while (!list_empty(&k->retries)) {
        struct kube_write *w = list_first(&k->retries, struct kube_write, node);
        if (!stopped && w->retry_ns > clock_monotonic_ns()) {
            break;
        }
        list_remove(&w->node);
        list_push_back(&w->server->ready, &w->node);
    }
    for (unsigned i = 0; i < k->options->api_servers; i++) {
        struct kube_server *server = &k->servers[i];
        while (!list_empty(&server->ready) && (stopped || server->in_flight < MAX_IN_FLIGHT)) {
            struct kube_write *w = list_first(&server->ready, struct kube_write, node);
            list_remove(&w->node);
            (stopped ? finish : send_write)(w);
        }
    }
}

/* --- leases ------------------------------------------------------------------------------------------------------- */

/* If `object` is NULL, the lease becomes the current one for events. */
static void on_granted(struct kube_server *server, void *object, const ProtobufCMessage *response)
{
    struct kube *k = server->kube;
    if (response == NULL) {
        return;
    }
    int64_t id = ((const Etcdserverpb__LeaseGrantResponse *)response)->id;
    buffer_append(&k->leases, &id, sizeof id);
    if (object == NULL) {
        k->event_lease = id;
    } else {
        kube_write(server, (struct kube_change){KUBE_ADDRESSES, server->index, object, ADDRESS_BYTES, id,
                                                clock_monotonic_ns(), false});
    }
}

static void grant(struct kube_server *server, int64_t ttl, struct kube_object *object)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.ttl = ttl;
    kube_call(server, object == NULL ? KUBE_EVENTS : KUBE_ADDRESSES, LEASE_GRANT, &request.base,
              &etcdserverpb__lease_grant_response__descriptor, on_granted, object);
}

void kube_grant_event_lease(struct kube_server *server)
{
    server->kube->event_lease_ns = clock_monotonic_ns();
    server->kube->event_lease_uses = 0;
    grant(server, EVENT_TTL, NULL);
}

void kube_write_event(struct kube_server *server, uint64_t name, uint64_t due_ns)
{
    struct kube *k = server->kube;
    if (++k->event_lease_uses >= EVENT_LEASE_USES || due_ns >= k->event_lease_ns + EVENT_LEASE_SECONDS * KUBE_SECOND) {
        kube_grant_event_lease(server);
    }
    kube_write(server, (struct kube_change){KUBE_EVENTS, name, NULL, EVENT_BYTES, k->event_lease, due_ns, false});
}

void kube_write_address(struct kube_server *server, struct kube_object *object)
{
    grant(server, ADDRESS_TTL, object);
}

/* --- compaction --------------------------------------------------------------------------------------------------- */

/* Like the API server, it compacts to the revision of the previous round. */
static void on_compaction_claimed(struct kube_server *server, void *state, const ProtobufCMessage *response)
{
    const Etcdserverpb__TxnResponse *r = (const Etcdserverpb__TxnResponse *)response;
    struct kube *k = server->kube;
    (void)state;
    if (r == NULL || r->header == NULL) {
        return;
    }
    if (!r->succeeded) {
        const Etcdserverpb__RangeResponse *current = txn_range(r);
        k->compact_version = current != NULL && current->n_kvs > 0 ? current->kvs[0]->version : 0;
        return;
    }
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    request.revision = k->compact_revision;
    k->compact_version++;
    k->compact_revision = r->header->revision;
    k->result->compactions++;
    kube_call(server, KUBE_MAINTENANCE, KV_COMPACT, &request.base, &etcdserverpb__compaction_response__descriptor, NULL,
              NULL);
}

void kube_compact(struct kube_server *server)
{
    struct kube *k = server->kube;
    struct txn t;
    txn_init(&t, session_bytes(arena_printf(&k->scratch, "%scompact_rev_key", k->options->prefix)),
             bytes_str(arena_printf(&k->scratch, "%lld", (long long)k->compact_revision)), true);
    t.compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION;
    t.compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION;
    t.compare.version = k->compact_version;
    kube_call(server, KUBE_MAINTENANCE, KV_TXN, &t.request.base, &etcdserverpb__txn_response__descriptor,
              on_compaction_claimed, NULL);
}
