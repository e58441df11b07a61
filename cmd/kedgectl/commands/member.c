/* The member list, add, remove, update and promote commands, and move-leader. */
#include "base/text/shell.h"
#include "cmd/common/endpoints.h"
#include "cmd/common/ops.h"
#include "cmd/kedgectl/commands/member_change.h"
#include "cmd/kedgectl/commands/member_word.h"
#include "cmd/kedgectl/commands/verbs.h"
#include <strings.h>

int verb_member_list(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__MemberListResponse *response;
    bool serializable;
    int status = ops_consistency(call, &serializable);
    if (status != 0 || (status = session_open(&s, call)) != 0) {
        return status;
    }
    const char *error = endpoints_list_members(&s, !serializable, &response);
    return session_end(&s, error != NULL ? cli_fail(CLI_ERROR, "%s", error) : printer_members(&s.printer, response));
}

/* --- arguments ---------------------------------------------------------------------------------------------------- */

static int require_member(const struct cli_call *call)
{
    return call->arg_count != 1 ? cli_fail(CLI_BAD_ARGS, "member ID is not provided") : 0;
}

static int require_peer_urls(const struct cli_call *call)
{
    return *cli_string(call, "peer-urls") == '\0' ? cli_fail(CLI_BAD_ARGS, "member peer urls not provided") : 0;
}

/* --- add ---------------------------------------------------------------------------------------------------------- */

static int too_many(struct cli_call *call)
{
    const char *text = "too many arguments";
    for (int i = 0; i < call->arg_count; i++) {
        if (strncasecmp(call->args[i], "http", 4) == 0) {
            text = arena_printf(&call->arena, "%s, did you mean --peer-urls=%s", text,
                                shell_quote(&call->arena, call->args[i]));
        }
    }
    return cli_fail(CLI_BAD_ARGS, "%s", text);
}

static int print_added(struct session *s, const Etcdserverpb__MemberAddResponse *r)
{
    static const Etcdserverpb__Member nobody = ETCDSERVERPB__MEMBER__INIT;
    const Etcdserverpb__Member *member = r->member == NULL ? &nobody : r->member;
    const struct member_answer answer = {&r->base, r->header, r->member, r->members, r->n_members};
    int status =
        printer_member_change(&s->printer, member->islearner ? "added as learner to" : "added to", member->id, &answer);
    if (status == 0 && printer_is_text(&s->printer) && r->member != NULL) {
        member_print_settings(&s->printer, s->call->args[0], member->id, cli_string(s->call, "peer-urls"), r->members,
                              r->n_members);
    }
    return status;
}

static int add_and_promote(struct session *s, struct member_urls urls)
{
    struct member_change change;
    const char *error = member_change_begin(&change, s);
    change.name = s->call->args[0];
    change.peer_urls = urls;
    error = error != NULL ? error : member_change_add_learner(&change);
    if (error == NULL && printer_is_text(&s->printer)) {
        member_print_settings(&s->printer, change.name, change.id, cli_string(s->call, "peer-urls"),
                              change.list->members, change.list->n_members);
        printer_flush(&s->printer);
    }
    error = error != NULL ? error : member_change_promote(&change);
    int status = error != NULL ? cli_fail(CLI_ERROR, "%s", error) : member_change_print(&change);
    member_change_end(&change);
    return status;
}

int verb_member_add(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__MemberAddRequest request = ETCDSERVERPB__MEMBER_ADD_REQUEST__INIT;
    Etcdserverpb__MemberAddResponse *response;
    if (call->arg_count < 1) {
        return cli_fail(CLI_BAD_ARGS, "member name not provided");
    }
    if (call->arg_count > 1) {
        return too_many(call);
    }
    bool promotes = cli_bool(call, "auto-promote");
    if (cli_given(call, "timeout") && !promotes) {
        return cli_fail(CLI_BAD_ARGS, "--timeout needs --auto-promote; --command-timeout limits a single request");
    }
    int status = require_peer_urls(call);
    if (status != 0 || (status = session_open(&s, call)) != 0) {
        return status;
    }
    struct member_urls urls;
    const char *error = member_urls_parse(&call->arena, cli_string(call, "peer-urls"), &urls);
    if (error == NULL && promotes) {
        return session_end(&s, add_and_promote(&s, urls));
    }
    request.peerurls = urls.items;
    request.n_peerurls = urls.count;
    request.islearner = cli_bool(call, "learner");
    struct session_call what = {CLUSTER_MEMBER_ADD, false, s.timeout_ms};
    if (error == NULL) {
        error = session_unary(&s, &what, &request.base, &etcdserverpb__member_add_response__descriptor,
                              (ProtobufCMessage **)&response);
    }
    return session_end(&s, error != NULL ? cli_fail(CLI_ERROR, "%s", error) : print_added(&s, response));
}

/* --- remove, update, promote -------------------------------------------------------------------------------------- */

/* A remove, update or promote request. Their responses have the same layout: a header and the members. */
struct change {
    const char *path;
    const ProtobufCMessage *request;
    uint64_t *id; /* in the request */
    const ProtobufCMessageDescriptor *type;
    Etcdserverpb__MemberRemoveResponse *response;
};

static const char *send_change(struct session *s, uint64_t id, void *state, int *status)
{
    (void)status;
    struct change *change = state;
    const struct session_call what = {change->path, false, s->timeout_ms};
    *change->id = id;
    enum grpc_code code;
    const char *error = session_unary_code(s, s->client, &s->call->arena, &what, change->request, change->type,
                                           (ProtobufCMessage **)&change->response, &code);
    const bool promotes = change->type == &etcdserverpb__member_promote_response__descriptor;
    return promotes && code == GRPC_DEADLINE_EXCEEDED
               ? arena_printf(&s->call->arena, "%s%s", error,
                              cli_advice(" (if you authenticate with a certificate, use the leader's endpoint)"))
               : error;
}

