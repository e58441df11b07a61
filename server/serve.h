/* Runs a member: the client (gRPC and HTTP), metrics and peer listeners, signal handling, and the event loop hook
 * that drives the core. */
#ifndef SERVER_SERVE_H
#define SERVER_SERVE_H

#include "server/config/config.h"

/* Runs a member until a signal or a fault ends it. Returns the signal that stopped it. */
int serve(struct config *config);

#endif
