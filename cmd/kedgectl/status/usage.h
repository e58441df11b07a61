/* Fetches key usage statistics from a kedge server (kedgepb.Insight), for top and quota. */
#ifndef CMD_KEDGECTL_STATUS_USAGE_H
#define CMD_KEDGECTL_STATUS_USAGE_H

#include "cmd/common/session.h"
#include "grpc/insight.pb-c.h"

/* Sends a Usage request. Returns NULL or an error message. */
const char *usage_ask(struct session *s, struct arena *arena, const Kedgepb__UsageRequest *request,
                      const Kedgepb__UsageResponse **out);
/* Formats a key prefix for display, quoted if it is not printable text. */
const char *usage_name(struct arena *arena, struct bytes name);

#endif
