/* Removes a member, adds a learner and promotes it, in steps that can be repeated. */
#include "cmd/kedgectl/commands/member_change.h"

#include "base/os/clock.h"
#include "base/text/gotext.h"
#include "base/text/shell.h"
#include "base/text/url.h"
#include "cmd/common/printable.h"
#include "kv/usage/storage_quota.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define POLL_MS 250
#define PROGRESS_MS 2000 /* between two messages that differ only in their figures */

static uint64_t now_ms(void)
{
    return clock_monotonic_ns() / 1000000;
}

static struct arena *call_arena(const struct member_change *change)
{
    return &change->session->call->arena;
}

/* --- peer URLs and settings --------------------------------------------------------------------------------------- */

const char *member_urls_parse(struct arena *arena, const char *text, struct member_urls *out)
{
    size_t capacity = 1;
    for (const char *p = text; *p != '\0'; p++) {
        capacity += *p == ',';
    }
    *out = (struct member_urls){.items = arena_alloc(arena, capacity * sizeof(char *))};
    for (const char *p = text; out->count < capacity; p++) {
        size_t len = strcspn(p, ",");
        out->items[out->count++] = arena_printf(arena, "%.*s", (int)len, p);
        p += len;
    }
    struct url_list list;
    const char *error = url_list_of(arena, out->items, out->count, &list);
    return error == NULL
               ? NULL
               : arena_printf(arena, "%s%s", error, cli_advice(" (a peer URL has the form http://HOST:PORT)"));
}

const char *member_urls_text(struct arena *arena, struct member_urls urls)
{
    const char *text = "";
    for (size_t i = 0; i < urls.count; i++) {
        text = arena_printf(arena, "%s%s%s", text, i == 0 ? "" : ",", urls.items[i]);
    }
    return text;
}

static size_t shared_urls(const Etcdserverpb__Member *member, struct member_urls urls)
{
    size_t shared = 0;
    for (size_t i = 0; i < member->n_peerurls; i++) {
        for (size_t j = 0; j < urls.count; j++) {
            shared += strcmp(member->peerurls[i], urls.items[j]) == 0;
        }
    }
    return shared;
}

const char *member_initial_cluster(struct arena *arena, const char *name, uint64_t id,
                                   Etcdserverpb__Member *const *members, size_t count)
{
    const char *cluster = "";
    for (size_t i = 0; i < count; i++) {
        const Etcdserverpb__Member *m = members[i];
        for (size_t j = 0; j < m->n_peerurls; j++) {
            cluster = arena_printf(arena, "%s%s%s=%s", cluster, *cluster == '\0' ? "" : ",",
                                   m->id == id ? name : m->name, m->peerurls[j]);
        }
    }
    return cluster;
}

/* etcdctl's double quotes, unless a shell would read the value differently in them. */
static const char *assigned(struct arena *arena, const char *value)
{
    return strpbrk(value, "$`!") == NULL ? gotext_quoted(arena, value) : shell_quote(arena, printable(arena, value));
}

void member_print_settings(struct printer *printer, const char *name, uint64_t id, const char *peer_urls,
                           Etcdserverpb__Member *const *members, size_t count)
{
    struct arena *arena = printer->arena;
    const char *cluster = member_initial_cluster(arena, name, id, members, count);
    buffer_printf(&printer->out,
                  "\nETCD_NAME=%s\nETCD_INITIAL_CLUSTER=%s\nETCD_INITIAL_ADVERTISE_PEER_URLS=%s\n"
                  "ETCD_INITIAL_CLUSTER_STATE=\"existing\"\n",
                  assigned(arena, name), assigned(arena, cluster), assigned(arena, peer_urls));
}

/* --- requests ----------------------------------------------------------------------------------------------------- */

struct outcome {
    const char *error; /* in the change's arena; NULL if there is a response */
    bool temporary;
    bool unanswered; /* it is temporary, and no member has decided on the request */
    ProtobufCMessage *response;
};

