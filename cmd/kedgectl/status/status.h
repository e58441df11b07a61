/* Collects the health of the whole cluster, for status and top. */
#ifndef CMD_KEDGECTL_STATUS_STATUS_H
#define CMD_KEDGECTL_STATUS_STATUS_H

#include "cmd/common/session.h"
#include "grpc/insight.pb-c.h"

/* Queries all members and diagnoses the cluster. The result uses both the call's arena and `arena`. Returns NULL, or
 * an error message if no member responds. */
const char *status_collect(struct session *s, struct arena *arena, Kedgepb__Overview *out);

#endif
