/* The schedule of check kubernetes: which request is due when, from the first object to the last lease (see kube.h). */
#include "cmd/kedgectl/check/check.h"
#include "cmd/kedgectl/check/kube_impl.h"
#include <math.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum {
    LEASE_BYTES = 550,
    LEASE_SECONDS = 10,
    STATUS_SECONDS = 300,
    POD_WRITES = 9, /* a create, seven updates and a delete, about a second apart */
    POD_GETS = 7,   /* all but the create and the binding follow a GET */
    EVENTS_PER_POD = 5,
    CONTROLLERS = 2,
    CONTROLLER_SECONDS = 2,
    CACHE_CHECK_SECONDS = 375,
    CONTROLLER_READS = 20, /* per second: kube-controller-manager's default rate limit for one controller */
    READ_RESOURCES = 8,    /* consistent reads go to the busy resources and a few quiet ones */
    JOINING_NODES = 2000,  /* in one minute */
    SETUP_WRITES = 64,     /* in flight */
    BACKLOG_SECONDS = 15,  /* of writes; beyond it the store counts as overloaded */
    DRAIN_SECONDS = 70,
    FAILED_DRAIN_SECONDS = 10, /* the check has failed already, and the server may be gone */
    MAX_STREAMS = 16,
};

struct run;

/* Requests of one kind. */
struct stream {
    void (*send)(struct run *r, uint64_t number, uint64_t due_ns);
    double next_ns, interval_ns; /* from the start of the load */
    uint64_t sent, limit;        /* limit 0 = none */
    struct random *jitter;       /* NULL = the requests are evenly paced */
};

struct run {
    struct kube k;
    struct stream streams[MAX_STREAMS], *renewals;
    size_t stream_count;
    struct random controller_times;
    struct kube_object *leases, *nodes, *pods; /* pods: a ring of those that are changing */
    struct kube_object identities[KUBE_MAX_API_SERVERS], addresses[KUBE_MAX_API_SERVERS], controllers[CONTROLLERS];
    uint64_t node_count, next_renewal, steady_pods;
    uint64_t pod_stride; /* distance between pods at consecutive stages of their lifecycle */
    uint64_t begun_ns, reported_ns, report_every_ns, backlog_limit;
};

/* Lease object names that cannot collide with those of nodes. */
#define IDENTITY_NAMES UINT64_C(900000000000)
#define CONTROLLER_NAMES UINT64_C(910000000000)

static struct kube_server *server_for(struct run *r, uint64_t number)
{
    return &r->k.servers[number % r->k.options->api_servers];
}

/* --- the requests ------------------------------------------------------------------------------------------------- */

static void write_lease(struct run *r, uint64_t node, uint64_t due_ns)
{
    kube_write(server_for(r, node),
               (struct kube_change){KUBE_LEASES, node, &r->leases[node], LEASE_BYTES, 0, due_ns, false});
}

static void renew_lease(struct run *r, uint64_t number, uint64_t due_ns)
{
    (void)number;
    write_lease(r, r->next_renewal, due_ns);
    r->next_renewal = (r->next_renewal + 1) % r->node_count;
}

static void write_node(struct run *r, uint64_t number, uint64_t due_ns)
{
    uint64_t node = number % r->node_count;
    kube_write(server_for(r, node),
               (struct kube_change){KUBE_NODES, node, &r->nodes[node], KUBE_LARGE_VALUE, 0, due_ns, false});
}

static void write_pod(struct run *r, uint64_t life, size_t bytes, uint64_t due_ns, bool get_first)
{
    struct kube_object *object = &r->pods[life % (POD_WRITES * r->pod_stride)];
    kube_write(server_for(r, life),
               (struct kube_change){KUBE_PODS, r->steady_pods + life, object, bytes, 0, due_ns, get_first});
}

/* Pod lifecycles overlap: consecutive writes create the youngest pod, update seven others and delete the oldest. */
static void churn_pod(struct run *r, uint64_t number, uint64_t due_ns)
{
    uint64_t left = POD_WRITES - 1 - number % POD_WRITES;
    write_pod(r, number / POD_WRITES + left * r->pod_stride, left > 0 ? KUBE_LARGE_VALUE : 0, due_ns, left < POD_GETS);
}