static struct outcome send_request(struct member_change *change, const char *path, const ProtobufCMessage *request,
                                   const ProtobufCMessageDescriptor *type)
{
    struct session *s = change->session;
    const struct session_call what = {path, false, s->timeout_ms};
    struct outcome outcome = {0};
    enum grpc_code code;
    outcome.error = session_unary_code(s, s->client, &change->arena, &what, request, type, &outcome.response, &code);
    outcome.unanswered = code == GRPC_UNAVAILABLE || code == GRPC_DEADLINE_EXCEEDED;
    /* Other errors share the gRPC code of a learner that is behind, so only etcd's exact text identifies it. */
    outcome.temporary =
        outcome.unanswered || (outcome.error != NULL && strcmp(outcome.error, error_text(ERR_LEARNER_NOT_READY)) == 0);
    return outcome;
}

/* Frees the previous list, and all other responses. */
static struct outcome read_list(struct member_change *change)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    request.linearizable = true;
    arena_free(&change->arena);
    change->arena = (struct arena){0};
    struct outcome outcome =
        send_request(change, CLUSTER_MEMBER_LIST, &request.base, &etcdserverpb__member_list_response__descriptor);
    change->list = outcome.error == NULL ? (Etcdserverpb__MemberListResponse *)outcome.response : NULL;
    return outcome;
}

const Etcdserverpb__Member *member_change_find(const struct member_change *change, uint64_t id)
{
    for (size_t i = 0; i < change->list->n_members; i++) {
        if (change->list->members[i]->id == id) {
            return change->list->members[i];
        }
    }
    return NULL;
}

const Etcdserverpb__Member *member_change_at(const struct member_change *change, struct member_urls urls,
                                             uint64_t except_id)
{
    for (size_t i = 0; i < change->list->n_members; i++) {
        const Etcdserverpb__Member *member = change->list->members[i];
        if (member->id != except_id && shared_urls(member, urls) > 0) {
            return member;
        }
    }
    return NULL;
}

static size_t append_new(const char **endpoints, size_t count, const char *endpoint)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(endpoints[i], endpoint) == 0) {
            return count;
        }
    }
    endpoints[count] = endpoint;
    return count + 1;
}

struct endpoint_result *
member_change_probe(const struct member_change *change, const Etcdserverpb__Member *only,
                    void (*then)(const struct session *, struct client *, struct endpoint_result *), size_t *count)
{
    struct session *s = change->session;
    size_t capacity = endpoints_count(s) + 1;
    for (size_t i = 0; i < change->list->n_members; i++) {
        capacity += change->list->members[i]->n_clienturls;
    }
    const char **endpoints = mem_alloc(capacity * sizeof *endpoints);
    *count = 0;
    for (size_t i = 0; i < change->list->n_members; i++) {
        if (only == NULL || only == change->list->members[i]) {
            *count += endpoints_of_member(s, change->list->members[i], endpoints + *count);
        }
    }
    for (size_t i = 0; s->endpoints[i] != NULL; i++) {
        *count = append_new(endpoints, *count, s->endpoints[i]);
    }
    Etcdserverpb__StatusRequest status = ETCDSERVERPB__STATUS_REQUEST__INIT;
    const struct endpoint_request request = {.what = {MAINTENANCE_STATUS, false, s->timeout_ms},
                                             .request = &status.base,
                                             .type = &etcdserverpb__status_response__descriptor,
                                             .then = then,
                                             .at_once = true};
    struct endpoint_result *results = endpoints_ask(s, endpoints, *count, &request);
    free(endpoints);
    return results;
}

const Etcdserverpb__StatusResponse *member_change_status(const struct endpoint_result *results, size_t count,
                                                         uint64_t id, const char **endpoint)
{
    for (size_t i = 0; i < count; i++) {
        const Etcdserverpb__StatusResponse *status = (const Etcdserverpb__StatusResponse *)results[i].response;
        if (results[i].error == NULL && status->header != NULL && status->header->member_id == id) {
            if (endpoint != NULL) {
                *endpoint = results[i].endpoint;
            }
            return status;
        }
    }
    return NULL;
}

