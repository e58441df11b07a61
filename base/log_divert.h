/* Hands log lines to a function instead of writing them, for a command that turns them into a report. */
#ifndef BASE_LOG_DIVERT_H
#define BASE_LOG_DIVERT_H

#include "base/log.h"

/* Called on the thread that logs. log_fatal still exits afterwards. */
typedef void log_receiver(enum log_level level, const char *message, const struct log_field *fields, size_t count);
void log_divert(log_receiver *receiver);

#endif
