/* Explains a "permission denied" error: who owns the path, and which user the process runs as. */
#ifndef BASE_OS_PERMISSION_H
#define BASE_OS_PERMISSION_H

#include "base/arena.h"

struct permission {
    const char *path; /* what refuses: the one that was asked for, or a folder above it */
    const char
        *text;      /* "/data/x belongs to user 0 and group 0 (mode 0700), this process is user 1000 and group 1000" */
    bool read_only; /* the file system is: nobody may */
    bool own;       /* it is this process's user's, who took the right away */
};

/* May this process use `path`? mode as access(2)'s; of a path that isn't there, may it be made? True: yes, or something
 * else is in the way. Otherwise *lacking says what refuses, in the arena. */
bool permission_given(struct arena *arena, const char *path, int mode, struct permission *lacking);

#endif
