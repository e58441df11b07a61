/* Renders the cluster status for people: as text for a terminal of at least 80 columns, or as a self-contained HTML
 * page that also fits a phone. Both show the same tables. */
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
