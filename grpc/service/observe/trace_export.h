/* Exports spans to an OpenTelemetry collector with OTLP over gRPC, using a client on the same loop. No request waits
 * for the export. Spans that time out or do not fit in the queue are dropped and counted.
 *
 * Thread: event loop only. */
#ifndef GRPC_SERVICE_OBSERVE_TRACE_EXPORT_H
#define GRPC_SERVICE_OBSERVE_TRACE_EXPORT_H

#include "base/arena.h"
#include "base/net/loop.h"
#include "grpc/otlp.pb-c.h"

struct trace_export_options {
    const char *address;  /* "localhost:4317", in plain text */
    const char *service;  /* service.name */
    const char *instance; /* service.instance.id; "" = none */
    /* The values of OpenTelemetry's environment variables, as KEY=VALUE,...; NULL = not set. */
    const char *attributes; /* resource attributes in addition to `service` and `instance` */
    const char *headers;    /* sent with each export, for example a collector's token */
};

/* As in etcd, the spans of calls and the spans of the work inside them have separate instrumentation scopes. */
enum trace_scope { TRACE_CALLS, TRACE_INSIDE, TRACE_SCOPES };

struct trace_export_counts {
    uint64_t sent, dropped;
};

/* The strings in `options` must outlive the exporter. */
struct trace_export *trace_export_new(struct loop *loop, const struct trace_export_options *options);
void trace_export_free(struct trace_export *e);

/* Returns a new span, which the caller must fill immediately, allocating from *arena. NULL if the queue is full. */
Otlp__Span *trace_export_span(struct trace_export *e, enum trace_scope scope, struct arena **arena);
/* Flushes the queued spans at shutdown. Returns true once they are sent, the collector is unreachable, or 3 s have
 * passed. Until then, call it in each event loop iteration; the exporter wakes the loop when something changes. */
bool trace_export_finish(struct trace_export *e);
struct trace_export_counts trace_export_counts(const struct trace_export *e);

#endif
