/* A temporary directory that exists while a command runs. It may hold decrypted data, so SIGINT, SIGTERM, SIGHUP and
 * SIGPIPE also remove it. A command that handles these signals itself (required if it has two such directories) must
 * remove it itself. If a command is killed, the next one removes its directory. */
#ifndef CMD_FILES_SCRATCH_H
#define CMD_FILES_SCRATCH_H

#include "base/arena.h"

struct scratch {
    struct arena *arena; /* the caller sets arena and parent */
    const char *parent;  /* NULL = the default temporary directory */
    const char *path;    /* NULL = the directory does not exist */
    int lock;            /* held while the directory is in use, also by child processes */
};

/* Both return NULL or the error. */
const char *scratch_make(struct scratch *s);
const char *scratch_remove(struct scratch *s); /* does nothing if there is no directory */

#endif
