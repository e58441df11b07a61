/* The commands alarm list, alarm disarm, endpoint status, endpoint health, endpoint hashkv and version. */
#include "base/cli/version_text.h"
#include "base/text/gotext.h"
#include "cmd/common/endpoints.h"
#include "cmd/kedgectl/commands/verbs.h"
#include "kv/cluster/alarm_name.h"
#include <stdio.h>

int verb_version(struct cli_call *call)
{
    version_print_tool(call->program->name);
    return 0;
}

/* --- alarms ------------------------------------------------------------------------------------------------------- */

static const char *ask_alarm(const struct session *s, struct client *client, struct arena *arena,
                             const Etcdserverpb__AlarmRequest *request, Etcdserverpb__AlarmResponse **response)
{
    struct session_call what = {MAINTENANCE_ALARM, request->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET,
                                s->timeout_ms};
    return session_unary_on(s, client, arena, &what, &request->base, &etcdserverpb__alarm_response__descriptor,
                            (ProtobufCMessage **)response);
}

static const char *list_alarms(const struct session *s, struct client *client, struct arena *arena,
                               Etcdserverpb__AlarmResponse **response)
{
    Etcdserverpb__AlarmRequest request = ETCDSERVERPB__ALARM_REQUEST__INIT;
    request.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET;
    return ask_alarm(s, client, arena, &request, response);
}

int verb_alarm_list(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__AlarmResponse *response;
    if (call->arg_count != 0) {
        return cli_fail(CLI_BAD_ARGS, "alarm list command accepts no arguments");
    }
    int status = session_open(&s, call);
    if (status != 0) {
        return status;
    }
    const char *error = list_alarms(&s, s.client, &call->arena, &response);
    return session_end(&s, error != NULL ? cli_fail(CLI_ERROR, "%s", error) : printer_alarms(&s.printer, response));
}

/* Disarms all alarms, one at a time. As in etcd's client, the combined response lists the disarmed alarms and has no
 * header. */
static const char *disarm_all(struct session *s, Etcdserverpb__AlarmResponse *whole)
{
    Etcdserverpb__AlarmResponse *raised, *response;
    const char *error = list_alarms(s, s->client, &s->call->arena, &raised);
    if (error != NULL) {
        return error;
    }
    whole->alarms = arena_alloc(&s->call->arena, (raised->n_alarms + 1) * sizeof(Etcdserverpb__AlarmMember *));
    for (size_t i = 0; i < raised->n_alarms; i++) {
        Etcdserverpb__AlarmRequest request = ETCDSERVERPB__ALARM_REQUEST__INIT;
        request.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE;
        request.memberid = raised->alarms[i]->memberid;
        request.alarm = raised->alarms[i]->alarm;
        error = ask_alarm(s, s->client, &s->call->arena, &request, &response);
        if (error != NULL) {
            return error;
        }
        for (size_t j = 0; j < response->n_alarms && whole->n_alarms < raised->n_alarms; j++) {
            whole->alarms[whole->n_alarms++] = response->alarms[j];
        }
    }
    return NULL;
}

int verb_alarm_disarm(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__AlarmResponse whole = ETCDSERVERPB__ALARM_RESPONSE__INIT;
    if (call->arg_count != 0) {
        return cli_fail(CLI_BAD_ARGS, "alarm disarm command accepts no arguments");
    }
    int status = session_open(&s, call);
    if (status != 0) {
        return status;
    }
    const char *error = disarm_all(&s, &whole);
    return session_end(&s, error != NULL ? cli_fail(CLI_ERROR, "%s", error) : printer_alarms(&s.printer, &whole));
}

/* --- endpoints ---------------------------------------------------------------------------------------------------- */

