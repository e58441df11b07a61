/* Keeps the client's auth token, and holds calls back until there is one. */
#include "grpc/client/client_impl.h"
#include <stdlib.h>

bool client_wants_token(const struct client_call *call)
{
    const struct client_tokens *tokens = call->client->options.tokens;
    return tokens != NULL && strcmp(call->path, tokens->path) != 0;
}

/* --- a client's token --------------------------------------------------------------------------------------------- */

void client_set_token(struct client *c, const char *token)
{
    struct list unnamed, *node;
    free(c->token);
    c->token = mem_strdup(token);
    c->token_number++;
    c->fetching = false;
    list_init(&unnamed);
    list_splice(&unnamed, &c->unnamed);
    while ((node = list_pop_front(&unnamed)) != NULL) {
        client_begin(container_of(node, struct client_call, node));
    }
}

void client_fail_token(struct client *c, enum grpc_code code, const char *text)
{
    struct list unnamed; /* a separate list, because on_end may start another call */
    c->fetching = false;
    list_init(&unnamed);
    list_splice(&unnamed, &c->unnamed);
    while (!list_empty(&unnamed)) {
        client_end(list_first(&unnamed, struct client_call, node), code, text);
    }
}

const char *client_token(const struct client *c)
{
    return c->token == NULL ? "" : c->token;
}

void client_drop_token(struct client *c)
{
    free(c->token);
    c->token = NULL;
}

/* --- calls -------------------------------------------------------------------------------------------------------- */

const char *client_token_of(struct client_call *call)
{
    const char *token = client_wants_token(call) ? call->client->token : NULL;
    call->token_number = call->client->token_number;
    return token == NULL || *token == '\0' ? NULL : token;
}

bool client_token_awaited(struct client_call *call)
{
    struct client *c = call->client;
    if (!client_wants_token(call) || c->token != NULL) {
        return false;
    }
    list_push_back(&c->unnamed, &call->node);
    if (!c->fetching) {
        c->fetching = true;
        c->options.tokens->fetch(c->options.tokens->owner, c);
    }
    return true;
}
