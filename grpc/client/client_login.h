/* Client credentials: a user name and password, or a JWT. Like etcd's client, the client gets a token when it first
 * needs one, and a new one when the server rejects it. */
#ifndef GRPC_CLIENT_CLIENT_LOGIN_H
#define GRPC_CLIENT_CLIENT_LOGIN_H

#include "grpc/client/client.h"

#define LOGIN_AUTHENTICATE "/etcdserverpb.Auth/Authenticate"

struct login {
    const char *user, *password;  /* "" = none */
    const char *token;            /* the initial token of further clients; NULL = not known yet */
    const char *const *endpoints; /* the endpoints that the user named; NULL if no others are ever used */
    struct client_tokens tokens;
    struct client_metadata fixed; /* the metadata for a token that the user supplied */
};

/* With an empty password, `user` may have the form "ann:secret". */
void login_name(struct arena *arena, const char *user, const char *password, struct login *out);
/* Sets the credentials of a client, and removes those of any other login. The login must outlive the client. */
void login_apply(const struct login *login, struct client_options *options);
/* A refused watch gets a cancel_reason instead of a status. If that reason is a stale token, drops the token so that
 * the next call fetches a new one, and returns true. */
bool login_renew(const char *cancel_reason, struct client *client);
/* True if this error of Authenticate means that no token is needed. */
bool login_auth_is_off(const char *error);
/* True if this error of Authenticate means that the user or the password is wrong. */
bool login_is_refused(const char *error);

#endif
