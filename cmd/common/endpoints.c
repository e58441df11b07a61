/* Resolves --endpoints and --cluster, and sends one request to all endpoints in parallel, one thread each. */
#include "cmd/common/endpoints.h"

#include "base/check.h"
#include "base/os/clock.h"
#include "base/os/thread.h"
#include <pthread.h>

size_t endpoints_count(const struct session *s)
{
    size_t count = 0;
    while (s->endpoints[count] != NULL) {
        count++;
    }
    return count;
}

static const char *without_scheme(const char *url)
{
    const char *separator = strstr(url, "://");
    return separator == NULL ? url : separator + 3;
}

bool endpoints_same(const char *a, const char *b)
{
    return strcmp(without_scheme(a), without_scheme(b)) == 0;
}

const char *endpoints_list_members(struct session *s, bool linearizable, Etcdserverpb__MemberListResponse **out)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const struct session_call what = {CLUSTER_MEMBER_LIST, true, s->timeout_ms};
    request.linearizable = linearizable;
    return session_unary(s, &what, &request.base, &etcdserverpb__member_list_response__descriptor,
                         (ProtobufCMessage **)out);
}

/* Falls back to one member's own list, because the list matters most when there is no leader. */
static const char *list_members(struct session *s, Etcdserverpb__MemberListResponse **members)
{
    const char *error = endpoints_list_members(s, true, members);
    return error != NULL && client_connected(s->client) != NULL ? endpoints_list_members(s, false, members) : error;
}

size_t endpoints_of_member(const struct session *s, const Etcdserverpb__Member *member, const char **out)
{
    const struct client_options options = session_options(s, s->endpoints);
    size_t count = 0;
    for (size_t i = 0; i < member->n_clienturls; i++) {
        if (client_may_use(&options, member->clienturls[i])) {
            out[count++] = member->clienturls[i];
        }
    }
    if (count == 0 && member->n_clienturls > 0) {
        out[count++] = member->clienturls[0];
    }
    return count;
}

static const char *find_endpoints(struct session *s, const char *const **out, size_t *count)
{
    Etcdserverpb__MemberListResponse *members;
    *out = s->endpoints;
    *count = 0;
    if (cli_bool(s->call, "cluster")) {
        const char *error = list_members(s, &members);
        if (error != NULL) {
            return arena_printf(&s->call->arena, "failed to fetch endpoints from etcd cluster member list: %s", error);
        }
        size_t capacity = 1;
        for (size_t i = 0; i < members->n_members; i++) {
            capacity += members->members[i]->n_clienturls;
        }
        const char **urls = arena_zalloc(&s->call->arena, capacity * sizeof *urls);
        for (size_t i = 0, n = 0; i < members->n_members; i++) {
            n += endpoints_of_member(s, members->members[i], urls + n);
        }
        *out = urls;
    }
    while ((*out)[*count] != NULL) {
        (*count)++;
    }
    return NULL;
}

int endpoints_open(struct session *s, struct cli_call *call, const char *const **out, size_t *count)
{
    int status = cli_bool(call, "cluster") ? session_open(s, call) : session_open_each(s, call);
    if (status != 0) {
        return status;
    }
    const char *error = find_endpoints(s, out, count);
    return error == NULL ? 0 : session_end(s, cli_fail(CLI_ERROR, "%s", error));
}

static struct client *client_of(const struct session *s, const char *endpoint, bool at_once)
{
    const char *const one[] = {endpoint, NULL};
    struct client_options options = session_options(s, one);
    options.fail_fast = at_once;
    return client_new(NULL, &options);
}

struct client *endpoints_client(const struct session *s, const char *endpoint)
{
    return client_of(s, endpoint, false);
}

/* --- querying all endpoints --------------------------------------------------------------------------------------- */

struct task {
    const struct session *session;
    const struct endpoint_request *query;
    struct endpoint_result *answer;
    pthread_t thread;
};

static void *run(void *argument)
{
    struct task *task = argument;
    const struct endpoint_request *q = task->query;
    struct endpoint_result *a = task->answer;
    struct client *client = client_of(task->session, a->endpoint, q->at_once);
    uint64_t begun = clock_monotonic_ns();
    a->error =
        session_unary_code(task->session, client, &a->arena, &q->what, q->request, q->type, &a->response, &a->code);
    a->took_ns = clock_monotonic_ns() - begun;
    if (q->then != NULL) {
        q->then(task->session, client, a);
    }
    client_free(client);
    return NULL;
}

struct endpoint_result *endpoints_ask(struct session *s, const char *const *endpoints, size_t count,
                                      const struct endpoint_request *query)
{
    struct endpoint_result *answers = arena_zalloc(&s->call->arena, (count + 1) * sizeof *answers);
    struct task *tasks = arena_zalloc(&s->call->arena, (count + 1) * sizeof *tasks);
    for (size_t i = 0; i < count; i++) {
        answers[i].endpoint = endpoints[i];
        tasks[i] = (struct task){.session = s, .query = query, .answer = &answers[i]};
        thread_start(&tasks[i].thread, "endpoint", run, &tasks[i]);
    }
    for (size_t i = 0; i < count; i++) {
        pthread_join(tasks[i].thread, NULL);
    }
    return answers;
}

void endpoints_free(struct endpoint_result *answers, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        arena_free(&answers[i].arena);
    }
}

const char *endpoint_refusal(const Etcdserverpb__StatusResponse *status)
{
    for (size_t i = 0; i < status->n_errors; i++) {
        if (error_text_is_refusal(status->errors[i])) {
            return status->errors[i];
        }
    }
    return NULL;
}
