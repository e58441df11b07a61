/* Sends one request to every member. Responses are matched by member ID, because several URLs can lead to one member,
 * and a load balancer's URL to any member. */
#include "base/os/clock.h"
#include "cmd/common/endpoints.h"
#include "cmd/kedgectl/status/top.h"
#include "cmd/kedgectl/status/usage.h"

#define MOST_CALLS 12  /* to one endpoint, for one sample */
#define MOST_REPEATS 3 /* responses from known members, after which an endpoint is taken to reach no others */

/* The start of every response that top asks for. */
struct headed_response {
    ProtobufCMessage base;
    Etcdserverpb__ResponseHeader *header;
};

struct urls {
    const char **list;
    size_t count;
};

/* Needs no leader. If the call fails, the previous list stays in use. */
static const char *refresh_members(struct top *top)
{
    struct session *s = &top->s;
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const struct session_call what = {CLUSTER_MEMBER_LIST, true, s->timeout_ms};
    struct arena arena = {0};
    ProtobufCMessage *response;
    const char *error = session_unary_on(s, s->client, &arena, &what, &request.base,
                                         &etcdserverpb__member_list_response__descriptor, &response);
    if (error != NULL) {
        arena_join(&s->call->arena, &arena);
        return top->members == NULL && client_connected(s->client) == NULL ? error : NULL;
    }
    arena_free(&top->members_arena);
    arena_join(&top->members_arena, &arena);
    top->members = (const Etcdserverpb__MemberListResponse *)response;
    return NULL;
}

static size_t member_count(const struct top *top)
{
    return top->members == NULL ? 0 : top->members->n_members;
}

/* A gRPC proxy lists only itself, without an ID. */
static bool knows_members(const struct top *top)
{
    return member_count(top) > 0 && top->members->members[0]->id != 0;
}

static bool has_url(const struct urls *urls, const char *url)
{
    for (size_t i = 0; i < urls->count; i++) {
        if (endpoints_same(urls->list[i], url)) {
            return true;
        }
    }
    return false;
}

/* A single endpoint is left to ask_session. */
static struct urls urls_to_ask(struct top *top)
{
    struct session *s = &top->s;
    const size_t given = endpoints_count(s),
                 members = cli_bool(s->call, "cluster") && knows_members(top) ? member_count(top) : 0;
    size_t capacity = given + 1;
    for (size_t i = 0; i < members; i++) {
        capacity += top->members->members[i]->n_clienturls;
    }
    struct urls urls = {arena_alloc(&s->call->arena, capacity * sizeof *urls.list), 0};
    for (size_t i = 0; i < members; i++) {
        urls.count += endpoints_of_member(s, top->members->members[i], urls.list + urls.count);
    }
    for (size_t i = 0; given > 1 && i < given; i++) {
        if (!has_url(&urls, s->endpoints[i])) {
            urls.list[urls.count++] = s->endpoints[i];
        }
    }
    return urls;
}

const struct top_part *top_part_of(const struct top_answer *answer, uint64_t member_id)
{
    for (size_t i = 0; i < answer->part_count; i++) {
        if (answer->parts[i].member_id == member_id) {
            return &answer->parts[i];
        }
    }
    return NULL;
}

/* From here, an advertised URL such as localhost:2379 can lead to another cluster. */
static void add_part(const struct top *top, struct top_answer *answer, const ProtobufCMessage *response, uint64_t at_ns)
{
    const Etcdserverpb__ResponseHeader *header = ((const struct headed_response *)response)->header;
    const uint64_t cluster =
        top->members == NULL || top->members->header == NULL ? 0 : top->members->header->cluster_id;
    if (header != NULL && (cluster == 0 || header->cluster_id == cluster) &&
        top_part_of(answer, header->member_id) == NULL) {
        answer->parts[answer->part_count++] = (struct top_part){header->member_id, at_ns, response};
    }
}

