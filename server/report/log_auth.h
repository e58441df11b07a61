/* Changes of users and permissions, told in the log with etcd's words: who looks for what somebody was allowed finds it. */
#ifndef SERVER_REPORT_LOG_AUTH_H
#define SERVER_REPORT_LOG_AUTH_H

#include "kv/auth/auth.h"

/* All that entries have changed since the last call. */
void log_auth_change(struct auth *auth);

#endif
