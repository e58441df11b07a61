/* What a kedge knows of who fills it (kedgepb.Insight), for top and quota. */
#ifndef CMD_KEDGECTL_STATUS_USAGE_H
#define CMD_KEDGECTL_STATUS_USAGE_H

#include "cmd/common/session.h"
#include "grpc/insight.pb-c.h"

/* NULL, or why there is no answer. */
const char *usage_ask(struct session *s, struct arena *arena, const Kedgepb__UsageRequest *request,
                      const Kedgepb__UsageResponse **out);
/* What keys begin with as text; quoted if it isn't one. */
const char *usage_name(struct arena *arena, struct bytes name);

#endif
