/* The end of large files on the disk that the log is on. A file system frees all blocks of a file when its last name and its
 * last descriptor are gone, and one that is mounted with `discard` tells the disk of them there and then. Who closed the file
 * waits for that, and so does every sync. So a thread that nobody waits for cuts such a file shorter piece by piece.
 *
 * A file that has another name, or that anybody else has open, is never cut. Where room is scarce it is freed at once.
 *
 * Any thread. */
#ifndef BASE_OS_DEFERRED_UNLINK_H
#define BASE_OS_DEFERRED_UNLINK_H

/* As close(2), for a file that may have lost its name. path: the one that it had. */
void deferred_unlink_close(int fd, const char *path);
/* As unlink(2) and rename(2): 0, or -1 with errno. */
int deferred_unlink(const char *path);
int deferred_unlink_rename(const char *from, const char *to);

#endif
