/* The transport-independent operations on a call: replying, streaming and failing. */
#include "grpc/call.h"
#include "base/check.h"
#include "base/pb/pb.h"
#include <stdarg.h>
#include <stdio.h>

struct bytes call_agent(const struct call *call)
{
    enum { SHOWN = 128 };
    struct bytes agent = call->forwarded ? call->forwarded_agent : call_metadata(call, "user-agent");
    agent.len = agent.len < SHOWN ? agent.len : SHOWN;
    return agent;
}

/* Copies the text and a terminating NUL. Returns the position after the NUL. */
static uint8_t *put(uint8_t *at, struct bytes text)
{
    if (text.len > 0) {
        memcpy(at, text.data, text.len);
    }
    at[text.len] = '\0';
    return at + text.len + 1;
}

/* NULs separate the fields. Only the common name may contain NULs, so it comes last and the key is unambiguous. */
void call_client_key(const struct call *call, struct buffer *out)
{
    struct bytes agent = call_agent(call), peer = bytes_str(call->peer), name = call->common_name;
    struct bytes user = bytes_str(call->user == NULL ? "" : call->user);
    out->len = 0;
    uint8_t *at = buffer_reserve(out, peer.len + user.len + agent.len + name.len + 3);
    at = put(at, peer);
    at = put(at, user);
    at = put(at, agent);
    if (name.len > 0) {
        at = (uint8_t *)memcpy(at, name.data, name.len) + name.len;
    }
    out->len = (size_t)(at - out->data);
}

void call_reply(struct call *call, const ProtobufCMessage *message)
{
    call->ops->reply(call, message);
}

void call_reply_encoded(struct call *call, struct bytes encoded, bool copied)
{
    call->ops->reply_encoded(call, encoded, copied);
}

void call_reply_stream(struct call *call, uint64_t length, struct call_source *source)
{
    call->ops->reply_stream(call, length, source);
}

void call_source_ready(struct call *call)
{
    call->ops->source_ready(call);
}

void call_finish(struct call *call, enum grpc_code code, const char *text)
{
    call->ops->finish(call, code, text);
}

void call_fail(struct call *call, int error)
{
    CHECK(error != 0, "a call fails with no error");
    if (call->refuser != NULL && error_is_refusal(error)) {
        call->refuser->refuse(call->refuser, call, error);
    } else {
        call->ops->finish(call, error_code(error), error_text(error));
    }
}

void call_ask_to_reconnect(struct call *call)
{
    call->ops->ask_to_reconnect(call);
}

void call_fail_text(struct call *call, enum grpc_code code, const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    call->ops->finish(call, code, text);
}

void call_send(struct call *call, const struct call_part *parts, size_t count)
{
    call->ops->send(call, parts, count);
}

void call_send_framed(struct call *call, const struct call_part *parts, size_t count)
{
    call->ops->send_framed(call, parts, count);
}

void call_send_message(struct call *call, const ProtobufCMessage *message)
{
    size_t size = pb_size(message);
    struct shared *packed = shared_new(size);
    pb_write(message, packed->data, size);
    struct call_part part = {.bytes = shared_bytes(packed), .owner = packed};
    call->ops->send(call, &part, 1);
    shared_unref(packed);
}

void call_headers(struct call *call)
{
    call->ops->headers(call);
}

bool call_writable(struct call *call)
{
    return call->ops->writable(call);
}

size_t call_queued(const struct call *call)
{
    return call->ops->queued(call);
}

void call_hold(struct call *call)
{
    call->ops->hold(call);
}

void call_resume(struct call *call)
{
    call->ops->resume(call);
}

void call_wait(struct call *call)
{
    if (call->ops->wait != NULL) {
        call->ops->wait(call);
    }
}