static void write_event(struct run *r, uint64_t number, uint64_t due_ns)
{
    kube_write_event(server_for(r, number), number, due_ns);
}

static void renew_identity(struct run *r, uint64_t number, uint64_t due_ns)
{
    struct kube_server *server = server_for(r, number);
    unsigned i = server->index;
    kube_write(server,
               (struct kube_change){KUBE_LEASES, IDENTITY_NAMES + i, &r->identities[i], LEASE_BYTES, 0, due_ns, false});
    kube_write_address(server, &r->addresses[i]);
}

static void renew_controller(struct run *r, uint64_t number, uint64_t due_ns)
{
    uint64_t i = number % CONTROLLERS;
    kube_write(server_for(r, i),
               (struct kube_change){KUBE_LEASES, CONTROLLER_NAMES + i, &r->controllers[i], 500, 0, due_ns, false});
}

static void read_consistently(struct run *r, uint64_t number, uint64_t due_ns)
{
    uint64_t resource = number / r->k.options->api_servers % READ_RESOURCES;
    kube_consistent_read((struct kube_read){
        .watcher = &server_for(r, number)->watchers[resource], .due_ns = due_ns, .latency = &r->k.result->read});
}

/* A controller that works through its queue. It alternates between a GET and a consistent list. */
static void read_as_controller(struct run *r, uint64_t number, uint64_t due_ns)
{
    struct kube_read read = {.watcher = &r->k.servers[0].watchers[KUBE_CONTROLLED], .due_ns = due_ns};
    if (number % 2 == 0) {
        read.latency = &r->k.result->get;
        kube_get(read, 0);
        return;
    }
    read.latency = &r->k.result->consistent_list;
    kube_consistent_read(read);
}

/* The step is coprime to the number of resources, which keeps the lists of the large ones apart. */
static void check_cache(struct run *r, uint64_t number, uint64_t due_ns)
{
    kube_list(server_for(r, number / KUBE_WATCHED), (unsigned)(number * 9 % KUBE_WATCHED), r->k.revision, due_ns);
}

static void count_events(struct run *r, uint64_t number, uint64_t due_ns)
{
    (void)due_ns;
    kube_count(server_for(r, number), KUBE_EVENTS);
}

static void compact(struct run *r, uint64_t number, uint64_t due_ns)
{
    (void)due_ns;
    kube_compact(server_for(r, number));
}

static void list_everything(struct run *r, uint64_t number, uint64_t due_ns)
{
    for (unsigned resource = 0; resource < KUBE_WATCHED; resource++) {
        kube_list(server_for(r, number), resource, 0, due_ns);
    }
}

static void join_node(struct run *r, uint64_t number, uint64_t due_ns)
{
    uint64_t node = r->node_count++;
    (void)number;
    write_node(r, node, due_ns);
    write_lease(r, node, due_ns);
    r->renewals->interval_ns = LEASE_SECONDS * 1e9 / (double)r->node_count;
}

/* Streams start at random phases, so that their requests do not arrive in unrealistic batches. */
static struct stream *add_stream(struct run *r, void (*send)(struct run *, uint64_t, uint64_t), double per_second)
{
    struct stream *s = &r->streams[r->stream_count++];
    *s = (struct stream){.send = send, .interval_ns = 1e9 / per_second};
    s->next_ns = s->interval_ns * random_unit(&r->k.random);
    return s;
}

