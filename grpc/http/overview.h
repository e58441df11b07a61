/* An overview for people: as text for a terminal of 80 columns and more, and as a page for a browser or a telephone, whole
 * in one answer. Both are made of the same tables. */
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
void overview_html(const Kedgepb__Overview *overview, struct buffer *out);

#endif
