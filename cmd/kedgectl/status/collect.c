/* Asks every member for its health stats and diagnoses the cluster. It needs no quorum. It also works with etcd, which
 * reports fewer details. */
#include "base/os/clock.h"
#include "cmd/common/endpoints.h"
#include "cmd/kedgectl/status/status.h"
#include "core/health/diagnosis.h"
#include "core/health/vitals.h"
#include "grpc/status/overview.h"
#include <inttypes.h>

#define SLOW_MS 300
#define CERTIFICATE_REFUSED GRPC_ABORTED /* marks an endpoint_result; no server responds to Vitals with this code */

static bool is_learner_refusal(const char *error)
{
    return error != NULL && strstr(error, error_text(ERR_NOT_SUPPORTED_FOR_LEARNER)) != NULL;
}

/* The last connection error if it concerns a certificate, or NULL. */
static const char *certificate_error(const struct client *client, struct arena *arena)
{
    bool refused = client_connected(client) == NULL && client_certificate_failure(client) != NET_FAILURE_OTHER;
    return refused ? client_connect_errors(client, arena) : NULL;
}

const char *status_explain(struct session *s, const char *error)
{
    struct arena *arena = &s->call->arena;
    const char *cause = certificate_error(s->client, arena);
    if (cause != NULL) {
        enum net_failure kind = client_certificate_failure(s->client);
        const char *next = kind == NET_FAILURE_REJECTED ? "the member refuses this client, so check --cert and --key"
                           : kind == NET_FAILURE_UNKNOWN_CA ? "pass the cluster's CA with --cacert"
                           : kind == NET_FAILURE_EXPIRED
                               ? "renew the member's certificate, or correct this machine's clock"
                               : "check the member's certificate, --endpoints and --cacert";
        return arena_printf(arena, "cannot connect because of a certificate: %s; %s", cause, next);
    }
    if (is_learner_refusal(error)) {
        return arena_printf(arena, "%s; add a voting member to --endpoints", error);
    }
    if (client_connected(s->client) != NULL) {
        return error;
    }
    cause = s->quiet ? client_connect_errors(s->client, arena) : NULL;
    return arena_printf(arena, "no member is reachable at --endpoints: %s", cause != NULL ? cause : error);
}

/* The URL at which a member is asked, or "" if it has none yet. */
static char *url_of(struct session *s, const Etcdserverpb__Member *member)
{
    const char **urls = arena_alloc(&s->call->arena, (member->n_clienturls + 1) * sizeof *urls);
    return arena_printf(&s->call->arena, "%s", endpoints_of_member(s, member, urls) == 0 ? "" : urls[0]);
}

static bool lists_voter(const Etcdserverpb__MemberListResponse *list)
{
    for (size_t i = 0; i < list->n_members; i++) {
        if (!list->members[i]->islearner) {
            return true;
        }
    }
    return false;
}

/* A member that has not joined yet knows nothing about the cluster, so another endpoint's list replaces its own. */
static void ask_other_endpoints(struct session *s, Etcdserverpb__MemberListResponse **list)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const struct endpoint_request query = {{CLUSTER_MEMBER_LIST, true, s->timeout_ms},
                                           &request.base,
                                           &etcdserverpb__member_list_response__descriptor,
                                           .at_once = true};
    const size_t count = endpoints_count(s);
    struct endpoint_result *answers = endpoints_ask(s, s->endpoints, count, &query);
    for (size_t i = 0; i < count; i++) {
        if (answers[i].error == NULL && !lists_voter(*list)) {
            *list = (Etcdserverpb__MemberListResponse *)answers[i].response;
        }
        arena_join(&s->call->arena, &answers[i].arena);
    }
}