static void plan(struct run *r)
{
    const struct kube_options *o = r->k.options;
    double nodes = o->nodes, servers = o->api_servers, churn = nodes * o->pod_churn / 1000;
    r->renewals = add_stream(r, renew_lease, nodes / LEASE_SECONDS);
    add_stream(r, write_node, nodes / STATUS_SECONDS);
    if (o->pod_churn > 0) {
        add_stream(r, churn_pod, churn * POD_WRITES);
        add_stream(r, write_event, churn * EVENTS_PER_POD);
    }
    add_stream(r, renew_identity, servers / LEASE_SECONDS);
    add_stream(r, renew_controller, (double)CONTROLLERS / CONTROLLER_SECONDS);
    add_stream(r, read_consistently, nodes / 100);
    /* Evenly paced reads would lock onto the API server's timer for progress requests. */
    random_seed(&r->controller_times, 2);
    add_stream(r, read_as_controller, CONTROLLER_READS)->jitter = &r->controller_times;
    add_stream(r, check_cache, servers * KUBE_WATCHED / CACHE_CHECK_SECONDS);
    add_stream(r, count_events, servers / 60);
    if (o->compact_ns > 0) {
        add_stream(r, compact, 1e9 / (double)o->compact_ns)->next_ns = (double)o->compact_ns;
    }
    if (o->list_storm) {
        r->streams[r->stream_count++] =
            (struct stream){list_everything, (double)o->duration_ns / 3, 0, 0, o->api_servers, NULL};
    }
    if (o->join_storm) {
        r->streams[r->stream_count++] =
            (struct stream){join_node, (double)o->duration_ns / 2, 60e9 / JOINING_NODES, 0, JOINING_NODES, NULL};
    }
    r->backlog_limit =
        5000 + (uint64_t)(BACKLOG_SECONDS * (nodes / LEASE_SECONDS + churn * (POD_WRITES + EVENTS_PER_POD)));
    r->pod_stride = (uint64_t)churn + 1;
}

/* With jitter, the intervals are exponentially distributed, as between independent events. */
static double next_interval_ns(const struct stream *s)
{
    if (s->jitter == NULL) {
        return s->interval_ns;
    }
    return -log(1 - random_unit(s->jitter)) * s->interval_ns;
}

/* Sends what is due. Returns when the next request is due, or 0 if there is none. */
static uint64_t send_due(struct run *r, uint64_t now)
{
    uint64_t earliest = 0;
    for (struct stream *s = r->streams; s < r->streams + r->stream_count; s++) {
        while (s->next_ns < (double)r->k.options->duration_ns && (s->limit == 0 || s->sent < s->limit)) {
            /* Timers have a resolution of one millisecond, which must not count as latency. */
            uint64_t due = (r->begun_ns + (uint64_t)s->next_ns + KUBE_MS - 1) / KUBE_MS * KUBE_MS;
            if (due > now) {
                earliest = earliest == 0 || due < earliest ? due : earliest;
                break;
            }
            kube_latency_add(&r->k.result->dispatch, now - due);
            s->send(r, s->sent++, due);
            s->next_ns += next_interval_ns(s);
        }
    }
    return earliest;
}

/* --- the loop ----------------------------------------------------------------------------------------------------- */

/* Watches whose connection broke resume on the endpoints that still work. */
static void reconnect(struct run *r, uint64_t now)
{
    for (unsigned i = 0; i < r->k.options->api_servers; i++) {
        struct kube_server *server = &r->k.servers[i];
        if (server->reconnect_ns != 0 && now >= server->reconnect_ns) {
            server->reconnect_ns = 0;
            r->k.result->reconnects++;
            kube_open_watches(server);
        }
    }
}

/* Sends what is ready, then waits for the network until `until_ns` at the latest. */
static void step(struct run *r, uint64_t until_ns)
{
    struct kube *k = &r->k;
    if (check_interrupted()) {
        kube_stop(k, "interrupted");
    }
    reconnect(r, clock_monotonic_ns());
    kube_serve_reads(k);
    kube_send_writes(k);
    arena_reset(&k->scratch);
    uint64_t now = clock_monotonic_ns(), longest = (list_empty(&k->reads) ? 50 : 1) * KUBE_MS;
    uint64_t wait = until_ns <= now ? 0 : until_ns - now < longest ? until_ns - now : longest;
    loop_step(k->loop, (int64_t)((wait + KUBE_MS - 1) / KUBE_MS));
}

static bool idle(const struct kube *k)
{
    return k->writes == 0 && k->calls == 0 && list_empty(&k->reads);
}