/* --- waiting ------------------------------------------------------------------------------------------------------ */

static bool differs_only_in_figures(const char *a, const char *b)
{
    size_t len = strcspn(a, "0123456789");
    return len == strcspn(b, "0123456789") && strncmp(a, b, len) == 0;
}

/* Reports what the command waits for, and sleeps. Returns an error after --timeout. */
static const char *wait_for(struct member_change *change, const char *what)
{
    uint64_t now = now_ms();
    if (now >= change->deadline_ms) {
        return arena_printf(call_arena(change), "timed out waiting for %s", what);
    }
    if (strncmp(what, change->reported, sizeof change->reported - 1) != 0 &&
        (!differs_only_in_figures(what, change->reported) || now >= change->reported_ms + PROGRESS_MS)) {
        snprintf(change->reported, sizeof change->reported, "%s", what);
        change->reported_ms = now;
        fprintf(stderr, "Waiting for %s\n", what);
    }
    usleep(POLL_MS * 1000);
    return NULL;
}

static const char *refresh(struct member_change *change)
{
    for (;;) {
        struct outcome outcome = read_list(change);
        if (outcome.error == NULL) {
            return NULL;
        }
        const char *error = outcome.temporary
                                ? wait_for(change, arena_printf(&change->arena, "the member list: %s", outcome.error))
                                : arena_printf(call_arena(change), "cannot list the members: %s", outcome.error);
        if (error != NULL) {
            return error;
        }
    }
}

/* Handles the outcome of a change and reads the membership again. Returns an error that ends the step at once.
 * Sets *refusal if the cluster refused the change; the caller reports that unless the change has happened anyway. */
static const char *after_request(struct member_change *change, struct outcome outcome, const char *action,
                                 const char **refusal)
{
    const char *error = NULL;
    if (outcome.temporary) {
        error = wait_for(change, arena_printf(&change->arena, "the cluster to %s: %s", action, outcome.error));
    } else if (outcome.error != NULL) {
        *refusal = arena_printf(call_arena(change), "cannot %s: %s", action, outcome.error);
    }
    return error != NULL ? error : refresh(change);
}

static void print_step(struct member_change *change, const char *done, uint64_t id)
{
    struct printer *printer = &change->session->printer;
    if (printer_is_text(printer)) {
        (void)printer_member_change(printer, done, id, &(struct member_answer){.header = change->list->header});
        printer_flush(printer);
    }
}

/* --- the steps ---------------------------------------------------------------------------------------------------- */

const char *member_change_begin(struct member_change *change, struct session *session)
{
    int64_t timeout_ns = cli_number(session->call, "timeout");
    *change = (struct member_change){.session = session, .name = ""};
    if (timeout_ns < 0) {
        return "--timeout must not be negative; 0 means no limit";
    }
    /* Wrong endpoints and a lost quorum fail after --command-timeout, as they do for every command. */
    change->deadline_ms = now_ms() + session->timeout_ms;
    const char *error = refresh(change);
    change->deadline_ms = timeout_ns == 0 ? UINT64_MAX : now_ms() + (uint64_t)timeout_ns / 1000000;
    return error;
}

void member_change_end(struct member_change *change)
{
    arena_free(&change->arena);
}

const char *member_change_remove(struct member_change *change, uint64_t id)
{
    Etcdserverpb__MemberRemoveRequest request = ETCDSERVERPB__MEMBER_REMOVE_REQUEST__INIT;
    const char *refusal = NULL;
    request.id = id;
    while (member_change_find(change, id) != NULL) {
        if (refusal != NULL) {
            return refusal;
        }
        struct outcome outcome = send_request(change, CLUSTER_MEMBER_REMOVE, &request.base,
                                              &etcdserverpb__member_remove_response__descriptor);
        const char *error = after_request(change, outcome, "remove the member", &refusal);
        if (error != NULL) {
            return error;
        }
    }
    print_step(change, "removed from", id);
    return NULL;
}

