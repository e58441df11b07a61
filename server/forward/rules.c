/* Which calls a member forwards, and how a forwarded call describes its client. */
#include "server/forward/rules.h"

#include "grpc/status_client.h"
#include "grpc/text.h"
#include "kv/rpc.pb-c.h"

#define AUTH_METHODS "/etcdserverpb.Auth/"
#define ADDRESS_METADATA "kedge-forward-address"
#define NAME_METADATA "kedge-forward-name"
#define AGENT_METADATA "kedge-forward-agent"

/* The first row whose prefix matches applies. FORWARD_ON_REFUSAL needs a service that leaves a refused request usable:
 * Auth erases passwords, and a stream has consumed its messages. */
static const struct {
    const char *prefix;
    unsigned rules;
} table[] = {
    {"/etcdserverpb.KV/", FORWARD_ALWAYS},
    {"/etcdserverpb.Watch/", FORWARD_ON_ARRIVAL},
    {"/etcdserverpb.Lease/LeaseKeepAlive", FORWARD_ON_ARRIVAL},
    {"/etcdserverpb.Lease/", FORWARD_ALWAYS},
    {AUTH_METHODS, FORWARD_ON_ARRIVAL},
    {"/v3lockpb.Lock/Lock", FORWARD_ALWAYS | FORWARD_WAITS},
    {"/v3lockpb.Lock/", FORWARD_ALWAYS},
    {"/v3electionpb.Election/Campaign", FORWARD_ALWAYS | FORWARD_WAITS},
    {"/v3electionpb.Election/Observe", FORWARD_ON_ARRIVAL | FORWARD_WAITS},
    {"/v3electionpb.Election/", FORWARD_ALWAYS},
    {"/etcdserverpb.Maintenance/Snapshot", FORWARD_ON_ARRIVAL}, /* a backup must have the writes that reads show */
    {"/etcdserverpb.Maintenance/Alarm", FORWARD_ALWAYS | FORWARD_OWN_ID},
    {"/etcdserverpb.Cluster/", FORWARD_ALWAYS | FORWARD_OWN_ID},
};

/* `etcdctl endpoint health` reads this key to learn whether one member serves. */
static bool is_health_check(const struct call *call)
{
    if (call->request == NULL || call->request->descriptor != &etcdserverpb__range_request__descriptor) {
        return false;
    }
    const Etcdserverpb__RangeRequest *range = (const Etcdserverpb__RangeRequest *)call->request;
    return range->range_end.len == 0 && bytes_equal(bytes_of(range->key.data, range->key.len), bytes_str("health"));
}

static bool path_starts_with(const struct call *call, const char *prefix)
{
    return strncmp(call->route->path, prefix, strlen(prefix)) == 0;
}

unsigned forward_rules(const struct call *call)
{
    if (is_health_check(call) || call_metadata(call, STATUS_CLIENT_METADATA).data != NULL) {
        return 0;
    }
    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        if (path_starts_with(call, table[i].prefix)) {
            return table[i].rules;
        }
    }
    return 0;
}

bool forward_has_credentials(const struct call *call)
{
    return path_starts_with(call, AUTH_METHODS) || call_metadata(call, "token").data != NULL ||
           call_metadata(call, "authorization").data != NULL;
}

/* --- the client's identity ---------------------------------------------------------------------------------------- */

/* A name may have any bytes. The quotes keep an empty name, and spaces at its ends. */
static struct client_metadata encoded(struct call *call, const char *name, struct bytes value)
{
    struct bytes text = text_percent_encode(value, &call->arena);
    const char *start = text.len == 0 ? "" : (const char *)text.data;
    return (struct client_metadata){name, bytes_str(arena_printf(&call->arena, "\"%.*s\"", (int)text.len, start))};
}

static struct bytes decoded(struct call *call, const char *name)
{
    struct bytes text = call_metadata(call, name);
    return text.len < 2 ? (struct bytes){0} : text_percent_decode(bytes_of(text.data + 1, text.len - 2), &call->arena);
}

size_t forward_describe_client(struct call *call, const char *secret, bool certificate_names_user,
                               struct client_metadata out[FORWARD_METADATA_MAX])
{
    size_t count = certificate_names_user ? metadata_as_sent(call, out) : metadata_of(call, out);
    out[count++] = (struct client_metadata){FORWARD_SECRET_METADATA, bytes_str(secret)};
    out[count++] = encoded(call, ADDRESS_METADATA, bytes_str(call->peer));
    out[count++] = encoded(call, AGENT_METADATA, call_agent(call));
    if (call->common_name.data != NULL) {
        out[count++] = encoded(call, NAME_METADATA, call->common_name);
    }
    return count;
}

void forward_restore_client(struct call *call)
{
    enum { LONGEST_ADDRESS = 63 }; /* as in connection.peer */
    struct bytes address = decoded(call, ADDRESS_METADATA);
    if (address.len > 0 && address.len <= LONGEST_ADDRESS) {
        call->peer = arena_printf(&call->arena, "%.*s", (int)address.len, (const char *)address.data);
    }
    call->common_name = decoded(call, NAME_METADATA);
    call->forwarded_agent = decoded(call, AGENT_METADATA);
    call->alike = 0; /* many clients share the connection */
}
