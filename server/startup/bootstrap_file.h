/* --bootstrap-file: a member without data bootstraps a new cluster only while this file exists. */
#ifndef SERVER_STARTUP_BOOTSTRAP_FILE_H
#define SERVER_STARTUP_BOOTSTRAP_FILE_H

#include "server/config/config.h"

/* How the file from `kedgeutl init` starts, in every release. One that an operator creates with `touch` is empty. */
#define BOOTSTRAP_FILE_MARK "This file lets the member bootstrap a new, empty cluster."

/* Whether the flag is set, and the file does not exist. */
bool bootstrap_file_is_gone(const struct config *config);
/* Logs a warning if that fails. */
void bootstrap_file_remove(const struct config *config);
/* For a member without data: removes a file from `kedgeutl init` if --backup-dir has backups of the cluster that it would
 * bootstrap, and exits if that fails. Blocks while it lists them. A destination that cannot be listed is only logged.
 * Call it at most once. */
void bootstrap_file_remove_stale(struct config *config);

#endif