static const char *list_members(struct session *s, Kedgepb__Overview *overview)
{
    struct arena *arena = &s->call->arena;
    Etcdserverpb__MemberListResponse *list;
    const char *error = endpoints_list_members(s, false, &list);
    if (error != NULL) {
        return error;
    }
    if (!lists_voter(list)) {
        ask_other_endpoints(s, &list);
    }
    overview->members = arena_alloc(arena, (list->n_members + 1) * sizeof *overview->members);
    for (; overview->n_members < list->n_members; overview->n_members++) {
        const Etcdserverpb__Member *member = list->members[overview->n_members];
        Kedgepb__MemberOverview *m = overview->members[overview->n_members] =
            vitals_new(arena, MemberOverview, member_overview);
        m->id = member->id;
        m->name = member->name;
        m->learner = member->islearner;
        m->url = url_of(s, member);
    }
    overview_sort_members(overview);
    return NULL;
}

static void take_alarms(const struct session *s, struct client *client, struct arena *arena, Kedgepb__Vitals *into)
{
    Etcdserverpb__AlarmRequest request = ETCDSERVERPB__ALARM_REQUEST__INIT;
    const struct session_call what = {MAINTENANCE_ALARM, true, s->timeout_ms};
    ProtobufCMessage *response;
    if (into->leader == 0 || into->learner ||
        session_unary_on(s, client, arena, &what, &request.base, &etcdserverpb__alarm_response__descriptor,
                         &response) != NULL) {
        return;
    }
    const Etcdserverpb__AlarmResponse *alarms = (const Etcdserverpb__AlarmResponse *)response;
    into->alarms = arena_alloc(arena, (alarms->n_alarms + 1) * sizeof *into->alarms);
    for (; into->n_alarms < alarms->n_alarms; into->n_alarms++) {
        Kedgepb__Alarm *alarm = into->alarms[into->n_alarms] = vitals_new(arena, Alarm, alarm);
        alarm->member = alarms->alarms[into->n_alarms]->memberid;
        alarm->type = (int32_t)alarms->alarms[into->n_alarms]->alarm;
    }
}

/* etcd has no health stats, and a learner of an older kedge refuses the call. Their Status response is used instead. */
static void ask_other_server(const struct session *s, struct client *client, struct endpoint_result *answer)
{
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    const struct session_call what = {MAINTENANCE_STATUS, true, s->timeout_ms};
    ProtobufCMessage *response;
    bool older_learner = is_learner_refusal(answer->error);
    if (answer->code != GRPC_UNIMPLEMENTED && !older_learner) {
        const char *cause = answer->error == NULL ? NULL : certificate_error(client, &answer->arena);
        if (cause != NULL) {
            answer->error = cause;
            answer->code = CERTIFICATE_REFUSED;
        }
        return;
    }
    answer->error = session_unary_on(s, client, &answer->arena, &what, &request.base,
                                     &etcdserverpb__status_response__descriptor, &response);
    if (answer->error != NULL) {
        return;
    }
    const Etcdserverpb__StatusResponse *status = (const Etcdserverpb__StatusResponse *)response;
    Kedgepb__Vitals *vitals = vitals_new(&answer->arena, Vitals, vitals);
    vitals->id = status->header->member_id;
    vitals->version = status->version;
    vitals->program = arena_printf(&answer->arena, "%s", older_learner ? "kedge" : "");
    vitals->learner = status->islearner;
    vitals->committed = status->raftindex;
    vitals->in_use = (uint64_t)status->dbsizeinuse;
    vitals->leader = status->leader;
    vitals->term = status->raftterm;
    vitals->applied = status->raftappliedindex;
    vitals->size = (uint64_t)status->dbsize;
    vitals->quota = status->dbsizequota > 0 ? (uint64_t)status->dbsizequota : 0;
    take_alarms(s, client, &answer->arena, vitals);
    answer->response = &vitals->base;
}

static void add_url(const char **urls, size_t *count, const char *url)
{
    for (size_t i = 0; i < *count; i++) {
        if (endpoints_same(urls[i], url)) {
            return;
        }
    }
    if (*url != '\0') {
        urls[(*count)++] = url;
    }
}

/* Responses are matched by member ID, because a URL such as localhost:2379 or a load balancer's can lead to any member.
 * Returns the URL that responded, or NULL. */
