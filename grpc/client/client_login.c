/* Gets and renews auth tokens with Auth.Authenticate. */
#include "grpc/client/client_login.h"

#include "base/error.h"
#include "base/pb/pb.h"
#include "kv/rpc.pb-c.h"
#include <stdlib.h>

/* Other errors have the same status codes, so etcd's exact text is the only signal on the wire. A refusal also counts,
 * because a member that cannot serve does not know the tokens that others have issued meanwhile. */
static bool refused(enum grpc_code code, const char *text)
{
    (void)code;
    return error_text_is_refusal(text) || strcmp(text, error_text(ERR_INVALID_AUTH_TOKEN)) == 0 ||
           strcmp(text, error_text(ERR_AUTH_OLD_REVISION)) == 0 || strcmp(text, error_text(ERR_USER_EMPTY)) == 0;
}

static void fetch(void *owner, struct client *client);

void login_name(struct arena *arena, const char *user, const char *password, struct login *out)
{
    const char *colon = *password == '\0' ? strchr(user, ':') : NULL;
    *out = (struct login){
        .user = colon == NULL ? user : arena_printf(arena, "%.*s", (int)(colon - user), user),
        .password = colon == NULL ? password : colon + 1,
        .tokens = {.path = LOGIN_AUTHENTICATE, .fetch = fetch, .refused = refused, .owner = out},
    };
}

void login_apply(const struct login *login, struct client_options *options)
{
    options->metadata_count = 0;
    options->tokens = NULL;
    options->token = NULL;
    options->repeat_old_auth = login->fixed.name == NULL; /* a fixed token stays old */
    if (login->fixed.name != NULL) {
        options->metadata = &login->fixed;
        options->metadata_count = 1;
    } else if (*login->user != '\0' && *login->password != '\0') {
        options->tokens = &login->tokens;
        options->token = login->token;
    }
    options->credentials_for = options->metadata_count > 0 || options->tokens != NULL ? login->endpoints : NULL;
}

/* --- tokens ------------------------------------------------------------------------------------------------------- */

struct fetching {
    struct client *client;
    struct arena arena;
    const Etcdserverpb__AuthenticateResponse *response;
};

static void on_token(struct client_call *call, struct bytes message)
{
    struct fetching *f = client_call_state(call);
    f->response = (const Etcdserverpb__AuthenticateResponse *)pb_unpack(
        &etcdserverpb__authenticate_response__descriptor, message, &f->arena, NULL);
}

/* FailedPrecondition has many causes; etcd's exact text is the only signal on the wire. */
bool login_auth_is_off(const char *text)
{
    return strcmp(text, error_text(ERR_AUTH_NOT_ENABLED)) == 0;
}

bool login_is_refused(const char *text)
{
    return strcmp(text, error_text(ERR_AUTH_FAILED)) == 0 || strcmp(text, error_text(ERR_NO_PASSWORD_USER)) == 0;
}

static void on_fetched(struct client_call *call, enum grpc_code code, const char *text)
{
    struct fetching *f = client_call_state(call);
    if (code == GRPC_OK && f->response == NULL) {
        client_fail_token(f->client, GRPC_INTERNAL, "the server sent an invalid Authenticate response");
    } else if (code == GRPC_OK || login_auth_is_off(text)) {
        client_set_token(f->client, code == GRPC_OK ? f->response->token : "");
    } else {
        client_fail_token(f->client, code, text);
    }
    arena_free(&f->arena);
    free(f);
}

static void fetch(void *owner, struct client *client)
{
    static const struct client_handler handler = {.on_message = on_token, .on_end = on_fetched};
    struct fetching *f = mem_zalloc(sizeof *f);
    struct client_call_options options = {.state = f};
    const struct login *login = owner;
    Etcdserverpb__AuthenticateRequest request = ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;
    f->client = client;
    request.name = (char *)(uintptr_t)login->user;
    request.password = (char *)(uintptr_t)login->password;
    struct client_call *call = client_open(client, LOGIN_AUTHENTICATE, &handler, &options);
    client_send_message(call, &request.base);
    client_half_close(call);
}

/* A canceled watch carries no status code, only etcd's error text in cancel_reason. */
bool login_renew(const char *cancel_reason, struct client *client)
{
    bool stale = strstr(cancel_reason, error_text(ERR_INVALID_AUTH_TOKEN)) != NULL ||
                 strstr(cancel_reason, error_text(ERR_AUTH_OLD_REVISION)) != NULL;
    if (stale) {
        client_drop_token(client);
    }
    return stale;
}
