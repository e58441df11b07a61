/* Sends a call again after the server refused it without executing it: because of its token, because users or roles have
 * changed, or because the server is a learner or cannot serve. No other call is repeated here, so a write is never applied twice. */
#include "grpc/client/client_impl.h"

#define RETRY_MS 25
#define RETRIES 100 /* as in etcd's client */

static bool may_try_another_endpoint(const struct client_call *call)
{
    return call->client->endpoint_count > 1 && call->learner_refusals < RETRIES;
}

static bool may_renew_token(const struct client_call *call)
{
    return client_wants_token(call) && !call->token_renewed;
}

static bool may_repeat_old_auth(const struct client_call *call)
{
    return call->client->options.repeat_old_auth && call->old_auth_refusals < RETRIES;
}

void client_keep(struct client_call *call, struct bytes frame)
{
    if (!call->answered && (may_renew_token(call) || may_repeat_old_auth(call) || may_try_another_endpoint(call))) {
        buffer_append(&call->sent, frame.data, frame.len);
    }
}

void client_answered(struct client_call *call)
{
    call->answered = true;
    buffer_free(&call->sent);
}

/* Resets the call to its state before it was sent. */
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
    call->has_status = call->headers_delivered = call->deferred = false;
    outgoing_clear(&call->out);
    outgoing_copy(&call->out, buffer_bytes(&call->sent));
}

static void on_retry(struct loop_timer *timer)
{
    struct client_call *call = container_of(timer, struct client_call, retry);
    list_remove(&call->node);
    client_begin(call);
}

static bool is_connecting(const struct client *c)
{
    for (size_t i = 0; i < c->link_count; i++) {
        if (c->links[i]->phase == LINK_DIALING || c->links[i]->phase == LINK_GREETING) {
            return true;
        }
    }
    return false;
}

static void retry_later(struct client_call *call)
{
    struct loop *loop = call->client->loop;
    rewind_call(call);
    client_wait(call);
    call->retry.fire = on_retry;
    loop_timer_set(loop, &call->retry, loop_now_ms(loop) + RETRY_MS);
}

/* The pause gives the other endpoints time to connect. Refusals are not counted while one is still connecting. */
static void retry_elsewhere(struct client_call *call)
{
    client_link_avoid(call->link);
    call->learner_refusals += !is_connecting(call->client);
    retry_later(call);
}

static void retry_with_new_token(struct client_call *call)
{
    if (call->token_number == call->client->token_number) { /* otherwise another call has already renewed it */
        client_drop_token(call->client);
    }
    call->token_renewed = true;
    rewind_call(call);
    client_begin(call);
}

/* The status code of a learner's refusal depends on etcd's version, so only the text identifies it. */
bool client_send_again(struct client_call *call, enum grpc_code code, const char *text)
{
    const struct client *c = call->client;
    if (c->freeing || call->answered || code == GRPC_OK) {
        return false;
    }
    if (may_try_another_endpoint(call) && call->link != NULL &&
        (strcmp(text, error_text(ERR_NOT_SUPPORTED_FOR_LEARNER)) == 0 || error_text_is_refusal(text))) {
        retry_elsewhere(call);
        return true;
    }
    if (may_repeat_old_auth(call) && call->link != NULL && strcmp(text, error_text(ERR_AUTH_OLD_REVISION)) == 0) {
        call->old_auth_refusals++;
        if (client_wants_token(call)) {
            retry_with_new_token(call);
        } else {
            retry_later(call); /* a certificate identifies the user, so there is nothing to renew */
        }
        return true;
    }
    if (may_renew_token(call) && c->options.tokens->refused(code, text)) {
        retry_with_new_token(call);
        return true;
    }
    return false;
}
