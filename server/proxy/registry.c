/* Registers the gRPC proxy under --resolver-prefix and handles MemberList requests. */
#include "server/proxy/registry.h"
#include "base/log_limit.h"
#include "base/pb/pb.h"
#include "base/text/gojson.h"
#include "grpc/gateway/json.h"
#include "kv/rpc.pb-c.h"
#include "server/proxy/endpoint.pb-c.h"
#include <unistd.h>

#define ANSWER_MS 5000
#define AGAIN_MS 1000

static const char *host_name(struct arena *arena)
{
    char host[256] = "";
    gethostname(host, sizeof host - 1);
    return arena_printf(arena, "%s", host);
}

static struct client_call *ask(const struct registry *registry, const char *path, const struct client_handler *handler,
                               void *state, const ProtobufCMessage *request)
{
    const struct client_call_options options = {.timeout_ms = ANSWER_MS, .state = state};
    struct client_call *call = client_open(registry->members->client, path, handler, &options);
    client_send_message(call, request);
    client_half_close(call);
    return call;
}

/* --- registering -------------------------------------------------------------------------------------------------- */

enum step { GRANT, PUT, KEEP };

static void take_step(struct registry *registry);

static void on_time(struct loop_timer *timer)
{
    take_step(container_of(timer, struct registry, timer));
}

static void next_step(struct registry *registry, enum step step, uint64_t in_ms)
{
    struct loop *loop = registry->members->loop;
    registry->step = step;
    loop_timer_set(loop, &registry->timer, loop_now_ms(loop) + in_ms);
}

static void on_message(struct client_call *call, struct bytes message)
{
    struct registry *registry = client_call_state(call);
    struct arena arena = {0};
    registry->taken = true;
    if (registry->step == GRANT) {
        const Etcdserverpb__LeaseGrantResponse *granted = (const Etcdserverpb__LeaseGrantResponse *)pb_unpack(
            &etcdserverpb__lease_grant_response__descriptor, message, &arena, NULL);
        registry->lease = granted == NULL ? 0 : granted->id;
    } else if (registry->step == KEEP) {
        const Etcdserverpb__LeaseKeepAliveResponse *kept = (const Etcdserverpb__LeaseKeepAliveResponse *)pb_unpack(
            &etcdserverpb__lease_keep_alive_response__descriptor, message, &arena, NULL);
        registry->taken = kept != NULL && kept->ttl > 0;
    }
    arena_free(&arena);
}

static void on_end(struct client_call *call, enum grpc_code code, const char *text)
{
    struct registry *registry = client_call_state(call);
    enum step step = (enum step)registry->step;
    if (code != GRPC_OK) {
        log_limited(LOG_WARN, 0, "failed to create a session", log_str("error", text));
        next_step(registry, step == KEEP ? KEEP : GRANT, AGAIN_MS);
    } else if (step == KEEP && !registry->taken) {
        log_warn("session expired; possible network partition or server restart");
        next_step(registry, GRANT, AGAIN_MS);
    } else if (step == GRANT) {
        next_step(registry, PUT, 0);
    } else {
        if (step == PUT) {
            log_info("registered session with lease", log_str("addr", registry->advertised),
                     log_int("lease-ttl", registry->ttl_s));
        }
        next_step(registry, KEEP, (uint64_t)registry->ttl_s * 1000 / 3);
    }
}

static struct bytes own_value(const struct registry *registry, struct arena *arena)
{
    struct buffer metadata = {0}, value = {0};
    buffer_printf(&metadata, "{\"name\":");
    gojson_string(&metadata, bytes_str(host_name(arena)));
    buffer_printf(&metadata, "}");
    buffer_printf(&value, "{\"Op\":0,\"Addr\":");
    gojson_string(&value, bytes_str(registry->advertised));
    buffer_printf(&value, ",\"Metadata\":");
    gojson_string(&value, buffer_bytes(&metadata));
    buffer_printf(&value, "}");
    struct bytes copy = arena_copy(arena, buffer_bytes(&value));
    buffer_free(&metadata);
    buffer_free(&value);
    return copy;
}

static void take_step(struct registry *registry)
{
    static const struct client_handler handler = {.on_message = on_message, .on_end = on_end};
    struct arena arena = {0};
    registry->taken = false;
    if (registry->step == GRANT) {
        Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
        grant.ttl = registry->ttl_s;
        ask(registry, "/etcdserverpb.Lease/LeaseGrant", &handler, registry, &grant.base);
    } else if (registry->step == PUT) {
        Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
        char *key = arena_printf(&arena, "%s/%s", registry->prefix, registry->advertised);
        struct bytes value = own_value(registry, &arena);
        put.key = (ProtobufCBinaryData){.data = (uint8_t *)key, .len = strlen(key)};
        put.value = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)value.data, .len = value.len};
        put.lease = registry->lease;
        ask(registry, "/etcdserverpb.KV/Put", &handler, registry, &put.base);
    } else {
        Etcdserverpb__LeaseKeepAliveRequest keep = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
        keep.id = registry->lease;
        ask(registry, "/etcdserverpb.Lease/LeaseKeepAlive", &handler, registry, &keep.base);
    }
    arena_free(&arena);
}

