/* Log messages for the decisions of the core's self-repair (core/heal.h). */
#ifndef SERVER_REPORT_LOG_HEAL_H
#define SERVER_REPORT_LOG_HEAL_H

#include "server/member.h"

/* Exits if the event says that the member cannot go on. Events of other kinds are ignored. */
void log_heal_event(const struct member *member, const struct core_event *event);

#endif
