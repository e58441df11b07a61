/* Parses OTEL_RESOURCE_ATTRIBUTES and OTEL_EXPORTER_OTLP_HEADERS: KEY=VALUE pairs that commas separate. Values are
 * percent-encoded. Spaces around a key or value are dropped, and the last of two equal keys wins. */
#ifndef GRPC_SERVICE_OBSERVE_TRACE_VARIABLES_H
#define GRPC_SERVICE_OBSERVE_TRACE_VARIABLES_H

#include "grpc/client/client.h"

#define TRACE_PAIRS 32

enum trace_variable { TRACE_ATTRIBUTES, TRACE_HEADERS };

struct trace_pairs {
    struct client_metadata items[TRACE_PAIRS]; /* values end in a NUL; header names are in lower case */
    size_t count;
    /* The first entry that is invalid or beyond the limit, counted from 1; 0 = none. A log may name an entry only by
     * this position, because a malformed entry is often a token. */
    size_t first_ignored;
};

/* text NULL: the variable is not set. The pairs are in the arena. */
void trace_variable_read(enum trace_variable variable, const char *text, struct arena *arena, struct trace_pairs *out);

#endif
