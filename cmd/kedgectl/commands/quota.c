/* The quota set, list and rm commands, which limit the keys under a prefix. A quota is stored as an ordinary key
 * (kv/usage/quota.h). */
#include "kv/usage/quota.h"
#include "base/buffer_move.h"
#include "base/text/escape.h"
#include "base/text/gotext.h"
#include "base/text/human.h"
#include "base/text/size.h"
#include "cmd/common/ops.h"
#include "cmd/kedgectl/commands/verbs.h"
#include "cmd/kedgectl/status/usage.h"
#include <inttypes.h>
#include <stdio.h>

#define NAME_BYTES 1024 /* longer than any key of Kubernetes */

/* --- reading usage from the server -------------------------------------------------------------------------------- */

static const char *usage_ask(struct session *s, struct arena *arena, const Kedgepb__UsageRequest *request,
                             const Kedgepb__UsageResponse **out)
{
    const struct session_call what = {"/kedgepb.Insight/Usage", true, s->timeout_ms};
    ProtobufCMessage *response = NULL;
    const char *error =
        session_unary_on(s, s->client, arena, &what, &request->base, &kedgepb__usage_response__descriptor, &response);
    *out = (const Kedgepb__UsageResponse *)response;
    return error != NULL || (*out)->all != NULL ? error : "the server's response contains no usage total";
}

const char *usage_name(struct arena *arena, struct bytes name)
{
    struct buffer shown = {0};
    escape_text(&shown, name, NAME_BYTES);
    bool plain = name.len > NAME_BYTES ? bytes_has_prefix(name, bytes_of(shown.data, shown.len - strlen("...")))
                                       : bytes_equal(name, buffer_bytes(&shown));
    if (!plain) {
        shown.len = 0;
        escape_quoted(&shown, name, NAME_BYTES);
    }
    buffer_append(&shown, "", 1);
    const char *text = arena_printf(arena, "%s", (const char *)shown.data);
    buffer_free(&shown);
    return text;
}

const char *usage_text(struct arena *arena, const char *text)
{
    char shown[NAME_BYTES];
    return arena_printf(arena, "%s", escape_text_into(shown, sizeof shown, bytes_str(text)));
}

/* Returns the usage under the prefix, or NULL if the server does not report it. */
static const Kedgepb__UsageGroup *taken(struct session *s, struct bytes prefix, const char **error)
{
    Kedgepb__UsageRequest request = KEDGEPB__USAGE_REQUEST__INIT;
    const Kedgepb__UsageResponse *response;
    request.prefix = pb_binary(prefix);
    request.limit = 1;
    *error = usage_ask(s, &s->call->arena, &request, &response);
    return *error != NULL ? NULL : response->all;
}

/* --- limits ------------------------------------------------------------------------------------------------------- */

/* Appends " keys=N" if the flag was given. Returns 0, or prints an error and returns an exit status. */
static int add_limit(struct cli_call *call, const char *name, struct buffer *value)
{
    uint64_t number;
    if (!cli_given(call, name)) {
        return 0;
    }
    if (!size_parse(cli_string(call, name), &number)) {
        return cli_fail(CLI_BAD_ARGS, "--%s takes a number, such as 200000 or 1GiB, not %s", name,
                        gotext_quoted(&call->arena, cli_string(call, name)));
    }
    buffer_printf(value, "%s%s=%" PRIu64, value->len == 0 ? "" : " ", name, number);
    return 0;
}

static const char *limit_text(struct arena *arena, uint64_t limit, bool bytes)
{
    return limit == UINT64_MAX ? "any" : bytes ? human_bytes(arena, limit) : arena_printf(arena, "%" PRIu64, limit);
}

/* --- set, rm ------------------------------------------------------------------------------------------------------ */

static ProtobufCBinaryData quota_key(struct cli_call *call, int place)
{
    struct buffer key = {0};
    struct bytes prefix = cli_arg(call, place);
    buffer_append(&key, QUOTA_KEYS, sizeof QUOTA_KEYS - 1);
    buffer_append(&key, prefix.data, prefix.len);
    struct bytes copy = buffer_move_bytes(&key, &call->arena);
    return pb_binary(copy);
}

/* Prints the current usage next to the quota. Keys that already exceed the quota are not deleted. */
static int print_usage(struct session *s, struct bytes prefix, const struct quota *quota)
{
    struct arena *arena = &s->call->arena;
    const char *error;
    const Kedgepb__UsageGroup *now = taken(s, prefix, &error);
    if (now == NULL) {
        fprintf(stderr,
                "The quota is stored, but this server did not report its usage (%s). etcd does not enforce quotas.\n",
                error);
        return CLI_OK;
    }
    buffer_printf(&s->printer.out, "%s has %" PRIu64 " keys (quota: %s), %s (quota: %s)\n", usage_name(arena, prefix),
                  now->keys, limit_text(arena, quota->keys, false), human_bytes(arena, now->bytes),
                  limit_text(arena, quota->bytes, true));
    return CLI_OK;
}