static const char *take_answer(Kedgepb__MemberOverview *m, const struct endpoint_result *answers, size_t count,
                               int64_t begun_ns)
{
    const char *refused = "";
    for (size_t i = 0; i < count; i++) {
        Kedgepb__Vitals *vitals = answers[i].error == NULL ? (Kedgepb__Vitals *)answers[i].response : NULL;
        if (vitals != NULL && vitals->id == m->id) {
            int64_t answered_ms = (begun_ns + (int64_t)answers[i].took_ns) / 1000000;
            m->said = vitals;
            m->clock_ahead_ms = vitals->wall_ms == 0 ? 0 : vitals->wall_ms - answered_ms;
            return answers[i].endpoint;
        }
        if (answers[i].code == CERTIFICATE_REFUSED && strcmp(answers[i].endpoint, m->url) == 0) {
            refused = answers[i].error;
        }
    }
    m->error = (char *)(uintptr_t)refused;
    return NULL;
}

/* A member of another cluster contacts none of these members, so only the caller can see both histories. */
static void note_strangers(struct arena *arena, const Kedgepb__Overview *overview,
                           const struct endpoint_result *answers, size_t count)
{
    Kedgepb__Vitals *own = NULL;
    for (size_t i = 0; i < overview->n_members && own == NULL; i++) {
        Kedgepb__Vitals *vitals = overview->members[i]->said;
        own = vitals != NULL && vitals->history != NULL && vitals->history->id != 0 ? vitals : NULL;
    }
    for (size_t i = 0; own != NULL && i < count; i++) {
        const Kedgepb__Vitals *vitals = answers[i].error == NULL ? (Kedgepb__Vitals *)answers[i].response : NULL;
        if (vitals != NULL && vitals->history != NULL && vitals->history->id != 0 &&
            vitals->history->id != own->history->id) {
            Kedgepb__History **all = arena_alloc(arena, (own->n_conflicts + 1) * sizeof(Kedgepb__History *));
            for (size_t k = 0; k < own->n_conflicts; k++) {
                all[k] = own->conflicts[k];
            }
            all[own->n_conflicts++] = vitals->history;
            own->conflicts = all;
        }
    }
}

/* --endpoints are asked too, because the URLs that members advertise may not work from here. */
static void ask_members(struct session *s, struct status *status)
{
    Kedgepb__VitalsRequest request = KEDGEPB__VITALS_REQUEST__INIT;
    const Kedgepb__Overview *overview = &status->overview;
    struct arena *arena = &s->call->arena;
    const size_t given = endpoints_count(s);
    size_t count = 0;
    const char **urls = arena_zalloc(arena, (overview->n_members + given + 1) * sizeof *urls);
    for (size_t i = 0; i < overview->n_members + given; i++) {
        add_url(urls, &count,
                i < overview->n_members ? overview->members[i]->url : s->endpoints[i - overview->n_members]);
    }
    const struct endpoint_request query = {{"/kedgepb.Insight/Vitals", false, s->timeout_ms},
                                           &request.base,
                                           &kedgepb__vitals__descriptor,
                                           ask_other_server,
                                           .at_once = true};
    int64_t begun_ns = clock_wall_ns();
    struct endpoint_result *answers = endpoints_ask(s, urls, count, &query);
    const struct client_options options = session_options(s, s->endpoints);
    const char **found_at = arena_zalloc(arena, (overview->n_members + 1) * sizeof *found_at);
    for (size_t i = 0; i < overview->n_members; i++) {
        /* A member that advertises only plain text to a client with TLS is misconfigured, wherever else it responds. */
        const char *url = overview->members[i]->url;
        if (*url == '\0' || client_may_use(&options, url)) {
            found_at[i] = take_answer(overview->members[i], answers, count, begun_ns);
        }
    }
    note_strangers(arena, overview, answers, count);
    status->leader = diagnosis_leader(overview_members(arena, overview), overview->n_members);
    for (size_t i = 0; i < overview->n_members; i++) {
        if (overview->members[i]->id == status->leader) {
            status->leader_url = found_at[i];
        }
    }
    for (size_t i = 0; i < count; i++) {
        arena_join(arena, &answers[i].arena);
    }
}

