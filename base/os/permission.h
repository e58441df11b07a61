/* Explains a "permission denied" error: who owns the path, and which user the process runs as. */
#ifndef BASE_OS_PERMISSION_H
#define BASE_OS_PERMISSION_H

#include "base/arena.h"

struct permission {
    const char *path; /* the path that denies access: the requested one or a parent directory */
    const char *text; /* "/data/x is owned by user 0 and group 0 (mode 0700), but this process ..." */
    bool read_only;   /* the file system is read-only */
    bool own;         /* this process's user owns the path, but its mode denies access */
};

/* Checks access to `path` with access(2)'s `mode` or, if it does not exist, whether it can be created. Returns false
 * only if permissions or a read-only file system prevent that; *lacking then explains why, in the arena. */
bool permission_given(struct arena *arena, const char *path, int mode, struct permission *lacking);

#endif
