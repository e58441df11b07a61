/* Connects `kedgeutl init` to a running member. */
#ifndef CMD_KEDGEUTL_INIT_INIT_ASK_H
#define CMD_KEDGEUTL_INIT_INIT_ASK_H

#include "cmd/kedgeutl/init/init_tree.h"
#include "grpc/client/client.h"

#define INIT_ASK_TIMEOUT_MS 5000

/* A client with the admin's certificate as the tree has it. It fails at once if the member is down. The caller frees
 * it. */
struct client *init_ask_client(struct init_tree *tree, const char *url);

#endif