static bool report_due(struct run *r)
{
    uint64_t now = clock_monotonic_ns();
    if (now - r->reported_ns < r->report_every_ns) {
        return false;
    }
    r->reported_ns = now;
    return true;
}

/* Waits for all requests and, once they are open, for the watches. After the time limit nothing is retried. */
static void drain(struct run *r)
{
    struct kube *k = &r->k;
    uint64_t since = clock_monotonic_ns();
    while (!idle(k)) {
        uint64_t limit_s = k->result->errors > 0 ? FAILED_DRAIN_SECONDS : DRAIN_SECONDS;
        if (report_due(r)) {
            fprintf(stderr, "  waiting for requests to finish: %llu errors\n", (unsigned long long)k->result->errors);
        }
        if (clock_monotonic_ns() - since > limit_s * KUBE_SECOND) {
            k->result->overloaded = k->result->overloaded || (k->measuring && k->result->stopped == NULL);
            kube_stop(k, "requests did not finish");
        }
        step(r, UINT64_MAX);
    }
    since = clock_monotonic_ns();
    while (k->first_revision != 0 && !kube_watches_current(k) &&
           clock_monotonic_ns() - since < CHECK_CLEANUP_MS * KUBE_MS) {
        if (report_due(r)) {
            fprintf(stderr, "  waiting for the watches to catch up\n");
        }
        step(r, UINT64_MAX);
    }
}

static void create_objects(struct run *r)
{
    struct kube *k = &r->k;
    uint64_t nodes = r->node_count, lasting = 2 * nodes + r->steady_pods;
    uint64_t total = lasting + (k->options->pod_churn > 0 ? (POD_WRITES - 1) * r->pod_stride : 0);
    fprintf(stderr, "%u nodes: creating %llu objects\n", k->options->nodes, (unsigned long long)total);
    for (uint64_t i = 0; i < total && k->result->stopped == NULL; i++) {
        if (i < nodes) {
            write_lease(r, i, 0);
        } else if (i < 2 * nodes) {
            write_node(r, i, 0);
        } else if (i < lasting) {
            kube_write(server_for(r, i),
                       (struct kube_change){KUBE_PODS, i - 2 * nodes, NULL, KUBE_LARGE_VALUE, 0, 0, false});
        } else {
            write_pod(r, i - lasting, KUBE_LARGE_VALUE, 0, false);
        }
        while (k->writes >= SETUP_WRITES) {
            step(r, UINT64_MAX);
        }
        if (report_due(r)) {
            fprintf(stderr, "  %llu of %llu objects\n", (unsigned long long)i, (unsigned long long)total);
        }
    }
    drain(r);
}

/* Without this, every watch would go to the member that finishes a handshake first. The clients connect a few at a
 * time, because hundreds of TLS handshakes can take longer than --dial-timeout. */
static void connect_clients(struct run *r)
{
    struct kube *k = &r->k;
    for (unsigned resource = 0; resource < KUBE_MAINTENANCE && k->result->stopped == NULL; resource++) {
        for (unsigned i = 0; i < k->options->api_servers; i++) {
            kube_count(&k->servers[i], resource);
        }
        while (!idle(k)) {
            step(r, UINT64_MAX);
        }
    }
}

static void set_up(struct run *r)
{
    struct kube *k = &r->k;
    kube_probe_endpoints(k);
    for (unsigned i = 0; i < k->options->api_servers; i++) {
        kube_request_status(&k->servers[i]);
    }
    drain(r);
    connect_clients(r);
    create_objects(r);
    if (k->result->stopped != NULL) {
        return;
    }
    k->compact_revision = k->revision;
    k->first_revision = k->revision + 1;
    kube_grant_event_lease(&k->servers[0]);
    for (unsigned i = 0; i < k->options->api_servers; i++) {
        kube_open_watches(&k->servers[i]);
    }
    drain(r);
    if (!kube_watches_current(k)) {
        kube_stop(k, "the server did not create the watches");
    }
}

