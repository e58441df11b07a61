/* --log-outputs: one of stderr and stdout takes the lines as they come. Files, and several outputs, get them through a
 * pipe that a thread of its own empties: a disk that hangs holds nobody up but the log. */
#ifndef SERVER_REPORT_LOG_OUTPUTS_H
#define SERVER_REPORT_LOG_OUTPUTS_H

#include "server/config/config.h"

/* Once. NULL, or what is wrong. */
const char *log_outputs_begin(struct config *config);

#endif
