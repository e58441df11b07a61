/* Resolves a destination path through all symbolic links. The result is either a regular file, which can be replaced
 * atomically, or a stream that is written directly: a device, a named pipe or a file descriptor of this process.
 * Descriptors have many names (/dev/stdout, /dev/fd/1, /proc/self/fd/1, bash's >(command)), and links to them are
 * followed too. */
#ifndef CMD_KEDGECTL_SNAPSHOT_SAVE_TARGET_H
#define CMD_KEDGECTL_SNAPSHOT_SAVE_TARGET_H

#include "base/arena.h"
#include <stdbool.h>

struct save_target {
    const char *file; /* a regular file, which need not exist yet; NULL = write to `fd` */
    int fd;           /* the caller closes it; -1 if `file` is set */
    bool is_stdout;   /* the destination is the same as standard output */
};

/* "-" is standard output. Opening a named pipe blocks until it has a reader. Returns NULL, or an error message in
 * the arena; nothing is left open after an error. */
const char *save_target_find(struct save_target *target, struct arena *arena, const char *name);

#endif
