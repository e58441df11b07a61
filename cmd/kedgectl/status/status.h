/* How the whole cluster is, for status and top. */
#ifndef CMD_KEDGECTL_STATUS_STATUS_H
#define CMD_KEDGECTL_STATUS_STATUS_H

#include "cmd/common/session.h"
#include "grpc/insight.pb-c.h"

/* Asks all members, and judges. What it finds lies in the call's arena and in the other one. NULL, or why nobody answers. */
const char *status_look(struct session *s, struct arena *arena, Kedgepb__Overview *out);

#endif
