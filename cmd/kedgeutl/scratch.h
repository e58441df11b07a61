/* A folder for as long as a command runs. What is in it may have been encrypted before, so SIGINT, SIGTERM and SIGHUP remove it
 * too; a command that handles these itself, as one with two folders must, sees to that. One that was killed leaves its own; the
 * next one removes it. */
#ifndef CMD_KEDGEUTL_SCRATCH_H
#define CMD_KEDGEUTL_SCRATCH_H

#include "base/arena.h"

struct scratch {
    struct arena *arena; /* set by the caller, with this: */
    const char *parent;  /* NULL = the folder for temporary files */
    const char *path;    /* NULL = it is not there */
    int lock;            /* held as long as the folder is in use; whoever inherits it uses the folder too */
};

/* NULL, or what is wrong. */
const char *scratch_make(struct scratch *s);
const char *scratch_remove(struct scratch *s); /* no effect if it is not there */

#endif
