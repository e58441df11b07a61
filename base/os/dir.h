/* Makes changes to a directory durable: entries that were created, renamed or removed (fsync(2), "Calling fsync()
 * does not necessarily ensure that the entry in the directory containing the file has also reached disk"). */
#ifndef BASE_OS_DIR_H
#define BASE_OS_DIR_H

#include <stdint.h>

/* 0, or -1 with errno. */
int dir_sync(const char *path);
/* The folder that this file stands in, whether or not the file is there. */
int dir_sync_of(const char *file);
/* Makes the folders above `path` that are missing, as mkdir -p does, each durably. */
int dir_make_parents(const char *path);
/* How many bytes this process may still write to the file system of an open file; UINT64_MAX: it doesn't tell. */
uint64_t dir_free_bytes(int fd);

#endif
