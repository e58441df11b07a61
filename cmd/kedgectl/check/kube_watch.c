/* The watches of check kubernetes, and the check that each of them receives each revision once (see kube_impl.h). */
#include "base/pb/pb.h"
#include "cmd/common/ops.h"
#include "cmd/kedgectl/check/kube_impl.h"

#define WRITTEN_BIT KUBE_MAX_API_SERVERS
#define MAX_REVISION_JUMP ((int64_t)1 << 28) /* bounds the memory that a wrong revision can take */

static void mark(struct kube *k, int64_t revision, unsigned bit)
{
    if (revision < k->first_revision ||
        revision - k->first_revision > (int64_t)k->sightings.len / 2 + MAX_REVISION_JUMP) {
        kube_error(k, "the server reported a revision from outside the run");
        return;
    }
    size_t index = (size_t)(revision - k->first_revision), needed = (index + 1) * sizeof(uint16_t);
    if (needed > k->sightings.len) {
        size_t extra = needed - k->sightings.len;
        memset(buffer_reserve(&k->sightings, extra), 0, extra);
        k->sightings.len = needed;
    }
    ((uint16_t *)(void *)k->sightings.data)[index] |= (uint16_t)(1U << bit);
}

void kube_expect_event(struct kube *k, unsigned resource, int64_t revision)
{
    if (resource < KUBE_WATCHED) {
        mark(k, revision, WRITTEN_BIT);
        k->written[resource] = revision > k->written[resource] ? revision : k->written[resource];
    }
}

/* A write that ended in an error may have been applied. If one API server saw it, all of them must. */
uint64_t kube_count_missed(const struct kube *k)
{
    const uint16_t *sightings = (const uint16_t *)(const void *)k->sightings.data;
    unsigned all = (1U << k->options->api_servers) - 1;
    uint64_t missed = 0;
    for (size_t i = 0; i < k->sightings.len / sizeof *sightings; i++) {
        missed += sightings[i] == 0 ? 0 : (uint64_t)__builtin_popcount(all & ~(unsigned)sightings[i]);
    }
    return missed;
}

bool kube_watches_current(const struct kube *k)
{
    for (unsigned i = 0; i < k->options->api_servers; i++) {
        for (unsigned resource = 0; resource < KUBE_WATCHED; resource++) {
            const struct kube_watcher *w = &k->servers[i].watchers[resource];
            if (!w->cancelled && (!w->created || w->revision < k->written[resource])) {
                return false;
            }
        }
    }
    return true;
}

/* Each write changes one key, so a watcher's revisions must rise strictly, also past a progress notification. */
void kube_receive_event(struct kube_watcher *w, const Mvccpb__KeyValue *kv, uint64_t now)
{
    struct kube *k = w->server->kube;
    k->result->events++;
    if (kv == NULL || kv->mod_revision <= w->revision) {
        k->result->out_of_order++;
        return;
    }
    w->revision = kv->mod_revision;
    mark(k, kv->mod_revision, w->server->index);
    if (kv->value.len >= sizeof(uint64_t) && get_be64(kv->value.data) <= now) {
        kube_latency_add(&k->result->watch_lag, now - get_be64(kv->value.data));
    }
}

static void on_message(struct client_call *call, struct bytes message)
{
    struct kube_watcher *w = client_call_state(call);
    struct kube *k = w->server->kube;
    const Etcdserverpb__WatchResponse *r =
        (Etcdserverpb__WatchResponse *)pb_unpack(&etcdserverpb__watch_response__descriptor, message, &k->scratch, NULL);
    if (r == NULL || r->header == NULL) {
        kube_error(k, "malformed watch response");
    } else if (r->canceled) {
        w->cancelled = true;
        k->result->watches_cancelled++;
        kube_error(k, arena_printf(&k->scratch, "a watch was cancelled: %s",
                                   r->compact_revision != 0 ? "its revision has been compacted" : r->cancel_reason));
    } else if (r->created) {
        w->created = true;
    } else if (r->n_events == 0) {
        w->revision = r->header->revision > w->revision ? r->header->revision : w->revision;
    } else {
        uint64_t now = clock_monotonic_ns();
        for (size_t i = 0; i < r->n_events; i++) {
            kube_receive_event(w, r->events[i]->kv, now);
        }
    }
}

static void on_end(struct client_call *call, enum grpc_code code, const char *text)
{
    struct kube_watcher *w = client_call_state(call);
    struct kube_server *server = w->server;
    w->call = NULL;
    w->created = false;
    if (server->reconnect_ns == 0) {
        kube_error(server->kube, session_status(&server->kube->scratch, code, text));
        server->reconnect_ns = clock_monotonic_ns() + KUBE_RETRY_NS;
    }
}

/* Each watch has its own stream, so that a progress request concerns one resource, as in the API server. */
static void open_watch(struct kube_watcher *w)
{
    static const struct client_handler handler = {.on_message = on_message, .on_end = on_end};
    struct kube *k = w->server->kube;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    struct client_call_options options = {.state = w};
    w->revision = w->revision > 0 ? w->revision : k->first_revision - 1;
    create.key = kube_resource_prefix(k, w->resource);
    create.range_end = ops_prefix_end(&k->scratch, create.key);
    create.start_revision = w->revision + 1;
    create.progress_notify = true;
    create.prev_kv = !k->options->dialect_138;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    w->call = client_open(w->server->clients[w->resource], WATCH_WATCH, &handler, &options);
    client_send_message(w->call, &request.base);
}

void kube_open_watches(struct kube_server *server)
{
    struct kube *k = server->kube;
    for (unsigned resource = 0; resource < KUBE_WATCHED; resource++) {
        struct kube_watcher *w = &server->watchers[resource];
        w->server = server;
        w->resource = resource;
        if (w->call != NULL) {
            continue;
        }
        /* A resource that never changed may be behind a compaction. An API server would list it again. */
        if (w->revision > 0 && k->written[resource] == 0 && resource > KUBE_PODS && w->revision < k->revision) {
            w->revision = k->revision;
        }
        if (!w->cancelled) {
            open_watch(w);
        }
    }
}