static void run_load(struct run *r)
{
    struct kube *k = &r->k;
    struct kube_result *result = k->result;
    clock_t cpu = clock();
    fprintf(stderr, "%u nodes: running the load\n", k->options->nodes);
    k->measuring = true;
    r->begun_ns = r->reported_ns = clock_monotonic_ns();
    uint64_t now = r->begun_ns, end = now + k->options->duration_ns;
    for (; result->stopped == NULL; now = clock_monotonic_ns()) {
        uint64_t next = send_due(r, now);
        if (next == 0 && now >= end) {
            break;
        }
        if (k->writes > r->backlog_limit) {
            result->overloaded = true;
            kube_stop(k, "too many writes are waiting");
        }
        if (report_due(r)) {
            fprintf(stderr, "  %.0f of %.0f s: %llu writes, write p99 %.1f ms, watch lag p99 %.1f ms, %llu errors\n",
                    (double)(now - r->begun_ns) / 1e9, (double)k->options->duration_ns / 1e9,
                    (unsigned long long)result->writes, kube_latency_ms(&result->write, 0.99),
                    kube_latency_ms(&result->watch_lag, 0.99), (unsigned long long)result->errors);
        }
        step(r, next != 0 ? next : end);
    }
    drain(r);
    result->seconds = (double)(clock_monotonic_ns() - r->begun_ns + 1) / 1e9;
    result->generator_cpu = (double)(clock() - cpu) / CLOCKS_PER_SEC / result->seconds;
    result->missed = kube_count_missed(k);
    fprintf(stderr, "%u nodes: cleaning up\n", k->options->nodes);
}

/* A lease that has expired is not found, which is fine. After any other error the rest are left to expire. */
static void revoke_leases(struct kube *k)
{
    for (size_t at = 0; at < k->leases.len; at += sizeof(int64_t)) {
        Etcdserverpb__LeaseRevokeRequest request = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
        struct session_call what = {LEASE_REVOKE, true, CHECK_CLEANUP_MS};
        ProtobufCMessage *response;
        enum grpc_code code;
        memcpy(&request.id, k->leases.data + at, sizeof request.id);
        const char *error = session_unary_code(k->session, k->session->client, &k->scratch, &what, &request.base,
                                               &etcdserverpb__lease_revoke_response__descriptor, &response, &code);
        if (error != NULL && code != GRPC_NOT_FOUND) {
            fprintf(stderr, "Warning: cannot revoke the leases of the check, which expire in about an hour: %s\n",
                    error);
            return;
        }
    }
}

static void init(struct run *r)
{
    struct kube *k = &r->k;
    const struct kube_options *o = k->options;
    random_seed(&k->random, 1); /* every store gets the same schedule */
    plan(r);
    k->noise = mem_alloc(KUBE_NOISE_BYTES);
    for (size_t at = 0; at < KUBE_NOISE_BYTES; at += sizeof(uint64_t)) {
        put_be64(k->noise + at, random_next(&k->random));
    }
    list_init(&k->retries);
    list_init(&k->reads);
    r->reported_ns = clock_monotonic_ns();
    r->report_every_ns = (isatty(STDERR_FILENO) ? 2 : 10) * KUBE_SECOND;
    r->node_count = o->nodes;
    r->steady_pods = (uint64_t)o->nodes * o->pods_per_node;
    r->leases = mem_zalloc((r->node_count + JOINING_NODES) * sizeof *r->leases);
    r->nodes = mem_zalloc((r->node_count + JOINING_NODES) * sizeof *r->nodes);
    r->pods = mem_zalloc(POD_WRITES * r->pod_stride * sizeof *r->pods);
    kube_connect(k);
}

void kube_run(struct session *s, const struct kube_options *options, struct kube_result *out)
{
    struct run r = {.k = {.session = s, .options = options, .result = out, .loop = client_loop(s->client)}};
    struct kube *k = &r.k;
    memset(out, 0, sizeof *out);
    init(&r);
    set_up(&r);
    if (out->stopped == NULL) {
        run_load(&r);
    }
    k->closing = true;
    kube_disconnect(k);
    revoke_leases(k);
    buffer_free(&k->leases);
    buffer_free(&k->sightings);
    arena_free(&k->scratch);
    free(k->noise);
    free(r.leases);
    free(r.nodes);
    free(r.pods);
}
