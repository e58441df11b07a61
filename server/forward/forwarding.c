/* Forwards the calls that this member cannot serve, and admits those that other members forward. */
#include "server/forward/forwarding.h"

#include "base/pb/pb.h"
#include "server/forward/rules.h"
#include "server/proxy/passage.h"

#define LOST_TEXT "etcdserver: request was forwarded to a member that no longer serves, and may have been applied"
#define MOVED_TEXT "etcdserver: the stream has moved to another member, open it again"
#define BUSY_TEXT "etcdserver: this member forwards too many large responses, ask another member"

/* Longer responses are passed on as they arrive. A stream can end within one, so its limit is above common sizes. */
#define UNARY_WHOLE_BYTES ((size_t)64 << 10)
#define STREAM_WHOLE_BYTES ((size_t)4 << 20)
/* Such a response holds up to two windows: one that the client is reading, and the next. */
#define HELD_BYTES ((size_t)2 * FORWARD_WINDOW_BYTES)
#define ALL_HELD_BYTES ((size_t)256 << 20)

/* It lives in the arena of the client's call. */
struct forwarded_call {
    struct passage passage;
    struct list node;
    struct forwarding *forwarding;
    struct forward_target *target;
    int refusal;       /* with which this member's service has ended the call; 0 if it has not seen it */
    size_t held_bytes; /* its part of forwarding.held_bytes */
};

static struct forward_target *target_for(struct forwarding *forwarding, const struct call *call)
{
    return forward_targets_pick(&forwarding->targets, forwarding->clients_use_tls && forward_has_credentials(call));
}

/* --- sending a call ----------------------------------------------------------------------------------------------- */

static void send_to_target(struct forwarded_call *f)
{
    struct forwarding *forwarding = f->forwarding;
    struct call *call = f->passage.call;
    struct client_metadata metadata[FORWARD_METADATA_MAX];
    bool named = access_certificate_name(forwarding->services, call).data != NULL;
    size_t count = forward_describe_client(call, forwarding->targets.secret, named, metadata);
    if ((forward_rules(call) & FORWARD_WAITS) != 0) {
        call_wait(call);
    }
    call->audited = true; /* by the member that serves it */
    list_push_back(&forwarding->running, &f->node);
    passage_start(&f->passage, f->target->client, metadata, count);
}

/* There is no target, so `take` will decline the call this time. */
static void give_back(struct forwarded_call *f)
{
    struct call *call = f->passage.call;
    call->handler = NULL;
    call->state = NULL;
    call->audited = false;
    if (f->refusal != 0) {
        call_fail(call, f->refusal);
    } else if (call->route->kind == CALL_STREAM) {
        call->route->open(call->service, call);
    } else {
        call->route->unary(call->service, call, call->request);
    }
}

static void dispatch(struct forwarded_call *f)
{
    struct call *call = f->passage.call;
    f->target = target_for(f->forwarding, call);
    bool waits = f->target == NULL && f->forwarding->targets.searching;
    if (call->route->kind == CALL_STREAM) {
        (waits ? call_hold : call_resume)(call);
    }
    if (waits) {
        list_push_back(&f->forwarding->waiting, &f->node);
    } else if (f->target != NULL) {
        send_to_target(f);
    } else {
        give_back(f);
    }
}

static void dispatch_waiting(struct forward_targets *targets)
{
    struct list waiting, *node;
    list_init(&waiting);
    list_splice(&waiting, &container_of(targets, struct forwarding, targets)->waiting);
    while ((node = list_pop_front(&waiting)) != NULL) {
        dispatch(container_of(node, struct forwarded_call, node));
    }
}

/* --- its end ------------------------------------------------------------------------------------------------------ */

/* The client also needs its token for the calls that stay here, but this member does not get the token's entry. */
static void learn_token(const struct forwarded_call *f)
{
    struct call *call = f->passage.call;
    struct core *core = f->forwarding->services->core;
    struct tokens *tokens = kv_auth(core_kv(core))->tokens;
    const Etcdserverpb__AuthenticateRequest *request = (const Etcdserverpb__AuthenticateRequest *)call->request;
    const Etcdserverpb__AuthenticateResponse *response = (const Etcdserverpb__AuthenticateResponse *)pb_unpack(
        call->route->response, f->passage.response, &call->arena, NULL);
    if (tokens != NULL && response != NULL && *response->token != '\0') {
        tokens_tidy(tokens, core_now_ms(core));
        tokens_assign(tokens, bytes_str(response->token), request->name, core_now_ms(core));
    }
    service_wipe(request->password);
}