/* A proxy with a namespace refuses the call too, but with an explanation of its own. */
static bool is_etcd(enum grpc_code code, const char *error)
{
    return error != NULL && code == GRPC_UNIMPLEMENTED && strstr(error, "unknown service") != NULL;
}

/* The session's connection stays open, so behind a TCP load balancer it reaches the same member for every sample. A
 * gRPC proxy picks a member for each call, so the request is repeated while it reaches new ones. */
static const char *ask_session(struct top *top, const struct endpoint_request *query, struct top_answer *answer)
{
    const struct session_call what = {query->what.path, true, top->s.timeout_ms};
    for (unsigned calls = 0, repeats = 0; calls < MOST_CALLS && repeats < MOST_REPEATS; calls++) {
        const size_t known = answer->part_count;
        ProtobufCMessage *response;
        enum grpc_code code;
        const char *error = session_unary_code(&top->s, top->s.client, &answer->arena, &what, query->request,
                                               query->type, &response, &code);
        if (is_etcd(code, error)) {
            return "top needs a member that runs kedge, and this endpoint runs etcd; use kedgectl status instead";
        }
        if (error != NULL) {
            return error;
        }
        add_part(top, answer, response, clock_monotonic_ns());
        repeats += answer->part_count == known;
    }
    return NULL;
}

static const char *cause_of(const Etcdserverpb__Member *member, const struct endpoint_result *results, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        for (size_t u = 0; u < member->n_clienturls; u++) {
            if (strcmp(results[i].endpoint, member->clienturls[u]) == 0) {
                return is_etcd(results[i].code, results[i].error) ? "it runs etcd"
                       : results[i].error != NULL                 ? results[i].error
                                                                  : "its URL leads to another member";
            }
        }
    }
    return "not asked";
}

/* NULL if every member has responded. */
static const char *describe_missing(const struct top *top, struct top_answer *answer,
                                    const struct endpoint_result *results, size_t count)
{
    struct arena *a = &answer->arena;
    const char *names = NULL, *cause = NULL;
    if (!knows_members(top)) {
        return "Data from other members may be missing (this endpoint does not list them)";
    }
    for (size_t i = 0; i < member_count(top); i++) {
        const Etcdserverpb__Member *member = top->members->members[i];
        if (member->n_clienturls > 0 && top_part_of(answer, member->id) == NULL) {
            const char *name = usage_text(a, member->name);
            names = names == NULL ? name : arena_printf(a, "%s, %s", names, name);
            cause = cause_of(member, results, count);
        }
    }
    return names == NULL ? NULL : arena_printf(a, "Data from %s is missing (%s)", names, usage_text(a, cause));
}

const char *top_ask(struct top *top, const char *method, const ProtobufCMessage *request,
                    const ProtobufCMessageDescriptor *type, struct top_answer *answer)
{
    const char *error = refresh_members(top);
    if (error != NULL) {
        return error;
    }
    top->s.quiet = true; /* from now on, `missing` has the causes */
    const struct endpoint_request query = {{method, false, top->s.timeout_ms}, request, type, .at_once = true};
    const struct urls urls = urls_to_ask(top);
    const uint64_t begun_ns = clock_monotonic_ns();
    struct endpoint_result *results = endpoints_ask(&top->s, urls.list, urls.count, &query);
    answer->parts = arena_alloc(&answer->arena, (urls.count + MOST_CALLS) * sizeof *answer->parts);
    for (size_t i = 0; i < urls.count; i++) {
        if (results[i].error == NULL) {
            add_part(top, answer, results[i].response, begun_ns + results[i].took_ns);
        }
        arena_join(&answer->arena, &results[i].arena);
    }
    if (answer->part_count == 0 || !knows_members(top) ||
        (answer->part_count < member_count(top) && !has_url(&urls, top->s.endpoints[0]))) {
        error = ask_session(top, &query, answer);
    }
    if (answer->part_count == 0) {
        return error != NULL ? error : "the endpoints belong to different clusters; check --endpoints";
    }
    answer->missing = describe_missing(top, answer, results, urls.count);
    return NULL;
}
