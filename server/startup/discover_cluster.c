/* The discovery protocol of etcd 3.7.1 (etcdserver/api/v3discovery), so that etcd and kedge members can find each
 * other. The expected cluster size is stored under /_etcd/registry/TOKEN, and each member registers there. The first
 * members to register, up to that size, form the cluster. All of them see the same list in the same order. */
#include "base/net/tls/tls.h"
#include "base/text/shell.h"
#include "grpc/client/client.h"
#include "grpc/client/client_login.h"
#include "kv/rpc.pb-c.h"
#include "server/process/notify.h"
#include "server/startup/discover.h"
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#define MS INT64_C(1000000)
#define MOST_DOUBLINGS 8 /* of the retry delay: 2 s, 4 s, ... 256 s */

struct registry {
    struct config *c;
    struct client *client;
    struct login login;
    const char **endpoints; /* NULL-terminated */
    struct arena arena;     /* reset each time the registry is read */
    const char *prefix, *size_key, *own_key;
    uint64_t timeout_ms;
    unsigned failures; /* consecutive failures */
    size_t size;       /* expected cluster size */
    int64_t revision;
    Mvccpb__KeyValue **members; /* in registration order */
    size_t count, logged;
};

/* --- requests: repeated until they succeed ------------------------------------------------------------------------ */

static ProtobufCBinaryData binary(const char *text)
{
    return (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)text, .len = strlen(text)};
}

static ProtobufCBinaryData behind(struct arena *arena, const char *prefix)
{
    struct bytes end = arena_prefix_end(arena, bytes_str(prefix));
    return (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)end.data, .len = end.len};
}

static void pause_after(struct registry *r, const char *what, const char *error)
{
    r->failures++;
    unsigned seconds = 1U << (r->failures < MOST_DOUBLINGS ? r->failures : MOST_DOUBLINGS);
    log_warn("retry connecting to discovery service", log_str("discovery-token", r->c->discovery.token),
             log_strs("discovery-endpoints", r->endpoints), log_str("reason", what), log_str("error", error),
             log_duration("backoff", seconds * 1000 * MS));
    sleep(seconds);
}

static void ask(struct registry *r, const char *what, const char *path, const ProtobufCMessage *request,
                const ProtobufCMessageDescriptor *type, ProtobufCMessage **response)
{
    struct client_status status;
    while (client_unary(r->client, path, r->timeout_ms, request, type, &r->arena, response, &status) != GRPC_OK) {
        const char *trouble = client_connect_errors(r->client, &r->arena);
        pause_after(r, what, trouble != NULL ? trouble : status.text);
    }
    r->failures = 0;
}

static Etcdserverpb__RangeResponse *range(struct registry *r, const char *key, bool below)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *response;
    request.key = binary(key);
    if (below) {
        request.range_end = behind(&r->arena, key);
        request.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE;
        request.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND;
    }
    ask(r, "cluster status check", "/etcdserverpb.KV/Range", &request.base, &etcdserverpb__range_response__descriptor,
        (ProtobufCMessage **)&response);
    return response;
}

/* --- the registry ------------------------------------------------------------------------------------------------- */

static const char *text_of(struct arena *arena, ProtobufCBinaryData data)
{
    return arena_printf(arena, "%.*s", (int)data.len, (const char *)data.data);
}

static const char *read_size(struct registry *r)
{
    Etcdserverpb__RangeResponse *found = range(r, r->size_key, false);
    const char *text = found->n_kvs == 0 ? "" : text_of(&r->arena, found->kvs[0]->value);
    char *end;
    long size = strtol(text, &end, 10);
    if (found->n_kvs > 0 && size > 0 && *text != '\0' && *end == '\0') {
        r->size = (size_t)size;
        return NULL;
    }
    return arena_printf(&r->c->arena, "discovery: size key %s: set the expected cluster size first: etcdctl put %s 3",
                        found->n_kvs == 0 ? "not found" : "is invalid", shell_quote(&r->c->arena, r->size_key));
}