/* Tools read their endpoint's ID from these headers, for example to remove that member. */
static bool on_response(struct passage *p, struct arena *arena, struct bytes *message)
{
    const struct core *core = container_of(p, struct forwarded_call, passage)->forwarding->services->core;
    const ProtobufCMessageDescriptor *type = p->call->route->response;
    ProtobufCMessage *response =
        (forward_rules(p->call) & FORWARD_OWN_ID) != 0 ? pb_unpack(type, *message, arena, NULL) : NULL;
    if (response == NULL) {
        return true;
    }
    void *field = (char *)response + protobuf_c_message_descriptor_get_field_by_name(type, "header")->offset;
    Etcdserverpb__ResponseHeader *header = *(Etcdserverpb__ResponseHeader **)field;
    if (header != NULL) {
        header->member_id = core_member_id(core);
        *message = pb_pack(response, arena);
    }
    return true;
}

/* Only a Range is refused, because its client loses nothing by repeating it. */
static bool on_long_response(struct passage *p, size_t length)
{
    struct forwarded_call *f = container_of(p, struct forwarded_call, passage);
    const size_t bytes = length < HELD_BYTES ? length : HELD_BYTES;
    if (p->call->route->kind != CALL_UNARY) {
        return true;
    }
    if (f->forwarding->held_bytes + bytes > ALL_HELD_BYTES &&
        p->call->route->request == &etcdserverpb__range_request__descriptor) {
        list_remove(&f->node);
        passage_finish(p, GRPC_UNAVAILABLE, BUSY_TEXT);
        return false;
    }
    f->held_bytes = bytes;
    f->forwarding->held_bytes += bytes;
    return true;
}

/* A call is sent again only if the target certainly did not carry it out. */
static void on_end(struct passage *p, enum grpc_code code, const char *text)
{
    struct forwarded_call *f = container_of(p, struct forwarded_call, passage);
    bool declined = p->unsent || error_text_is_refusal(text) || strcmp(text, error_text(ERR_NOT_CAPABLE)) == 0;
    list_remove(&f->node);
    f->target->ready = f->target->ready && !declined;
    if (declined && !p->responded && p->call->route->kind != CALL_STREAM) {
        dispatch(f);
    } else if (declined || f->target->client == NULL) {
        passage_finish(p, GRPC_UNAVAILABLE, LOST_TEXT);
    } else {
        if (p->call->route->request == &etcdserverpb__authenticate_request__descriptor) {
            learn_token(f);
        }
        passage_finish(p, code, text);
    }
}

static void on_cancel(struct passage *p)
{
    struct forwarded_call *f = container_of(p, struct forwarded_call, passage);
    list_remove(&f->node);
    f->forwarding->held_bytes -= f->held_bytes;
}

/* --- the services' hooks ------------------------------------------------------------------------------------------ */

static bool may_forward(struct services_forwarder *hooks, const struct call *call)
{
    struct forwarding *forwarding = container_of(hooks, struct forwarding, hooks);
    return forwarding->targets.searching || target_for(forwarding, call) != NULL;
}

static bool take(struct services_forwarder *hooks, struct call *call, int refusal)
{
    static const struct passage_hooks passage_hooks = {
        .on_response = on_response, .on_long_response = on_long_response, .on_end = on_end, .on_cancel = on_cancel};
    if ((forward_rules(call) & (refusal == 0 ? FORWARD_ON_ARRIVAL : FORWARD_ON_REFUSAL)) == 0 ||
        !may_forward(hooks, call)) {
        return false;
    }
    struct forwarded_call *f = arena_zalloc(&call->arena, sizeof *f);
    f->forwarding = container_of(hooks, struct forwarding, hooks);
    f->refusal = refusal;
    passage_init(&f->passage, call, &passage_hooks);
    if ((forward_rules(call) & FORWARD_OWN_ID) == 0) {
        f->passage.whole_bytes = call->route->kind == CALL_UNARY ? UNARY_WHOLE_BYTES : STREAM_WHOLE_BYTES;
    }
    dispatch(f);
    return true;
}

