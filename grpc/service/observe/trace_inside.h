/* The operation span within a call, with etcd's name and attributes. It includes keys, but never values. */
#ifndef GRPC_SERVICE_OBSERVE_TRACE_INSIDE_H
#define GRPC_SERVICE_OBSERVE_TRACE_INSIDE_H

#include "grpc/service/observe/trace_export.h"

/* Sets the span's name and attributes. Returns false if etcd has no span for this type of request. */
bool trace_inside(const ProtobufCMessage *request, Otlp__Span *span, struct arena *arena);

void trace_attribute_text(Otlp__Span *span, struct arena *arena, const char *key, struct bytes text);
void trace_attribute_number(Otlp__Span *span, struct arena *arena, const char *key, int64_t number);
void trace_attribute_yes(Otlp__Span *span, struct arena *arena, const char *key, bool yes);

#endif
