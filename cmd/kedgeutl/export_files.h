/* Creates the output directory of an export atomically: it is filled under a temporary name, synced, and renamed.
 * OUT.part becomes OUT. If OUT already exists and is empty (it may be a mount point), OUT/export.part/member becomes
 * OUT/member. The next attempt removes the leftovers of an interrupted one. */
#ifndef CMD_KEDGEUTL_EXPORT_FILES_H
#define CMD_KEDGEUTL_EXPORT_FILES_H

#include "base/arena.h"
#include <stdbool.h>

struct export_files {
    struct arena *arena; /* of the paths and the reason */
    const char *out;     /* the output directory, without a trailing slash */
    bool inside;         /* it is there already, and empty */
    const char *part;    /* in which `member` is made */
    const char *reason;  /* after a failure: what is wrong */
};

/* Checks that `out` is absent or empty, and makes PART/member/snap and PART/member/wal. False: refused, see reason;
 * nothing was made. */
bool export_files_begin(struct export_files *files, struct arena *arena, const char *out);
/* Copies and syncs all files of a directory that have this suffix. Runs of zeros become holes. */
bool export_files_copy(struct export_files *files, const char *from, const char *ending, const char *to);
/* Syncs all directories and renames the result into place. */
bool export_files_end(struct export_files *files);
/* Removes what was made. */
void export_files_abort(struct export_files *files);

/* "WHAT PATH: the system's words" into reason; returns false. */
bool export_files_failed(struct export_files *files, const char *what, const char *path);
/* A new file of this content's writer; mode 0600. -1 after a failure. */
int export_files_create(struct export_files *files, const char *path);
/* Syncs and closes it. */
bool export_files_close(struct export_files *files, int fd, const char *path);
bool export_files_write(struct export_files *files, int fd, const char *path, const void *data, size_t len);

#endif
