/* Decides whose forwarded calls this member accepts. */
#include "server/forward/permits.h"

#include <openssl/crypto.h>
#include <stdlib.h>

struct forward_permit {
    struct forward_permit *next;
    uint64_t member, granted_ms;
    bool recovered;
    char secret[FORWARD_SECRET_CHARS + 1];
};

bool forward_secret_matches(const char *secret, struct bytes given)
{
    return secret[0] != '\0' && given.len == FORWARD_SECRET_CHARS && CRYPTO_memcmp(secret, given.data, given.len) == 0;
}

static bool is_valid(const struct forward_permits *permits, const struct forward_permit *permit)
{
    return loop_now_ms(permits->services->loop) < permit->granted_ms + 2 * permits->timeout_ms &&
           kv_member(core_kv(permits->services->core), permit->member) != NULL;
}

bool forward_permits_any(const struct forward_permits *permits)
{
    const struct forward_permit *permit = permits->first;
    while (permit != NULL && !is_valid(permits, permit)) {
        permit = permit->next;
    }
    return permit != NULL;
}

bool forward_permits_have(const struct forward_permits *permits, struct bytes secret)
{
    const struct forward_permit *permit = permits->first;
    while (permit != NULL && !forward_secret_matches(permit->secret, secret)) {
        permit = permit->next;
    }
    return permit != NULL && is_valid(permits, permit);
}

bool forward_permits_cannot_serve(const struct forward_permits *permits, uint64_t member)
{
    const struct forward_permit *permit = permits->first;
    while (permit != NULL && permit->member != member) {
        permit = permit->next;
    }
    return permit != NULL && !permit->recovered &&
           loop_now_ms(permits->services->loop) < permit->granted_ms + permits->timeout_ms / 2;
}

static void grant(struct forward_permits *permits, uint64_t member, struct bytes secret, bool recovered)
{
    struct forward_permit **at = &permits->first;
    while (*at != NULL && (*at)->member != member) {
        at = &(*at)->next;
    }
    *at = *at != NULL ? *at : mem_zalloc(sizeof **at);
    (*at)->member = member;
    (*at)->granted_ms = loop_now_ms(permits->services->loop);
    (*at)->recovered = recovered;
    memcpy((*at)->secret, secret.data, FORWARD_SECRET_CHARS);
}

void forward_permits_free(struct forward_permits *permits)
{
    while (permits->first != NULL) {
        struct forward_permit *permit = permits->first;
        permits->first = permit->next;
        free(permit);
    }
}

/* --- a request for a permit --------------------------------------------------------------------------------------- */

/* It lives in the request's arena. */
struct permit_request {
    struct forward_permits *permits;
    struct http1_request *request;
    struct peer_call confirmation;
    struct core_request barrier;
};

static void caught_up(struct core_request *barrier, int error, ProtobufCMessage *response)
{
    const struct permit_request *r = barrier->owner;
    (void)response;
    if (error != 0) {
        http1_error(r->request, 503, error_text(error));
        return;
    }
    grant(r->permits, r->confirmation.to, r->confirmation.body,
          bytes_equal(r->request->query, bytes_str(FORWARD_RECOVERED_QUERY)));
    http1_respond_text(r->request, 204, NULL, "");
}

/* Why this member would not serve the calls, apart from what a read finds; or 0. */
static int obstacle(const struct services *services)
{
    return services->starting                   ? ERR_NO_LEADER
           : services->stopping                 ? ERR_STOPPED
           : services_is_learner(services)      ? ERR_NOT_SUPPORTED_FOR_LEARNER
           : core_files_missing(services->core) ? ERR_MEMBER_FILES_MISSING
                                                : 0;
}

static void confirmed(struct peer_call *confirmation, int error)
{
    struct permit_request *r = confirmation->owner;
    const struct services *services = r->permits->services;
    if (error != 0 || confirmation->status != 204) {
        http1_error(r->request, 403, "the member at the sender's peer URL did not confirm this request");
        return;
    }
    error = obstacle(services);
    error = error != 0 ? error : core_barrier(services->core, &r->barrier);
    if (error != 0) {
        caught_up(&r->barrier, error, NULL);
    }
}

static void aborted(struct http1_request *request)
{
    struct permit_request *r = request->state;
    peer_call_cancel(&r->confirmation);
    core_cancel(r->permits->services->core, &r->barrier);
}

void forward_permits_request(struct forward_permits *permits, struct http1_request *request)
{
    uint64_t sender;
    if (request->body.len != FORWARD_SECRET_CHARS ||
        !peer_hexadecimal(http1_header(request, "x-server-from"), &sender)) {
        http1_error(request, 400, "the request needs a sender and a secret");
        return;
    }
    struct permit_request *r = arena_zalloc(&request->arena, sizeof *r);
    *r = (struct permit_request){.permits = permits,
                                 .request = request,
                                 .confirmation = {.to = sender,
                                                  .method = "POST",
                                                  .path = FORWARD_CONFIRM_PATH,
                                                  .body = arena_copy(&request->arena, request->body),
                                                  .timeout_ms = permits->timeout_ms,
                                                  .done = confirmed,
                                                  .owner = r},
                                 .barrier = {.done = caught_up, .owner = r}};
    request->state = r;
    request->on_abort = aborted;
    peer_call_start(permits->peers->transport, &r->confirmation);
}
