/* The span inside of a call, as etcd names it and with its attributes. Keys are told, values never. */
#ifndef GRPC_SERVICE_OBSERVE_TRACE_INSIDE_H
#define GRPC_SERVICE_OBSERVE_TRACE_INSIDE_H

#include "grpc/service/observe/trace_export.h"

/* Fills name and attributes. False: etcd has no span for such a request. */
bool trace_inside(const ProtobufCMessage *request, Otlp__Span *span, struct arena *arena);

void trace_attribute_text(Otlp__Span *span, struct arena *arena, const char *key, struct bytes text);
void trace_attribute_number(Otlp__Span *span, struct arena *arena, const char *key, int64_t number);
void trace_attribute_yes(Otlp__Span *span, struct arena *arena, const char *key, bool yes);

#endif
