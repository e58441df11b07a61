/* --log-outputs. A single stderr or stdout output is written directly. Files and multiple outputs go through a pipe
 * that a dedicated thread drains, so that a hung disk blocks only the log. */
#ifndef SERVER_CONFIG_LOG_OUTPUTS_H
#define SERVER_CONFIG_LOG_OUTPUTS_H

#include "server/config/config.h"

/* Opens the outputs; call it once. Returns NULL or the error. */
const char *log_outputs_begin(struct config *config);
/* The error that log_outputs_begin would return, without opening anything. open_error predicts a file's errno. */
const char *log_outputs_check(struct config *config, int (*open_error)(const char *path));

#endif
