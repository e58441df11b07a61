/* Prints the gRPC server metrics. */
#include "grpc/metrics/metrics_calls.h"

#include "grpc/call_counts.h"
#include <stdio.h>

/* These services have metrics from the start. Other methods appear after their first call. */
static const char *const from_the_start[] = {"KV", "Watch", "Lease", "Cluster", "Auth", "Maintenance", "Health"};

/* One pass over all methods for one metric, because Prometheus requires a metric's samples to be contiguous. */
struct pass {
    struct buffer *out;
    const char *name;
    void (*print)(struct pass *pass, const char *labels, const struct call_counts *counts);
    uint64_t received_bytes, sent_bytes;
};

static void print_started(struct pass *pass, const char *labels, const struct call_counts *counts)
{
    metrics_row(pass->out, pass->name, labels, (double)counts->started);
}

static void print_received(struct pass *pass, const char *labels, const struct call_counts *counts)
{
    metrics_row(pass->out, pass->name, labels, (double)counts->received);
}

static void print_sent(struct pass *pass, const char *labels, const struct call_counts *counts)
{
    metrics_row(pass->out, pass->name, labels, (double)counts->sent);
}

static void print_handled(struct pass *pass, const char *labels, const struct call_counts *counts)
{
    for (int code = 0; code < CALL_CODES; code++) {
        char all[256]; /* built without printf, because there are hundreds of these lines */
        stpcpy(stpcpy(stpcpy(stpcpy(all, "grpc_code=\""), grpc_code_name((enum grpc_code)code)), "\","), labels);
        metrics_row(pass->out, pass->name, all, (double)counts->handled[code]);
    }
}

static void print_took(struct pass *pass, const char *labels, const struct call_counts *counts)
{
    metrics_histogram(pass->out, pass->name, labels, &counts->took);
}

static bool is_shown(struct bytes service, const struct call_counts *counts)
{
    const uint8_t *dot = memrchr(service.data, '.', service.len);
    for (size_t i = 0; dot != NULL && i < sizeof from_the_start / sizeof from_the_start[0]; i++) {
        size_t len = strlen(from_the_start[i]);
        if (service.len - (size_t)(dot + 1 - service.data) == len && memcmp(dot + 1, from_the_start[i], len) == 0) {
            return true;
        }
    }
    return counts->started > 0;
}

static void visit(void *arg, const struct call_route *route, const struct call_counts *counts)
{
    static const char *const kinds[] = {
        [CALL_UNARY] = "unary", [CALL_SERVER_STREAM] = "server_stream", [CALL_STREAM] = "bidi_stream"};
    struct pass *pass = arg;
    const char *method = strrchr(route->path, '/') + 1;
    struct bytes service = bytes_of(route->path + 1, (size_t)(method - route->path) - 2);
    char labels[192];
    pass->received_bytes += counts->received_bytes;
    pass->sent_bytes += counts->sent_bytes;
    if (pass->print != NULL && is_shown(service, counts)) {
        snprintf(labels, sizeof labels, "grpc_method=\"%s\",grpc_service=\"%.*s\",grpc_type=\"%s\"", method,
                 (int)service.len, (const char *)service.data, kinds[route->kind]);
        pass->print(pass, labels, counts);
    }
}

static void print(struct metrics_source *source, struct buffer *out)
{
    static const struct {
        const char *name, *type, *help;
        void (*print)(struct pass *pass, const char *labels, const struct call_counts *counts);
    } metrics[] = {
        {"grpc_server_started_total", "counter", "Total number of RPCs started.", print_started},
        {"grpc_server_handled_total", "counter", "Total number of RPCs completed, by status code.", print_handled},
        {"grpc_server_msg_received_total", "counter", "Total number of messages received from clients.",
         print_received},
        {"grpc_server_msg_sent_total", "counter", "Total number of messages sent to clients.", print_sent},
        {"grpc_server_handling_seconds", "histogram", "RPC handling time in seconds.", print_took},
    };
    const struct metrics_calls *calls = container_of(source, struct metrics_calls, source);
    size_t count = sizeof metrics / sizeof metrics[0] - !calls->extensive;
    for (size_t i = 0; i < count; i++) {
        struct pass pass = {.out = out, .name = metrics[i].name, .print = metrics[i].print};
        metrics_head(out, metrics[i].name, metrics[i].type, metrics[i].help);
        server_each_route(calls->server, visit, &pass);
    }
    struct pass sums = {0};
    server_each_route(calls->server, visit, &sums);
    metrics_counter(out, "etcd_network_client_grpc_received_bytes_total", "Total bytes received from gRPC clients.",
                    sums.received_bytes);
    metrics_counter(out, "etcd_network_client_grpc_sent_bytes_total", "Total bytes sent to gRPC clients.",
                    sums.sent_bytes);
}

void metrics_calls_add(struct metrics_calls *calls, struct metrics_endpoint *page)
{
    calls->source.print = print;
    metrics_endpoint_add(page, &calls->source);
}
