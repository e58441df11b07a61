/* Formats the names in responses of kedgepb.Insight, for top and quota. */
#ifndef CMD_KEDGECTL_STATUS_USAGE_H
#define CMD_KEDGECTL_STATUS_USAGE_H

#include "cmd/common/session.h"
#include "grpc/insight.pb-c.h"

/* Formats a key prefix for display, quoted if it is not printable text, and cut if it is very long. */
const char *usage_name(struct arena *arena, struct bytes name);
/* Formats other text from a server for display, such as a user agent: escaped and cut, but never quoted. */
const char *usage_text(struct arena *arena, const char *text);

#endif
