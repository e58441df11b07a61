/* The status command: prints a one-line health summary of the cluster, the command to run next, and the details of
 * each member. It needs no quorum. It also works with etcd, which reports fewer details. */
#include "cmd/kedgectl/status/status.h"
#include "base/os/clock.h"
#include "base/text/escape.h"
#include "base/text/gojson.h"
#include "cmd/common/endpoints.h"
#include "cmd/kedgectl/verbs.h"
#include "core/health/vitals.h"
#include "grpc/http/overview.h"
#include <inttypes.h>
#include <stdio.h>

#define SLOW_MS 300

/* --- what is known ------------------------------------------------------------------------------------------------ */

/* The URL at which a member is asked, or "" if it has none yet. */
static char *url_of(struct session *s, const Etcdserverpb__Member *member)
{
    const char **urls = arena_alloc(&s->call->arena, (member->n_clienturls + 1) * sizeof *urls);
    return arena_printf(&s->call->arena, "%s", endpoints_of_member(s, member, urls) == 0 ? "" : urls[0]);
}

static const char *list_members(struct session *s, Kedgepb__Overview *overview)
{
    struct arena *arena = &s->call->arena;
    Etcdserverpb__MemberListResponse *list;
    const char *error = endpoints_list_members(s, false, &list);
    if (error != NULL) {
        return error;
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
    if (into->leader == 0 || session_unary_on(s, client, arena, &what, &request.base,
                                              &etcdserverpb__alarm_response__descriptor, &response) != NULL) {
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

/* An etcd, or an older kedge: what its status says is taken for what it would say of itself. */
static void ask_other_server(const struct session *s, struct client *client, struct endpoint_result *answer)
{
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    const struct session_call what = {MAINTENANCE_STATUS, true, s->timeout_ms};
    ProtobufCMessage *response;
    if (answer->code != GRPC_UNIMPLEMENTED) {
        return;
    }
    answer->error = session_unary_on(s, client, &answer->arena, &what, &request.base,
                                     &etcdserverpb__status_response__descriptor, &response);
    if (answer->error != NULL) {
        return;
    }
    const Etcdserverpb__StatusResponse *status = (const Etcdserverpb__StatusResponse *)response;
    Kedgepb__Vitals *said = vitals_new(&answer->arena, Vitals, vitals);
    said->id = status->header->member_id;
    said->version = status->version;
    said->leader = status->leader;
    said->term = status->raftterm;
    said->applied = status->raftappliedindex;
    said->size = (uint64_t)status->dbsize;
    said->quota = status->dbsizequota > 0 ? (uint64_t)status->dbsizequota : 0;
    take_alarms(s, client, &answer->arena, said);
    answer->response = &said->base;
}

static void ask_members(struct session *s, struct arena *into, const Kedgepb__Overview *overview)
{
    Kedgepb__VitalsRequest request = KEDGEPB__VITALS_REQUEST__INIT;
    struct arena *arena = &s->call->arena;
    const char **urls = arena_zalloc(arena, (overview->n_members + 1) * sizeof *urls);
    size_t *places = arena_zalloc(arena, (overview->n_members + 1) * sizeof *places);
    size_t asked = 0;
    for (size_t i = 0; i < overview->n_members; i++) {
        if (*overview->members[i]->url != '\0') {
            places[asked] = i;
            urls[asked++] = overview->members[i]->url;
        }
    }
    const struct endpoint_request question = {{"/kedgepb.Insight/Vitals", false, s->timeout_ms},
                                              &request.base,
                                              &kedgepb__vitals__descriptor,
                                              ask_other_server,
                                              .at_once = true};
    int64_t begun_ns = clock_wall_ns();
    struct endpoint_result *answers = endpoints_ask(s, urls, asked, &question);
    for (size_t i = 0; i < asked; i++) {
        Kedgepb__MemberOverview *m = overview->members[places[i]];
        m->said = answers[i].error == NULL ? (Kedgepb__Vitals *)answers[i].response : NULL;
        int64_t answered_ms =
            (begun_ns + (int64_t)answers[i].took_ns) / 1000000; /* another one may have taken longer */
        m->clock_ahead_ms = m->said == NULL ? 0 : m->said->wall_ms - answered_ms;
        arena_join(into, &answers[i].arena);
    }
}

/* --- the sentence ------------------------------------------------------------------------------------------------- */

/* A read through the quorum, as endpoint health does it: what no member says of itself shows there. */
static void try_a_read(struct session *s, Kedgepb__Overview *overview)
{
    Etcdserverpb__RangeRequest read = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const struct session_call get = {KV_RANGE, true, s->timeout_ms};
    ProtobufCMessage *response;
    read.key = session_bytes("health");
    uint64_t begun_ns = clock_monotonic_ns();
    enum grpc_code code;
    const char *error = session_unary_code(s, s->client, &s->call->arena, &get, &read.base,
                                           &etcdserverpb__range_response__descriptor, &response, &code);
    uint64_t took_ms = (clock_monotonic_ns() - begun_ns) / 1000000;
    bool fails = error != NULL && code != GRPC_PERMISSION_DENIED;
    if (fails || took_ms >= SLOW_MS) {
        overview->healthy = false;
        overview->sentence = fails ? arena_printf(&s->call->arena, "A linearizable read failed: %s.", error)
                                   : arena_printf(&s->call->arena, "A linearizable read took %" PRIu64 " ms.", took_ms);
        overview->next = (char *)(uintptr_t) "grep -E 'slow fdatasync|took too long|on time' in the members' logs";
    }
}

const char *status_collect(struct session *s, struct arena *arena, Kedgepb__Overview *out)
{
    kedgepb__overview__init(out);
    const char *error = list_members(s, out);
    if (error == NULL) {
        ask_members(s, arena, out);
        overview_diagnose(out, &s->call->arena);
        if (out->healthy) {
            try_a_read(s, out);
        }
    }
    return error;
}

static int print(struct printer *p, const Kedgepb__Overview *overview)
{
    if (p->format == PRINT_JSON) {
        buffer_printf(&p->out, "{\"healthy\":%s,\"sentence\":", overview->healthy ? "true" : "false");
        gojson_string(&p->out, bytes_str(overview->sentence));
        buffer_printf(&p->out, ",\"next\":");
        gojson_string(&p->out, bytes_str(overview->next));
        buffer_printf(&p->out, "}\n");
    } else {
        overview_text(overview, &p->out);
    }
    return overview->healthy ? CLI_OK : CLI_ERROR;
}

/* Otherwise such a member would only appear to be down. */
static void report_plain_text(const struct session *s, const Kedgepb__Overview *overview)
{
    const struct client_options options = session_options(s, s->endpoints);
    char shown[ESCAPE_NAME];
    for (size_t i = 0; i < overview->n_members; i++) {
        const char *url = overview->members[i]->url;
        if (*url != '\0' && !client_may_use(&options, url)) {
            fprintf(stderr, "Not asked: %s " CLIENT_PLAIN_TEXT "\n",
                    escape_text_into(shown, sizeof shown, bytes_str(url)));
        }
    }
}

int verb_status(struct cli_call *call)
{
    struct session s;
    Kedgepb__Overview overview;
    if (call->arg_count != 0) {
        return cli_fail(CLI_BAD_ARGS, "status takes no arguments; use endpoint status for individual servers");
    }
    int status = session_open(&s, call);
    if (status != 0) {
        return status;
    }
    const char *error = status_collect(&s, &call->arena, &overview);
    report_plain_text(&s, &overview);
    const char *silent = client_connected(s.client) == NULL ? "no member is reachable at --endpoints: " : "";
    status = error == NULL ? print(&s.printer, &overview) : cli_fail(CLI_ERROR, "%s%s", silent, error);
    return session_end(&s, status);
}
