/* Logs changes to users, roles and permissions with etcd's messages, so that operators can search for who was
 * granted what. */
#ifndef SERVER_LOG_LOG_AUTH_H
#define SERVER_LOG_LOG_AUTH_H

#include "kv/auth/auth.h"

/* Logs the auth changes applied since the last call. */
void log_auth_change(struct auth *auth);

#endif
