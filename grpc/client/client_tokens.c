/* Attaches the auth token to each call, and handles a token that the server no longer accepts. */
#include "grpc/client/client_impl.h"
#include <stdlib.h>

static bool wants_token(const struct client_call *call)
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
    struct list unnamed; /* who is told may begin another call */
    c->fetching = false;
    list_init(&unnamed);
    list_splice(&unnamed, &c->unnamed);
    while (!list_empty(&unnamed)) {
        client_end(list_first(&unnamed, struct client_call, node), code, text);
    }
}

void client_drop_token(struct client *c)
{
    free(c->token);
    c->token = NULL;
}

/* --- calls -------------------------------------------------------------------------------------------------------- */

const char *client_token_of(struct client_call *call)
{
    const char *token = wants_token(call) ? call->client->token : NULL;
    call->token_number = call->client->token_number;
    return token == NULL || *token == '\0' ? NULL : token;
}

bool client_token_awaited(struct client_call *call)
{
    struct client *c = call->client;
    if (!wants_token(call) || c->token != NULL) {
        return false;
    }
    list_push_back(&c->unnamed, &call->node);
    if (!c->fetching) {
        c->fetching = true;
        c->options.tokens->fetch(c->options.tokens->owner, c);
    }
    return true;
}

void client_keep(struct client_call *call, struct bytes frame)
{
    if (wants_token(call) && !call->answered && !call->sent_again) {
        buffer_append(&call->sent, frame.data, frame.len);
    }
}

void client_answered(struct client_call *call)
{
    call->answered = true;
    buffer_free(&call->sent);
}

/* As if nothing had come or gone yet. */
static void rewind_call(struct client_call *call)
{
    size_t limit = call->reader.limit;
    list_remove(&call->node);
    frame_free(&call->reader);
    call->reader = (struct frame_reader){.limit = limit};
    call->link = NULL;
    call->id = 0;
    call->text = bytes_of(NULL, 0);
    call->http_status = 0;
    call->has_status = call->headers_told = call->deferred = false;
    outgoing_clear(&call->out);
    outgoing_copy(&call->out, buffer_bytes(&call->sent));
    buffer_free(&call->sent);
}

bool client_send_again(struct client_call *call, enum grpc_code code, const char *text)
{
    struct client *c = call->client;
    if (c->freeing || call->answered || call->sent_again || !wants_token(call) ||
        !c->options.tokens->refused(code, text)) {
        return false;
    }
    if (call->token_number == c->token_number) { /* else another call has seen to it already */
        client_drop_token(c);
    }
    call->sent_again = true;
    rewind_call(call);
    client_begin(call);
    return true;
}
