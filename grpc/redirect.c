/* Chooses the status text of a refused call. */
#include "grpc/redirect.h"

#include "base/crc32c.h"
#include "base/pb/pb.h"

/* The range of pauses between retries by a client with one endpoint. With more, it often does not pause. */
#define MIN_PAUSE_MS 20
#define MAX_PAUSE_MS 200
/* Attempts of one call have the same deadline, apart from the time in transit. */
#define DEADLINE_JITTER_MS 200
/* After this many attempts the client gets the real error. One with other endpoints would have switched by then. */
#define ATTEMPTS 24
/* Without a deadline, identical calls look like retries of one call, so wait until near the client's limit of 100. */
#define ATTEMPTS_WITHOUT_DEADLINE 96

static bool is_write_of_go_client(const struct call *call)
{
    static const char library[] = "grpc-go/";
    const struct bytes path = bytes_str(call->route->path), agent = call_metadata(call, "user-agent");
    bool repeated_anyway = bytes_equal(path, bytes_str("/etcdserverpb.KV/Range")) ||
                           bytes_has_prefix(path, bytes_str("/etcdserverpb.Lease/"));
    return call->route->kind == CALL_UNARY && call->request != NULL && !repeated_anyway &&
           call_metadata(call, "client-api-version").data != NULL && agent.data != NULL &&
           memmem(agent.data, agent.len, library, sizeof library - 1) != NULL;
}

static uint32_t digest_of(const struct call *call)
{
    struct shared *request = shared_new(pb_size(call->request));
    pb_write(call->request, request->data, request->len);
    uint32_t digest = crc32c(crc32c(0, call->peer, strlen(call->peer)), request->data, request->len);
    shared_unref(request);
    return digest;
}

static bool is_next_attempt(const struct redirect *earlier, const struct redirect *now)
{
    uint64_t apart_ms = now->deadline_ms > earlier->deadline_ms ? now->deadline_ms - earlier->deadline_ms
                                                                : earlier->deadline_ms - now->deadline_ms;
    return now->digest == earlier->digest && apart_ms <= DEADLINE_JITTER_MS &&
           now->last_ms >= earlier->last_ms + MIN_PAUSE_MS && now->last_ms <= earlier->last_ms + MAX_PAUSE_MS;
}

const char *redirect_text(struct redirects *redirects, const struct call *call, int error)
{
    if (!is_write_of_go_client(call)) {
        return error_text(error);
    }
    const struct redirect now = {.digest = digest_of(call),
                                 .count = 1,
                                 .deadline_ms = call->deadline_ms,
                                 .last_ms = call->stage_ns[CALL_RECEIVED] / 1000000};
    struct redirect *slot = &redirects->slots[now.digest % (sizeof redirects->slots / sizeof *redirects->slots)];
    if (is_next_attempt(slot, &now)) {
        slot->last_ms = now.last_ms;
        if (++slot->count >= (call->deadline_ms == CALL_NO_DEADLINE ? ATTEMPTS_WITHOUT_DEADLINE : ATTEMPTS)) {
            return error_text(error);
        }
    } else if (slot->digest == now.digest || now.last_ms > slot->last_ms + MAX_PAUSE_MS) {
        *slot = now; /* take the slot, unless it still counts the attempts of another call */
    }
    return REDIRECT_TEXT;
}