void registry_begin(struct registry *registry)
{
    registry->timer.fire = on_time;
    if (*registry->prefix != '\0') {
        next_step(registry, GRANT, 0);
    }
}

/* --- listing the registered proxies ------------------------------------------------------------------------------- */

struct listing {
    const struct registry *registry;
    struct call *call;
    struct client_call *far;
    Etcdserverpb__MemberListResponse answer;
};

static void add(struct listing *listing, const char *name, const char *address)
{
    struct arena *arena = &listing->call->arena;
    Etcdserverpb__Member *member = arena_alloc(arena, sizeof *member);
    etcdserverpb__member__init(member);
    member->name = arena_printf(arena, "%s", name);
    member->clienturls = arena_alloc(arena, sizeof *member->clienturls);
    member->clienturls[0] = arena_printf(arena, "%s", address);
    member->n_clienturls = 1;
    listing->answer.members[listing->answer.n_members++] = member;
}

static const ProtobufCMessage *from_json(const ProtobufCMessageDescriptor *type, struct bytes text, struct arena *arena)
{
    struct buffer packed = {0};
    const char *reason;
    const ProtobufCMessage *message = NULL;
    if (json_parse_message(type, text, &packed, arena, &reason) == 0) {
        message = pb_unpack(type, buffer_bytes(&packed), arena, NULL);
    }
    buffer_free(&packed);
    return message;
}

/* Skips a value that is not a proxy's registration. */
static void add_proxy(struct listing *listing, const Mvccpb__KeyValue *row, struct arena *arena)
{
    const Proxy__Endpoint *endpoint = (const Proxy__Endpoint *)from_json(
        &proxy__endpoint__descriptor, bytes_of(row->value.data, row->value.len), arena);
    const Proxy__EndpointMetadata *metadata =
        endpoint == NULL ? NULL
                         : (const Proxy__EndpointMetadata *)from_json(&proxy__endpoint_metadata__descriptor,
                                                                      bytes_str(endpoint->metadata), arena);
    if (metadata != NULL) {
        add(listing, metadata->name, endpoint->addr);
    }
}

static void on_rows(struct client_call *far, struct bytes message)
{
    struct listing *listing = client_call_state(far);
    struct arena arena = {0};
    const Etcdserverpb__RangeResponse *rows = (const Etcdserverpb__RangeResponse *)pb_unpack(
        &etcdserverpb__range_response__descriptor, message, &arena, NULL);
    if (rows != NULL && rows->n_kvs > 0) {
        listing->answer.members = arena_zalloc(&listing->call->arena, rows->n_kvs * sizeof *listing->answer.members);
        for (size_t i = 0; i < rows->n_kvs; i++) {
            add_proxy(listing, rows->kvs[i], &arena);
        }
    }
    arena_free(&arena);
}

/* If no proxy is registered or the lookup failed, lists only this proxy. */
static void answer(struct listing *listing)
{
    if (listing->answer.n_members == 0) {
        listing->answer.members = arena_zalloc(&listing->call->arena, sizeof *listing->answer.members);
        add(listing, host_name(&listing->call->arena), listing->registry->advertised);
    }
    call_reply(listing->call, &listing->answer.base);
}

static void on_rows_end(struct client_call *far, enum grpc_code code, const char *text)
{
    struct listing *listing = client_call_state(far);
    (void)code, (void)text;
    if (listing->call != NULL) {
        answer(listing);
    }
}

static void on_cancel(struct call *call, int reason)
{
    struct listing *listing = call->state;
    (void)reason;
    listing->call = NULL;
    client_cancel(listing->far);
}

void registry_list(const struct registry *registry, struct call *call)
{
    static const struct client_handler handler = {.on_message = on_rows, .on_end = on_rows_end};
    static const struct call_handler clients_side = {.on_cancel = on_cancel};
    struct listing *listing = arena_zalloc(&call->arena, sizeof *listing);
    listing->registry = registry;
    listing->call = call;
    etcdserverpb__member_list_response__init(&listing->answer);
    if (*registry->prefix == '\0') {
        answer(listing);
        return;
    }
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct bytes prefix = bytes_str(registry->prefix), end = arena_prefix_end(&call->arena, prefix);
    range.key = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)prefix.data, .len = prefix.len};
    range.range_end = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)end.data, .len = end.len};
    range.serializable = true;
    call->handler = &clients_side;
    call->state = listing;
    listing->far = ask(registry, "/etcdserverpb.KV/Range", &handler, listing, &range.base);
}
