/* Turns --user, --password and --auth-jwt-token into client credentials, and prompts for a missing password. */
#include "cmd/common/login.h"

#include "cmd/common/password.h"
#include "cmd/common/session.h"

static const char *flag_text(struct cli_call *call, const char *prefix, const char *name)
{
    return cli_string(call, arena_printf(&call->arena, "%s%s", prefix, name));
}

void login_read_flags(struct cli_call *call, const char *prefix, const char *prompt, struct login *out)
{
    const char *user = flag_text(call, prefix, "user"), *password = flag_text(call, prefix, "password");
    const char *token = *prefix == '\0' ? cli_string(call, "auth-jwt-token") : "";
    if (*token != '\0') {
        *out = (struct login){.user = "", .password = "", .fixed = {"token", bytes_str(token)}};
        return;
    }
    if (*user != '\0' && *password == '\0' && strchr(user, ':') == NULL) {
        password = password_ask(&call->arena, prompt);
    }
    login_name(&call->arena, user, password, out);
}

const char *login_begin(struct session *s)
{
    Etcdserverpb__AuthenticateRequest request = ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;
    Etcdserverpb__AuthenticateResponse *response;
    struct session_call what = {LOGIN_AUTHENTICATE, true, s->timeout_ms};
    if (*s->login.user == '\0' || *s->login.password == '\0') {
        return NULL;
    }
    request.name = (char *)(uintptr_t)s->login.user;
    request.password = (char *)(uintptr_t)s->login.password;
    const char *error = session_unary(s, &what, &request.base, &etcdserverpb__authenticate_response__descriptor,
                                      (ProtobufCMessage **)&response);
    if (error != NULL && !login_auth_is_off(error)) {
        return error;
    }
    s->login.token = error == NULL ? response->token : "";
    client_set_token(s->client, s->login.token);
    return NULL;
}