int verb_quota_set(struct cli_call *call)
{
    struct session s;
    struct buffer value = {0};
    struct quota quota;
    ProtobufCMessage *response;
    int status = call->arg_count == 1 ? 0 : cli_fail(CLI_BAD_ARGS, "quota set takes one prefix");
    status = status != 0 ? status : add_limit(call, "keys", &value);
    status = status != 0 ? status : add_limit(call, "bytes", &value);
    if (status == 0 && value.len == 0) {
        status = cli_fail(CLI_BAD_ARGS, "quota set needs --keys, --bytes or both");
    }
    struct bytes text = buffer_move_bytes(&value, &call->arena);
    status = status != 0 ? status : session_open(&s, call);
    if (status != 0) {
        return status;
    }
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = quota_key(call, 0);
    put.value = pb_binary(text);
    quota_parse(text, &quota);
    const struct session_call what = {KV_PUT, false, s.timeout_ms};
    const char *error = session_unary(&s, &what, &put.base, &etcdserverpb__put_response__descriptor, &response);
    return session_end(&s,
                       error != NULL ? cli_fail(CLI_ERROR, "%s", error) : print_usage(&s, cli_arg(call, 0), &quota));
}

int verb_quota_rm(struct cli_call *call)
{
    struct session s;
    ProtobufCMessage *response;
    if (call->arg_count != 1) {
        return cli_fail(CLI_BAD_ARGS, "quota rm takes one prefix");
    }
    int status = session_open(&s, call);
    if (status != 0) {
        return status;
    }
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    request.key = quota_key(call, 0);
    const struct session_call what = {KV_DELETE_RANGE, false, s.timeout_ms};
    const char *error =
        session_unary(&s, &what, &request.base, &etcdserverpb__delete_range_response__descriptor, &response);
    if (error != NULL) {
        return session_end(&s, cli_fail(CLI_ERROR, "%s", error));
    }
    const char *name = usage_name(&call->arena, cli_arg(call, 0));
    if (((const Etcdserverpb__DeleteRangeResponse *)response)->deleted == 0) {
        return session_end(&s, cli_fail(CLI_ERROR, "there is no quota for %s; run quota list to see all quotas", name));
    }
    buffer_printf(&s.printer.out, "Removed the quota for %s\n", name);
    return session_end(&s, CLI_OK);
}

/* --- list --------------------------------------------------------------------------------------------------------- */

static void print_quota(struct session *s, const Mvccpb__KeyValue *kv)
{
    struct arena *arena = &s->call->arena;
    struct buffer *out = &s->printer.out;
    size_t skip = sizeof QUOTA_KEYS - 1;
    struct bytes prefix = bytes_of(kv->key.data + skip, kv->key.len - skip);
    struct quota quota;
    const char *error, *name = usage_name(arena, prefix);
    if (!quota_parse(bytes_of(kv->value.data, kv->value.len), &quota)) {
        buffer_printf(out, "%10s %10s %10s %10s  %s: invalid quota, not enforced: %s\n", "?", "?", "?", "?", name,
                      usage_name(arena, bytes_of(kv->value.data, kv->value.len)));
        return;
    }
    const Kedgepb__UsageGroup *now = taken(s, prefix, &error);
    buffer_printf(out, "%10s %10s %10s %10s  %s\n", now == NULL ? "?" : arena_printf(arena, "%" PRIu64, now->keys),
                  limit_text(arena, quota.keys, false), now == NULL ? "?" : human_bytes(arena, now->bytes),
                  limit_text(arena, quota.bytes, true), name);
}

int verb_quota_list(struct cli_call *call)
{
    struct session s;
    ProtobufCMessage *response;
    if (call->arg_count != 0) {
        return cli_fail(CLI_BAD_ARGS, "quota list takes no arguments");
    }
    int status = session_open(&s, call);
    if (status != 0) {
        return status;
    }
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = session_bytes(QUOTA_KEYS);
    request.range_end = ops_prefix_end(&call->arena, request.key);
    const struct session_call what = {KV_RANGE, true, s.timeout_ms};
    const char *error = session_unary(&s, &what, &request.base, &etcdserverpb__range_response__descriptor, &response);
    if (error != NULL) {
        return session_end(&s, cli_fail(CLI_ERROR, "%s", error));
    }
    const Etcdserverpb__RangeResponse *range = (const Etcdserverpb__RangeResponse *)response;
    if (s.printer.format != PRINT_SIMPLE && s.printer.format != PRINT_TABLE) {
        return session_end(&s, printer_get(&s.printer, range));
    }
    if (range->n_kvs > 0) {
        buffer_printf(&s.printer.out, "%10s %10s %10s %10s  %s\n", "KEYS", "QUOTA", "SIZE", "QUOTA",
                      "KEYS THAT BEGIN WITH");
    }
    for (size_t i = 0; i < range->n_kvs; i++) {
        print_quota(&s, range->kvs[i]);
    }
    return session_end(&s, CLI_OK);
}
