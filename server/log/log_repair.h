/* Log messages for the decisions of the core's self-repair (core/repair/repair.h). */
#ifndef SERVER_LOG_LOG_REPAIR_H
#define SERVER_LOG_LOG_REPAIR_H

#include "server/member/member.h"

/* Exits if the event says that the member cannot go on. Events of other kinds are ignored. */
void log_repair_event(const struct member *member, const struct core_event *event);

#endif