static bool admit(struct services_forwarder *hooks, struct call *call)
{
    const struct forwarding *forwarding = container_of(hooks, struct forwarding, hooks);
    if (!forward_permits_have(&forwarding->permits, call_metadata(call, FORWARD_SECRET_METADATA)) ||
        forward_rules(call) == 0) {
        return false;
    }
    forward_restore_client(call);
    return true;
}

/* --- starting and stopping ---------------------------------------------------------------------------------------- */

static void begin(struct services_forwarder *hooks)
{
    struct forwarding *forwarding = container_of(hooks, struct forwarding, hooks);
    if (!forwarding->closed && !services_is_learner(forwarding->services)) {
        hooks->active = true;
        forwarding->targets.recovered = false;
        forward_targets_start(&forwarding->targets);
    }
}

static void caught_up(struct core_request *barrier, int error, ProtobufCMessage *response)
{
    struct forwarding *forwarding = barrier->owner;
    (void)response;
    forwarding->catching_up = false;
    if (error == 0) {
        forwarding->hooks.active = false;
        forwarding->targets.recovered = true;
    }
}

/* Ends the watch and keep-alive streams that have a better place, so that their clients open them again. A lease must
 * not wait for a member that hangs. */
static void move_streams(struct forwarding *forwarding)
{
    list_each(node, &forwarding->running)
    {
        struct forwarded_call *f = container_of(node, struct forwarded_call, node);
        if (f->passage.call->route->kind == CALL_STREAM &&
            (!forwarding->hooks.active || forward_target_lags(f->target))) {
            list_remove(node);
            passage_finish(&f->passage, GRPC_UNAVAILABLE, MOVED_TEXT);
        }
    }
}

/* Catching up after a fault can take minutes, and calls would wait for it here. */
static bool on_round(struct forward_targets *targets)
{
    struct forwarding *forwarding = container_of(targets, struct forwarding, targets);
    if (forwarding->hooks.active && !forwarding->catching_up && !forwarding->services->starting) {
        forwarding->catch_up = (struct core_request){.done = caught_up, .owner = forwarding};
        forwarding->catching_up = core_barrier(forwarding->services->core, &forwarding->catch_up) == 0;
    }
    move_streams(forwarding);
    return forwarding->hooks.active || !list_empty(&forwarding->waiting) || !list_empty(&forwarding->running);
}

void forwarding_start(struct forwarding *forwarding, struct services *services, struct peers *peers,
                      bool clients_use_tls)
{
    uint64_t timeout_ms = core_request_timeout_ms(services->core);
    *forwarding =
        (struct forwarding){.hooks = {.begin = begin, .may_forward = may_forward, .take = take, .admit = admit},
                            .services = services,
                            .clients_use_tls = clients_use_tls,
                            .targets = {.peers = peers,
                                        .timeout_ms = timeout_ms,
                                        .late_ms = services->election_ms / 2,
                                        .on_round = on_round,
                                        .on_change = dispatch_waiting},
                            .permits = {.peers = peers, .services = services, .timeout_ms = timeout_ms}};
    list_init(&forwarding->waiting);
    list_init(&forwarding->running);
    services->forwarder = &forwarding->hooks;
}

bool forwarding_handle_peer_request(void *owner, struct http1_request *request)
{
    struct forwarding *forwarding = owner;
    if (bytes_equal(request->path, bytes_str(FORWARD_PERMIT_PATH))) {
        forward_permits_request(&forwarding->permits, request);
    } else {
        forward_targets_confirm(&forwarding->targets, request);
    }
    return true;
}

void forwarding_stop(struct forwarding *forwarding)
{
    list_each(node, &forwarding->running)
    {
        struct passage *p = &container_of(node, struct forwarded_call, node)->passage;
        if ((forward_rules(p->call) & FORWARD_WAITS) != 0) {
            list_remove(node);
            passage_finish(p, error_code(ERR_STOPPED), error_text(ERR_STOPPED));
        }
    }
}

void forwarding_close(struct forwarding *forwarding)
{
    forwarding->closed = true;
    core_cancel(forwarding->services->core, &forwarding->catch_up);
    forward_targets_stop(&forwarding->targets);
    forward_permits_free(&forwarding->permits);
}