static void log_members(struct registry *r)
{
    for (; r->logged < r->count; r->logged++) {
        log_info("found peer from discovery service",
                 log_str("memberKey", text_of(&r->arena, r->members[r->logged]->key)),
                 log_str("memberInfo", text_of(&r->arena, r->members[r->logged]->value)));
    }
}

/* Reads the registered members. Values that are not "NAME=URL" are ignored. */
static void read_members(struct registry *r)
{
    Etcdserverpb__RangeResponse *found = range(r, arena_printf(&r->arena, "%s/members", r->prefix), true);
    r->revision = found->header->revision;
    r->members = found->kvs;
    r->count = 0;
    for (size_t i = 0; i < found->n_kvs; i++) {
        if (memchr(found->kvs[i]->value.data, '=', found->kvs[i]->value.len) != NULL) {
            r->members[r->count++] = found->kvs[i];
        }
    }
    log_members(r);
}

/* Reads the registry. Returns an error if the cluster is full without this member. */
static const char *look(struct registry *r)
{
    arena_reset(&r->arena);
    const char *error = read_size(r);
    if (error != NULL) {
        return error;
    }
    read_members(r);
    for (size_t i = 0; i < r->size && i < r->count; i++) {
        if (strcmp(text_of(&r->arena, r->members[i]->key), r->own_key) == 0) {
            return NULL;
        }
    }
    return r->count < r->size ? NULL
                              : "discovery: cluster is full: the expected number of members have already registered "
                                "with this token; use a new token for a new cluster, and no token to join this one";
}

static void enter(struct registry *r)
{
    struct config *c = r->c;
    const struct config_member self = {.name = c->name, .peer_urls = c->initial_advertise_peer_urls};
    const char *info = config_members_text(&c->arena, &self, 1);
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__PutResponse *response;
    request.key = binary(r->own_key);
    request.value = binary(info);
    ask(r, "register member itself", "/etcdserverpb.KV/Put", &request.base, &etcdserverpb__put_response__descriptor,
        (ProtobufCMessage **)&response);
    log_info("register member itself successfully", log_str("memberKey", r->own_key), log_str("memberInfo", info));
}

/* Waits until a member key changes after the last read, or until the watch fails. */
static void await_change(struct registry *r)
{
    const char *key = arena_printf(&r->arena, "%s/members", r->prefix);
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchResponse *update;
    struct client_status status;
    create.key = binary(key);
    create.range_end = behind(&r->arena, key);
    create.start_revision = r->revision + 1;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    struct client_stream *stream = client_stream_open(r->client, "/etcdserverpb.Watch/Watch", 0);
    client_stream_send(stream, &request.base);
    int got;
    do {
        got = client_stream_receive(stream, -1, &etcdserverpb__watch_response__descriptor, &r->arena,
                                    (ProtobufCMessage **)&update, &status);
    } while (got > 0 && update->n_events == 0 && !update->canceled);
    client_stream_close(stream);
    if (got < 0) {
        pause_after(r, "waiting for peers", status.text);
    } else if (update->canceled && !login_renew(update->cancel_reason, r->client)) {
        pause_after(r, "waiting for peers", update->cancel_reason);
    }
}

static const char *gather(struct registry *r)
{
    const char *error = look(r);
    if (error != NULL) {
        return error;
    }
    enter(r);
    error = look(r);
    if (error == NULL && r->count < r->size) {
        log_info("waiting for peers from discovery service", log_uint("clusterSize", r->size),
                 log_uint("found-peers", r->count));
    }
    notify_busy(false); /* let systemd time out while waiting for the other members */
    while (error == NULL && r->count < r->size) {
        await_change(r);
        error = look(r);
    }
    notify_busy(true);
    return error;
}

/* --- the initial cluster ------------------------------------------------------------------------------------------ */

static const char *settle(struct registry *r)
{
    struct config *c = r->c;
    const char *text = "";
    log_info("found all needed peers from discovery service", log_uint("clusterSize", r->size),
             log_uint("found-peers", r->count));
    for (size_t i = 0; i < r->size; i++) {
        text = arena_printf(&c->arena, "%s%s%s", text, i == 0 ? "" : ",", text_of(&r->arena, r->members[i]->value));
    }
    c->initial_cluster = text;
    const char *error = config_parse_members(c);
    if (error == NULL && c->initial_member_count < r->size) {
        error = arena_printf(
            &c->arena, "two members have the same --name: %s: give each a unique name, and use a new token", text);
    }
    return error;
}

