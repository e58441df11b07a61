/* What the core did by itself, told in the log with etcd's words: compactions, comparisons of members' data. */
#ifndef SERVER_REPORT_LOG_MAINTENANCE_H
#define SERVER_REPORT_LOG_MAINTENANCE_H

#include "server/member.h"

/* Once, after member_start. */
void log_maintenance_begin(const struct member *member);
/* After a turn of the core. */
void log_maintenance_write(const struct member *member);

#endif
