/* Renders the cluster status as text for a terminal of at least 80 columns. */
#ifndef GRPC_HTTP_OVERVIEW_H
#define GRPC_HTTP_OVERVIEW_H

#include "grpc/insight.pb-c.h"

struct arena;
struct buffer;

/* The sentence, from what the members have said. Texts lie in the arena. */
void overview_diagnose(Kedgepb__Overview *overview, struct arena *arena);

/* By name, as people look for them. */
void overview_sort_members(Kedgepb__Overview *overview);

void overview_text(const Kedgepb__Overview *overview, struct buffer *out);

#endif
