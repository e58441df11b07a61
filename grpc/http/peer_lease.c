/* POST /leases, /leases/batch and /leases/internal: keepalive and time-to-live requests that a follower forwards to
 * the leader, because only the leader tracks lease expiry (mvcc.md "Leases"). */
#include "grpc/http/peer_endpoints.h"

#include "base/error.h"
#include "base/pb/pb.h"
#include "core/lease_batch.h"
#include "kv/lease.pb-c.h"
#include "kv/lease/lease_query.h"

static void respond(struct http1_request *request, const ProtobufCMessage *response)
{
    http1_respond(request, 200, "application/protobuf", pb_pack(response, &request->arena));
}

static void not_found(struct http1_request *request)
{
    http1_error(request, 404, "lease not found");
}

static void too_late(struct http1_request *request)
{
    http1_error(request, 408, "waiting for node to catch up its applied index has timed out");
}

/* Decodes the request body. On failure, responds with an error and returns NULL. */
static const ProtobufCMessage *read_body(struct http1_request *request, const ProtobufCMessageDescriptor *type)
{
    const ProtobufCMessage *message = pb_unpack(type, request->body, &request->arena, NULL);
    if (message == NULL) {
        http1_error(request, 400, "error unmarshalling request");
    }
    return message;
}

/* --- keepalive: renews the lease as for a local client ------------------------------------------------------------ */

struct renew_page {
    struct core_lease_call lease;
    struct http1_request *request;
};

static void renewed(struct core_lease_call *lease, int error)
{
    struct http1_request *request = ((struct renew_page *)lease->owner)->request;
    if (error == ERR_LEASE_NOT_FOUND) {
        not_found(request);
    } else if (error == ERR_NOT_PRIMARY) {
        http1_error(request, 400, error_text(ERR_NOT_PRIMARY));
    } else if (error != 0) {
        too_late(request);
    } else {
        Etcdserverpb__LeaseKeepAliveResponse response = ETCDSERVERPB__LEASE_KEEP_ALIVE_RESPONSE__INIT;
        response.id = lease->id;
        response.ttl = lease->ttl_s;
        respond(request, &response.base);
    }
}

static void renew_aborted(struct http1_request *request)
{
    core_lease_cancel(&((struct renew_page *)request->state)->lease);
}

static void renew(struct core *core, struct http1_request *request)
{
    const Etcdserverpb__LeaseKeepAliveRequest *message = (const Etcdserverpb__LeaseKeepAliveRequest *)read_body(
        request, &etcdserverpb__lease_keep_alive_request__descriptor);
    if (message == NULL) {
        return;
    }
    struct renew_page *page = arena_zalloc(&request->arena, sizeof *page);
    page->request = request;
    page->lease = (struct core_lease_call){.done = renewed, .owner = page, .id = message->id};
    request->state = page;
    request->on_abort = renew_aborted;
    if (core_lease_renew_passed_on(core, &page->lease) != 0) {
        too_late(request);
    }
}

static void batch_renewed(struct lease_batch *batch, struct bytes response)
{
    http1_respond(batch->owner, 200, "application/protobuf", response);
}

static void batch_aborted(struct http1_request *request)
{
    lease_batch_cancel(request->state);
}

static void renew_batch(struct core *core, struct http1_request *request)
{
    struct lease_batch *batch = arena_alloc(&request->arena, sizeof *batch);
    *batch = (struct lease_batch){.done = batch_renewed, .owner = request, .arena = &request->arena};
    request->state = batch;
    request->on_abort = batch_aborted;
    int error = lease_batch_start(core, batch, request->body);
    if (error == ERR_MALFORMED) {
        http1_error(
            request, 400,
            arena_printf(&request->arena, "invalid batch: send a LeaseBatchRequest with 1 to %d IDs", LEASE_BATCH_MAX));
    } else if (error != 0) {
        http1_error(request, 503, error_text(error));
    }
}

