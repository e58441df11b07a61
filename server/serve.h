/* A member's ports: clients (gRPC and HTTP), metrics (HTTP), peers (HTTP); signals; the loop's hook that runs the
 * core. */
#ifndef SERVER_SERVE_H
#define SERVER_SERVE_H

#include "server/config/config.h"

/* Runs a member until a signal or a fault ends it. Returns the signal that stopped it. */
int serve(struct config *config);

#endif
