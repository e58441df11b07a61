/* Creates the output directory of an export atomically: it is filled under a temporary name, synced, and renamed.
 * OUT.part becomes OUT. If OUT already exists and is empty (it may be a mount point), OUT/export.part/member becomes
 * OUT/member. The next attempt removes the leftovers of an interrupted one. */
#ifndef CMD_KEDGEUTL_EXPORT_EXPORT_FILES_H
#define CMD_KEDGEUTL_EXPORT_EXPORT_FILES_H

#include "base/arena.h"
#include <stdbool.h>

struct export_files {
    struct arena *arena; /* holds the paths and the reason */
    const char *out;     /* the output directory, without a trailing slash */
    bool inside;         /* `out` already exists and is empty */
    const char *part;    /* the temporary directory in which `member` is created */
    const char *reason;  /* the error message, after a failure */
};

/* Checks that `out` is absent or empty, and creates PART/member/snap and PART/member/wal. On failure, returns false
 * with `reason` set and nothing created. */
bool export_files_begin(struct export_files *files, struct arena *arena, const char *out);
/* Copies and syncs all files of a directory that have this suffix. Runs of zeros become holes. */
bool export_files_copy(struct export_files *files, const char *from, const char *ending, const char *to);
/* Syncs all directories and renames the result into place. If root runs it, the result gets the owner of `out`, or of
 * `source` if `out` is new. */
bool export_files_end(struct export_files *files, const char *source);
/* Removes the partial output. */
void export_files_abort(struct export_files *files);

/* Sets `reason` to "WHAT PATH: " and the text of errno. Returns false. */
bool export_files_failed(struct export_files *files, const char *what, const char *path);
/* Creates a file with mode 0600. Returns its descriptor, or -1 on failure. */
int export_files_create(struct export_files *files, const char *path);
/* Syncs and closes the file. */
bool export_files_close(struct export_files *files, int fd, const char *path);
bool export_files_write(struct export_files *files, int fd, const char *path, const void *data, size_t len);

#endif
