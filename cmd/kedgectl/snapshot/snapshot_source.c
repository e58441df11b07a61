/* Queries the status of each endpoint and picks the member to take a snapshot from. */
#include "cmd/kedgectl/snapshot/snapshot_source.h"

#include "base/check.h"
#include "base/log.h"
#include "base/os/thread.h"
#include "cmd/common/endpoints.h"
#include <pthread.h>

enum { BEHIND_ENTRIES = 1000 }; /* more than can be committed between two members' responses */

struct source {
    const struct session *session;
    const char *endpoint, *error;
    const Etcdserverpb__StatusResponse *status;
    struct arena arena;
    pthread_t thread;
};

static void *ask(void *argument)
{
    struct source *source = argument;
    const char *const one[] = {source->endpoint, NULL};
    struct client_options options = session_options(source->session, one);
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    struct session_call what = {MAINTENANCE_STATUS, false, source->session->timeout_ms};
    options.fail_fast = true;
    struct client *client = client_new(NULL, &options);
    source->error = session_unary_on(source->session, client, &source->arena, &what, &request.base,
                                     &etcdserverpb__status_response__descriptor, (ProtobufCMessage **)&source->status);
    client_free(client);
    return NULL;
}

/* Every member reports the alarms of all members, so look for this member's ID. */
static bool is_corrupt(struct source *source)
{
    const char *own = arena_printf(&source->arena, "memberID:%llu alarm:CORRUPT",
                                   (unsigned long long)source->status->header->member_id);
    for (size_t i = 0; i < source->status->n_errors; i++) {
        if (strstr(source->status->errors[i], own) != NULL) {
            return true;
        }
    }
    return false;
}

/* Scores the member as a snapshot source. Lower is better. */
static int fault(struct source *source, uint64_t latest_index, uint64_t latest_term)
{
    const Etcdserverpb__StatusResponse *s = source->status;
    bool behind = s->raftappliedindex + BEHIND_ENTRIES < latest_index || s->raftterm < latest_term || s->leader == 0 ||
                  endpoint_refusal(s) != NULL;
    return is_corrupt(source) * 8 + behind * 4 + s->islearner * 2 + (s->leader == s->header->member_id);
}

static const char *choose(struct source *sources, size_t count, struct source **chosen)
{
    uint64_t index = 0, term = 0, cluster = 0;
    int least = INT32_MAX;
    for (size_t i = 0; i < count; i++) {
        const Etcdserverpb__StatusResponse *s = sources[i].status;
        if (sources[i].error != NULL) {
            continue;
        }
        if (s->header == NULL || (cluster != 0 && s->header->cluster_id != cluster)) {
            return "the endpoints belong to different clusters: pass only the endpoints of the cluster to back up";
        }
        cluster = s->header->cluster_id;
        index = s->raftappliedindex > index ? s->raftappliedindex : index;
        term = s->raftterm > term ? s->raftterm : term;
    }
    for (size_t i = 0; i < count; i++) {
        int own = sources[i].error != NULL ? INT32_MAX : fault(&sources[i], index, term);
        if (own < least) {
            least = own;
            *chosen = &sources[i];
        }
    }
    return *chosen != NULL ? NULL : sources[0].error;
}

static void take(struct session *session, const struct source *chosen, size_t count)
{
    const char **one = arena_zalloc(&session->call->arena, 2 * sizeof *one);
    const Etcdserverpb__StatusResponse *s = chosen->status;
    one[0] = chosen->endpoint;
    session->endpoints = one;
    client_free(session->client);
    struct client_options options = session_options(session, one);
    session->client = client_new(NULL, &options);
    log_info("chose the member to take the snapshot from", log_str("endpoint", chosen->endpoint),
             log_str("role", s->islearner                        ? "learner"
                             : s->leader == s->header->member_id ? "leader"
                                                                 : "follower"),
             log_uint("endpoints", count));
}

const char *snapshot_source_choose(struct session *session)
{
    struct arena *arena = &session->call->arena;
    struct source *chosen = NULL;
    const size_t count = endpoints_count(session);
    if (count < 2) {
        return NULL;
    }
    struct source *sources = arena_zalloc(arena, count * sizeof *sources);
    for (size_t i = 0; i < count; i++) {
        sources[i].session = session;
        sources[i].endpoint = session->endpoints[i];
        thread_start(&sources[i].thread, "endpoint", ask, &sources[i]);
    }
    for (size_t i = 0; i < count; i++) {
        pthread_join(sources[i].thread, NULL);
    }
    const char *error = choose(sources, count, &chosen);
    error = error == NULL ? NULL : arena_printf(arena, "%s", error);
    if (error == NULL) {
        take(session, chosen, count);
    }
    for (size_t i = 0; i < count; i++) {
        arena_free(&sources[i].arena);
    }
    return error;
}
