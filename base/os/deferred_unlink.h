/* Deletes large files without stalling the WAL. A file system frees all blocks of a file at once, and with the
 * `discard` mount option every fsync on that disk waits meanwhile. So a background thread truncates such a file in
 * small steps.
 *
 * A file that has another link, or that another process has open, is never truncated. If the disk is nearly full, the
 * file is freed at once. Thread-safe. */
#ifndef BASE_OS_DEFERRED_UNLINK_H
#define BASE_OS_DEFERRED_UNLINK_H

/* Like close(2), but frees an unlinked file gradually. `path` is the file's former name. */
void deferred_unlink_close(int fd, const char *path);
/* As unlink(2) and rename(2): 0, or -1 with errno. */
int deferred_unlink(const char *path);
int deferred_unlink_rename(const char *from, const char *to);

#endif
