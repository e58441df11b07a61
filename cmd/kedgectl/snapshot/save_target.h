/* Where a name that a user gave for a file leads, behind all links: a plain file, which can be replaced by another that
 * is whole, or something that is written to straight: a device, a named pipe, a descriptor of this process. Those have
 * many names (/dev/stdout, /dev/fd/1, /proc/self/fd/1, bash's >(command)), and links to them are links like others. */
#ifndef CMD_KEDGECTL_SNAPSHOT_SAVE_TARGET_H
#define CMD_KEDGECTL_SNAPSHOT_SAVE_TARGET_H

#include "base/arena.h"
#include <stdbool.h>

struct save_target {
    const char *file; /* the plain file, which need not be there yet; NULL: `fd` is written to */
    int fd;           /* open, the caller's to close; -1 with a file */
    bool is_stdout;   /* what is written there and what is printed go to one place */
};

/* "-" is standard output. A named pipe is waited for until somebody reads it. NULL, or the error's text in the arena:
 * nothing is open then. */
const char *save_target_find(struct save_target *target, struct arena *arena, const char *name);

#endif
