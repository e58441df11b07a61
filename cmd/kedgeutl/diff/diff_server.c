/* Reads one side of a diff from an etcd or kedge server, with paginated range requests that all use the revision of
 * the first. */
#include "base/hash128.h"
#include "base/text/redact.h"
#include "cmd/common/session.h"
#include "cmd/kedgeutl/diff/diff_side.h"
#include "grpc/insight.pb-c.h"

#define PAGE_KEYS 1000 /* values included, each of up to 1.5 MB */
#define TIMEOUT_MS 30000
#define HISTORY 10000 /* the limit of the History request */

static int open_session(struct cli_call *call, const char *url, struct session *s)
{
    const char *const *endpoints = session_split_endpoints(&call->arena, url);
    *s = (struct session){.call = call, .endpoints = endpoints, .timeout_ms = TIMEOUT_MS, .send_limit = 1 << 20};
    if (endpoints == NULL) {
        return cli_fail(CLI_BAD_ARGS, "%s is not a comma-separated list of URLs", redact_url(&call->arena, url));
    }
    session_take_variables(call);
    int status = session_check_endpoints(endpoints);
    status = status != 0 ? status : session_read_tls_flags(call, "", &s->tls);
    if (status != 0) {
        return status;
    }
    login_read_flags(call, "", "Password: ", &s->login);
    s->login.endpoints = endpoints;
    struct client_options options = {.endpoints = endpoints,
                                     .user_agent = "kedgeutl",
                                     .tls = &s->tls.options,
                                     .tls_always = s->tls.always,
                                     .fail_fast = true};
    login_apply(&s->login, &options);
    s->client = client_new(NULL, &options);
    const char *error = login_begin(s);
    return error == NULL ? 0 : cli_fail(CLI_BAD_CONNECTION, "%s: %s", redact_url(&call->arena, url), error);
}

static void take(struct cli_call *call, const Mvccpb__KeyValue *kv, bool values, struct diff_side *out)
{
    struct diff_key *key = arena_zalloc(&call->arena, sizeof *key);
    struct bytes value = bytes_of(kv->value.data, kv->value.len);
    hash128(value, key->hash);
    key->key = arena_copy(&call->arena, bytes_of(kv->key.data, kv->key.len));
    key->value = values ? arena_copy(&call->arena, value) : (struct bytes){0};
    key->created = kv->create_revision;
    key->changed = kv->mod_revision;
    key->version = kv->version;
    diff_side_add(call, out, key);
}

static const char *read_pages(struct session *s, struct bytes prefix, bool values, struct diff_side *out)
{
    struct buffer from = {0}, end = {0};
    struct arena page = {0};
    bool more = false;
    Etcdserverpb__RangeResponse *response = NULL;
    const char *error = NULL;
    buffer_append(&from, prefix.len == 0 ? (const void *)"" : prefix.data, prefix.len == 0 ? 1 : prefix.len);
    buffer_prefix_end(&end, prefix);
    do {
        Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
        const struct session_call what = {KV_RANGE, more, TIMEOUT_MS}; /* the first page is not retried */
        request.key = pb_binary(buffer_bytes(&from));
        request.range_end = pb_binary(buffer_bytes(&end));
        request.limit = PAGE_KEYS;
        request.revision = out->revision;
        arena_reset(&page);
        error = session_unary_on(s, s->client, &page, &what, &request.base, &etcdserverpb__range_response__descriptor,
                                 (ProtobufCMessage **)&response);
        if (error == NULL) {
            out->revision = out->revision == 0 ? response->header->revision : out->revision;
            for (size_t i = 0; i < response->n_kvs; i++) {
                take(s->call, response->kvs[i], values, out);
            }
            if (response->n_kvs > 0) {
                struct bytes last = out->keys[out->count - 1]->key;
                from.len = 0;
                buffer_append(&from, last.data, last.len);
                buffer_append(&from, "", 1);
            }
            more = response->more;
        }
    } while (error == NULL && more);
    error = error == NULL ? NULL : arena_printf(&s->call->arena, "%s", error);
    arena_free(&page);
    buffer_free(&from);
    buffer_free(&end);
    return error;
}

/* --- change times and deletions: only kedge has the History RPC --------------------------------------------------- */

static struct diff_key *find(const struct diff_side *side, size_t count, struct bytes name)
{
    size_t low = 0, high = count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = bytes_compare(side->keys[middle]->key, name);
        if (order == 0) {
            return side->keys[middle];
        }
        if (order < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return NULL;
}

static void add_deleted(struct cli_call *call, const Kedgepb__Change *change, struct diff_side *out)
{
    struct diff_key *key = arena_zalloc(&call->arena, sizeof *key);
    key->key = bytes_of(change->key.data, change->key.len);
    key->deleted = change->revision;
    key->time_s = change->time;
    diff_side_add(call, out, key);
}

/* The newest change of each key comes first. */
static void read_times(struct session *s, struct bytes prefix, struct diff_side *out)
{
    const struct session_call what = {"/kedgepb.Insight/History", true, TIMEOUT_MS};
    Kedgepb__HistoryRequest request = KEDGEPB__HISTORY_REQUEST__INIT;
    Kedgepb__HistoryResponse *response;
    struct buffer end = {0};
    struct keymap seen;
    size_t live = out->count;
    keymap_init(&seen, 0);
    buffer_prefix_end(&end, prefix);
    request.key = pb_binary(prefix.len == 0 ? bytes_of("", 1) : prefix);
    request.range_end = pb_binary(buffer_bytes(&end));
    request.limit = HISTORY;
    const char *error =
        session_unary(s, &what, &request.base, &kedgepb__history_response__descriptor, (ProtobufCMessage **)&response);
    for (size_t i = 0; error == NULL && i < response->n_changes; i++) {
        const Kedgepb__Change *change = response->changes[i];
        struct bytes name = bytes_of(change->key.data, change->key.len);
        struct diff_key *key = find(out, live, name);
        if (change->revision > out->revision || (key == NULL && keymap_find(&seen, name) != NULL)) {
            continue;
        }
        if (key == NULL && change->version == 0) {
            add_deleted(s->call, change, out);
            keymap_insert(&seen, &out->keys[out->count - 1]->node, name);
        } else if (key != NULL && key->changed == change->revision) {
            key->time_s = change->time;
        }
    }
    keymap_free(&seen);
    buffer_free(&end);
}

int diff_server_read(struct cli_call *call, const char *url, int64_t revision, struct bytes prefix, bool values,
                     struct diff_side *out)
{
    struct session s;
    out->revision = revision;
    int status = open_session(call, url, &s);
    const char *error = status != 0 ? NULL : read_pages(&s, prefix, values, out);
    if (status == 0 && error == NULL) {
        read_times(&s, prefix, out);
    }
    session_close(&s);
    return error == NULL ? status : cli_fail(CLI_ERROR, "%s: %s", redact_url(&call->arena, url), error);
}
