/* Counts client requests for etcd's metrics. */
#include "grpc/service/observe/client_counts.h"

#include "base/net/loop.h"
#include "kv/kv.h"
#include <stdio.h>

void client_counts_init(struct client_counts *counts)
{
    snprintf(counts->versions[0].name, sizeof counts->versions[0].name, "unknown");
    counts->events.scale = counts->per_event.scale = counts->other_out.scale = &HISTOGRAM_DISK;
}

static struct client_version *find(struct client_counts *counts, struct bytes name)
{
    /* The search includes "unknown": a client that sends that word must not add a second series of the same name. */
    for (size_t i = 0; i < CLIENT_VERSIONS && name.len > 0 && name.len < sizeof counts->versions[0].name; i++) {
        struct client_version *version = &counts->versions[i];
        if (version->name[0] == '\0') {
            memcpy(version->name, name.data, name.len);
        }
        if (bytes_equal(bytes_str(version->name), name)) {
            return version;
        }
    }
    return &counts->versions[0];
}

void client_counts_begin(struct client_counts *counts, const struct call *call, struct bytes version)
{
    struct client_version *found = find(counts, version);
    found->unary += call->route->kind == CALL_UNARY;
    found->streams += call->route->kind != CALL_UNARY;
}

/* Records a range's total duration, and its duration after the read barrier. */
static void count_range(struct core_times *times, const struct call *call, bool good)
{
    const uint64_t *at = call->stage_ns;
    uint64_t end = at[CALL_ANSWERED] != 0 ? at[CALL_ANSWERED] : clock_monotonic_ns();
    uint64_t allowed = at[CALL_AGREED] != 0 ? at[CALL_AGREED] : at[CALL_STARTED];
    histogram_observe(&times->requests[core_kind_of_request(call->route->request)][good], end - at[CALL_STARTED]);
    histogram_observe(&times->ranges[good], end - allowed);
}

/* Cancellation, an expired deadline and server shutdown do not count as stream failures. */
static bool failed(enum grpc_code code)
{
    return code == GRPC_INTERNAL || code == GRPC_RESOURCE_EXHAUSTED || code == GRPC_INVALID_ARGUMENT ||
           code == GRPC_UNIMPLEMENTED;
}

void client_counts_end(struct client_counts *counts, struct core_times *times, const struct call *call,
                       enum grpc_code code)
{
    const ProtobufCMessageDescriptor *type = call->route->request;
    if (type == &etcdserverpb__watch_request__descriptor) {
        counts->watches_failed += failed(code);
    } else if (type == &etcdserverpb__lease_keep_alive_request__descriptor) {
        counts->keepalives_failed += failed(code);
    } else if (type == &etcdserverpb__range_request__descriptor && call->request != NULL &&
               call->route->kind == CALL_UNARY) {
        count_range(times, call, code == GRPC_OK);
    }
}

void client_counts_read_txn(struct core_times *times, const struct call *call, int error)
{
    const uint64_t *at = call->stage_ns;
    if (error == 0 || at[CALL_AGREED] != 0) {
        uint64_t begun = at[CALL_AGREED] != 0 ? at[CALL_AGREED] : at[CALL_STARTED];
        histogram_observe(&times->requests[CORE_KIND_READ_TXN][error == 0], clock_monotonic_ns() - begun);
    }
}

void client_counts_sent(struct client_counts *counts, uint64_t events, uint64_t took_ns)
{
    if (events == 0) {
        histogram_observe(&counts->other_out, took_ns);
        return;
    }
    histogram_observe(&counts->events, took_ns);
    histogram_observe(&counts->per_event, took_ns / events);
}
