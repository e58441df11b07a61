/* The startup log line, from which operators and tools read a member's effective settings. */
#ifndef SERVER_LOG_LOG_SETTINGS_H
#define SERVER_LOG_LOG_SETTINGS_H

#include "server/config/config.h"

/* Logs "starting an etcd server" with etcd's field names (logs.tsv). Tokens and credentials are redacted. */
void log_settings(const struct config *config);

#endif