/* --- time to live ------------------------------------------------------------------------------------------------- */

struct lease_page {
    struct core_request barrier;
    struct core *core;
    struct http1_request *request;
    const ProtobufCMessage *message;
};

static void add_keys(struct lease_table *table, struct arena *arena, Etcdserverpb__LeaseTimeToLiveResponse *response)
{
    struct lease_query *query = lease_query_keys(table, response->id);
    while (!lease_query_step(query, SIZE_MAX)) {
    }
    const struct bytes *keys = lease_query_found_keys(query, &response->n_keys);
    response->keys = arena_alloc(arena, (response->n_keys + 1) * sizeof *response->keys);
    for (size_t i = 0; i < response->n_keys; i++) {
        struct bytes key = arena_copy(arena, keys[i]);
        response->keys[i] = (ProtobufCBinaryData){.len = key.len, .data = (uint8_t *)key.data};
    }
    lease_query_free(query);
}

static void time_to_live(struct lease_page *page)
{
    struct lease_table *table = kv_leases(core_kv(page->core));
    struct arena *arena = &page->request->arena;
    const Etcdserverpb__LeaseTimeToLiveRequest *request =
        ((const Leasepb__LeaseInternalRequest *)page->message)->leasetimetoliverequest;
    struct lease_info info;
    if (request == NULL || lease_info(table, request->id, core_now_ms(page->core), &info) != 0) {
        not_found(page->request);
        return;
    }
    if (!lease_is_primary(table)) {
        http1_error(page->request, 500, error_text(ERR_NOT_PRIMARY));
        return;
    }
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT; /* the follower fills it in */
    Etcdserverpb__LeaseTimeToLiveResponse response = ETCDSERVERPB__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
    Leasepb__LeaseInternalResponse wrapped = LEASEPB__LEASE_INTERNAL_RESPONSE__INIT;
    wrapped.leasetimetoliveresponse = &response;
    response.header = &header;
    response.id = info.id;
    response.ttl = info.ttl_s;
    response.grantedttl = info.granted_ttl_s;
    if (request->keys) {
        add_keys(table, arena, &response);
    }
    respond(page->request, &wrapped.base);
}

/* Called once this member has applied everything that was committed before the request. */
static void caught_up(struct core_request *barrier, int error, ProtobufCMessage *response)
{
    (void)response;
    struct lease_page *page = barrier->owner;
    if (error != 0) {
        too_late(page->request);
    } else {
        time_to_live(page);
    }
}

static void aborted(struct http1_request *request)
{
    struct lease_page *page = request->state;
    core_cancel(page->core, &page->barrier);
}

static void look_up(struct core *core, struct http1_request *request)
{
    const ProtobufCMessage *message = read_body(request, &leasepb__lease_internal_request__descriptor);
    if (message == NULL) {
        return;
    }
    struct lease_page *page = arena_zalloc(&request->arena, sizeof *page);
    *page = (struct lease_page){.core = core, .request = request, .message = message};
    page->barrier.done = caught_up;
    page->barrier.owner = page;
    request->state = page;
    request->on_abort = aborted;
    int error = core_barrier(core, &page->barrier);
    if (error != 0) {
        caught_up(&page->barrier, error, NULL);
    }
}

void peer_leases(struct core *core, struct http1_request *request)
{
    if (!http1_method_is(request, "POST")) {
        http1_error(request, 405, "Method Not Allowed"); /* etcd sends no Allow header here */
    } else if (request->body.len > PEER_LEASES_BODY_BYTES) {
        http1_last(request);
        http1_error(request, 413, "request body too large");
    } else if (bytes_equal(request->path, bytes_str("/leases"))) {
        renew(core, request);
    } else if (bytes_equal(request->path, bytes_str(LEASE_BATCH_PATH))) {
        renew_batch(core, request);
    } else {
        look_up(core, request);
    }
}
