/* Keeps a process out of a directory that has taken the place of its own. An operator may move the data directory of a
 * running member aside, and restore another one to the same path. The member's paths then count as missing.
 *
 * Any thread. */
#ifndef BASE_OS_PINNED_DIR_H
#define BASE_OS_PINNED_DIR_H

#include <stdbool.h>
#include <sys/types.h>

/* Remembers which directory is at `path` until the process exits, for up to four paths. Returns 0, or -1 with errno. */
int pinned_dir_add(const char *path);

/* Whether `path` starts with a pinned path that no longer leads to its directory. If so, sets errno to ENOENT. */
bool pinned_dir_lost(const char *path);
/* As open(2), but fails for a path that is lost. */
int pinned_dir_open(const char *path, int flags, mode_t mode);

#endif