const char *status_collect(struct session *s, struct status *out)
{
    *out = (struct status){0};
    kedgepb__overview__init(&out->overview);
    const char *error = list_members(s, &out->overview);
    if (error != NULL) {
        return status_explain(s, error);
    }
    ask_members(s, out);
    overview_diagnose(&out->overview, &s->call->arena);
    return NULL;
}

/* Returns NULL or an error message. A refusal for lack of permission shows that the cluster works. */
static const char *read_through(struct session *s, struct client *client, uint64_t *took_ms)
{
    Etcdserverpb__RangeRequest read = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const struct session_call get = {KV_RANGE, true, s->timeout_ms};
    ProtobufCMessage *response;
    enum grpc_code code;
    read.key = session_bytes("health");
    uint64_t begun_ns = clock_monotonic_ns();
    const char *error = session_unary_code(s, client, &s->call->arena, &get, &read.base,
                                           &etcdserverpb__range_response__descriptor, &response, &code);
    *took_ms = (clock_monotonic_ns() - begun_ns) / 1000000;
    return code == GRPC_PERMISSION_DENIED ? NULL : error;
}

/* Puts the finding before all that are less severe. */
static void add_finding(struct arena *arena, Kedgepb__Overview *o, Kedgepb__Finding *finding)
{
    Kedgepb__Finding **all = arena_alloc(arena, (o->n_findings + 1) * sizeof *all);
    size_t at = o->n_findings;
    for (size_t i = 0; i < o->n_findings; i++) {
        all[i] = o->findings[i];
    }
    for (; at > 0 && all[at - 1]->severity < finding->severity; at--) {
        all[at] = all[at - 1];
    }
    all[at] = finding;
    o->findings = all;
    o->n_findings++;
    o->healthy = false;
    o->severity = all[0]->severity;
    o->sentence = all[0]->sentence;
    o->next = all[0]->next;
}

const char *status_try_read(struct session *s, struct status *status)
{
    struct arena *arena = &s->call->arena;
    /* An unhealthy cluster's endpoints can include a member that hangs, and a learner serves no linearizable reads. */
    bool at_endpoints = status->overview.healthy || status->leader_url == NULL;
    uint64_t took_ms = 0;
    const char *error = at_endpoints ? read_through(s, s->client, &took_ms) : NULL;
    if (status->leader_url != NULL && (!at_endpoints || is_learner_refusal(error))) {
        struct client *leader = endpoints_client(s, status->leader_url);
        error = read_through(s, leader, &took_ms);
        client_free(leader);
    }
    if (error == NULL && took_ms < SLOW_MS) {
        return NULL;
    }
    Kedgepb__Finding *finding = vitals_new(arena, Finding, finding);
    finding->kind = arena_printf(arena, "%s", error != NULL ? "read-failed" : "read-slow");
    finding->severity = error != NULL ? KEDGEPB__SEVERITY__CRITICAL : KEDGEPB__SEVERITY__WARNING;
    finding->sentence = error != NULL ? arena_printf(arena, "A linearizable read failed: %s.", error)
                                      : arena_printf(arena, "A linearizable read took %" PRIu64 " ms.", took_ms);
    finding->next = arena_printf(arena, "grep -E 'slow fdatasync|took too long|on time' in the members' logs");
    finding->anchor = arena_printf(arena, "slow-requests");
    add_finding(arena, &status->overview, finding);
    return error == NULL ? NULL : finding->sentence;
}

/* Listing the alarms appends an entry to the Raft log, in etcd too. */
const char *status_append_entry(struct session *s, const struct status *status)
{
    Etcdserverpb__AlarmRequest request = ETCDSERVERPB__ALARM_REQUEST__INIT;
    const struct session_call what = {MAINTENANCE_ALARM, true, s->timeout_ms};
    ProtobufCMessage *response;
    struct client *leader = status->leader_url == NULL ? NULL : endpoints_client(s, status->leader_url);
    const char *error = session_unary_on(s, leader != NULL ? leader : s->client, &s->call->arena, &what, &request.base,
                                         &etcdserverpb__alarm_response__descriptor, &response);
    if (leader != NULL) {
        client_free(leader);
    }
    return error;
}
