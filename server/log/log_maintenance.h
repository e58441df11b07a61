/* Logs the core's automatic maintenance with etcd's messages: compactions and corruption checks. */
#ifndef SERVER_LOG_LOG_MAINTENANCE_H
#define SERVER_LOG_LOG_MAINTENANCE_H

#include "server/member/member.h"

/* Call once, after member_start. */
void log_maintenance_begin(const struct member *member);
/* Call after each iteration of the core. */
void log_maintenance_write(const struct member *member);

#endif