int verb_endpoint_status(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    const char *const *endpoints;
    size_t count, good = 0;
    int status = endpoints_open(&s, call, &endpoints, &count);
    if (status != 0) {
        return status;
    }
    const struct endpoint_request query = {{MAINTENANCE_STATUS, true, s.timeout_ms},
                                           &request.base,
                                           &etcdserverpb__status_response__descriptor,
                                           NULL,
                                           false};
    struct endpoint_result *answers = endpoints_ask(&s, endpoints, count, &query);
    struct endpoint_status *items = arena_zalloc(&call->arena, (count + 1) * sizeof *items);
    for (size_t i = 0; i < count; i++) {
        const struct endpoint_result *a = &answers[i];
        if (a->error != NULL) {
            fprintf(stderr, "Failed to get the status of endpoint %s (%s)\n", a->endpoint, a->error);
        } else {
            items[good++] = (struct endpoint_status){a->endpoint, (const Etcdserverpb__StatusResponse *)a->response};
        }
    }
    status = printer_status(&s.printer, items, good);
    endpoints_free(answers, count);
    return session_end(&s, status != 0 ? status : good < count ? CLI_ERROR : 0);
}

int verb_endpoint_hashkv(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__HashKVRequest request = ETCDSERVERPB__HASH_KVREQUEST__INIT;
    const char *const *endpoints, *last = NULL;
    size_t count, good = 0;
    int status = endpoints_open(&s, call, &endpoints, &count);
    if (status != 0) {
        return status;
    }
    request.revision = cli_number(call, "rev");
    const struct endpoint_request query = {{MAINTENANCE_HASH_KV, true, s.timeout_ms},
                                           &request.base,
                                           &etcdserverpb__hash_kvresponse__descriptor,
                                           NULL,
                                           false};
    struct endpoint_result *answers = endpoints_ask(&s, endpoints, count, &query);
    struct endpoint_hash *items = arena_zalloc(&call->arena, (count + 1) * sizeof *items);
    for (size_t i = 0; i < count; i++) {
        const struct endpoint_result *a = &answers[i];
        if (a->error != NULL) {
            fprintf(stderr, "Failed to get the hash of endpoint %s (%s)\n", a->endpoint, a->error);
            last = a->error;
        } else {
            items[good++] = (struct endpoint_hash){a->endpoint, (const Etcdserverpb__HashKVResponse *)a->response};
        }
    }
    status = printer_hashes(&s.printer, items, good);
    printer_flush(&s.printer);
    status = status != 0 || last == NULL ? status : cli_fail(CLI_ERROR, "%s", last);
    endpoints_free(answers, count);
    return session_end(&s, status);
}

/* --- health ------------------------------------------------------------------------------------------------------- */

/* An endpoint is healthy if it serves a linearizable read and no alarm is raised. */
static void check_alarms(const struct session *s, struct client *client, struct endpoint_result *answer)
{
    Etcdserverpb__AlarmResponse *alarms;
    /* "Permission denied" still shows that the request reached a quorum. */
    if (answer->error != NULL && answer->code != GRPC_PERMISSION_DENIED) {
        return;
    }
    answer->error = NULL;
    if (list_alarms(s, client, &answer->arena, &alarms) != NULL) {
        answer->error = "Unable to fetch the alarm list";
        return;
    }
    for (size_t i = 0; i < alarms->n_alarms; i++) {
        const char *before = i == 0 ? "Active Alarm(s): " : answer->error;
        answer->error = arena_printf(&answer->arena, "%s%s ", before, alarm_name((int)alarms->alarms[i]->alarm));
    }
}

int verb_endpoint_health(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const char *const *endpoints;
    size_t count;
    bool healthy = true;
    int status = endpoints_open(&s, call, &endpoints, &count);
    if (status != 0) {
        return status;
    }
    request.key = session_bytes("health");
    const struct endpoint_request query = {
        {KV_RANGE, true, s.timeout_ms}, &request.base, &etcdserverpb__range_response__descriptor, check_alarms, false};
    struct endpoint_result *answers = endpoints_ask(&s, endpoints, count, &query);
    struct endpoint_health *items = arena_zalloc(&call->arena, (count + 1) * sizeof *items);
    for (size_t i = 0; i < count; i++) {
        const char *error = answers[i].error;
        items[i] = (struct endpoint_health){.endpoint = endpoints[i], .healthy = error == NULL};
        items[i].took = gotext_duration_text(&call->arena, (int64_t)answers[i].took_ns);
        items[i].error = error == NULL ? "" : error;
        healthy = healthy && error == NULL;
    }
    status = printer_health(&s.printer, items, count);
    printer_flush(&s.printer);
    endpoints_free(answers, count);
    return session_end(&s, status != 0 || healthy ? status : cli_fail(CLI_ERROR, "unhealthy cluster"));
}