/* Tries the credentials once, so that wrong ones fail immediately. Later requests are retried until they succeed, with
 * a new token if the old one has expired. */
static const char *log_in(struct registry *r)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    ProtobufCMessage *response;
    struct client_status status;
    request.key = binary(r->size_key);
    if (*r->login.user != '\0' && *r->login.password == '\0') {
        return "--discovery-user has no password: set --discovery-password, or use NAME:PASSWORD";
    }
    return *r->login.user == '\0' ||
                   client_unary(r->client, "/etcdserverpb.KV/Range", r->timeout_ms, &request.base,
                                &etcdserverpb__range_response__descriptor, &r->arena, &response, &status) == GRPC_OK
               ? NULL
               : arena_printf(&r->c->arena, "--discovery-user: %s", status.text);
}

/* The flags have the same meaning as kedgectl's TLS flags. */
static struct tls_options tls_options_of(const struct config_discovery *d)
{
    return (struct tls_options){.cert_file = d->cert,
                                .key_file = d->key,
                                .ca_file = d->cacert,
                                .crl_file = "",
                                .verify = !d->skip_verify,
                                .http2 = true};
}

static bool has_files(const struct config_discovery *d)
{
    return *d->cert != '\0' || *d->cacert != '\0';
}

const char *discover_check_files(struct config *c)
{
    const struct tls_options secure = tls_options_of(&c->discovery);
    char *reason = NULL;
    tls_free(has_files(&c->discovery) ? tls_new(&secure, &reason) : NULL);
    const char *text = reason == NULL ? NULL : arena_printf(&c->arena, "%s", reason);
    free(reason);
    return text;
}

/* Creates the client and logs in. Returns NULL or the error. */
static const char *connect_to(struct registry *r)
{
    const struct config_discovery *d = &r->c->discovery;
    const struct tls_options secure = tls_options_of(d);
    const char *unusable = discover_check_files(r->c);
    if (unusable != NULL) {
        return unusable;
    }
    r->endpoints = arena_zalloc(&r->c->arena, (d->endpoints.count + 1) * sizeof *r->endpoints);
    memcpy(r->endpoints, d->endpoints.items, d->endpoints.count * sizeof *r->endpoints);
    struct client_options options = {
        .endpoints = r->endpoints,
        .dial_timeout_ms = (uint64_t)(d->dial_timeout_ns / MS),
        .keepalive_time_ms = client_ping_ms((uint64_t)(d->keepalive_time_ns / MS)),
        .keepalive_timeout_ms = (uint64_t)(d->keepalive_timeout_ns / MS),
        .tls = &secure,
        .tls_always = has_files(d) || d->skip_verify || !d->insecure_transport,
    };
    login_name(&r->c->arena, d->user, d->password, &r->login);
    login_apply(&r->login, &options);
    r->client = client_new(NULL, &options);
    return log_in(r);
}

const char *discover_by_cluster(struct config *c, uint64_t member_id)
{
    struct registry r = {.c = c, .timeout_ms = (uint64_t)(c->discovery.request_timeout_ns / MS)};
    r.prefix = arena_printf(&c->arena, "/_etcd/registry/%s", c->discovery.token);
    r.size_key = arena_printf(&c->arena, "%s/_config/size", r.prefix);
    r.own_key = arena_printf(&c->arena, "%s/members/%" PRIx64, r.prefix, member_id);
    log_info("Bootstrapping cluster using v3 discovery.");
    const char *error = connect_to(&r);
    error = error != NULL ? error : gather(&r);
    error = error != NULL ? error : settle(&r);
    if (r.client != NULL) {
        client_free(r.client);
    }
    arena_free(&r.arena);
    return error == NULL ? NULL : arena_printf(&c->arena, "failed to join discovery cluster (%s)", error);
}
