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
    /* What OpenTelemetry's own variables have, as KEY=VALUE,...; NULL = nothing. */
    const char *attributes; /* about the service, besides these two */
    const char *headers;    /* sent along: a collector's token */
};

/* Spans of calls, and those of what is done inside of them: two scopes, as etcd has them. */
enum trace_scope { TRACE_CALLS, TRACE_INSIDE, TRACE_SCOPES };

struct trace_export_counts {
    uint64_t sent, dropped;
};

/* The texts must outlive it. */
struct trace_export *trace_export_new(struct loop *loop, const struct trace_export_options *options);
void trace_export_free(struct trace_export *e);

/* A new span for the caller to fill at once, with what lies in *arena. NULL: there is no room for it. */
Otlp__Span *trace_export_span(struct trace_export *e, enum trace_scope scope, struct arena **arena);
/* The server stops: what waits goes out now. True: it is over, the collector can't be reached, or it has had its time (three
 * seconds). Until then the loop is woken when there is news. */
bool trace_export_finish(struct trace_export *e);
struct trace_export_counts trace_export_counts(const struct trace_export *e);

#endif