/* Takes an existing member with these peer URLs as the new one, if it is a learner or this run added it. */
static const char *adopt(struct member_change *change, const Etcdserverpb__Member *member, bool requested)
{
    bool same_urls =
        member->n_peerurls == change->peer_urls.count && shared_urls(member, change->peer_urls) >= member->n_peerurls;
    if (!same_urls || (!member->islearner && !requested)) {
        return arena_printf(
            call_arena(change), "member %" PRIx64 " already has the peer URLs %s", member->id,
            member_urls_text(call_arena(change), (struct member_urls){member->peerurls, member->n_peerurls}));
    }
    change->id = member->id;
    return NULL;
}

const char *member_change_add_learner(struct member_change *change)
{
    Etcdserverpb__MemberAddRequest request = ETCDSERVERPB__MEMBER_ADD_REQUEST__INIT;
    const char *refusal = NULL, *error = NULL;
    bool requested = false;
    request.peerurls = change->peer_urls.items;
    request.n_peerurls = change->peer_urls.count;
    request.islearner = true;
    while (error == NULL && change->id == 0) {
        const Etcdserverpb__Member *member = member_change_at(change, change->peer_urls, 0);
        if (member != NULL || refusal != NULL) {
            error = member != NULL ? adopt(change, member, requested) : refusal;
            break;
        }
        struct outcome outcome =
            send_request(change, CLUSTER_MEMBER_ADD, &request.base, &etcdserverpb__member_add_response__descriptor);
        const Etcdserverpb__MemberAddResponse *added = (Etcdserverpb__MemberAddResponse *)outcome.response;
        change->id = outcome.error == NULL && added->member != NULL ? added->member->id : 0;
        requested = true;
        error = after_request(change, outcome, "add the learner", &refusal);
    }
    if (error == NULL && requested) {
        print_step(change, "added as learner to", change->id);
    } else if (error == NULL) {
        fprintf(stderr, "Continuing with the learner %" PRIx64 "\n", change->id);
    }
    return error;
}

static const char *quota_error(const Etcdserverpb__StatusResponse *status)
{
    for (size_t i = 0; i < status->n_errors; i++) {
        if (strncmp(status->errors[i], STORAGE_QUOTA_TOO_SMALL, strlen(STORAGE_QUOTA_TOO_SMALL)) == 0) {
            return status->errors[i];
        }
    }
    return NULL;
}

/* Returns what the learner still has to do, or NULL. A server promotes any learner that has once had 90% of the log,
 * even one that has stopped since. That could cost the quorum, so the learner must respond, and it must have applied
 * all that was committed one poll earlier. Under load it may never have the very latest entries. */
static const char *learner_lacks(struct member_change *change, const Etcdserverpb__Member *learner)
{
    struct arena *arena = &change->arena;
    if (learner->n_clienturls == 0) {
        return "the learner to start and receive its data";
    }
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    struct outcome voter =
        send_request(change, MAINTENANCE_STATUS, &request.base, &etcdserverpb__status_response__descriptor);
    if (voter.error != NULL) {
        return arena_printf(arena, "the status of the cluster: %s", voter.error);
    }
    uint64_t committed = ((Etcdserverpb__StatusResponse *)voter.response)->raftindex;
    uint64_t needed = change->committed != 0 ? change->committed : committed;
    change->committed = committed;
    size_t count;
    struct endpoint_result *results = member_change_probe(change, learner, NULL, &count);
    const Etcdserverpb__StatusResponse *status = member_change_status(results, count, learner->id, NULL);
    /* A learner cannot issue tokens, and may not know ours. Its refusal still shows that it runs. */
    bool refuses = results[0].code == GRPC_UNAUTHENTICATED || results[0].code == GRPC_FAILED_PRECONDITION;
    const char *lacks = NULL;
    if (status == NULL && !refuses) {
        lacks = arena_printf(arena,
                             "the learner to respond at %s. If it runs but is unreachable from here, run: kedgectl "
                             "member promote %" PRIx64,
                             printable(arena, results[0].endpoint), learner->id);
    } else if (status != NULL && quota_error(status) != NULL) {
        lacks = arena_printf(arena, "the learner, which refuses to join because %s. To continue, " STORAGE_QUOTA_ADVICE,
                             printable(arena, quota_error(status)));
    } else if (status != NULL && status->raftappliedindex < needed) {
        lacks = arena_printf(arena, "the learner to catch up: it has applied %" PRIu64 " of %" PRIu64 " entries",
                             status->raftappliedindex, committed);
    }
    endpoints_free(results, count);
    return lacks;
}

