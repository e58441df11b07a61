/* The migrate finish command: raises a cluster version that is held at 3.5 or 3.6. */
#include "cmd/common/endpoints.h"
#include "cmd/kedgectl/migrate/verbs.h"
#include "grpc/migration.pb-c.h"

const char migrate_finish_about[] =
    "A cluster that came from etcd 3.5 or 3.6 keeps that cluster version, so that you can return to the old etcd. "
    "This\n"
    "command raises the version to 3.7 and closes that way back: the old etcd can no longer join the cluster or start\n"
    "on its data.\n"
    "\n"
    "Every member must be reachable and run kedge or etcd 3.7. At least one endpoint must be a kedge member. With\n"
    "authentication enabled, the command needs the root role. Running it again changes nothing.";

static int print_response(struct session *s, const Kedgepb__FinishResponse *response)
{
    if (response->previous_version[0] == '\0') {
        buffer_printf(&s->printer.out, "The cluster version is already %s. There is no migration to finish.\n",
                      response->version);
    } else {
        buffer_printf(&s->printer.out,
                      "Raised the cluster version from %s to %s. The migration is finished: etcd %s can no longer join "
                      "this cluster or start on its data.\n",
                      response->previous_version, response->version, response->previous_version);
    }
    return 0;
}

/* Errors keep the server's text: a refusal names the member and the next step. */
static int finish(struct session *s)
{
    const struct session_call what = {"/kedgepb.Migration/Finish", true, s->timeout_ms};
    const Kedgepb__FinishRequest request = KEDGEPB__FINISH_REQUEST__INIT;
    const ProtobufCMessageDescriptor *type = &kedgepb__finish_response__descriptor;
    struct arena *arena = &s->call->arena;
    ProtobufCMessage *response;
    enum grpc_code code;
    const char *error = session_unary_code(s, s->client, arena, &what, &request.base, type, &response, &code);
    /* The client may have chosen an etcd member, which lacks the method. */
    bool searching = error != NULL && code == GRPC_UNIMPLEMENTED;
    for (size_t i = 0; searching && s->endpoints[i] != NULL; i++) {
        struct client *client = endpoints_client(s, s->endpoints[i]);
        error = session_unary_code(s, client, arena, &what, &request.base, type, &response, &code);
        searching = error != NULL && (code == GRPC_UNIMPLEMENTED || code == GRPC_DEADLINE_EXCEEDED);
        client_free(client);
    }
    if (error == NULL) {
        return print_response(s, (const Kedgepb__FinishResponse *)response);
    }
    if (searching) {
        return cli_fail(CLI_ERROR, "no endpoint that responded can finish a migration: each is etcd or an older kedge. "
                                   "Pass a kedge member to --endpoints");
    }
    const char *status = session_status(arena, GRPC_FAILED_PRECONDITION, "");
    return cli_fail(CLI_ERROR, "%s", strncmp(error, status, strlen(status)) == 0 ? error + strlen(status) : error);
}

int verb_migrate_finish(struct cli_call *call)
{
    struct session s;
    if (call->arg_count > 0) {
        return cli_fail(CLI_BAD_ARGS, "migrate finish takes no arguments");
    }
    int status = session_open(&s, call);
    return status != 0 ? status : session_end(&s, finish(&s));
}
