/* Keeps the gRPC proxy's endpoints in sync with the cluster's member list. */
#include "server/proxy/members.h"
#include "base/log_limit.h"
#include "base/pb/pb.h"
#include "kv/rpc.pb-c.h"

#define ANSWER_MS 5000
#define NO_LEADER_MS 2000 /* as long as a member with the default timeouts keeps a stream that requires a leader */

void members_open(struct members *members, struct loop *loop, const struct client_options *options)
{
    members->loop = loop;
    members->options = *options;
    members->client = client_new(loop, options);
}

static bool same(const char *const *a, const char *const *b)
{
    while (*a != NULL && *b != NULL && strcmp(*a, *b) == 0) {
        a++;
        b++;
    }
    return *a == NULL && *b == NULL;
}

/* The URLs of the started voting members to which the clients' credentials may be forwarded. */
static const char **urls_of(const struct members *members, const Etcdserverpb__MemberListResponse *answer,
                            struct arena *arena)
{
    size_t most = 1, count = 0;
    for (size_t i = 0; i < answer->n_members; i++) {
        most += answer->members[i]->n_clienturls;
    }
    const char **urls = arena_zalloc(arena, most * sizeof *urls);
    for (size_t i = 0; i < answer->n_members; i++) {
        const Etcdserverpb__Member *member = answer->members[i];
        bool serves = *member->name != '\0' && !member->islearner;
        for (size_t j = 0; serves && j < member->n_clienturls; j++) {
            if (client_may_use(&members->options, member->clienturls[j])) {
                urls[count++] = arena_printf(arena, "%s", member->clienturls[j]);
            }
        }
    }
    return urls;
}

/* Calls in progress continue on the old client. It is never freed: it is small, and membership rarely changes. */
static void on_message(struct client_call *call, struct bytes message)
{
    struct members *members = client_call_state(call);
    struct arena answered = {0}, urls = {0};
    const Etcdserverpb__MemberListResponse *answer = (const Etcdserverpb__MemberListResponse *)pb_unpack(
        &etcdserverpb__member_list_response__descriptor, message, &answered, NULL);
    const char **listed = answer == NULL ? NULL : urls_of(members, answer, &urls);
    if (listed != NULL && *listed != NULL && !same(listed, members->options.endpoints)) {
        log_info("cluster membership changed; updating the endpoints", log_strs("endpoints", listed));
        members->options.endpoints = listed;
        members->client = client_new(members->loop, &members->options);
        arena_free(&members->urls);
        members->urls = urls;
    } else {
        arena_free(&urls);
    }
    arena_free(&answered);
}

static void on_end(struct client_call *call, enum grpc_code code, const char *text)
{
    struct members *members = client_call_state(call);
    if (code != GRPC_OK) {
        log_limited(LOG_WARN, 0, "failed to get the cluster's member list", log_str("error", text));
    }
    loop_timer_set(members->loop, &members->timer, loop_now_ms(members->loop) + members->interval_ms);
}

static void ask(struct loop_timer *timer)
{
    static const struct client_handler handler = {.on_message = on_message, .on_end = on_end};
    struct members *members = container_of(timer, struct members, timer);
    const struct client_call_options options = {.timeout_ms = ANSWER_MS, .state = members};
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    request.linearizable = true;
    struct client_call *call = client_open(members->client, "/etcdserverpb.Cluster/MemberList", &handler, &options);
    client_send_message(call, &request.base);
    client_half_close(call);
}

void members_follow(struct members *members, uint64_t interval_ms)
{
    members->interval_ms = interval_ms;
    members->timer.fire = ask;
    loop_timer_set(members->loop, &members->timer, loop_now_ms(members->loop) + interval_ms);
}

/* "No leader" has the same gRPC code as a lost connection, so etcd's exact message is the only signal on the wire. */
bool members_is_loss(enum grpc_code code, const char *text)
{
    if (strcmp(text, error_text(ERR_NOT_SUPPORTED_FOR_LEARNER)) == 0) {
        return true; /* a call gets this only while no voter is connected */
    }
    return (code == GRPC_UNAVAILABLE || code == GRPC_INTERNAL) && strcmp(text, error_text(ERR_NO_LEADER)) != 0;
}

bool members_may_be_electing(const struct members *members, const char *text, uint64_t *since_ms)
{
    if (strcmp(text, error_text(ERR_NO_LEADER)) != 0) {
        return false;
    }
    const uint64_t now_ms = loop_now_ms(members->loop);
    if (*since_ms == 0) {
        *since_ms = now_ms;
    }
    return now_ms - *since_ms < NO_LEADER_MS;
}