/* A follower forwards a promotion with the caller's token. A caller that authenticates with a certificate has none, so
 * only the leader can serve it. Returns whether the leader has promoted the learner. */
static bool promote_at_leader(struct member_change *change, const ProtobufCMessage *request)
{
    size_t count;
    bool promoted = false;
    struct endpoint_result *results = member_change_probe(change, NULL, NULL, &count);
    for (size_t i = 0; i < count; i++) {
        const Etcdserverpb__StatusResponse *status = (const Etcdserverpb__StatusResponse *)results[i].response;
        if (results[i].error == NULL && status->header != NULL && status->header->member_id == status->leader) {
            const struct endpoint_request promotion = {
                .what = {CLUSTER_MEMBER_PROMOTE, false, change->session->timeout_ms},
                .request = request,
                .type = &etcdserverpb__member_promote_response__descriptor,
                .at_once = true};
            struct endpoint_result *result = endpoints_ask(change->session, &results[i].endpoint, 1, &promotion);
            promoted = result->error == NULL;
            endpoints_free(result, 1);
            break;
        }
    }
    endpoints_free(results, count);
    return promoted;
}

const char *member_change_promote(struct member_change *change)
{
    Etcdserverpb__MemberPromoteRequest request = ETCDSERVERPB__MEMBER_PROMOTE_REQUEST__INIT;
    const char *refusal = NULL, *error = NULL;
    request.id = change->id;
    while (error == NULL) {
        const Etcdserverpb__Member *member = member_change_find(change, change->id);
        if (member == NULL) {
            return arena_printf(call_arena(change), "the learner %" PRIx64 " was removed from the cluster", change->id);
        }
        if (*change->name != '\0' && *member->name != '\0' && strcmp(member->name, change->name) != 0) {
            return arena_printf(call_arena(change),
                                "the learner has started as %s, not as %s. To promote it anyway, run: kedgectl member "
                                "promote %" PRIx64,
                                printable(call_arena(change), member->name), change->name, member->id);
        }
        if (!member->islearner) {
            print_step(change, "promoted in", change->id);
            return NULL;
        }
        if (refusal != NULL) {
            return refusal;
        }
        const char *lacks = learner_lacks(change, member);
        if (lacks != NULL) {
            error = wait_for(change, lacks);
            error = error != NULL ? error : refresh(change);
        } else {
            struct outcome outcome = send_request(change, CLUSTER_MEMBER_PROMOTE, &request.base,
                                                  &etcdserverpb__member_promote_response__descriptor);
            if (outcome.unanswered && promote_at_leader(change, &request.base)) {
                outcome = (struct outcome){0};
            }
            error = after_request(change, outcome, "promote the learner", &refusal);
        }
    }
    return error;
}

int member_change_print(struct member_change *change)
{
    struct printer *printer = &change->session->printer;
    Etcdserverpb__MemberAddResponse response = ETCDSERVERPB__MEMBER_ADD_RESPONSE__INIT;
    response.header = change->list->header;
    response.member = (Etcdserverpb__Member *)(uintptr_t)member_change_find(change, change->id);
    response.members = change->list->members;
    response.n_members = change->list->n_members;
    const struct member_answer answer = {&response.base, response.header, response.member, response.members,
                                         response.n_members};
    return printer_is_text(printer) ? 0 : printer_member_change(printer, "added to", change->id, &answer);
}
