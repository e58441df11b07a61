/* Connects `kedgeutl init` to a running member. */
#ifndef CMD_KEDGEUTL_INIT_INIT_ASK_H
#define CMD_KEDGEUTL_INIT_INIT_ASK_H

#include "grpc/client/client.h"

#define INIT_ASK_TIMEOUT_MS 5000

/* A client with the certificate in `root`/admin, which fails at once if the member is down. The caller frees it. */
struct client *init_ask_client(struct arena *arena, const char *root, const char *url);

#endif
