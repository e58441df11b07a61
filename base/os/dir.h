/* Makes changes to a directory durable: entries that were created, renamed or removed (fsync(2), "Calling fsync()
 * does not necessarily ensure that the entry in the directory containing the file has also reached disk"). */
#ifndef BASE_OS_DIR_H
#define BASE_OS_DIR_H

#include <stdbool.h>
#include <stdint.h>

/* 0, or -1 with errno. */
int dir_sync(const char *path);
/* Syncs the directory that contains this file. The file need not exist. */
int dir_sync_of(const char *file);
/* Creates the missing parent directories of `path` durably, like mkdir -p. */
int dir_make_parents(const char *path);
/* True if `path` certainly does not lead to the open file: it was deleted, moved or replaced. */
bool dir_lacks(int fd, const char *path);
/* Whether a process holds a lock on a file in the directory, as a running member does in its WAL. */
bool dir_has_locked_file(const char *path);
/* The free bytes available to this process on an open file's file system; UINT64_MAX if unknown. */
uint64_t dir_free_bytes(int fd);

#endif
