/* Lets the engine's threads outlast missing files, instead of exiting. The open files may be the only copy of the data.
 * A wait ends early when the member stops. */
#ifndef SERVER_STORAGE_ENGINE_FILES_H
#define SERVER_STORAGE_ENGINE_FILES_H

#include "server/storage/engine.h"

/* The hooks of engine.log_jobs, for the WAL thread. Both check the WAL's files at once. */
bool engine_files_missing(struct log_jobs *log);
bool engine_await_files(struct log_jobs *log);
/* For the store thread. Blocks while the backend's file is missing. */
void engine_await_backend(struct engine *engine);

#endif