static int run_change(struct session *s, struct change change, const char *done)
{
    const struct member_action action = {send_change, &change, ERR_MEMBER_NOT_FOUND, "bad member ID arg (",
                                         "), expecting ID in Hex"};
    uint64_t id;
    const int status = member_word_run(s, &action, &id);
    if (status != 0) {
        return session_end(s, status);
    }
    const Etcdserverpb__MemberRemoveResponse *r = change.response;
    const struct member_answer answer = {&r->base, r->header, NULL, r->members, r->n_members};
    return session_end(s, printer_member_change(&s->printer, done, id, &answer));
}

int verb_member_remove(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__MemberRemoveRequest request = ETCDSERVERPB__MEMBER_REMOVE_REQUEST__INIT;
    int status = require_member(call);
    if (status != 0 || (status = session_open(&s, call)) != 0) {
        return status;
    }
    const struct change change = {CLUSTER_MEMBER_REMOVE, &request.base, &request.id,
                                  &etcdserverpb__member_remove_response__descriptor, NULL};
    return run_change(&s, change, "removed from");
}

int verb_member_update(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__MemberUpdateRequest request = ETCDSERVERPB__MEMBER_UPDATE_REQUEST__INIT;
    int status = require_member(call);
    status = status != 0 ? status : require_peer_urls(call);
    if (status != 0 || (status = session_open(&s, call)) != 0) {
        return status;
    }
    struct member_urls urls;
    const char *error = member_urls_parse(&call->arena, cli_string(call, "peer-urls"), &urls);
    if (error != NULL) {
        return session_end(&s, cli_fail(CLI_ERROR, "%s", error));
    }
    request.peerurls = urls.items;
    request.n_peerurls = urls.count;
    const struct change change = {CLUSTER_MEMBER_UPDATE, &request.base, &request.id,
                                  &etcdserverpb__member_update_response__descriptor, NULL};
    return run_change(&s, change, "updated in");
}

int verb_member_promote(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__MemberPromoteRequest request = ETCDSERVERPB__MEMBER_PROMOTE_REQUEST__INIT;
    int status = require_member(call);
    if (status != 0 || (status = session_open(&s, call)) != 0) {
        return status;
    }
    const struct change change = {CLUSTER_MEMBER_PROMOTE, &request.base, &request.id,
                                  &etcdserverpb__member_promote_response__descriptor, NULL};
    return run_change(&s, change, "promoted in");
}

/* --- leadership --------------------------------------------------------------------------------------------------- */

/* Finds the leader among the endpoints; *out is NULL if none leads. Errors count only if no leader is found. */
static const char *find_leader(struct session *s, struct client **out, uint64_t *leader)
{
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    const struct endpoint_request query = {{MAINTENANCE_STATUS, true, s->timeout_ms},
                                           &request.base,
                                           &etcdserverpb__status_response__descriptor,
                                           NULL,
                                           false};
    const char *error = NULL;
    const size_t count = endpoints_count(s);
    struct endpoint_result *answers = endpoints_ask(s, s->endpoints, count, &query);
    *out = NULL;
    for (size_t i = 0; i < count && *out == NULL; i++) {
        const Etcdserverpb__StatusResponse *status = (const Etcdserverpb__StatusResponse *)answers[i].response;
        if (answers[i].error != NULL) {
            error = error != NULL ? error : arena_printf(&s->call->arena, "%s", answers[i].error);
        } else if (status->header != NULL && status->header->member_id == status->leader) {
            *out = endpoints_client(s, answers[i].endpoint);
            *leader = status->leader;
        }
    }
    endpoints_free(answers, count);
    return *out != NULL ? NULL : error;
}

static const char *no_leader(struct session *s)
{
    const char *list = "";
    for (size_t i = 0; s->endpoints[i] != NULL; i++) {
        list = arena_printf(&s->call->arena, "%s%s%s", list, i == 0 ? "" : " ", s->endpoints[i]);
    }
    return arena_printf(&s->call->arena, "no leader endpoint given at [%s]", list);
}

struct move {
    uint64_t from;
    Etcdserverpb__MoveLeaderResponse *response;
};

static const char *send_move(struct session *s, uint64_t id, void *state, int *status)
{
    struct move *move = state;
    Etcdserverpb__MoveLeaderRequest request = ETCDSERVERPB__MOVE_LEADER_REQUEST__INIT;
    const struct session_call what = {MAINTENANCE_MOVE_LEADER, false, s->timeout_ms};
    struct client *client;
    const char *error = find_leader(s, &client, &move->from);
    if (error != NULL) {
        return error;
    }
    if (client == NULL) {
        *status = CLI_BAD_ARGS;
        return no_leader(s);
    }
    request.targetid = id;
    error = session_unary_on(s, client, &s->call->arena, &what, &request.base,
                             &etcdserverpb__move_leader_response__descriptor, (ProtobufCMessage **)&move->response);
    client_free(client);
    return error;
}

static int move_leader(struct session *s)
{
    struct move move = {0};
    const struct member_action action = {send_move, &move, ERR_BAD_LEADER_TRANSFEREE, "", ""};
    uint64_t to;
    const int status = member_word_run(s, &action, &to);
    return status != 0 ? status : printer_move_leader(&s->printer, move.from, to, move.response);
}

int verb_move_leader(struct cli_call *call)
{
    struct session s;
    if (call->arg_count != 1) {
        return cli_fail(CLI_BAD_ARGS, "move-leader command needs 1 argument");
    }
    int status = session_open(&s, call);
    return status != 0 ? status : session_end(&s, move_leader(&s));
}
